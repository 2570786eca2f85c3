package node

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/membership"
)

// maxNodeName is the length of a DNS label.
const maxNodeName = 63

// nodeName is node_name, or else the first label of the node's DNS name or of the machine's.
func nodeName(cfg *config.File) string {
	var host string
	if cfg.Cluster != nil {
		host, _, _ = net.SplitHostPort(clusterAddress(cfg))
	}
	if host == "" || net.ParseIP(host) != nil {
		host, _ = os.Hostname() // without one the node is called "node"
	}
	label, _, _ := strings.Cut(strings.ToLower(host), ".")
	if !config.HostName(label) || label == "*" || len(label) > maxNodeName {
		label = "node"
	}
	return cmp.Or(cfg.NodeName, label)
}

// configuredPlace is the name and site that a node announces.
func configuredPlace(cfg *config.File) membership.Place {
	return membership.Place{Name: nodeName(cfg), Site: cmp.Or(cfg.Site, membership.DefaultSite)}
}

func (n *Node) addSites(ctx context.Context, s *operator.Status) {
	s.Place, s.Sites = n.members.PlaceOf(s.NodeID), n.members.CheckedSites(ctx)
	s.Standby = n.cluster.State().Node(s.NodeID).Standby()
}

// vitalSites goes by the layout alone: voters that are down are a risk of their own, and so is a
// switchover.
func (n *Node) vitalSites() string {
	sites := n.members.Sites(nil)
	if len(sites) < 2 || n.unfinishedSwitchover() != "" {
		return ""
	}
	var vital []string
	for _, s := range sites {
		if !s.MayBeLost {
			vital = append(vital, s.Name)
		}
	}
	return listOf("Sites whose loss stops the region", vital)
}

func (n *Node) unfinishedSwitchover() string {
	var names []string
	for _, s := range n.members.Sites(nil) {
		if s.Standby && s.Voters > 0 {
			names = append(names, s.Name)
		}
	}
	return listOf("Standby sites that still have voters", names)
}

func (n *Node) deadStandbys() string {
	return listOf("Unreachable standby nodes", append([]string(nil), n.peerRisks().deadStandbys...))
}

func (n *Node) siteRefused() string {
	if err := n.members.Misplaced(); err != nil {
		return fmt.Sprintf("The region has not taken over the node's site: %v.", err)
	}
	return ""
}

// standbyCollector has a series for each standby node while this node leads.
type standbyCollector struct{ *Node }

var standbyLagMetric = prometheus.NewDesc("trent_standby_lag_seconds",
	"Age of the oldest change that a standby node has not stored; from the leader only.", []string{"node_id", "node_name", "node_site"}, nil)

// Describe implements prometheus.Collector.
func (standbyCollector) Describe(to chan<- *prometheus.Desc) { to <- standbyLagMetric }

// Collect implements prometheus.Collector.
func (n standbyCollector) Collect(to chan<- prometheus.Metric) {
	for _, lag := range n.members.StandbyLags() {
		to <- prometheus.MustNewConstMetric(standbyLagMetric, prometheus.GaugeValue, lag.Age.Seconds(), lag.ID, lag.Name, lag.Site)
	}
}
