package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// rotationEvery is how often the leader looks for a rotation to continue, and repeats what failed.
const rotationEvery = 2 * time.Second

// nodeTimeout bounds a request to a node's HSM: generating a key pair may take long.
const nodeTimeout = 60 * time.Second

// Rotate continues a rotation of the domain key until ctx ends. Only the leader runs it, under the context of its term. All that it needs
// is in the state, so that the next leader continues where this one stopped.
func (m *Members) Rotate(ctx context.Context) {
	tick := time.NewTicker(rotationEvery)
	defer tick.Stop()
	said := ""
	for {
		err := m.rotationStep(ctx)
		for err == nil && m.node.State().DomainRotation().Active() && ctx.Err() == nil {
			err = m.rotationStep(ctx)
		}
		text := ""
		if err != nil && ctx.Err() == nil {
			text = err.Error()
		}
		if notify.Changed(&said, text) && text != "" {
			m.log.Warn("the rotation of the domain key is waiting", "cause", text)
		}
		m.waiting.Store(&text)
		select {
		case <-ctx.Done():
			return
		case <-m.rotationWake:
		case <-tick.C:
		}
	}
}

// rotationStep moves the rotation one phase on. It returns nil if no rotation is under way.
func (m *Members) rotationStep(ctx context.Context) error {
	if !m.node.State().DomainRotation().Active() {
		return nil
	}
	st, err := m.service.View(ctx)
	if err != nil {
		return err
	}
	r := st.DomainRotation()
	if !r.Active() {
		return nil
	}
	next := fsm.RotationRewrapping
	switch r.Phase {
	case fsm.RotationSpreading:
		err = m.spread(ctx)
	case fsm.RotationRewrapping:
		if next = fsm.RotationDone; r.Destroy {
			next = fsm.RotationDestroying
		}
		err = m.service.RewrapAll(ctx, st.DomainKey(r.To))
	case fsm.RotationDestroying:
		next = fsm.RotationDone
		err = m.destroyEverywhere(ctx, r)
	}
	if err != nil {
		return err
	}
	return m.advance(ctx, st, r, next)
}

func (m *Members) advance(ctx context.Context, st *fsm.State, r *fsm.DomainRotation, to fsm.RotationPhase) error {
	body := &fsm.AdvanceRotation{To: r.To, Phase: to}
	name := map[fsm.RotationPhase]string{
		fsm.RotationRewrapping: "ActivateDomainKey", fsm.RotationDestroying: "DropDomainKeys", fsm.RotationDone: "FinishDomainKeyRotation",
	}[to]
	err := m.service.ProposeOperator(ctx, st, body, region.OperatorEvent{Name: name, At: m.service.Now(), Details: []region.Note{{Name: "version", Value: fmt.Sprint(r.To)}}})
	if err == nil {
		m.log.Info("the rotation of the domain key has reached its next phase", "version", r.To, "phase", to.String())
	}
	return err
}

// spread wraps the new version for nodes that have joined since, and makes every node that answers import it. Those that do not answer
// import it when they are back, before they use it.
func (m *Members) spread(ctx context.Context) error {
	if err := m.wrapMissing(ctx); err != nil {
		return err
	}
	_, cfg := m.node.State().Config()
	reachable := map[string]bool{}
	for _, member := range m.node.Members(ctx) {
		reachable[member.ID] = member.Reachable
	}
	var failed []error
	for _, s := range cfg.Servers {
		if !reachable[string(s.ID)] {
			continue
		}
		if err := m.askToHold(ctx, s); err != nil {
			failed = append(failed, fmt.Errorf("node %s cannot import the new version: %w", s.ID, err))
		}
	}
	return errors.Join(failed...)
}

// standbyPatience is how long a rotation waits for the HSM of a standby node.
const standbyPatience = 5 * time.Second

// askToHold makes a node import the new version. A standby node that is slow counts as absent. One
// that refuses stops the rotation like any other, since it could not use any key afterwards.
func (m *Members) askToHold(ctx context.Context, s raft.Server) error {
	if s.Suffrage == raft.Voter || !m.node.State().Node(string(s.ID)).Standby() {
		return m.askNode(ctx, s, methodHold)
	}
	answer := make(chan error, 1)
	go func() { answer <- m.askNode(ctx, s, methodHold) }()
	select {
	case err := <-answer:
		return err
	case <-time.After(standbyPatience):
		return nil
	}
}

func (m *Members) wrapMissing(ctx context.Context) error {
	m.one.Lock()
	defer m.one.Unlock()
	for row := range m.node.State().Nodes() {
		if err := m.wrapFor(ctx, row, false); err != nil {
			return err
		}
	}
	return nil
}

// destroyEverywhere makes every node destroy the old versions, unless it has done so already.
func (m *Members) destroyEverywhere(ctx context.Context, r *fsm.DomainRotation) error {
	_, cfg := m.node.State().Config()
	servers := map[string]raft.Server{}
	for _, s := range cfg.Servers {
		servers[string(s.ID)] = s
	}
	var failed []error
	for _, p := range r.Pending {
		s, ok := servers[p.NodeID]
		if !ok {
			failed = append(failed, fmt.Errorf("node %s was admitted but never joined: remove it", p.NodeID))
			continue
		}
		err := m.askNode(ctx, s, methodDestroy)
		if err == nil {
			err = m.service.ProposeSetup(ctx, &fsm.ConfirmDestroyed{NodeID: p.NodeID})
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("node %s has not destroyed the old versions (bring it back, or remove it): %w", p.NodeID, err))
		}
	}
	return errors.Join(failed...)
}

// askNode makes a node, this one or another, carry out in its HSM what the state requires.
func (m *Members) askNode(ctx context.Context, s raft.Server, method string) error {
	ctx, cancel := context.WithTimeout(ctx, nodeTimeout)
	defer cancel()
	if string(s.ID) == m.node.Identity().NodeID {
		_, err := m.serveNode(ctx, method)
		return err
	}
	if m.wire == nil {
		return cluster.ErrNoSuchMember
	}
	_, err := m.wire.Call(ctx, s, method, []byte("{}"))
	return err
}

// serveNode serves the leader's requests to any node. The content of the request does not matter: the node does what its applied state
// requires.
func (m *Members) serveNode(ctx context.Context, method string) ([]byte, error) {
	var err error
	switch method {
	case methodHold:
		err = m.holdDomains(ctx)
	case methodDestroy:
		m.destroying.Lock()
		defer m.destroying.Unlock()
		err = m.destroyOld(ctx)
	}
	return []byte("{}"), err
}
