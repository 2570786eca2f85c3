package membership

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
)

// announcement is what a node reports to the leader about itself.
type announcement struct {
	Address      string `json:"address"`
	Transport    []byte `json:"transport,omitempty"`
	Mechanism    uint8  `json:"mechanism,omitempty"`
	FeatureLevel int    `json:"featureLevel"`
	Place
	// Ready says that the node's HSM has the domain keys, so that the node may vote.
	Ready bool `json:"ready"`
}

// announced updates what the region knows about a node, and gives the node its vote when it is ready and has caught up.
// A standby node gets none, whatever it says.
func (m *Members) announced(ctx context.Context, id string, a announcement) error {
	m.one.Lock()
	defer m.one.Unlock()
	row := fsm.Node{ID: id, Address: a.Address, Transport: a.Transport, Mechanism: a.Mechanism, FeatureLevel: a.FeatureLevel}
	old := m.node.State().Node(id)
	if old != nil && !bytes.Equal(old.Transport, row.Transport) {
		// Before the row says so: an interrupted run then starts over.
		if err := m.wrapFor(ctx, &row, true); err != nil {
			return err
		}
	}
	if old == nil || !sameNode(old, &row) {
		if err := m.service.ProposeSetup(ctx, &fsm.PutNode{Node: row}); err != nil {
			return err
		}
	}
	if err := m.node.SetAddress(ctx, id, a.Address); err != nil {
		return err
	}
	if err := m.wrapFor(ctx, &row, false); err != nil {
		return err
	}
	if err := m.recordPlace(ctx, id, a.Place); err != nil {
		return err
	}
	if !a.Ready || m.votes(id) || m.node.State().Node(id).Standby() {
		return nil
	}
	err := m.node.Promote(ctx, id)
	if m.votes(id) { // also if the answer was an error, since the node will not ask again
		m.recordChange(ctx, m.nodeEvent("PromoteNode", m.node.State(), id))
	}
	return err
}

// votes reports whether a node is a voter in the configuration that this node has applied.
func (m *Members) votes(id string) bool {
	return slices.ContainsFunc(m.servers(), func(s raft.Server) bool { return string(s.ID) == id && s.Suffrage == raft.Voter })
}

func sameNode(a, b *fsm.Node) bool {
	return a.Address == b.Address && bytes.Equal(a.Transport, b.Transport) && a.Mechanism == b.Mechanism && a.FeatureLevel == b.FeatureLevel
}

// wrapFor wraps every domain key version that is not wrapped for the node yet. Nodes without a transport key share a partition and find the
// versions there. With again it wraps all versions, because the node has another transport key.
func (m *Members) wrapFor(ctx context.Context, row *fsm.Node, again bool) error {
	if len(row.Transport) == 0 {
		return nil
	}
	to := hsm.TransportKey{SPKI: row.Transport, Mechanism: hsm.WrapMechanism(row.Mechanism)}
	for d := range m.node.State().DomainKeys() {
		if wrappedFor(d, row.ID) != nil && !again {
			continue
		}
		blob, err := m.exportDomain(ctx, d.ID, to)
		if err != nil {
			return fmt.Errorf("wrap domain key version %d for node %s: %w", d.Version, row.ID, err)
		}
		body := &fsm.WrapDomainKey{Version: d.Version, Wrapped: fsm.WrappedDomain{NodeID: row.ID, Blob: blob}}
		if err := m.service.ProposeSetup(ctx, body); err != nil {
			return err
		}
	}
	return nil
}

func wrappedFor(d *fsm.DomainKey, node string) []byte {
	for _, w := range d.Wrapped {
		if w.NodeID == node {
			return w.Blob
		}
	}
	return nil
}

// ImportDomains imports the domain key versions that this node's HSM lacks. The state holds them wrapped for the node.
func (m *Members) ImportDomains(ctx context.Context) error {
	st, err := m.service.View(ctx)
	if err != nil {
		return err
	}
	return m.ImportDomainsOf(ctx, st)
}

// ImportDomainsOf is ImportDomains for a given state of this node's.
func (m *Members) ImportDomainsOf(ctx context.Context, st *fsm.State) error {
	module, self := m.service.HSM(), m.node.Identity().NodeID
	for d := range st.DomainKeys() {
		has, err := module.HasDomain(ctx, hsm.DomainID(d.ID))
		if err != nil {
			return fmt.Errorf("look for domain key %s in the HSM: %w", d.ID, err)
		}
		if has {
			continue
		}
		blob := wrappedFor(d, self)
		if blob == nil {
			return fmt.Errorf("the HSM does not have domain key %s, and the region has no copy of it wrapped for this node; if the nodes share a partition, check that this token is on it", d.ID)
		}
		if err := module.ImportDomain(ctx, hsm.DomainID(d.ID), blob); err != nil {
			return fmt.Errorf("import domain key %s: %w", d.ID, err)
		}
		m.log.Info("domain key imported into the HSM", "version", d.Version)
	}
	return nil
}
