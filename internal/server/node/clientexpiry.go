package node

import (
	"fmt"
	"iter"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// clientNoticeDays is how long before its end a client's certificate is a risk.
const clientNoticeDays = 30

// activeCertificates yields the client certificates that are active, expired ones included.
func activeCertificates(st *fsm.State) iter.Seq2[*fsm.Identity, *fsm.Credential] {
	return func(yield func(*fsm.Identity, *fsm.Credential) bool) {
		for user, c := range st.Credentials() {
			if c.Kind > fsm.CredentialCertificate { // they are ordered by kind
				return
			}
			if c.Active && c.ExpiresAt != 0 && !yield(user, c) {
				return
			}
		}
	}
}

// expiringClientCertificates begins each item with its day, so that the earliest are listed.
func (n *Node) expiringClientCertificates() string {
	var found []string
	limit := n.service.Now().UnixMilli() + clientNoticeDays*dayMillis
	for user, c := range activeCertificates(n.cluster.State()) {
		if c.ExpiresAt < limit {
			day := region.Millis(c.ExpiresAt).UTC().Format(time.DateOnly)
			found = append(found, day+" "+user.Account+"/"+user.Name)
		}
	}
	return listOfFirst(fmt.Sprintf("Active client certificates that end within %d days, or have ended", clientNoticeDays), found)
}

// clientExpiryCollector has a series for each account, not for each client: tenants make those.
type clientExpiryCollector struct{ state func() *fsm.State }

var clientExpiry = prometheus.NewDesc("trent_client_certificate_expiry_timestamp_seconds",
	"Unix time at which the first of an account's active client certificates expires.", []string{"account"}, nil)

// Describe implements prometheus.Collector.
func (clientExpiryCollector) Describe(to chan<- *prometheus.Desc) { to <- clientExpiry }

// Collect implements prometheus.Collector.
func (c clientExpiryCollector) Collect(to chan<- prometheus.Metric) {
	earliest := make(map[string]int64)
	for user, held := range activeCertificates(c.state()) {
		if at, ok := earliest[user.Account]; !ok || held.ExpiresAt < at {
			earliest[user.Account] = held.ExpiresAt
		}
	}
	for account, at := range earliest {
		to <- prometheus.MustNewConstMetric(clientExpiry, prometheus.GaugeValue, float64(at/1000), account)
	}
}
