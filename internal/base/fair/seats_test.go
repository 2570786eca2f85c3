package fair

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// job takes a seat for a time, and returns how long it has waited.
func job(q *Seats, tenant string, kind Kind, takes time.Duration) time.Duration {
	var s Seat
	waited, _ := q.Take(context.Background(), &s, tenant, kind)
	time.Sleep(takes)
	q.Release(&s)
	return waited
}

var usualTime = [kinds]time.Duration{
	Light: 100 * time.Microsecond, Heavy: 5 * time.Millisecond, Long: 2 * time.Second, Refusal: time.Millisecond,
}

func wantNoSeats(t *testing.T, q *Seats) {
	t.Helper()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.running != [kinds]int{} || q.holders.first != nil || len(q.backlog) > 0 {
		t.Errorf("in the end %v seats are taken and %d tenants wait, want none", q.running, len(q.backlog))
	}
	for _, own := range q.tenants {
		if own.running != 0 || own.waiting != 0 {
			t.Errorf("in the end %s has %d seats and waits for %d, want none", own.name, own.running, own.waiting)
		}
	}
}

// The account a floods, and c may make light calls all the time. Then comes one more job.
func TestWhoWaitsForAFlood(t *testing.T) {
	for _, c := range []struct {
		name         string
		processors   int
		company      bool
		flood, other Kind
		account      string
		busy         int           // seats that the flood takes
		waits        time.Duration // the other job, at most
	}{
		{"heavy work takes all seats", 4, false, Heavy, Light, "b", 4, usualTime[Heavy]},
		{"but leaves one to its company", 4, true, Heavy, Light, "b", 3, 0},
		{"as refusals do", 2, true, Refusal, Light, "b", 1, 0},
		{"heavy work waits for one job of a flood", 2, true, Heavy, Heavy, "b", 1, usualTime[Heavy]},
		{"long work too", 2, false, Long, Long, "b", 1, usualTime[Long]},
		{"long work always leaves a seat", 4, false, Long, Heavy, "a", 3, 0},
		{"also with one processor", 1, false, Long, Light, "b", 1, 0},
		{"heavy work overtakes the long work of others", 2, true, Long, Heavy, "b", 1, 0},
		{"but waits for its own", 2, true, Long, Heavy, "a", 1, usualTime[Long]},
		{"heavy work does not starve its own long work", 2, false, Heavy, Long, "a", 2, usualTime[Heavy]},
	} {
		synctest.Test(t, func(t *testing.T) {
			q, lasts := NewSeats(c.processors), 10*usualTime[c.flood]
			var all sync.WaitGroup
			if c.company {
				clients(&all, 1, 2*lasts, func() { job(q, "c", Light, 0); time.Sleep(companyFor / 2) })
				synctest.Wait()
			}
			clients(&all, 20, 2*lasts, func() { job(q, "a", c.flood, usualTime[c.flood]) })
			time.Sleep(lasts + 1)
			if got, _ := q.Load(); got != c.busy {
				t.Errorf("%s: the flood takes %d seats, want %d", c.name, got, c.busy)
			}
			if got := job(q, c.account, c.other, 0); got > c.waits || c.waits > 0 && got == 0 {
				t.Errorf("%s: Take waits %v, want up to %v", c.name, got, c.waits)
			}
			all.Wait()
			wantNoSeats(t, q)
		})
	}
}

// Busy tenants get the same time, whatever their jobs take and however many clients they have.
func TestSeatsAreSharedByTime(t *testing.T) {
	t.Parallel()
	testutil.Histories(t, 20, func(t *testing.T, random *rand.Rand) {
		const lasts = 2 * time.Second
		seats, tenants := 2+random.IntN(3), []string{"a", "b", "c", "d", "e"}[:2+random.IntN(4)]
		q := NewSeats(seats)
		job(q, "a", Heavy, time.Minute) // neither earlier work nor idleness counts
		job(q, "a", Heavy, 0)
		var all sync.WaitGroup
		var mu sync.Mutex
		got, end := map[string]time.Duration{}, time.Now().Add(lasts)
		for _, tenant := range tenants {
			kind, takes := testutil.OneOf(random, Heavy, Refusal), time.Duration(2+random.IntN(20))*time.Millisecond
			clients(&all, seats+1+random.IntN(30), lasts, func() {
				job(q, tenant, kind, takes)
				mu.Lock()
				defer mu.Unlock()
				if time.Now().Before(end) {
					got[tenant] += takes
				}
			})
		}
		all.Wait()
		want := lasts * time.Duration(seats) / time.Duration(len(tenants))
		for _, tenant := range tenants {
			if (got[tenant] - want).Abs() > want/10 {
				t.Fatalf("of %d seats the tenants get %v, want %v each", seats, got, want)
			}
		}
	})
}

func TestRareCallerDoesNotSlowTheBusyOne(t *testing.T) {
	t.Parallel()
	for kind, percent := range map[Kind]int64{Light: 99, Heavy: 97} {
		rounds := func(others int) (n int64) {
			synctest.Test(t, func(*testing.T) {
				const lasts = 4 * time.Second
				q := NewSeats(2)
				var all sync.WaitGroup
				clients(&all, others, lasts, func() { job(q, "b", Light, usualTime[Light]); time.Sleep(2 * time.Second) })
				done := clients(&all, 8, lasts, func() { job(q, "a", kind, 2*time.Millisecond) })
				all.Wait()
				n = done.Load()
			})
			return n
		}
		if alone, beside := rounds(0), rounds(1); beside*100 < alone*percent {
			t.Errorf("kind %d: %d jobs beside a call every 2 s, want %d %% of %d", kind, beside, percent, alone)
		}
	}
}

