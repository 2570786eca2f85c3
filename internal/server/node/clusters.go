package node

import (
	"log/slog"
	"os"
	"runtime"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm/store"
	"github.com/trentkms/trent/region"
)

// WorkerCommand is the argument that makes this program a worker for a tenant's HSM (store.Work).
const WorkerCommand = "hsm-worker"

// reachedHSMs collects whether this node reaches the HSMs of connected key stores.
type reachedHSMs struct{ n *Node }

var reachedHSM = prometheus.NewDesc("trent_key_store_hsm_reached",
	"1 if the node is logged in to an HSM of a custom key store, 0 if the HSM is unreachable or refuses the password.", []string{storeLabel, "hsm"}, nil)

// Describe implements prometheus.Collector.
func (c reachedHSMs) Describe(to chan<- *prometheus.Desc) { to <- reachedHSM }

// Collect implements prometheus.Collector.
func (c reachedHSMs) Collect(to chan<- prometheus.Metric) {
	for store, hsms := range c.n.service.ReachedHSMs() {
		for name, reached := range hsms {
			value := 0.0
			if reached {
				value = 1
			}
			to <- prometheus.MustNewConstMetric(reachedHSM, prometheus.GaugeValue, value, store, name)
		}
	}
}

// program returns the path of the running program. The file on disk may be a later version by now.
func program() string {
	if runtime.GOOS == "linux" {
		return "/proc/self/exe"
	}
	path, err := os.Executable()
	if err != nil {
		return os.Args[0]
	}
	return path
}

// Clusters returns the HSM clusters of tenants that a configuration registers, by id.
func Clusters(cfg *config.File, log *slog.Logger) map[string]*region.HSMCluster {
	all := make(map[string]*region.HSMCluster, len(cfg.HSMClusters))
	for i := range cfg.HSMClusters {
		c := &cfg.HSMClusters[i]
		h := &region.HSMCluster{
			Account: c.Account, TrustAnchor: c.TrustAnchor, Certificate: c.Certificate,
			Cluster: &store.Cluster{ID: c.ID, PINPrefix: c.PINPrefix, Command: []string{program(), WorkerCommand}, Logger: log},
		}
		for _, m := range c.HSMs {
			h.HSMs = append(h.HSMs, store.HSM{Name: m.Name, Zone: m.Zone, Env: m.Env, Token: store.Token{Module: m.Module, Label: m.Token, Serial: m.Serial}})
		}
		all[c.ID] = h
	}
	return all
}
