package cluster

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
)

// View returns a state that holds every change acknowledged in the group before the call: the linearizable read. Serve a
// whole request from the one state it returns. It needs no leader. It fails with ErrNoQuorum within Config.ReadTimeout,
// or with ctx; ErrClosed says that the node has stopped. Safe for concurrent use; readers that wait share rounds.
//
// With this node as the only voter the round has one answer, its own, and takes well under a microsecond, no lock and no
// allocation as long as nothing is being written.
func (n *Node) View(ctx context.Context) (*fsm.State, error) {
	if s := n.soleView(); s != nil {
		return s, nil
	}
	if err := n.stopErr(); err != nil {
		return nil, err
	}
	if s, err := n.soleWait(ctx); s != nil || err != nil {
		return s, err
	}
	return n.batches.view(ctx)
}

// soleView is the round of a node that is the only voter, if it needs no waiting: the state is taken first, then this
// node's own answer, and the state is served if it has reached the answer. That is the rule of round.go with one voter:
// the state that is served is the one whose configuration was looked at.
func (n *Node) soleView() *fsm.State {
	s := n.fsm.State()
	_, cfg := s.Config()
	if !soleVoter(cfg, n.server) || s.Index() < n.store.last.Load() || n.stopped() {
		return nil
	}
	return s
}

// soleWait is the same round where an entry has been stored and is not applied yet. Asking costs nothing, so there is no
// round to share. It returns nil, nil if this node is not, or not any more, the only voter.
func (n *Node) soleWait(ctx context.Context) (*fsm.State, error) {
	index, cfg := n.fsm.State().Config()
	if !soleVoter(cfg, n.server) {
		return nil, nil
	}
	target, err := n.lastIndex()
	if err != nil {
		return nil, err
	}
	limit, cancel := context.WithTimeout(ctx, n.cfg.ReadTimeout)
	defer cancel()
	s, err := n.Wait(limit, target)
	if stop := n.stopErr(); stop != nil {
		return nil, stop
	}
	if err != nil {
		n.roundsFailed.Add(1)
		return nil, fmt.Errorf("%w (entry %d of the log is not applied yet)", ErrNoQuorum, target)
	}
	if i, _ := s.Config(); i != index {
		return nil, nil
	}
	return s, nil
}

// lastIndex is this node's answer to a read round: the end of its log, or of its state if that is further, which it can
// be after a snapshot. It is read from where entries are stored (see guard.last) and from the library; no main loop is
// involved, so it is answered during a stuck write too. A node whose disk has failed must not answer.
func (n *Node) lastIndex() (uint64, error) {
	if err := n.stopErr(); err != nil {
		return 0, err
	}
	last := max(n.store.last.Load(), n.raft.LastIndex(), n.fsm.State().Index())
	if err := n.stopErr(); err != nil {
		return 0, err
	}
	return last, nil
}

// Answer is this node's answer to another node's read round, for the code that serves Peers.LastIndex on the wire. It refuses (ErrIdentity)
// a question that is meant for another node or cluster.
func (n *Node) Answer(nodeID, clusterID string) (Answer, error) {
	if !n.reach.asked.Load() { // most answers only read the shared word
		n.reach.asked.Store(true)
	}
	return n.answer(nodeID, clusterID)
}

func (n *Node) answer(nodeID, clusterID string) (Answer, error) {
	if nodeID != n.id.NodeID || clusterID != n.id.ClusterID {
		return Answer{}, fmt.Errorf("%w: node %s of cluster %s was asked for", ErrIdentity, nodeID, clusterID)
	}
	if err := n.past.err(); err != nil {
		return Answer{}, err // its log may end before what it has acknowledged
	}
	last, err := n.lastIndex()
	if err != nil {
		return Answer{}, err
	}
	return Answer{NodeID: n.id.NodeID, ClusterID: n.id.ClusterID, LastIndex: last, Applied: n.fsm.State().Index(), Clock: n.cfg.Clock().UnixMilli()}, nil
}

