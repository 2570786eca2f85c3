package collector

import (
	"runtime/metrics"
	"testing"
)

// BenchmarkCollector measures the cost of garbage collection for the usual garbage of a request, 70 objects of 100 bytes, when little
// memory is live.
func BenchmarkCollector(b *testing.B) {
	garbage := func(b *testing.B) {
		spent := []metrics.Sample{{Name: "/cpu/classes/gc/total:cpu-seconds"}, {Name: "/gc/cycles/total:gc-cycles"}}
		metrics.Read(spent)
		seconds, cycles := spent[0].Value.Float64(), spent[1].Value.Uint64()
		var kept [70]*[100]byte
		for b.Loop() {
			for i := range kept {
				kept[i] = new([100]byte)
			}
		}
		metrics.Read(spent)
		b.ReportMetric((spent[0].Value.Float64()-seconds)*1e9/float64(b.N), "gc-cpu-ns/op")
		b.ReportMetric(float64(spent[1].Value.Uint64()-cycles)*1e6/float64(b.N), "collections/Mop")
	}
	b.Run("default", garbage)
	Pace(0) // for the rest of the process
	b.Run("paced", garbage)
}
