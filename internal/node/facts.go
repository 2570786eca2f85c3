package node

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/trentkms/trent/api/audit"
)

// methodNodeFacts is the call by which a node describes its condition.
const methodNodeFacts = "node-facts"

// Facts describe a node's condition, beyond what Raft knows.
type Facts struct {
	ID        string    `json:"id"`
	Version   string    `json:"version"`
	StartedAt time.Time `json:"startedAt"`
	// Health has for each part of the node "ok" or what is wrong.
	Health map[string]string `json:"health"`
	HSM    HSMFacts          `json:"hsm"`
	Disks  []DiskFacts       `json:"disks"`
	// Snapshots is nil if the node saves none by itself.
	Snapshots *SnapshotFacts `json:"snapshots,omitempty"`
	// CertificateUntil is when the first certificate of a listener expires.
	CertificateUntil time.Time `json:"certificateUntil,omitzero"`
	// CertificateRenews says that this certificate comes from the region's authority and renews by itself.
	CertificateRenews bool `json:"certificateRenews,omitempty"`
	// Served and External count the requests of served key stores, by name, and of the proxies of custom key stores, by id.
	Served   map[string]*StoreFacts `json:"served,omitempty"`
	External map[string]*StoreFacts `json:"external,omitempty"`
}

// HSMFacts describe a node's HSM.
type HSMFacts struct {
	Kind         string `json:"kind"`
	Manufacturer string `json:"manufacturer,omitempty"`
	Model        string `json:"model,omitempty"`
	Firmware     string `json:"firmware,omitempty"`
	Label        string `json:"label,omitempty"`
}

// DiskFacts describe the free space of a disk.
type DiskFacts struct {
	For  string `json:"for"` // what is kept on it
	Free int64  `json:"freeBytes"`
	Low  bool   `json:"low"`
}

// SnapshotFacts describe the snapshots that a node saves by itself.
type SnapshotFacts struct {
	SavedAt time.Time `json:"savedAt,omitzero"` // of the last good one
	Every   float64   `json:"everySeconds"`
}

// StoreFacts counts requests since the start of the node.
type StoreFacts struct {
	Requests         uint64    `json:"requests"`
	Failed           uint64    `json:"failed"`
	Seconds          float64   `json:"seconds"` // total duration
	CertificateUntil time.Time `json:"certificateUntil,omitzero"`
}

// facts describes this node.
func (n *Node) facts(ctx context.Context) (*Facts, error) {
	st, log, info := n.cluster.Status(), n.audit.Status(), n.module.Info()
	f := &Facts{
		ID: st.NodeID, Version: Version, StartedAt: n.started.UTC(), Health: make(map[string]string),
		HSM: HSMFacts{info.Kind, info.Manufacturer, info.Model, info.Firmware, info.Label},
		Disks: []DiskFacts{
			{"the region's state", int64(st.DiskFree), st.DiskLow},
			{"the audit log", log.Free, log.Level != audit.Green},
		},
	}
	for _, c := range n.checks(ctx) {
		f.Health[c.name] = word(c.err)
	}
	if b := n.cfg.Backup; b != nil {
		f.Snapshots = &SnapshotFacts{Every: b.Interval.Seconds()}
		if at := n.saved.Load(); at > 0 {
			f.Snapshots.SavedAt = time.Unix(at, 0).UTC()
		}
	}
	families, err := n.metrics.Gather()
	if err != nil {
		return nil, err
	}
	f.read(families)
	n.certificates.each(func(_ string, c *certificate) {
		if until := c.expires().UTC(); f.CertificateUntil.IsZero() || until.Before(f.CertificateUntil) {
			f.CertificateUntil, f.CertificateRenews = until, c.issue != nil
		}
	})
	return f, nil
}

// read takes from the node's metrics the counts of key stores, which are available nowhere else.
func (f *Facts) read(families []*dto.MetricFamily) {
	f.Served, f.External = make(map[string]*StoreFacts), make(map[string]*StoreFacts)
	of := func(all map[string]*StoreFacts, id string) *StoreFacts {
		if all[id] == nil {
			all[id] = &StoreFacts{}
		}
		return all[id]
	}
	for _, family := range families {
		for _, m := range family.GetMetric() {
			label := make(map[string]string)
			for _, l := range m.GetLabel() {
				label[l.GetName()] = l.GetValue()
			}
			served, external := label["store"], label["custom_key_store_id"]
			switch name := family.GetName(); {
			case name == "trent_served_requests_total" && served != "":
				of(f.Served, served).count(m, label["result"] == "OK")
			case name == "trent_served_request_duration_seconds" && served != "":
				of(f.Served, served).Seconds += m.GetHistogram().GetSampleSum()
			case name == "trent_kms_xks_proxy_requests_total":
				of(f.External, external).count(m, label["error_type"] == "N/A")
			case name == "trent_kms_xks_proxy_latency_seconds":
				of(f.External, external).Seconds += m.GetHistogram().GetSampleSum()
			case name == "trent_kms_xks_proxy_certificate_expiry_timestamp_seconds":
				of(f.External, external).CertificateUntil = timeOf(m)
			}
		}
	}
}

// timeOf returns the time in a gauge of seconds since 1970.
func timeOf(m *dto.Metric) time.Time { return time.Unix(int64(m.GetGauge().GetValue()), 0).UTC() }

func (s *StoreFacts) count(m *dto.Metric, good bool) {
	count := uint64(m.GetCounter().GetValue())
	s.Requests += count
	if !good {
		s.Failed += count
	}
}

// AllFacts is the answer of GET /v1/nodes.
type AllFacts struct {
	Nodes []*Facts `json:"nodes"`
	// Silent are the nodes that did not answer, with the reason.
	Silent map[string]string `json:"silent,omitempty"`
}

// serveFacts lets the other nodes ask for this one's facts.
func (n *Node) serveFacts() {
	n.members.ServeAtNode(methodNodeFacts, func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
		f, err := n.facts(ctx)
		if err != nil {
			return nil, err
		}
		return json.Marshal(f)
	})
}

// factsTimeout bounds the question to one node.
const factsTimeout = 5 * time.Second

// allFacts asks every node of the region for its facts.
func (n *Node) allFacts(ctx context.Context) *AllFacts {
	answers, silent := askNodes[Facts](ctx, n, factsTimeout, methodNodeFacts, toAll(n, struct{}{}))
	out := &AllFacts{Nodes: []*Facts{}, Silent: silent}
	for _, f := range answers {
		out.Nodes = append(out.Nodes, &f)
	}
	slices.SortFunc(out.Nodes, func(a, b *Facts) int { return strings.Compare(a.ID, b.ID) })
	return out
}
