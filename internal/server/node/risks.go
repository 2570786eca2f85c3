package node

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/internal/service/operator"
)

// risk is a row of riskTable.
type risk struct {
	name  string // the metric's label; it never changes
	scope riskScope
	// find returns one sentence about what is wrong, "" if nothing is. It runs at every scrape, so it
	// must be cheap and must not wait for other nodes or the HSM.
	find   func(*Node) string
	remedy string
}

// riskScope says which nodes' findings make a risk.
type riskScope int

const (
	ofRegion   riskScope = iota // every node finds the same, from the replicated state
	ofNode                      // it is listed for each node that finds it
	ofAllNodes                  // one node that does not find it is enough to avert it, as with backups
)

const (
	// methodNodeRisks is the call by which a node reports the risks that only it can see.
	methodNodeRisks = "node-risks"
	// riskEvery is how often the other nodes are asked. Status and scrapes use the last answers, so
	// that a node that is down delays neither.
	riskEvery = 10 * time.Second
)

// peerRisks is what the last round has shown of the other nodes.
type peerRisks struct {
	found   map[string][]operator.Risk // by node; one that did not answer is missing
	dead    []string                   // voters
	backups map[string]peerBackup

	deadStandbys []string
}

func (n *Node) peerRisks() peerRisks {
	if p := n.peers.Load(); p != nil {
		return *p
	}
	return peerRisks{}
}

// ownRisks returns what this node finds of some scopes.
func (n *Node) ownRisks(scopes ...riskScope) []operator.Risk {
	all := []operator.Risk{}
	for _, r := range riskTable {
		if !slices.Contains(scopes, r.scope) {
			continue
		}
		if finding := r.find(n); finding != "" {
			all = append(all, operator.Risk{Name: r.name, Finding: finding, Remedy: r.remedy})
			if r.scope == ofNode {
				all[len(all)-1].Node = n.cluster.Identity().NodeID
			}
		}
	}
	return all
}

// risks returns the region's risks, and the nodes whose own risks are missing from them.
func (n *Node) risks() (all []operator.Risk, unchecked []string) {
	all, found := n.ownRisks(ofRegion, ofAllNodes, ofNode), n.peerRisks().found
	shared := n.ownRisks(ofAllNodes)
	for _, id := range slices.Sorted(slices.Values(n.members.Nodes())) {
		theirs, answered := found[id]
		if !answered {
			if id != n.cluster.Identity().NodeID {
				unchecked = append(unchecked, id)
			}
			continue
		}
		all = slices.DeleteFunc(all, func(r operator.Risk) bool { return hasRisk(shared, r.Name) && !hasRisk(theirs, r.Name) })
		all = append(all, slices.DeleteFunc(slices.Clone(theirs), func(r operator.Risk) bool { return r.Node != id })...)
	}
	return all, unchecked
}

func hasRisk(all []operator.Risk, name string) bool {
	return slices.ContainsFunc(all, func(r operator.Risk) bool { return r.Name == name })
}

func (n *Node) serveRisks() {
	n.serveBackupReport()
	n.members.ServeAtNode(methodNodeRisks, func(context.Context, string, []byte) ([]byte, error) {
		return json.Marshal(n.ownRisks(ofAllNodes, ofNode))
	})
}

// followRisks asks the other nodes until ctx ends.
func (n *Node) followRisks(ctx context.Context) {
	for ; ctx.Err() == nil; pauseFor(ctx, riskEvery) {
		n.askRisks(ctx)
	}
}

func (n *Node) askRisks(ctx context.Context) {
	var p peerRisks
	others := toAll(n, struct{}{})
	maps.DeleteFunc(others, func(id string, _ struct{}) bool { return id == n.cluster.Identity().NodeID })
	var asking sync.WaitGroup
	asking.Go(func() { p.backups = n.askBackups(ctx, others) })
	p.found, _ = askNodes[[]operator.Risk](ctx, n, factsTimeout, methodNodeRisks, others)
	asking.Wait()
	if len(p.found) < len(others) { // nodes of earlier releases are alive, and do not know the call
		limit, cancel := context.WithTimeout(ctx, factsTimeout)
		defer cancel()
		for _, m := range n.cluster.Members(limit) {
			if m.Voter && !m.Reachable {
				p.dead = append(p.dead, m.ID)
			} else if !m.Reachable && n.cluster.State().Node(m.ID).Standby() {
				p.deadStandbys = append(p.deadStandbys, m.ID)
			}
		}
	}
	n.peers.Store(&p)
}

// riskCollector has a series for every row, so that an alert sees a risk come and go.
type riskCollector struct{ *Node }

var riskMetric = prometheus.NewDesc("trent_risk",
	"1 if the region, or this node, has the risk; trent operator status shows the remedy.", []string{"risk"}, nil)

// Describe implements prometheus.Collector.
func (riskCollector) Describe(to chan<- *prometheus.Desc) { to <- riskMetric }

// Collect implements prometheus.Collector.
func (n riskCollector) Collect(to chan<- prometheus.Metric) {
	all, _ := n.risks()
	all = slices.DeleteFunc(all, func(r operator.Risk) bool { return r.Node != "" && r.Node != n.cluster.Identity().NodeID })
	for _, r := range riskTable {
		to <- prometheus.MustNewConstMetric(riskMetric, prometheus.GaugeValue, bit(hasRisk(all, r.name)), r.name)
	}
}
