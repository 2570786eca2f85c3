package api

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/pipeline"
)

// Metrics are the collectors of requests and request quotas.
type Metrics struct {
	requests   *pipeline.Metrics
	quota      *prometheus.CounterVec
	limits     *prometheus.GaugeVec
	stores     *prometheus.CounterVec // refused for the quota of a custom key store
	forwarding *prometheus.CounterVec
}

// NewMetrics makes the collectors; Register hands them to a registry.
func NewMetrics() *Metrics {
	var names []string
	for _, op := range Operations() {
		names = append(names, op.Name)
	}
	return &Metrics{
		requests: pipeline.NewMetrics(names...),
		quota: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_quota_requests_total", Help: "Requests counted against a request quota, by account, quota and outcome (granted, throttled).",
		}, []string{"account", "quota", "outcome"}),
		limits: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "trent_quota_limit", Help: "Request quotas in use, in requests per second for the whole region.",
		}, []string{"account", "quota"}),
		stores: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_kms_key_store_throttled_total",
			Help: "Calls that were refused for the request quota of their custom key store, not by its proxy (ExternalKeyStoreThrottle).",
		}, []string{"custom_key_store_id", "kms_operation", "key_spec"}),
		forwarding: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_forwarding_refused_total",
			Help: "Requests for another region that found no slot, by that region and account (empty if unverified).",
		}, []string{"peer", "account"}),
	}
}

// ShowAccounts makes the counters that alerts watch appear at 0 for every account of the state.
func (m *Metrics) ShowAccounts(state func() *fsm.State) { m.requests.State = state }

// Register adds the collectors to a registry.
func (m *Metrics) Register(r prometheus.Registerer) {
	m.requests.Register(r)
	r.MustRegister(m.quota, m.limits, m.stores, m.forwarding)
}

// counted counts a request against a quota.
func (m *Metrics) counted(account, quota string, limit throttle.Limit, granted bool) {
	outcome := "granted"
	if !granted {
		outcome = "throttled"
	}
	m.quota.WithLabelValues(account, quota, outcome).Inc()
	m.limits.WithLabelValues(account, quota).Set(limit.Rate())
}

// overStore counts a call that the quota of a custom key store refused.
func (m *Metrics) overStore(id, operation string) {
	m.stores.WithLabelValues(id, operation, "SYMMETRIC_DEFAULT").Inc()
}