// Wait returns a state whose index is at least index. Unlike View it does not promise to include every acknowledged
// change. The error is the context's, or ErrClosed.
func (n *Node) Wait(ctx context.Context, index uint64) (*fsm.State, error) {
	if s := n.fsm.State(); s.Index() >= index {
		return s, nil
	}
	ctx, cancel := n.bounded(ctx)
	defer cancel()
	s, err := n.fsm.Wait(ctx, index)
	if err != nil && n.stopErr() != nil {
		err = n.stopErr()
	}
	return s, err
}

// State is the state that this node has applied so far; it may lack changes acknowledged elsewhere. It takes no lock.
func (n *Node) State() *fsm.State { return n.fsm.State() }

// batches shares rounds among readers: one round runs, one waits to run. A newcomer joins the one that waits, never the
// one that runs, since answers count only for readers who came before the questions were sent.
// A reader that finds no round running runs its own, which spares two hand-overs between
// goroutines.
type batches struct {
	round   func(context.Context) (*fsm.State, error) // ends within timeout
	timeout time.Duration
	parent  context.Context

	mu      sync.Mutex
	next    *batch // waits to run
	running bool   // a round runs, or is about to
}

type batch struct {
	done chan struct{}
	s    *fsm.State
	err  error
}

func (b *batches) view(ctx context.Context) (*fsm.State, error) {
	w := b.join()
	if w == nil {
		defer b.handOver()
		return b.round(ctx)
	}
	bound := time.NewTimer(b.timeout)
	defer bound.Stop()
	select {
	case <-w.done:
		return w.s, w.err
	case <-bound.C:
		return nil, ErrNoQuorum
	case <-ctx.Done():
		return nil, fmt.Errorf("%w (%v)", ErrNoQuorum, ctx.Err())
	}
}

// join returns the batch that waits. It returns nil if no round runs: the caller's own then does.
func (b *batches) join() *batch {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.running {
		b.running = true
		return nil
	}
	if b.next == nil {
		b.next = &batch{done: make(chan struct{})}
	}
	return b.next
}

// handOver ends a reader's own round.
func (b *batches) handOver() {
	if b.more() {
		go b.run()
	}
}

// more ends a round, and reports whether a batch waits, which the caller then has to run.
func (b *batches) more() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running = b.next != nil
	return b.running
}

// run runs rounds until nobody waits for another one.
func (b *batches) run() {
	for more := true; more; {
		w := b.take()
		w.s, w.err = b.round(b.parent)
		more = b.more()
		close(w.done)
	}
}

// take closes the waiting batch to newcomers and returns it. Readers that can run get to join it
// first.
func (b *batches) take() *batch {
	runtime.Gosched()
	b.mu.Lock()
	defer b.mu.Unlock()
	w := b.next
	b.next = nil
	return w
}

// readRound is the round that readers share, with its bookkeeping.
func (n *Node) readRound(ctx context.Context) (*fsm.State, error) {
	if err := n.past.err(); err != nil { // its own answer counts in the round
		return nil, fmt.Errorf("%w (%w)", ErrNoQuorum, err)
	}
	start := time.Now()
	s, err := n.reader.round(ctx)
	if e := n.stopErr(); e != nil {
		s, err = nil, e
	}
	if err != nil {
		if !errors.Is(ctx.Err(), context.Canceled) { // a reader that leaves says nothing about the voters
			n.roundsFailed.Add(1)
		}
		return nil, err
	}
	n.noteRound(start)
	return s, nil
}

// noteRound remembers that a round which began at start has succeeded.
func (n *Node) noteRound(start time.Time) {
	n.roundsDone.Add(1)
	raise(&n.lastRound, int64(start.Sub(n.born)))
	n.roundTime.Store(int64(time.Since(start)))
}

// raftVoters are the voters of a configuration.
func raftVoters(cfg raft.Configuration) []raft.Server {
	var v []raft.Server
	for _, s := range cfg.Servers {
		if s.Suffrage == raft.Voter {
			v = append(v, s)
		}
	}
	return v
}
