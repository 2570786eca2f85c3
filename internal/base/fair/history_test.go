package fair

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// flowKey is who asks, and for which kind of seat.
type flowKey struct {
	account string
	kind    Kind
}

// asker waits for something, and then has it.
type asker struct {
	flowKey
	leave context.CancelFunc
	left  bool
	got   chan func() // what gives it back, or nil
	done  func()      // nil while it waits
}

// crowd are those who wait and those who hold, in the order of their arrival.
type crowd struct {
	*testing.T
	random *rand.Rand
	all    []*asker
}

func (c *crowd) arrive(key flowKey, wait func(context.Context) (done func())) {
	ctx, leave := context.WithCancel(c.Context())
	a := &asker{flowKey: key, leave: leave, got: make(chan func(), 1)}
	c.all = append(c.all, a)
	c.Logf("%v arrives", key)
	go func() { a.got <- wait(ctx) }()
}

// settle learns who has got a turn, and forgets who has ended.
func (c *crowd) settle() {
	synctest.Wait()
	c.all = slices.DeleteFunc(c.all, func(a *asker) bool {
		if len(a.got) == 0 {
			return false
		}
		a.done = <-a.got
		if a.done == nil && !a.left {
			c.Fatalf("%v is refused, want it to wait", a.flowKey)
		}
		return a.done == nil
	})
}

func (c *crowd) split() (waiting, holding []*asker) {
	for _, a := range c.all {
		if a.done == nil {
			waiting = append(waiting, a)
		} else {
			holding = append(holding, a)
		}
	}
	return waiting, holding
}

// cancel lets one who waits leave.
func (c *crowd) cancel(a *asker) {
	c.Logf("%v leaves", a.flowKey)
	a.left = true
	a.leave()
}

func (c *crowd) finish(a *asker) {
	c.Logf("%v is done", a.flowKey)
	c.all = slices.DeleteFunc(c.all, func(other *asker) bool { return other == a })
	a.done()
}

// step lets one leave, or finish, or both at once, or lets time pass.
func (c *crowd) step() {
	waiting, holding := c.split()
	switch event := c.random.IntN(4); {
	case event == 0 && len(waiting) > 0:
		c.cancel(testutil.OneOf(c.random, waiting...))
	case event == 1 && len(holding) > 0:
		c.finish(testutil.OneOf(c.random, holding...))
	case event == 2 && len(waiting) > 0 && len(holding) > 0:
		c.cancel(waiting[0])
		c.finish(holding[0])
	default:
		time.Sleep(time.Duration(c.random.IntN(300)) * time.Millisecond)
	}
}

// drain finishes every turn. Nobody may be left waiting.
func (c *crowd) drain() {
	for len(c.all) > 0 {
		time.Sleep(time.Minute)
		c.settle()
		waiting, holding := c.split()
		if len(holding) == 0 && len(waiting) > 0 {
			c.Fatalf("%d wait while nobody has a turn, want none", len(waiting))
		}
		for _, a := range holding {
			c.finish(a)
		}
	}
	time.Sleep(time.Minute)
}

func wantIdle(t *testing.T, q *Queue) {
	t.Helper()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.running != 0 || len(q.flows) != 0 {
		t.Errorf("in the end %d turns run, in %d flows, want none", q.running, len(q.flows))
	}
}

func TestQueueHistories(t *testing.T) {
	t.Parallel()
	testutil.Histories(t, 100, func(t *testing.T, random *rand.Rand) {
		c, q := &crowd{T: t, random: random}, NewPlaces(1+random.IntN(6))
		for range 100 {
			if random.IntN(5) < 2 {
				key := flowKey{account: testutil.OneOf(random, "a", "a", "b", "c")}
				c.arrive(key, func(ctx context.Context) func() {
					turn, err := q.Wait(ctx, key.account)
					if err != nil {
						return nil
					}
					return turn.Done
				})
			} else {
				c.step()
			}
			c.settle()
			c.checkQueue(q)
		}
		c.drain()
		wantIdle(t, q)
	})
}

func (c *crowd) checkQueue(q *Queue) {
	waiting, holding := c.split()
	own, free := map[flowKey]int{}, q.places-len(holding)
	for _, a := range holding {
		own[a.flowKey]++
	}
	if q.Waiting() != len(waiting) || q.running != len(holding) || free < 0 {
		c.Fatalf("the queue counts %d who wait and %d of %d turns, want %d and %d",
			q.Waiting(), q.running, q.places, len(waiting), len(holding))
	}
	for _, a := range waiting {
		if own[a.flowKey] < Factor*free {
			c.Fatalf("%v waits while %d turns are free, want it to run", a.flowKey, free)
		}
	}
	c.checkOrder()
}

