package throttle

import (
	"context"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

type leaderFunc func(Ask) (Grant, error)

func (f leaderFunc) Lease(_ context.Context, a Ask) (Grant, error) { return f(a) }
func (leaderFunc) Nodes() int                                      { return 2 }

// TestLeases: when a meter asks the leader, for how much, and what it makes of the answer. A number is an ask, + and - are verdicts.
func TestLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got string
		var known Limit
		var down error
		ledger := NewLedger()
		m := NewMeter(leaderFunc(func(a Ask) (Grant, error) {
			got += fmt.Sprint(a.Tokens)
			return ledger.Take(time.Now(), known, 1, a), down
		}))
		four, two := Limit{4, time.Second}, Limit{2, time.Second}
		for i, c := range []struct {
			wait        time.Duration
			here, there Limit
			down        error
			want        string
		}{
			{0, Limit{}, four, nil, "++++++"}, {0, four, four, nil, "1+2++4+4--"}, {time.Second - 1, four, four, nil, "------"},
			{1, four, four, nil, "1+2++4+4--"}, {0, two, two, nil, "1+2+2----"}, {time.Second, two, Limit{}, nil, "1++++++"},
			{time.Second, four, four, io.EOF, "1++----"}, {time.Second, two, two, io.EOF, "1+-----"},
		} {
			time.Sleep(c.wait)
			got, known, down = "", c.there, c.down
			for range 6 {
				verdict := map[bool]string{true: "+", false: "-"}[m.Allow(t.Context(), Key{}, c.here)]
				got += verdict
			}
			if got != c.want {
				t.Errorf("step %d: %s, want %s", i, got, c.want)
			}
		}

		m = NewMeter(leaderFunc(func(Ask) (Grant, error) { time.Sleep(time.Millisecond); return Grant{2, time.Hour, false}, nil }))
		go m.Allow(t.Context(), Key{}, two)
		synctest.Wait()
		gone, cancel := context.WithCancel(t.Context())
		if cancel(); m.Allow(gone, Key{}, two) || !m.Allow(t.Context(), Key{}, two) {
			t.Error("callers do not share an ask for as long as they wait")
		}
	})
}

// TestMeterForgets: once there are many quotas, those go that are neither in use nor were lately.
func TestMeterForgets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMeter(nil)
		of := func(i int) *lease { return m.lease(Key{Scope: fmt.Sprint(i)}) }
		of(0)
		of(1).asking = make(chan struct{})
		of(2).mu.Lock()
		for i := 3; i < sweepAt; i++ {
			of(i).take(time.Now().Add(-forgotten), Limit{}, nil)
		}
		before := len(m.quotas)
		if of(sweepAt); before != sweepAt || len(m.quotas) != sweepAt || m.quotas[Key{Scope: "0"}] != nil || m.sweep != 2*(sweepAt-1) || !of(3).mu.TryLock() {
			t.Errorf("%d quotas, then %d; the next sweep is at %d", before, len(m.quotas), m.sweep)
		}
	})
}

// TestSweepsAtTheirBound: ledger and sampler keep everything up to their bound.
func TestSweepsAtTheirBound(t *testing.T) {
	l, s := NewLedger(), new(Sampler)
	for i := range sweepAt + 1 {
		if len(l.windows) != i || len(s.seen) != i {
			t.Fatalf("%d intervals and %d samples of %d", len(l.windows), len(s.seen), i)
		}
		now, k := time.Unix(int64(min(i, 1)), 0), Key{Scope: fmt.Sprint(i)}
		l.Take(now, Limit{1, time.Second}, 1, Ask{Key: k})
		s.Tell(now, k)
	}
	if len(l.windows) != sweepAt || l.sweep != 2*(sweepAt-1) || len(s.seen) != 1 {
		t.Errorf("%d intervals, the next sweep at %d, %d samples", len(l.windows), l.sweep, len(s.seen))
	}
}

// TestExtremeRates: the bounds of rates are rates.
func TestExtremeRates(t *testing.T) {
	for _, rate := range []float64{0, 1.0 / 3600, 1e9} {
		if l, err := PerSecond(rate); err != nil || l.Rate() != rate {
			t.Errorf("%v: %v, %v", rate, l, err)
		}
	}
}