// Holders who wait for each other with their seats, as a request might for its own part, go on.
func TestForgottenSeatsAreTakenBack(t *testing.T) {
	for kind, lease := range map[Kind]time.Duration{Light: lightLease, Heavy: heavyLease} {
		synctest.Test(t, func(t *testing.T) {
			q, held := NewSeats(2), make([]Seat, 2)
			for i := range held {
				testutil.Must(q.Take(t.Context(), &held[i], "a", kind))(t)
			}
			if got := job(q, "a", kind, 0); got != lease {
				t.Errorf("Take behind seats of kind %d that are kept waits %v, want %v", kind, got, lease)
			}
			for i := range held {
				q.Release(&held[i])
			}
			wantNoSeats(t, q)
		})
	}
}

func TestBegunWorkGoesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewSeats(2)
		var s Seat
		testutil.Must(q.Take(t.Context(), &s, "a", Heavy))(t)
		q.Release(&s)
		var all sync.WaitGroup
		clients(&all, 20, 0, func() { job(q, "a", Heavy, time.Millisecond) })
		synctest.Wait()
		if got := testutil.Must(q.Take(t.Context(), &s, "a", Heavy))(t); got != time.Millisecond {
			t.Errorf("a second Take waits %v, want the 1ms of one job", got)
		}
		q.Release(&s)
		all.Wait()
	})
}

func TestCloseEndsWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewSeats(2)
		testutil.Must(q.Take(t.Context(), new(Seat), "a", Long))(t)
		time.AfterFunc(time.Second, q.Close)
		for _, want := range []time.Duration{time.Second, 0} {
			if got, err := q.Take(t.Context(), new(Seat), "b", Long); got != want || !errors.Is(err, ErrClosed) {
				t.Errorf("Take = %v, %v, want %v and ErrClosed", got, err, want)
			}
		}
		if _, err := q.Take(t.Context(), new(Seat), "b", Heavy); err != nil {
			t.Errorf("Take of a free seat after Close = %v, want it", err)
		}
	})
}

func TestFreeSeatAllocatesNothing(t *testing.T) {
	testutil.OnlyComputes(t)
	q, s := NewSeats(2), new(Seat)
	if got := testing.AllocsPerRun(100, func() { _, _ = q.Take(t.Context(), s, "a", Light); q.Release(s) }); got != 0 {
		t.Errorf("Take and Release allocate %v times, want 0", got)
	}
}

// Work of all kinds arrives, ends, leaves, times out and outlasts its lease.
func TestSeatsHistories(t *testing.T) {
	t.Parallel()
	testutil.Histories(t, 100, func(t *testing.T, random *rand.Rand) {
		c, q := &crowd{T: t, random: random}, NewSeats(1+random.IntN(4))
		for range 100 {
			if random.IntN(2) == 0 {
				key := flowKey{testutil.OneOf(random, "a", "a", "b", "c"), testutil.OneOf(random, Light, Heavy, Long, Refusal)}
				limit := testutil.OneOf(random, time.Hour, time.Hour, 35*time.Millisecond)
				c.arrive(key, func(ctx context.Context) func() {
					ctx, cancel := context.WithTimeout(ctx, limit)
					defer cancel()
					s := new(Seat)
					if _, err := q.Take(ctx, s, key.account, key.kind); err != nil {
						return nil
					}
					return func() { q.Release(s); q.Release(s) }
				})
				c.all[len(c.all)-1].left = limit < time.Hour
			} else {
				c.step()
			}
			c.settle()
			c.checkSeats(q)
		}
		c.drain()
		wantNoSeats(t, q)
	})
}

func (c *crowd) checkSeats(q *Seats) {
	waiting, holding := c.split()
	taken, queued := q.Load()
	long := len(slices.DeleteFunc(slices.Clone(holding), func(a *asker) bool { return a.kind != Long }))
	if queued != len(waiting) || taken > min(len(holding), q.seats) || taken < long || long >= q.seats {
		c.Fatalf("%d of %d seats are taken and %d wait, for %d holders (%d long) and %d who wait",
			taken, q.seats, queued, len(holding), long, len(waiting))
	}
	for _, a := range waiting {
		if free := q.seats - taken; free > 1 || free == 1 && a.kind == Light {
			c.Fatalf("%v waits while %d seats are free, want it to run", a.flowKey, free)
		}
	}
	c.checkOrder()
}

func TestFloodedOnlyBesideOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := NewSeats(2)
		want := func(flooded bool, when string) {
			time.Sleep(companyFor / 2)
			if got := q.Flooded(); got != flooded {
				t.Errorf("Flooded %s = %v, want %v", when, got, flooded)
			}
		}
		var all sync.WaitGroup
		flood := func(n int) { clients(&all, n, time.Second, func() { job(q, "a", Heavy, time.Millisecond) }) }
		flood(q.Flood() / 2)
		job(q, "b", Light, 0)
		want(false, "with a busy account")
		time.Sleep(companyFor)
		flood(q.Flood())
		want(false, "with a flood alone")
		job(q, "b", Light, 0)
		want(true, "with a flood and another account")
		all.Wait()
		want(false, "afterwards")
	})
}

func TestArrivals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewArrivals(2)
		for i := range 6000 {
			want := min(time.Duration(max(i+1-arrivalBurst, 0))*time.Millisecond, maxArrivalWait)
			if got := a.Wait("flood"); got != want {
				t.Fatalf("Wait of connection %d = %v, want %v", i, got, want)
			}
		}
		if got := min(a.Wait("b"), a.Wait("c"), a.Wait("d")); got != 0 { // one can have the flood's hash
			t.Errorf("Wait of another network = %v, want 0", got)
		}
		time.Sleep(maxArrivalWait + time.Millisecond)
		if got := a.Wait("flood"); got != 0 {
			t.Errorf("Wait afterwards = %v, want 0", got)
		}
	})
}
