package node

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	dto "github.com/prometheus/client_model/go"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/membership"
)

// methodNodeFacts is the call by which a node describes its condition.
const methodNodeFacts = "node-facts"

// facts describes this node.
func (n *Node) facts(ctx context.Context) (*operator.Facts, error) {
	st, log, info := n.cluster.Status(), n.audit.Status(), n.module.Info()
	f := &operator.Facts{
		ID: st.NodeID, Version: Version, StartedAt: n.started.UTC(), Health: make(map[string]string),
		HSM: operator.HSMFacts{Kind: info.Kind, Manufacturer: info.Manufacturer, Model: info.Model, Firmware: info.Firmware, Label: info.Label, Protection: Protection(n.hsmBlock())},
		Disks: []operator.DiskFacts{
			{For: "the region's state", Free: int64(st.DiskFree), Low: st.DiskLow},
			{For: "the audit log", Free: log.Free, Low: log.Level != audit.Green},
		},
	}
	f.Place = n.members.PlaceOf(st.NodeID)
	for _, c := range n.checks(ctx) {
		f.Health[c.name] = word(c.err)
	}
	if n.seal.token != nil {
		f.Health["seal"] = word(n.seal.err())
	}
	if b := n.cfg.Backup; b != nil {
		f.Snapshots = &operator.SnapshotFacts{Every: b.Interval.Seconds()}
		if at := n.saved.Load(); at > 0 {
			f.Snapshots.SavedAt = time.Unix(at, 0).UTC()
		}
	}
	families, err := n.metrics.Gather()
	if err != nil {
		return nil, err
	}
	readStores(f, families)
	f.KMIPCertificateUntil = n.certificates.lastingUntil()
	n.certificates.each(func(_ string, c *certificate) {
		if c.kept() != nil {
			return
		}
		until := c.expires().UTC()
		if f.CertificateUntil.IsZero() || until.Before(f.CertificateUntil) {
			f.CertificateUntil, f.CertificateRenews = until, c.issue != nil
		}
		if c.issue == nil && !slices.ContainsFunc(f.CertificateFilesUntil, until.Equal) {
			f.CertificateFilesUntil = append(f.CertificateFilesUntil, until)
		}
	})
	slices.SortFunc(f.CertificateFilesUntil, time.Time.Compare)
	return f, nil
}

// readStores takes from the node's metrics the counts of key stores, which are available nowhere else.
func readStores(f *operator.Facts, families []*dto.MetricFamily) {
	f.Served, f.External = make(map[string]*operator.StoreFacts), make(map[string]*operator.StoreFacts)
	of := func(all map[string]*operator.StoreFacts, id string) *operator.StoreFacts {
		if all[id] == nil {
			all[id] = &operator.StoreFacts{}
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
				countRequests(of(f.Served, served), m, label["result"] == "OK")
			case name == "trent_served_request_duration_seconds" && served != "":
				of(f.Served, served).Seconds += m.GetHistogram().GetSampleSum()
			case name == "trent_kms_xks_proxy_requests_total":
				countRequests(of(f.External, external), m, label["error_type"] == "N/A")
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

func countRequests(s *operator.StoreFacts, m *dto.Metric, good bool) {
	count := uint64(m.GetCounter().GetValue())
	s.Requests += count
	if !good {
		s.Failed += count
	}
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

// AllFacts asks every node of the region for its facts.
func (n backend) AllFacts(ctx context.Context) *operator.AllFacts {
	answers, silent := askNodes[operator.Facts](ctx, n.Node, factsTimeout, methodNodeFacts, toAll(n.Node, struct{}{}))
	out := &operator.AllFacts{Nodes: []*operator.Facts{}, Silent: silent, SilentPlaces: map[string]membership.Place{}}
	for id := range silent {
		out.SilentPlaces[id] = n.members.PlaceOf(id)
	}
	for _, f := range answers {
		out.Nodes = append(out.Nodes, &f)
	}
	slices.SortFunc(out.Nodes, func(a, b *operator.Facts) int { return strings.Compare(a.ID, b.ID) })
	return out
}
