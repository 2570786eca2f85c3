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
		prometheus.NewDesc("trent_federation_last_contact_timestamp_seconds", "Unix time of the last authenticated message from the peer region; 0 if never.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_reachable", "1 if the peer region was reachable recently.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_members", "Live nodes of each region, including this one.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_sync_lag_seconds", "Upper bound on the age of the peer region's oldest change not yet applied here. "+
			"It grows while the peer is unreachable. Leader only.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_missing_changes", "Changed keys that the peer region has announced and that are not yet synced here. Leader only.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_untaken_changes", "Keys changed here that the peer region has not synced yet. Leader only.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_untaken_age_seconds", "Age of the oldest local change that the peer region has not synced, "+
			"capped at the time since this node became leader; 0 if there is none. Leader only.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_pending_changes", "Multi-Region keys shared with the region that have a change waiting for another region, counted up to 100,000. Leader only.", peerLabel, nil),
		prometheus.NewDesc("trent_federation_unforgotten", "For a region that was forgotten in some region: 1 for each region that still has to forget it, as far as this one knows, which may be this region itself; 0, without a name, once all have forgotten it.", []string{"peer", "in"}, nil),
		prometheus.NewDesc("trent_identity_staleness_seconds", "Time since this region's identities were last in sync with their home; 0 in the home region.", nil, nil),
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
		Name: "trent_federation_sync_delay_seconds", Help: "Delay between a change in the peer region and its arrival here, " +
			"for the oldest change of each batch. Leader only.",
		Buckets: prometheus.ExponentialBuckets(0.004, 2.5, 14),
	}, peerLabel)
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "trent_federation_sync_requests_total", Help: "Answered requests from this region's leader to the peer region's.",
	}, peerLabel)
	bytes := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "trent_federation_sync_bytes_total", Help: "Bytes of requests to the peer region (sent) and of its responses (received).",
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
