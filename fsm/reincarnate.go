package fsm

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// Reincarnation says how to change a state for a new cluster that begins with it, after a restore or the loss of a majority.
type Reincarnation struct {
	// ClusterID is the id of the new cluster. It keeps out nodes of the old one, whose promises are void.
	ClusterID string
	// Server is the one node, a voter, that the new cluster begins with.
	Server raft.Server
	// Keys, and Materials of other keys, were deleted since the state was saved, and are left out.
	Keys      []KeyRef
	Materials []MaterialRef
	// BroughtBack were deleted since and then brought back. They stay, in the state in which keys
	// return.
	BroughtBack []KeyRef
	// Above is the highest index that is known from elsewhere, such as that of the last audit record on the node.
	Above uint64
	// NewCA drops the certificate authority that clients trust, too, with the KMIP certificate.
	NewCA bool
}

// MaterialRef names one material of a key.
type MaterialRef struct {
	Key KeyRef
	ID  []byte
}

// incarnationBits is how many bits of an index count entries within one incarnation.
const incarnationBits = 32

// IncarnationOf returns the part of an index that all entries of one cluster share. A later cluster has a higher one.
func IncarnationOf(index uint64) uint64 { return index >> incarnationBits }

// Reincarnate makes the state that a new cluster begins with. Keys, identities and all that clients see stay as they are, but
// for what was deleted since. The nodes of the old cluster are gone, with their join tokens, and its certificate authority serves
// listeners only; domain keys stay wrapped for recovery keys only. Its index is above every index of the old cluster, known or not, since indexes of
// one incarnation share their upper bits: audit records and versions of rows are never taken for others.
// It takes the memory of a second state.
func Reincarnate(s *State, r Reincarnation) (*State, error) {
	if s.region == nil {
		return nil, errors.New("fsm: the state holds no region")
	}
	if err := errors.Join(checkName("cluster id", r.ClusterID, maxID), checkName("node id", string(r.Server.ID), maxID)); err != nil {
		return nil, fmt.Errorf("fsm: %w", err)
	}
	l, err := copyOf(s)
	if err != nil {
		return nil, err
	}
	d := newDraft(l.interner, l.state)
	d.index = (max(s.index, r.Above)>>incarnationBits + 1) << incarnationBits
	old := d.cfg
	d.cfgIndex, d.cfg = d.index, raft.Configuration{Servers: []raft.Server{r.Server}}
	region := *s.region
	region.ClusterID = r.ClusterID
	// Other regions may know more than this state does, including those that it is not federated with yet. This number is not yet that of
	// the new incarnation, since another restore of the same state would get the same one.
	region.Restored, region.Reborn = region.Incarnation()+1, true
	d.region = &region
	if err := d.newCluster(old, string(r.Server.ID), r.NewCA); err != nil {
		return nil, err
	}
	for _, ref := range r.Keys {
		if err := d.stage(func(t *tx) {
			if k := t.key(ref.Account, ref.ID); k != nil {
				t.removeKey(k)
			}
		}); err != nil {
			return nil, err
		}
	}
	for _, ref := range r.BroughtBack {
		if err := d.asBroughtBack(ref); err != nil {
			return nil, err
		}
	}
	for _, m := range r.Materials {
		if err := d.stage(func(t *tx) {
			if k, i, out := t.materialOf(&m.Key, m.ID); out.ok() && k.Materials[i].Present() {
				t.dropMaterial(k, i)
			}
		}); err != nil {
			return nil, err
		}
	}
	return d.commit(), nil
}

// copyOf makes a state of its own out of another one, row by row.
func copyOf(s *State) (*loader, error) {
	l := newLoader()
	l.state.index, l.state.cfgIndex, l.state.cfg, l.state.now = s.index, s.cfgIndex, s.cfg, s.now
	var (
		buf bytes.Buffer
		err error
	)
	for _, section := range sections() {
		section.rows(s, func(row any) bool {
			buf.Reset()
			if err = marshalTo(&buf, row); err == nil {
				row, err = section.decode(buf.Bytes(), nil)
			}
			if err == nil {
				_, err = section.take(l, row)
			}
			return err == nil
		})
		if err != nil {
			return nil, fmt.Errorf("fsm: copy of %s: %w", section.name, err)
		}
	}
	l.state.tables = l.tables.finish()
	return l, nil
}

// stage applies a change that is not in any log.
func (d *draft) stage(change func(*tx)) error {
	t := &tx{view: d.view, d: d, index: d.index, time: d.now, now: d.now}
	change(t)
	return t.flush()
}

// newCluster removes what belongs to the nodes of the old cluster.
func (d *draft) newCluster(old raft.Configuration, self string, newCA bool) error {
	return d.stage(func(t *tx) {
		for _, s := range old.Servers {
			t.bury(string(s.ID), self)
		}
		for n := range from[Node](&t.view, tableNodes, indexID, nil) {
			t.remove(tableNodes, n)
			t.bury(n.ID, self)
		}
		if n := t.removedNode(self); n != nil {
			t.remove(tableRemovedNodes, n)
		}
		for j := range from[JoinToken](&t.view, tableJoinTokens, indexID, nil) {
			t.remove(tableJoinTokens, j)
		}
		for s := range from[ConsoleSession](&t.view, tableConsoleSessions, indexID, nil) { // may have been revoked since
			t.remove(tableConsoleSessions, s)
		}
		t.endLogins(-1) // likewise
		listeners := t.listenerAuthority()
		for a := range from[Authority](&t.view, tableAuthorities, indexID, nil) {
			if newCA || a.Version != listeners.Version {
				t.remove(tableAuthorities, a)
				continue
			}
			kept := *a
			kept.ListenersOnly = true
			t.put(tableAuthorities, &kept)
		}
		if c := t.kmipCertificate(); c != nil && newCA {
			t.remove(tableKMIPCertificates, c)
		}
		for k := range from[DomainKey](&t.view, tableDomainKeys, indexID, nil) {
			t.put(tableDomainKeys, t.forRecoveryOnly(k))
		}
		if r := t.rotation(); r.Active() {
			t.put(tableRotations, aloneIn(r, self))
		}
	})
}

// bury records a node of the old cluster as removed, unless the new cluster begins with it.
func (t *tx) bury(id, self string) {
	if id != self && t.removedNode(id) == nil {
		t.put(tableRemovedNodes, &RemovedNode{ID: id, Index: t.index})
	}
}

func (t *tx) forRecoveryOnly(d *DomainKey) *DomainKey {
	kept := *d
	kept.Wrapped = nil
	for _, w := range d.Wrapped {
		if t.recoveryKey(w.NodeID) != nil {
			kept.Wrapped = append(kept.Wrapped, w)
		}
	}
	return &kept
}

// aloneIn returns a copy of a rotation that waits for one node only. If that node has already destroyed the old versions, it does so again.
func aloneIn(r *DomainRotation, self string) *DomainRotation {
	changed := *r
	changed.Pending = nil
	if r.Phase == RotationDestroying {
		changed.Pending = []PendingNode{{NodeID: self}}
	}
	return &changed
}
