package fair

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// work is a queue with jobs that sleep.
type work struct {
	*Queue
	jobs          sync.WaitGroup
	running, most atomic.Int64
}

func newWork(processors int, alone bool) *work {
	return &work{Queue: NewQueue(processors, func() bool { return alone })}
}

// do runs a job, and returns how long it waited.
func (w *work) do(ctx context.Context, account string, takes time.Duration) time.Duration {
	start := time.Now()
	turn, err := w.Wait(ctx, account, takes >= time.Second)
	waited := time.Since(start)
	if err == nil {
		for n := w.running.Add(1); n > w.most.Load(); {
			w.most.Store(n)
		}
		time.Sleep(takes)
		w.running.Add(-1)
		turn.Done()
	}
	return waited
}

func (w *work) flood(ctx context.Context, account string, takes time.Duration) {
	for range 100 {
		w.jobs.Go(func() { w.do(ctx, account, takes) })
		synctest.Wait()
	}
}

func TestQueue(t *testing.T) {
	const short, long = 5 * time.Millisecond, 2 * time.Second
	for _, c := range []struct {
		name         string
		processors   int
		alone        bool
		flood, other time.Duration
		account      string
		busy         int64         // processors that the flood takes
		waits        time.Duration // the other job, at most
	}{
		{"long work waits for one job of a flood", 2, false, long, long, "b", 1, long},
		{"short work overtakes the long work of others", 2, false, long, short, "b", 1, 0},
		{"but leaves the last processor beside its own", 2, false, long, short, "a", 1, long},
		{"short work leaves a processor", 4, false, short, short, "b", 3, short},
		{"a lone tenant's short work takes all", 4, true, short, long, "a", 4, short},
		{"its long work does not", 4, true, long, short, "a", 3, 0},
		{"one processor", 1, false, long, long, "b", 1, long},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWork(c.processors, c.alone)
			w.flood(t.Context(), "a", c.flood)
			time.Sleep(10*c.flood + 1)
			if got := w.most.Load(); got != c.busy {
				t.Errorf("%s: the flood takes %d processors, want %d", c.name, got, c.busy)
			}
			if got := w.do(t.Context(), c.account, c.other); got > c.waits || c.waits > 0 && got == 0 {
				t.Errorf("%s: Wait took %v, want up to %v", c.name, got, c.waits)
			}
			if w.jobs.Wait(); len(w.flows) != 0 || w.Queue.running != 0 || w.long != 0 {
				t.Errorf("%s: the idle queue has %d flows and %d jobs, want none", c.name, len(w.flows), w.Queue.running)
			}
		})
	}
}

// Accounts get the same time, not the same number of turns.
func TestQueueSharesTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWork(2, false)
		w.flood(t.Context(), "a", 100*time.Millisecond)
		start := time.Now()
		var small sync.WaitGroup
		for range 100 {
			small.Go(func() { w.do(t.Context(), "b", 5*time.Millisecond) })
		}
		if small.Wait(); time.Since(start) > 1200*time.Millisecond {
			t.Errorf("500 ms of work beside a flood took %v, want about a second", time.Since(start))
		}
		w.jobs.Wait()
	})
}

func TestQueueDropsWhoHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, start := newWork(2, false), time.Now()
		ctx, leave := context.WithCancel(t.Context())
		w.flood(ctx, "a", time.Second)
		if got := w.Waiting(); got != 99 {
			t.Errorf("Waiting() = %d, want 99", got)
		}
		leave()
		if w.jobs.Wait(); time.Since(start) != time.Second || len(w.flows) != 0 {
			t.Errorf("the queue worked for %v after its clients left, want the 1s of the running job", time.Since(start))
		}
	})
}

