package node

import (
	"fmt"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

var (
	storedBytes = prometheus.NewDesc("trent_stored_bytes",
		"Bytes of the replicated state that count for an account's storage quota.", []string{"account"}, nil)
	storedQuota = prometheus.NewDesc("trent_stored_quota_bytes",
		"An account's storage quota; absent while it has none.", []string{"account"}, nil)
	storedLimit = prometheus.NewDesc("trent_stored_limit_bytes",
		"The limit on the stored bytes of all accounts together; absent while there is none.", nil, nil)
)

// storageCollector reports stored bytes and their limits.
type storageCollector struct{ state func() *fsm.State }

// Describe implements prometheus.Collector.
func (storageCollector) Describe(to chan<- *prometheus.Desc) {
	to <- storedBytes
	to <- storedQuota
	to <- storedLimit
}

// Collect implements prometheus.Collector.
func (c storageCollector) Collect(to chan<- prometheus.Metric) {
	st := c.state()
	for account, bytes := range st.StoredByAccount() {
		to <- prometheus.MustNewConstMetric(storedBytes, prometheus.GaugeValue, float64(bytes), account)
		if mib := st.StorageLimit(account); mib != 0 {
			to <- prometheus.MustNewConstMetric(storedQuota, prometheus.GaugeValue, float64(mib<<20), account)
		}
	}
	if mib := st.StorageLimit(fsm.StorageOfRegion); mib != 0 {
		to <- prometheus.MustNewConstMetric(storedLimit, prometheus.GaugeValue, float64(mib<<20))
	}
}

func (n *Node) noStorageLimit() string {
	st := n.cluster.State()
	var unset []string
	if st.StorageLimit(fsm.StorageOfAccounts) == 0 {
		unset = append(unset, region.QuotaStoredPerAccount)
	}
	if st.StorageLimit(fsm.StorageOfRegion) == 0 {
		unset = append(unset, region.QuotaStoredPerRegion)
	}
	if len(unset) == 0 {
		return ""
	}
	account, all := region.StorageUses(st)
	return fmt.Sprintf(`Without "%s", accounts can exhaust the memory of every node. The largest stores %d MiB, all together %d MiB.`,
		strings.Join(unset, `" and "`), account.Most, all.Most)
}
