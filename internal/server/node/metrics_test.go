package node

import (
	"errors"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/hsm"
)

// values returns the samples of a registry: counters and gauges by name, and the count of histograms.
func values(t *testing.T, r *prometheus.Registry) map[string]float64 {
	t.Helper()
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := make(map[string]float64)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			name := f.GetName()
			for _, l := range m.GetLabel() {
				name += " " + l.GetValue()
			}
			got[name] = m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	return got
}

// TestRaftMetrics: the status is read once for all Raft metrics of a scrape.
func TestRaftMetrics(t *testing.T) {
	looks := 0
	r := prometheus.NewRegistry()
	r.MustRegister(&raftCollector{metrics: raftMetrics(), status: func() cluster.Status {
		looks++
		return cluster.Status{Term: 3, Leading: true, AppliedIndex: 17, CommitIndex: 18, Writes: 5, Entries: 40}
	}})
	looks = 0
	got := values(t, r)
	if looks != 1 {
		t.Errorf("the status was read %d times for one scrape", looks)
	}
	for name, want := range map[string]float64{
		"trent_raft_term": 3, "trent_raft_is_leader": 1, "trent_raft_applied_index": 17, "trent_raft_commit_index": 18,
		"trent_raft_log_writes_total": 5, "trent_raft_log_entries_total": 40,
	} {
		if v, ok := got[name]; !ok || v != want {
			t.Errorf("%s: got %v, want %v", name, v, want)
		}
	}
}

// TestHSMMetrics: calls are counted by method and class, and all of them in the latency.
func TestHSMMetrics(t *testing.T) {
	r := prometheus.NewRegistry()
	observe := hsmMetrics(r)
	observe("Key.Sign", time.Millisecond, hsm.ClassOK)
	observe("Key.Sign", time.Millisecond, hsm.ClassOK)
	observe("Key.Sign", time.Millisecond, hsm.ErrorClass(hsm.ErrUnavailable))
	observe("Random", time.Millisecond, hsm.ErrorClass(errors.New("x")))
	got := values(t, r)
	for name, want := range map[string]float64{
		"trent_hsm_calls_total ok Key.Sign": 2, "trent_hsm_calls_total unavailable Key.Sign": 1, "trent_hsm_calls_total other Random": 1,
		"trent_hsm_call_duration_seconds Key.Sign": 3, "trent_hsm_call_duration_seconds Random": 1,
	} {
		if got[name] != want {
			t.Errorf("%s: got %v, want %v", name, got[name], want)
		}
	}
}
