package membership

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// Members manages the nodes of a region: who belongs to it, their certificates, and the domain keys wrapped for their
// HSMs. The leader decides; every other node forwards requests to it. It is safe for concurrent use.
type Members struct {
	service *region.Service
	node    *cluster.Node
	wire    *transport.Server
	log     *slog.Logger
	one     notify.Turn // one change of the region's nodes at a time
	ready   atomic.Bool
	level   int // the feature level that the node announces
	methods peerMethods
	wake    notify.Signal // tells Keep that there may be something to do

	place         Place                        // that the node announces
	sitesWake     notify.Signal                // tells KeepSites that a switchover has begun
	switchWaiting atomic.Pointer[string]       // what the switchover waits for
	lags          atomic.Pointer[[]StandbyLag] // nil unless this node leads

	rotationWake notify.Signal          // tells Rotate that a rotation has begun
	waiting      atomic.Pointer[string] // what the rotation waits for
	destroying   notify.Turn            // one destruction of domain keys at a time
	certificates notify.Turn            // one change of this node's certificate at a time
	save         saveFunc               // under certificates; nil until Keep runs
}

// saveFunc makes a node's certificate and its key durable, the key sealed under the active domain key version.
type saveFunc func(ctx context.Context, c *transport.Credentials, key crypto.Signer) error

// New makes the membership of a node with a port.
func New(s *region.Service, node *cluster.Node, wire *transport.Server) *Members {
	m := &Members{
		service: s, node: node, wire: wire, log: s.Logger(), level: fsm.MaxLevel(), wake: notify.NewSignal(), rotationWake: notify.NewSignal(),
		one: notify.NewTurn(), destroying: notify.NewTurn(), certificates: notify.NewTurn(), sitesWake: notify.NewSignal(),
		methods: peerMethods{leader: make(map[string]PeerHandler), node: make(map[string]PeerHandler)},
	}
	m.ServeAtNode(methodAbilities, m.serveAbilities)
	m.ServeAtNode(methodMayVote, m.serveMayVote)
	s.FetchDomains(m.fetchDomain)
	return m
}

// SetLevel has the node announce another feature level than its version's. It is called before Keep.
func (m *Members) SetLevel(level int) { m.level = level }

// Member says why a node may not propose or call: it does not belong to the group, as far as this node knows. The leader always knows.
func (m *Members) Member(id string) error {
	if m.node.Belongs(id) {
		return nil
	}
	return fmt.Errorf("%w (%s)", cluster.ErrNoSuchMember, id)
}

// Refused says why connections of a node are refused: its id was removed. A node that this one does not know is not
// refused, since certificates are given to members only: it has joined and this node has not heard of it yet. Refusing it
// would cut a node that comes back off from a leader that joined while it was away.
func Refused(st *fsm.State, id string) error {
	if st.Removed(id) {
		return fmt.Errorf("%w (%s)", cluster.ErrRemoved, id)
	}
	return nil
}

// MemberInfo is a node of the region.
type MemberInfo struct {
	cluster.Member
	Place
	// Standby says that the node is to have no vote. During a switchover it may still have one.
	Standby      bool      `json:"standby,omitempty"`
	FeatureLevel int       `json:"featureLevel,omitempty"`
	JoinedAt     time.Time `json:"joinedAt,omitzero"`
	// Pending says that the node was admitted and is not in the Raft configuration yet.
	Pending bool `json:"pending,omitempty"`
}

// List lists the nodes of the region as the leader sees them.
func (m *Members) List(ctx context.Context) (all []MemberInfo, err error) {
	return all, m.atLeader(ctx, methodMembers, struct{}{}, &all)
}

func (m *Members) members(ctx context.Context) ([]MemberInfo, error) {
	st := m.node.State()
	var all []MemberInfo
	seen := map[string]bool{}
	for _, member := range m.node.Members(ctx) {
		info := MemberInfo{Member: member}
		if row := st.Node(member.ID); row != nil {
			info.FeatureLevel, info.JoinedAt = row.FeatureLevel, time.UnixMilli(row.JoinedAt).UTC()
		}
		seen[member.ID] = true
		all = append(all, info)
	}
	for row := range st.Nodes() {
		if !seen[row.ID] {
			all = append(all, MemberInfo{Member: cluster.Member{ID: row.ID, Address: row.Address}, FeatureLevel: row.FeatureLevel,
				JoinedAt: time.UnixMilli(row.JoinedAt).UTC(), Pending: true})
		}
	}
	for i := range all {
		all[i].Place, all[i].Standby = m.PlaceOf(all[i].ID), st.Node(all[i].ID).Standby()
	}
	return all, nil
}

