package memory

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"
)

// Watch knows how much of its memory the process uses. It is safe for concurrent use.
type Watch struct {
	// Limit is Go's memory limit in bytes, 0 for none.
	Limit int64

	short atomic.Bool
}

// Process sets Go's memory limit, unless GOMEMLIMIT has, and watches it from then on. A quarter of what the
// kernel allows is left for what Go does not count, and for what arrives before load is shed.
var Process = sync.OnceValue(func() *Watch {
	if allowed := lower(cgroupLimit(os.DirFS("/")), dataLimit()); allowed > 0 && os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(allowed - allowed/4)
	}
	w := &Watch{Limit: lower(0, debug.SetMemoryLimit(-1))}
	if w.Limit > 0 {
		go w.run(context.Background(), inUse, runtime.GC)
	}
	return w
})

// Short reports whether load must be shed.
func (w *Watch) Short() bool { return w.short.Load() }

const (
	// Every is how often Short can change.
	Every = 50 * time.Millisecond
	// collectEvery is how often garbage is collected at least while memory is short: only a collection
	// shows that it no longer is.
	collectEvery = 5 * time.Second
	// Memory is short from a percentage of Limit until it has fallen to a lower one.
	shortFrom, shortUntil = 80, 70
)

func (w *Watch) run(ctx context.Context, inUse func() int64, collect func()) {
	tick, collected := time.NewTicker(Every), time.Now()
	defer tick.Stop()
	for ctx.Err() == nil {
		<-tick.C
		percent := inUse() * 100 / w.Limit
		w.short.Store(percent >= shortFrom || w.Short() && percent >= shortUntil)
		if !w.Short() {
			collected = time.Now()
		} else if time.Since(collected) >= collectEvery {
			collect()
			collected = time.Now()
		}
	}
}

// inUse is the memory that no collection would free, or all memory if the collector cannot keep the limit.
func inUse() int64 {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}, {Name: "/memory/classes/metadata/other:bytes"},
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/gc/gomemlimit:bytes"},
	}
	metrics.Read(samples)
	at := func(i int) int64 { return int64(samples[i].Value.Uint64()) } //nolint:gosec // no process has 2^63 bytes
	if all := at(3) - at(4); all > at(5) {
		return all
	}
	return at(0) + at(1) + at(2)
}
