package node

import (
	"cmp"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/internal/request/usage"
)

// storeMetrics are AWS CloudWatch's metrics of external key stores. The help texts contain the names that they have there.
type storeMetrics struct {
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	states   *storeStates
	history  *usage.Store // which the store's owner reads through CloudWatch
}

func newStoreMetrics(history *usage.Store, state func() *fsm.State) *storeMetrics {
	m := &storeMetrics{
		history: history,
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_kms_xks_proxy_requests_total",
			Help: "Requests to the proxies of external key stores; error_type is Retryable, Non-retryable or N/A for a success (XksProxyErrors).",
		}, []string{storeLabel, "kms_operation", "xks_operation", "key_spec", "error_type", "exception_name"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "trent_kms_xks_proxy_latency_seconds", Help: "Time that proxies of external key stores take, a repeat after a timeout included (XksProxyLatency).",
			Buckets: []float64{.005, .01, .025, .035, .05, .1, .15, .2, .25, .3, .5},
		}, []string{storeLabel, "kms_operation", "xks_operation", "key_spec"}),
	}
	m.states = &storeStates{
		state: state, seen: make(map[string]*proxyState),
		forget: func(store string) {
			m.requests.DeletePartialMatch(prometheus.Labels{storeLabel: store})
			m.latency.DeletePartialMatch(prometheus.Labels{storeLabel: store})
		},
	}
	return m
}

func (m *storeMetrics) register(r prometheus.Registerer) {
	r.MustRegister(m.requests, m.latency, m.states)
}

// observe counts a request. A request that tests a store before it exists has no id.
func (m *storeMetrics) observe(s xks.Sample) {
	if s.Store == "" {
		return
	}
	kind, exception := "N/A", "None"
	if s.Cause != 0 {
		kind, exception = "Non-retryable", s.Cause.String()
		if s.Cause.Retryable() {
			kind = "Retryable"
		}
	}
	const spec = "SYMMETRIC_DEFAULT"
	m.requests.WithLabelValues(s.Store, s.KMSOperation, s.Operation, spec, kind, exception).Inc()
	m.latency.WithLabelValues(s.Store, s.KMSOperation, s.Operation, spec).Observe(s.Took.Seconds())
	m.states.observe(s)

	now := time.Now()
	sample := func(value float64, metric string, values ...string) {
		m.history.Sample(now, s.Account, usage.SeriesOf(metric, append([]string{s.Store}, values...)...), value)
	}
	sample(1, usage.ProxyErrors, s.KMSOperation, s.Operation, spec, kind, exception)
	sample(s.Took.Seconds()*1000, usage.ProxyLatency, s.KMSOperation, s.Operation, spec)
	if !s.Expires.IsZero() { // a certificate needs no common name, but a dimension needs a value
		sample(max(s.Expires.Sub(now).Hours()/24, 0), usage.ProxyCertificate, cmp.Or(s.Certificate, "N/A"))
	}
	if s.Health != nil {
		managers := managersOf(s.Health)
		sample(float64(managers[xks.Active]), usage.ManagerStates, "Active")
		sample(float64(managers[xks.Degraded]), usage.ManagerStates, "Degraded")
		sample(float64(managers[xks.Unavailable]), usage.ManagerStates, "Unavailable")
	}
}

// managersOf counts the key managers in each state.
func managersOf(h *xks.HealthStatus) map[string]int {
	managers := map[string]int{xks.Active: 0, xks.Degraded: 0, xks.Unavailable: 0}
	for _, e := range h.EKMs {
		managers[e.Status]++
	}
	return managers
}

// storeLabel is the label of all metrics of key stores.
const storeLabel = "custom_key_store_id"

var (
	proxyCertificateExpiry = prometheus.NewDesc("trent_kms_xks_proxy_certificate_expiry_timestamp_seconds",
		"When the certificate of an external key store's proxy expires (XksProxyCertificateDaysToExpire).", []string{storeLabel, "certificate_name"}, nil)
	keyManagerStates = prometheus.NewDesc("trent_kms_xks_external_key_manager_states",
		"Key managers behind an external key store, by state (XksExternalKeyManagerStates).", []string{storeLabel, "state"}, nil)
	credentialTime = prometheus.NewDesc("trent_kms_xks_proxy_credential_timestamp_seconds",
		"When the credential of an external key store was given to the region (XksProxyCredentialAge).", []string{storeLabel}, nil)
)

// healthFor is how long the last answer about key managers counts. Only the leader asks, every five minutes.
const healthFor = 15 * time.Minute

// proxyState is what a proxy has said last.
type proxyState struct {
	certificate string
	expires     time.Time // zero before there was a connection
	managers    map[string]int
	healthAt    time.Time
}

// storeStates collects what is the case now. Only the proxies of connected stores are shown: nobody asks the others, and an alert about them
// would never end.
type storeStates struct {
	state func() *fsm.State
	// forget drops what is counted of a store that was deleted.
	forget func(store string)

	mu   sync.Mutex
	seen map[string]*proxyState // by store; guarded by mu
}

func (c *storeStates) observe(s xks.Sample) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.seen[s.Store]
	if p == nil {
		p = new(proxyState)
		c.seen[s.Store] = p
	}
	if !s.Expires.IsZero() {
		p.certificate, p.expires = s.Certificate, s.Expires
	}
	if s.Health != nil {
		p.managers, p.healthAt = managersOf(s.Health), time.Now()
	}
}

// Describe implements prometheus.Collector.
func (c *storeStates) Describe(to chan<- *prometheus.Desc) {
	to <- proxyCertificateExpiry
	to <- keyManagerStates
	to <- credentialTime
}

// Collect implements prometheus.Collector.
func (c *storeStates) Collect(to chan<- prometheus.Metric) {
	st := c.state()
	if st == nil {
		return
	}
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	exist := make(map[string]bool)
	for row := range st.AllKeyStores() {
		if row.External == nil {
			continue
		}
		exist[row.ID] = true
		gauge(credentialTime, float64(time.UnixMilli(row.External.CredentialAt).Unix()), row.ID)
		p := c.seen[row.ID]
		if p == nil || row.Connection != fsm.StoreConnected {
			continue
		}
		if !p.expires.IsZero() {
			gauge(proxyCertificateExpiry, float64(p.expires.Unix()), row.ID, p.certificate)
		}
		if time.Since(p.healthAt) < healthFor {
			for name, count := range p.managers {
				gauge(keyManagerStates, float64(count), row.ID, name)
			}
		}
	}
	for id := range c.seen {
		if !exist[id] {
			delete(c.seen, id)
			c.forget(id)
		}
	}
}
