package pipeline

import (
	"maps"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

// TestHeaviest: the metrics show the most that any request took, for each operation by itself.
func TestHeaviest(t *testing.T) {
	h := newHeaviest()
	registry := prometheus.NewRegistry()
	registry.MustRegister(h.steps, h.bytes)
	h.saw("a", 5, 10)
	h.saw("a", 3, 20)
	h.saw("b", 1, 2)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			got[f.GetName()+" "+m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
		}
	}
	want := map[string]float64{"trent_request_steps_max a": 5, "trent_request_steps_max b": 1, "trent_answer_bytes_max a": 20, "trent_answer_bytes_max b": 2}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
