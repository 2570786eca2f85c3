package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/region/federation"
)

// regionCollector describes the synchronization with the other regions, one series for each of them.
type regionCollector struct {
	regions *federation.Regions
	// staleness returns for how long the home's identities may have differed, 0 in a home.
	staleness func() time.Duration
}

var (
	peerLabel   = []string{"peer"}
	regionsDesc = struct {
		contact, reachable, members, lag, missing, untaken, untakenAge, pending, unforgotten, staleness *prometheus.Desc
	}{
		prometheus.NewDesc("trent_federation_last_contact_timestamp_seconds", "When this node last received anything proven to come from the region, by its own clock; 0 if never.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_reachable", "1 if the region was heard recently.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_members", "Nodes of the region that are alive in the pool; this region itself is included.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_sync_lag_seconds", "Upper bound on the age of the oldest change of the region that this one has not taken over. It grows while the region does not answer. Only on the leader.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_missing_changes", "Changed keys that the region has announced and that this one has not taken over yet. Only on the leader.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_untaken_changes", "Keys changed here that the region has not taken over. Only on the leader.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_untaken_age_seconds", "Age of the oldest change made here that the region has not taken over, at most the time since the node began to lead; 0 if there is none. Only on the leader.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_pending_changes", "Multi-Region keys shared with the region that have a change waiting for another region, counted up to 100,000. Only on the leader.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_unforgotten", "For a region that was forgotten in some region: 1 for each region that still has to forget it, as far as this one knows, which may be this region itself; 0, without a name, once all have forgotten it.", []string{"peer", "in"}, nil),
		prometheus.NewDesc("trent_identity_staleness_seconds", "For how long this region's identities may have differed from those of their home; 0 in a home.", nil, nil),
	}
)

// Describe implements prometheus.Collector.
func (c *regionCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{regionsDesc.contact, regionsDesc.reachable, regionsDesc.members, regionsDesc.lag, regionsDesc.missing,
		regionsDesc.untaken, regionsDesc.untakenAge, regionsDesc.pending, regionsDesc.unforgotten, regionsDesc.staleness} {
		to <- d
	}
}

// syncMetrics measures how long changes of other regions take to arrive, and how many bytes are transferred for that.
func syncMetrics(r prometheus.Registerer) (tookOver func(peer string, delay time.Duration), carried func(peer string, sent, received int)) {
	delays := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "trent_federation_sync_delay_seconds", Help: "Time from a change in the region until this one took it over, for the oldest change of each part. Only on the leader.",
		Buckets: prometheus.ExponentialBuckets(0.004, 2.5, 14),
	}, peerLabel)
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "trent_federation_sync_requests_total", Help: "Requests to the region that were answered, between leaders.",
	}, peerLabel)
	bytes := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "trent_federation_sync_bytes_total", Help: "Bytes of these requests (sent) and of their answers (received).",
	}, []string{"peer", "direction"})
	r.MustRegister(delays, requests, bytes)
	tookOver = func(peer string, delay time.Duration) { delays.WithLabelValues(peer).Observe(delay.Seconds()) }
	carried = func(peer string, sent, received int) {
		requests.WithLabelValues(peer).Inc()
		bytes.WithLabelValues(peer, "sent").Add(float64(sent))
		bytes.WithLabelValues(peer, "received").Add(float64(received))
	}
	return tookOver, carried
}

// Collect implements prometheus.Collector.
func (c *regionCollector) Collect(to chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, v float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	to <- prometheus.MustNewConstMetric(regionsDesc.staleness, prometheus.GaugeValue, c.staleness().Seconds())
	for _, p := range c.regions.Link().Peers() {
		at := 0.0
		if !p.LastContact.IsZero() {
			at = float64(p.LastContact.UnixNano()) / float64(time.Second)
		}
		gauge(regionsDesc.contact, at, p.Region)
		gauge(regionsDesc.reachable, bit(p.Reachable), p.Region)
	}
	for name, n := range c.regions.Link().Members() {
		gauge(regionsDesc.members, float64(n), name)
	}
	for name, in := range c.regions.Unforgotten() {
		for _, region := range in {
			gauge(regionsDesc.unforgotten, 1, name, region)
		}
		if len(in) == 0 {
			gauge(regionsDesc.unforgotten, 0, name, "")
		}
	}
	for name, lag := range c.regions.Lags() {
		gauge(regionsDesc.lag, lag.Behind.Seconds(), name)
		gauge(regionsDesc.missing, float64(lag.Missing), name)
		gauge(regionsDesc.untaken, float64(lag.Untaken), name)
		gauge(regionsDesc.untakenAge, lag.UntakenAge.Seconds(), name)
		gauge(regionsDesc.pending, float64(lag.Pending), name)
	}
}