func TestBytes(t *testing.T) {
	b := NewBytes(1000)
	fill := func(tenant string, most int64) (n int64) {
		for b.Take(tenant, 1, most) {
			n++
		}
		return n
	}
	if got, want := []int64{fill("a", 1000), fill("b", 1000), fill("c", 5)}, []int64{800, 160, 5}; !slices.Equal(got, want) {
		t.Errorf("tenants in turn get %v bytes, want %v", got, want)
	}
	b.Return("a", 800)
	if b.Taken() != 165 || len(b.held) != 2 {
		t.Errorf("after Return, %d tenants hold %d bytes, want 2 and 165", len(b.held), b.Taken())
	}
}

const capacity = 32 << 20

// write has a principal call as fast as it is admitted for some seconds, and returns the bytes.
func write(a *Audit, account, principal string, seconds int) (bytes int) {
	for range seconds {
		for i := 0; i < 100 && a.Admits(account, principal); i++ {
			a.Wrote(account, principal, 16<<10)
			bytes += 16 << 10
		}
		time.Sleep(time.Second)
	}
	return bytes
}

func TestAuditSlowsTheHeaviest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewAudit(time.Hour)
		a.SetCapacity(capacity)
		a.Wrote("quiet", "app", 1000)
		if got := write(a, "loud", "app", 3599); got > capacity*3/4 || got < capacity/2 {
			t.Errorf("in an hour an account writes %d bytes, want about two thirds of %d", got, capacity)
		}
		a.Wrote("loud", "app", 64<<10)
		if app, admin, other := a.Admits("loud", "app"), a.Admits("loud", "admin"), a.Admits("quiet", "app"); app || !admin || !other {
			t.Errorf("Admits = %v for the flood, %v for its administrator and %v for another account, want only the last two", app, admin, other)
		}
		evaded := 0
		for i := range 1000 {
			evaded += write(a, "loud", fmt.Sprint("session", i), 1)
		}
		if evaded > capacity/8 {
			t.Errorf("a thousand principals write %d bytes in as many seconds, want little more than one", evaded)
		}
		time.Sleep(time.Hour)
		if got, want := write(a, "loud", "app", 100), 100*100*16<<10; got != want {
			t.Errorf("an account that is alone writes %d bytes, want all %d", got, want)
		}
	})
}

func TestAuditWithoutLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		off := NewAudit(0)
		off.SetCapacity(capacity)
		for _, a := range []*Audit{NewAudit(time.Hour), off} {
			a.Wrote("quiet", "app", 1000)
			if got, want := write(a, "loud", "app", 100), 100*100*16<<10; got != want {
				t.Errorf("window %v: an account writes %d bytes, want all %d", a.window, got, want)
			}
			a.Refused("loud", "app", refusalBurst+refusalRate/2)
			_, floods := a.Refusal("loud", "app")
			time.Sleep(time.Second)
			if recorded, _ := a.Refusal("loud", "app"); !floods || !recorded {
				t.Errorf("window %v: a flood is noticed: %v, and forgiven after a second: %v, want both", a.window, floods, recorded)
			}
		}
	})
}

func TestAuditOfRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := NewAudit(time.Hour)
		a.SetCapacity(capacity)
		a.Wrote("quiet", "app", 1000)
		flood := func(principal string) (bytes int) {
			for recorded, _ := a.Refusal("loud", principal); recorded; recorded, _ = a.Refusal("loud", principal) {
				a.Refused("loud", principal, 4096)
				bytes += 4096
			}
			return bytes
		}
		total := flood("first")
		if recorded, floods := a.Refusal("loud", "colleague"); total != capacity/32 || !recorded || floods || !a.Admits("loud", "first") {
			t.Errorf("after %d bytes of refusals (want %d) a colleague is recorded: %v, floods: %v", total, capacity/32, recorded, floods)
		}
		for i := range 10 * maxPrincipals {
			total += flood(fmt.Sprint(i))
		}
		if known := len(a.accounts["loud"].refusals.principals); total != capacity/8 || known > maxPrincipals+1 {
			t.Errorf("many principals write %d bytes and %d are remembered, want %d and at most %d", total, known, capacity/8, maxPrincipals+1)
		}
	})
}
