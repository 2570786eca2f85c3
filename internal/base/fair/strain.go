package fair

import (
	"runtime"
	"sync"
	"time"
)

// Machine is what a Strain measures, and can ask for. The zero value is one that is never busy and has
// nothing to spare.
type Machine struct {
	// Yield returns when the goroutines that wait for a processor have had one; nil for runtime.Gosched.
	Yield func()
	// Worked is the time that the process has computed, divided by its processors.
	Worked func() time.Duration
	// Crowded is told when work begins to wait for a processor often, and when that is over.
	Crowded func(bool)
}

// Strain measures whether work waits for a processor, be it in Go's queues or in the kernel's. It does
// so only for a while after it has been asked. It is safe for concurrent use.
type Strain struct {
	Machine

	mu        sync.Mutex
	factor    float64   // a rest is so many times as long as the work before it
	until     time.Time // probes go on
	probing   bool
	crowdedAt time.Time // last; zero if it is over

	// These are of the last call of Saturated.
	asked  time.Time
	worked time.Duration
	late   time.Duration // what the late probes since have waited
}

const (
	// A probe is a timer. It is late if its goroutine runs more than onTime after it was due.
	probeEvery, onTime = 10 * time.Millisecond, 3 * time.Millisecond
	// A late probe lengthens the rests, any other shortens them. They settle where one in twenty is late.
	lengthen, shorten    = 1.25, 0.99
	minFactor, maxFactor = 0.05, 9
	// maxRest is less than a node waits for the usage counts of another.
	maxRest = 2 * time.Second
	// probeFor is how long probes go on after a question.
	probeFor = maxRest + 10*time.Second
	// saturation is the share of the time that probes wait, times that of the processors which the process
	// uses. Rests settle well below it, so that one account's expensive work gets no other slowed.
	saturation = 1.0 / 12
	// The machine is crowded from some five late probes in a row on, and for a while afterwards.
	crowdedFactor, crowdedFor = 3 * minFactor, time.Minute
)

// Rest returns the rest that follows some expensive work. The processor that a Queue leaves free is not
// enough: the collector needs it for that work's garbage, and other processes or a cgroup's quota may
// take it.
func (s *Strain) Rest(worked time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.watch(); s.factor < minFactor {
		return 0
	}
	return min(time.Duration(float64(worked)*s.factor), maxRest)
}

// Saturated reports whether work has waited for long since the last call. The less the process has computed,
// the longer it must have: the cause is then more likely the machine than a tenant.
func (s *Strain) Saturated() bool {
	if s.Worked == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watch()
	now, worked := time.Now(), s.Worked()
	took := now.Sub(s.asked).Seconds()
	saturated := s.late.Seconds()*(worked-s.worked).Seconds() > saturation*took*took
	s.asked, s.worked, s.late = now, worked, 0
	return saturated
}

// watch has the probes go on.
func (s *Strain) watch() {
	s.until = time.Now().Add(probeFor)
	if !s.probing {
		s.probing, s.factor = true, 0
		s.probe()
	}
}

func (s *Strain) probe() {
	due, yield := time.Now().Add(probeEvery), s.Yield
	if yield == nil {
		yield = runtime.Gosched
	}
	time.AfterFunc(probeEvery, func() {
		yield()
		again, was, is := s.probed(time.Since(due))
		if is != was && s.Crowded != nil {
			s.Crowded(is) // without the lock: it may wait for the collector
		}
		if again {
			s.probe()
		}
	})
}

// probed counts a probe. It reports whether another follows, and whether the machine was and is crowded.
func (s *Strain) probed(waited time.Duration) (again, was, is bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if waited > onTime {
		s.late, s.factor = s.late+waited, min(max(s.factor, minFactor)*lengthen, maxFactor)
	} else {
		s.factor *= shorten
	}
	now := time.Now()
	s.probing, was = now.Before(s.until), !s.crowdedAt.IsZero()
	switch {
	case s.probing && s.factor > crowdedFactor:
		s.crowdedAt = now
	case !s.probing || now.Sub(s.crowdedAt) > crowdedFor:
		s.crowdedAt = time.Time{}
	}
	return s.probing, was, !s.crowdedAt.IsZero()
}