// Remove takes a node out of the region for good. A node that runs is drained first, and a leader gives leadership away. Since the
// node's HSM still holds the domain key, the caller should see to a rotation of it.
func (m *Members) Remove(ctx context.Context, id string) error {
	// A node that has to stay must not send its clients away.
	if err := m.MayRemove(ctx, id); err != nil {
		return err
	}
	m.drain(ctx, id)
	return m.atLeader(ctx, methodRemove, id, nil)
}

// MethodDrain tells a node that it is about to be removed. It answers at once, with the time that
// its clients need to go elsewhere: a time.Duration in JSON.
const MethodDrain = "drain"

// drain waits until a node's clients have left it. A node that is down or too old is not waited for.
func (m *Members) drain(ctx context.Context, id string) {
	limit, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var wait time.Duration
	if answer, err := m.AskNode(limit, id, MethodDrain, []byte("{}")); err != nil || json.Unmarshal(answer, &wait) != nil {
		return
	}
	select {
	case <-time.After(wait):
	case <-ctx.Done():
	}
}

// MayRemove reports whether Remove would be refused now, and changes nothing.
func (m *Members) MayRemove(ctx context.Context, id string) error {
	return m.atLeader(ctx, methodMayGo, id, nil)
}

func (m *Members) mayRemove(ctx context.Context, id string) error {
	st, err := m.service.View(ctx)
	if err != nil || st.Removed(id) {
		return err
	}
	if err := errors.Join(checkLastVoter(st, id), m.checkLastHolder(ctx, st, id)); err != nil {
		return err
	}
	err = m.node.MayRemove(ctx, id)
	if errors.Is(err, cluster.ErrNoSuchMember) && st.Node(id) != nil {
		return nil // admitted only
	}
	return err
}

func (m *Members) remove(ctx context.Context, id string) error {
	m.one.Lock()
	defer m.one.Unlock()
	st, err := m.service.View(ctx)
	if err != nil {
		return err
	}
	if st.Removed(id) {
		// The leader that removed the node may have been lost before it could record that.
		ev := m.nodeEvent("RemoveNode", st, id)
		ev.Details = append(ev.Details, repeatedNote)
		if err := m.service.RecordEvent(ctx, ev); err != nil {
			return fmt.Errorf("the node has been removed, but this could not be recorded; repeat the request: %w", err)
		}
		return nil
	}
	if err := errors.Join(checkLastVoter(st, id), m.checkLastHolder(ctx, st, id)); err != nil {
		return err
	}
	if id == m.node.Identity().NodeID {
		if err := m.mayLeave(ctx, id); err != nil {
			return err
		}
		if err := m.node.StepDown(ctx); err != nil {
			return fmt.Errorf("transfer leadership before the removal: %w", err)
		}
		return cluster.ErrNotLeader // the next leader removes it
	}
	ev := m.nodeEvent("RemoveNode", st, id)
	// A caller who leaves must not come between the removal and its record.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	err = m.node.Remove(ctx, id)
	if errors.Is(err, cluster.ErrNoSuchMember) && st.Node(id) != nil {
		return m.service.ProposeOperator(ctx, st, &fsm.ForgetNode{ID: id}, ev)
	}
	if m.node.State().Removed(id) {
		m.recordChange(ctx, ev)
	}
	return err
}

// mayLeave refuses, before the leader steps down, to remove one that has no successor.
func (m *Members) mayLeave(ctx context.Context, id string) error {
	up, voters := 0, 0
	for _, member := range m.node.Members(ctx) {
		if member.Voter && member.ID != id {
			voters++
			if member.Reachable {
				up++
			}
		}
	}
	if up < voters/2+1 {
		return fmt.Errorf("%w (%d of the %d voters that would stay answer)", cluster.ErrQuorum, up, voters)
	}
	return nil
}

// StepDown makes the leader give leadership to the voter with the longest log.
func (m *Members) StepDown(ctx context.Context) error {
	return m.atLeader(ctx, methodStepDown, struct{}{}, nil)
}

// server is this node as the configuration that it has applied names it.
func (m *Members) server() (raft.Server, bool) {
	_, cfg := m.node.State().Config()
	for _, s := range cfg.Servers {
		if string(s.ID) == m.node.Identity().NodeID {
			return s, true
		}
	}
	return raft.Server{}, false
}
