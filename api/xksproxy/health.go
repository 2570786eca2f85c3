package xksproxy

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/xks"
)

// healthFor is how long a health status is reused; the specification allows a minute.
const healthFor = 10 * time.Second

// health is the latest health status.
type health struct {
	mu     sync.Mutex
	status *xks.HealthStatus // guarded by mu, as is at
	at     time.Time
}

// healthStatus reports whether the region's nodes can encrypt and decrypt.
func (x *exchange) healthStatus(ctx context.Context, _ *fsm.State) (any, error) {
	s := x.srv
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	if s.health.status != nil && time.Since(s.health.at) < healthFor {
		return s.health.status, nil
	}
	if err := s.cfg.Service.ServedHealth(ctx); err != nil {
		return nil, err
	}
	nodes, hsms := s.cfg.Fleet(ctx)
	if err := ctx.Err(); err != nil {
		return nil, err // the other nodes may not have been heard
	}
	s.health.status = &xks.HealthStatus{FleetSize: max(nodes, 1), Vendor: "Trent", Model: "Trent " + s.cfg.Version, EKMVendor: "Trent", EKMs: hsms}
	s.health.at = time.Now()
	return s.health.status, nil
}

// Metrics counts the requests to served stores.
type Metrics struct {
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
}

// NewMetrics makes the collectors. Register adds them to a registry.
func NewMetrics() *Metrics {
	return &Metrics{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_served_requests_total", Help: "Requests to served key stores, by store, operation and error name (OK for success); without a store before the caller is known.",
		}, []string{"store", "operation", "result"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "trent_served_request_duration_seconds", Help: "Time from a request to a served key store to its answer. AWS KMS waits for 250 ms.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .035, .05, .1, .2, .25, .5, 1, 2},
		}, []string{"store", "operation"}),
	}
}

// Register adds the collectors to a registry.
func (m *Metrics) Register(r prometheus.Registerer) { r.MustRegister(m.requests, m.latency) }

func (m *Metrics) observe(store, operation, result string, took time.Duration) {
	m.requests.WithLabelValues(store, operation, result).Inc()
	m.latency.WithLabelValues(store, operation).Observe(took.Seconds())
}
