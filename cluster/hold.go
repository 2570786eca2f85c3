package cluster

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"
)

// Gate says which objects a proposal concerns. All proposals meet at the leader, which can make others wait for a caller who
// was refused too often. The zero value is for a proposal that concerns no objects and never waits.
type Gate struct {
	// Keys are the objects that the proposal concerns, in any form that the users of the group agree on.
	Keys []string
	// Hold is the hold under which it comes (Node.Hold), zero for an ordinary proposal.
	Hold HoldID
}

// HoldID names a hold.
type HoldID [16]byte

// maxHold is how long the leader keeps others waiting for one hold: long enough to decide and propose once, short
// enough that a holder that died does little harm.
const maxHold = 5 * time.Second

// exclusive is the weight of a holder: higher than the number of possible sharers.
const exclusive = 1 << 30

// gates keep proposals on a key apart from a caller who has been refused too often. A write is decided on a view and
// judged again at its place in the log, so on a busy key a caller can lose again and again to faster writes. Each lock
// is fair: an exclusive request waits for the current sharers, and later sharers wait for it. Only the leader's gates
// are used.
type gates struct {
	// Each key has a lock of its own while it is in use, so that no account's hold keeps another account waiting.
	using sync.Mutex
	locks map[string]*keyLock

	mu    sync.Mutex
	holds map[HoldID]*hold
}

type keyLock struct {
	*semaphore.Weighted
	users int // who have it or wait for it
}

// hold is one that is granted.
type hold struct {
	keys   []string
	expiry *time.Timer
}

func newGates() *gates {
	return &gates{locks: map[string]*keyLock{}, holds: map[HoldID]*hold{}}
}

// Hold keeps the other proposals about some keys waiting at the leader, for a write that has been refused twice: the
// caller takes a View after Hold has returned, decides, and proposes with the gate that Hold returned; nothing overtakes it in the
// meantime. release must be called once. A hold ends by itself after a few seconds, or with the leader's stay in office. A proposal under a
// hold that has ended is an ordinary one. If no leader can be asked, the gate holds nothing, and the write competes like any other. The
// error is the context's.
func (n *Node) Hold(ctx context.Context, keys ...string) (g Gate, release func(), err error) {
	g = Gate{Keys: keys}
	var id HoldID
	rand.Read(id[:])
	leader, err := n.holdAtLeader(ctx, id, keys)
	if ctx.Err() != nil {
		n.release(leader, id) // the hold may have been granted all the same
		return g, nil, ctx.Err()
	}
	if err != nil {
		n.cfg.Logger.Debug("cluster: keys are not locked for a write that was refused twice", "error", err)
		return g, func() {}, nil
	}
	g.Hold = id
	return g, func() { n.release(leader, id) }, nil
}

// holdAtLeader asks the leader, this node or another, for a hold.
func (n *Node) holdAtLeader(ctx context.Context, id HoldID, keys []string) (leader raft.Server, err error) {
	if n.lead.Load() != nil {
		return raft.Server{ID: n.server}, n.HoldHere(ctx, id, keys)
	}
	leader, ok := n.Leader()
	switch {
	case !ok || leader.ID == n.server:
		return leader, ErrNoLeader
	case n.cfg.Forwarder == nil:
		return leader, ErrNotLeader
	}
	ctx, cancel, ok := n.under(ctx, leader.ID)
	if !ok {
		return leader, ErrNoLeader
	}
	defer cancel()
	return leader, n.cfg.Forwarder.Hold(ctx, leader, id, keys)
}

// releaseTimeout bounds the message that ends a hold at another node.
const releaseTimeout = time.Second

// release ends a hold, wherever it is. Another node is told without waiting: the hold would end by itself.
func (n *Node) release(leader raft.Server, id HoldID) {
	if leader.ID == n.server {
		n.ReleaseHere(id)
		return
	}
	if leader.ID == "" || n.cfg.Forwarder == nil {
		return
	}
	n.background(func() {
		ctx, cancel := context.WithTimeout(n.alive, releaseTimeout)
		defer cancel()
		if err := n.cfg.Forwarder.Hold(ctx, leader, id, nil); err != nil {
			n.cfg.Logger.Debug("cluster: a key lock could not be released; it will expire", "error", err)
		}
	})
}

// HoldHere is Hold on the leader's side of a Forwarder. It waits for the proposals about the keys that are under way.
func (n *Node) HoldHere(ctx context.Context, id HoldID, keys []string) error {
	if n.lead.Load() == nil {
		return ErrNotLeader
	}
	if id == (HoldID{}) || len(keys) == 0 {
		return fmt.Errorf("%w (a lock without id or keys)", ErrCanceled)
	}
	return n.gates.hold(ctx, id, keys)
}

// ReleaseHere ends a hold at this node, if it has it.
func (n *Node) ReleaseHere(id HoldID) { n.gates.release(id) }

// share takes the keys of a proposal for as long as it is under way, unless it comes under a hold that has them already.
func (g *gates) share(ctx context.Context, gate Gate) (release func(), err error) {
	if len(gate.Keys) == 0 || gate.Hold != (HoldID{}) && g.held(gate.Hold, gate.Keys) {
		return func() {}, nil
	}
	keys := inOrder(gate.Keys)
	if err := g.take(ctx, 1, keys); err != nil {
		return nil, err
	}
	return func() { g.give(1, keys) }, nil
}

func (g *gates) hold(ctx context.Context, id HoldID, keys []string) error {
	h := &hold{keys: inOrder(keys)}
	if err := g.take(ctx, exclusive, h.keys); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.holds[id] != nil {
		g.give(exclusive, h.keys)
		return fmt.Errorf("%w (the lock exists)", ErrCanceled)
	}
	g.holds[id] = h
	h.expiry = time.AfterFunc(maxHold, func() { g.release(id) })
	return nil
}

func (g *gates) release(id HoldID) {
	g.mu.Lock()
	h := g.holds[id]
	delete(g.holds, id)
	g.mu.Unlock()
	if h != nil {
		h.expiry.Stop()
		g.give(exclusive, h.keys)
	}
}

// held reports whether a hold has all the keys.
func (g *gates) held(id HoldID, keys []string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	h := g.holds[id]
	if h == nil {
		return false
	}
	for _, key := range keys {
		if !slices.Contains(h.keys, key) {
			return false
		}
	}
	return true
}

// inOrder returns keys in the order in which all callers take them, so that there are no deadlocks.
func inOrder(keys []string) []string { return slices.Compact(slices.Sorted(slices.Values(keys))) }

func (g *gates) take(ctx context.Context, weight int64, keys []string) error {
	for i, key := range keys {
		if err := g.use(key, 1).Acquire(ctx, weight); err != nil {
			g.use(key, -1)
			g.give(weight, keys[:i])
			return err
		}
	}
	return nil
}

func (g *gates) give(weight int64, keys []string) {
	for _, key := range keys {
		g.use(key, -1).Release(weight)
	}
}

// use returns the lock of a key, and adds to its users. One without any is forgotten.
func (g *gates) use(key string, users int) *keyLock {
	g.using.Lock()
	defer g.using.Unlock()
	l := g.locks[key]
	if l == nil {
		l = &keyLock{Weighted: semaphore.NewWeighted(exclusive)}
		g.locks[key] = l
	}
	if l.users += users; l.users == 0 {
		delete(g.locks, key)
	}
	return l
}
