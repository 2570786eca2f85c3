// Package collector decides how much garbage a server lets accumulate between collections.
package collector

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
)

// gcHeadroom is the minimum of garbage, in bytes, that accumulates before a collection. The live memory of a node with few keys is a few
// megabytes. Go's default, a collection whenever that has doubled, would mean dozens of collections a second under load: a fifth of the
// processor time of a request, since every collection also shrinks stacks that the next requests must grow again. A node with many keys
// lets gcFactor times its live memory accumulate, but beyond the default no more than maxGCHeadroom, or a quarter of its memory limit.
const gcHeadroom, gcFactor, maxGCHeadroom = 64 << 20, 3, 512 << 20

// defaultGCPercent is Go's own value: collect when the live memory has doubled.
const defaultGCPercent = 100

// minGCHeap is the least live memory to which Go applies the percentage.
const minGCHeap = 4 << 20

// gcPacer adjusts the collector's target after each collection.
type gcPacer struct {
	scanned []metrics.Sample
	percent int    // in force
	most    uint64 // headroom
}

// gcEnd becomes garbage at once, so that its finalizer runs after each collection.
type gcEnd struct{ _ *int }

// Pace applies gcHeadroom from now on, unless the operator has set GOGC.
func Pace(memoryLimit int64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	p := &gcPacer{percent: defaultGCPercent, most: maxGCHeadroom}
	if memoryLimit > 0 {
		p.most = min(p.most, uint64(memoryLimit/4))
	}
	// The collector's percentage refers to these.
	for _, name := range []string{"/gc/heap/live:bytes", "/gc/scan/stack:bytes", "/gc/scan/globals:bytes"} {
		p.scanned = append(p.scanned, metrics.Sample{Name: name})
	}
	p.next(nil)
}

// next sets the target, and registers itself to run after the next collection.
func (p *gcPacer) next(*gcEnd) {
	metrics.Read(p.scanned)
	var sum uint64
	for _, s := range p.scanned {
		sum += s.Value.Uint64()
	}
	headroom := max(gcHeadroom, min(gcFactor*sum, p.most))
	want := max(defaultGCPercent, int(headroom*defaultGCPercent/max(sum, minGCHeap))) //nolint:gosec // below 2^14
	// A change stops the world for a moment, so small ones are left out.
	if d := want - p.percent; d > p.percent/8 || d < -p.percent/8 {
		debug.SetGCPercent(want)
		p.percent = want
	}
	runtime.SetFinalizer(&gcEnd{}, p.next)
}
