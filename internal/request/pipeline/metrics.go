package pipeline

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
)

// Metrics count the requests of a pipeline.
type Metrics struct {
	// State has the accounts whose counters are shown before they rise; it may be nil.
	State func() *fsm.State

	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	crowded  *prometheus.CounterVec // refused since their account had no slot
	doomed   *prometheus.CounterVec // refused since their key is pending deletion
	// success holds the collectors of the usual successes, which saves the look-up by label text.
	success  map[string]successMetrics
	heaviest *heaviest
}

type successMetrics struct {
	count   prometheus.Counter
	latency prometheus.Observer
}

// NewMetrics makes the collectors. The successes of the given operations are shown from the start.
func NewMetrics(operations ...string) *Metrics {
	m := &Metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_requests_total", Help: "Calls by operation and error name (OK for success).",
		}, []string{"operation", "code"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "trent_request_duration_seconds", Help: "Time from receiving a request's headers to its response.",
			Buckets: prometheus.ExponentialBuckets(50e-6, 2, 18),
		}, []string{"operation"}),
		crowded: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_inflight_refused_total", Help: "Requests answered with 503 because their account had too many requests in flight.",
		}, []string{"account"}),
		doomed: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_kms_pending_deletion_uses_total", Help: "Calls refused because their key is pending deletion, by the caller's account.",
		}, []string{"account"}),
		success: make(map[string]successMetrics), heaviest: newHeaviest(),
	}
	for _, name := range operations {
		m.success[name] = successMetrics{m.requests.WithLabelValues(name, success.Code), m.latency.WithLabelValues(name)}
	}
	return m
}

// Register adds the collectors to a registry.
func (m *Metrics) Register(r prometheus.Registerer) {
	r.MustRegister(m.requests, m.latency, m.crowded, fromZero{m.doomed, m}, m.heaviest.steps, m.heaviest.bytes)
}

// fromZero is a counter by account. Prometheus sees no increase in a series that begins at 1.
type fromZero struct {
	*prometheus.CounterVec
	of *Metrics
}

// Collect implements prometheus.Collector.
func (c fromZero) Collect(to chan<- prometheus.Metric) {
	if c.of.State != nil {
		for a := range c.of.State().Accounts("") {
			c.WithLabelValues(a.ID)
		}
	}
	c.CounterVec.Collect(to)
}

// served counts a request whose response has size bytes, and returns where its latency goes.
func (m *Metrics) served(r *Request, size int) prometheus.Observer {
	s, usual := m.success[r.Label]
	if !usual || r.Outcome.Code != success.Code {
		s = successMetrics{m.requests.WithLabelValues(r.Label, r.Outcome.Code), m.latency.WithLabelValues(r.Label)}
	}
	s.count.Inc()
	steps, _ := r.work.Spent()
	m.heaviest.saw(r.Label, steps, size)
	if f, _ := errors.AsType[*fault.Error](r.Outcome.Err); f.WantedDeleted() {
		m.doomed.WithLabelValues(r.Call.Caller.Account).Inc()
	}
	return s.latency
}
