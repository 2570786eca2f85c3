package fair

import (
	"runtime"
	"sync"
	"time"
)

// Rests spaces out expensive work while other work waits for a processor. The processor that a Queue
// leaves free is not enough: the collector needs it for that work's garbage, and other processes or a
// cgroup's quota may take it. It is safe for concurrent use.
type Rests struct {
	// Yield returns when the goroutines that wait for a processor have had one; nil for runtime.Gosched.
	Yield func()

	mu      sync.Mutex
	factor  float64   // a rest is so many times as long as the work before it
	until   time.Time // probes go on
	probing bool
}

const (
	// A probe is a timer. It is late if its goroutine runs more than onTime after it was due.
	probeEvery, onTime = 10 * time.Millisecond, 3 * time.Millisecond
	// A late probe lengthens the rests, any other shortens them. They settle where one in twenty is late.
	lengthen, shorten    = 1.25, 0.99
	minFactor, maxFactor = 0.05, 9
	// maxRest is less than a node waits for the usage counts of another.
	maxRest = 2 * time.Second
	// probeFor is how long probes go on after a rest.
	probeFor = 10 * time.Second
)

// After returns the rest that follows some work.
func (r *Rests) After(worked time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.until = time.Now().Add(maxRest + probeFor)
	if !r.probing {
		r.probing, r.factor = true, 0
		r.probe()
	}
	if r.factor < minFactor {
		return 0
	}
	return min(time.Duration(float64(worked)*r.factor), maxRest)
}

// probe measures how long a goroutine waits for a processor, be it in Go's queues or in the kernel's.
func (r *Rests) probe() {
	due, yield := time.Now().Add(probeEvery), r.Yield
	if yield == nil {
		yield = runtime.Gosched
	}
	time.AfterFunc(probeEvery, func() {
		yield()
		now := time.Now()
		r.mu.Lock()
		defer r.mu.Unlock()
		if now.Sub(due) > onTime {
			r.factor = min(max(r.factor, minFactor)*lengthen, maxFactor)
		} else {
			r.factor *= shorten
		}
		if r.probing = now.Before(r.until); r.probing {
			r.probe()
		}
	})
}