func (c *crowd) checkOrder() {
	waiting, _ := c.split()
	for _, a := range waiting {
		for _, later := range c.all[slices.Index(c.all, a):] {
			if later.flowKey == a.flowKey && later.done != nil {
				c.Fatalf("%v is overtaken by its own later work, want the order of arrival", a.flowKey)
			}
		}
	}
}

// TestCancelAtTheGrant: one who has left gets the turn before it can say so, and passes it on.
func TestCancelAtTheGrant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewPlaces(1)
		first := testutil.Must(q.Wait(t.Context(), "a"))(t)
		ctx, leave := context.WithCancel(t.Context())
		var err error
		go func() { _, err = q.Wait(ctx, "b") }()
		synctest.Wait()
		q.mu.Lock()
		leave()
		q.end(first)
		q.mu.Unlock()
		synctest.Wait()
		if err == nil {
			t.Error("Wait succeeds after its context has ended")
		}
		wantIdle(t, q)
	})
}

func TestLineHistories(t *testing.T) {
	t.Parallel()
	testutil.Histories(t, 50, func(t *testing.T, random *rand.Rand) {
		c, line := &crowd{T: t, random: random}, NewLine()
		places := make(chan struct{}, 1+random.IntN(3))
		for range 100 {
			if random.IntN(5) < 2 {
				tenant := testutil.OneOf(random, "a", "a", "b", "c")
				c.arrive(flowKey{account: tenant}, func(ctx context.Context) func() {
					if line.Take(ctx, tenant, places) != nil {
						return nil
					}
					return func() { <-places }
				})
			} else {
				c.step()
			}
			c.settle()
			waiting, holding := c.split()
			if len(places) != len(holding) || len(waiting) > 0 && len(places) < cap(places) {
				t.Fatalf("%d of %d places are taken by %d holders while %d wait, want none idle or lost",
					len(places), cap(places), len(holding), len(waiting))
			}
		}
		c.drain()
		wantIdle(t, line.head)
	})
}

func TestLogHistories(t *testing.T) {
	t.Parallel()
	testutil.Histories(t, 50, func(t *testing.T, random *rand.Rand) {
		c, log := &crowd{T: t, random: random}, &Log{places: NewPlaces(3), large: NewLine()}
		start, entered := time.Now(), map[*asker]bool{}
		sizes := map[*asker]int{}
		for range 100 {
			if random.IntN(5) < 2 {
				account, size := testutil.OneOf(random, "a", "a", "b"), testutil.OneOf(random, 100, logBurst/4)
				c.arrive(flowKey{account: account}, func(ctx context.Context) func() {
					turn, err := log.Enter(ctx, account, size)
					if err != nil {
						return nil
					}
					return func() { turn.Done() }
				})
				sizes[c.all[len(c.all)-1]] = max(size-smallEntry, 0)
			} else {
				c.step()
			}
			c.settle()
			_, holding := c.split()
			for _, a := range holding {
				entered[a] = true
			}
			bytes := 0
			for a := range entered {
				bytes += sizes[a]
			}
			if most := logBurst + int(time.Since(start).Seconds()*logRate) + 1; bytes > most {
				t.Fatalf("%d bytes have entered in %v, want at most %d", bytes, time.Since(start), most)
			}
		}
		c.drain()
		wantIdle(t, log.places)
		wantIdle(t, log.large.head)
	})
}

func TestBytesHistories(t *testing.T) {
	testutil.Seeds(t, 20, func(t *testing.T, random *rand.Rand) {
		const limit = 1000
		b := NewBytes(limit)
		held, total := map[string]int64{}, int64(0)
		for range 200 {
			tenant, n := testutil.OneOf(random, "a", "a", "b", "c"), 1+random.Int64N(200)
			if random.IntN(2) == 0 {
				want := held[tenant] < Factor*(limit-total)
				if got := b.Take(tenant, n, limit); got != want {
					t.Fatalf("Take(%s) beside %v = %t, want %t", tenant, held, got, want)
				}
				if !want {
					n = 0
				}
			} else {
				n = -min(n, held[tenant])
				b.Return(tenant, -n)
			}
			held[tenant] += n
			total += n
			maps.DeleteFunc(held, func(_ string, n int64) bool { return n == 0 })
			if b.Taken() != total || !maps.Equal(b.held, held) {
				t.Fatalf("%d bytes are taken, by %v, want %d by %v", b.Taken(), b.held, total, held)
			}
		}
	})
}
