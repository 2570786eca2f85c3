package fair

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// lateIf is a Yield that makes probes late while late is set.
func lateIf(late *atomic.Bool) func() {
	return func() {
		if late.Load() {
			time.Sleep(2 * onTime)
		}
	}
}

func TestCrowded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var late atomic.Bool
		var told []bool
		s := &Strain{Machine: Machine{Yield: lateIf(&late)}}
		s.Crowded = func(is bool) {
			s.mu.Lock() // which must be free
			defer s.mu.Unlock()
			told = append(told, is)
		}
		for _, step := range []struct {
			name        string
			late, asked bool
			lasts       time.Duration
			want        []bool
		}{
			{"nothing waits", false, true, time.Second, nil},
			{"a short stall", true, true, 3 * probeEvery, nil},
			{"work waits", true, true, time.Second, []bool{true}},
			{"it has just ended", false, true, crowdedFor / 2, []bool{true}},
			{"it has long ended", false, true, crowdedFor, []bool{true, false}},
			{"work waits again", true, true, time.Second, []bool{true, false, true}},
			{"nobody asks", true, false, 2 * probeFor, []bool{true, false, true, false}},
		} {
			late.Store(step.late)
			for range step.lasts / probeEvery {
				if step.asked {
					s.Rest(0)
				}
				time.Sleep(probeEvery)
			}
			if s.mu.Lock(); !slices.Equal(told, step.want) {
				t.Errorf("%s: Crowded was told %v, want %v", step.name, told, step.want)
			}
			s.mu.Unlock()
		}
	})
}

// No request waits in Go's queues here, as with spare threads.
func TestPaceFollowsStrain(t *testing.T) {
	for _, c := range []struct {
		name    string
		every   int64         // how often a probe is late
		percent time.Duration // of the processors
		slowed  bool
	}{
		{"a flood", 1, 60, true},
		{"a flood on a third of the machine", 1, 33, true},
		{"a busy node that keeps up", 1000, 90, false},
		{"beside expensive work that rests", 20, 90, false},
		{"another process takes the machine", 1, 10, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var slowed atomic.Bool
			var probes atomic.Int64
			start := time.Now()
			p := NewPace(&Strain{Machine: Machine{
				Yield: func() {
					if probes.Add(1)%c.every == 0 {
						time.Sleep(2 * onTime)
					}
				},
				Worked: func() time.Duration { return time.Since(start) * c.percent / 100 },
			}})
			var all sync.WaitGroup
			clients(&all, 8, time.Second, func() {
				delay := p.Served("a", 0, 0)
				slowed.CompareAndSwap(false, delay > 0)
				time.Sleep(time.Millisecond + delay)
			})
			all.Wait()
			if slowed.Load() != c.slowed {
				t.Errorf("%s: slowed is %v, want %v", c.name, slowed.Load(), c.slowed)
			}
			time.Sleep(2 * probeFor)
		})
	}
}
