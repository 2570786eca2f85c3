package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster/durable"
)

// A disk that was restored from a snapshot of the virtual machine, or from a backup of its files, is intact but lacks what its node has promised
// since. Such a node would vote for one that lacks what it has acknowledged, and tell readers of a log that ends too early. So the nodes remember
// what the others have acknowledged to them. A starting node asks them, and neither votes nor answers read rounds until it has everything again that
// it ever had. It gets there by following a leader, whose log has everything that was acknowledged.

// Mark is what one node has promised to another, as the other one remembers it.
type Mark struct {
	// Term is the latest term in which the node had the log to Index, and said so.
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// Vote is the latest term in which it gave the other one its vote.
	Vote uint64 `json:"vote,omitempty"`
}

// witnessFile holds the marks of the other nodes, in the data directory.
const witnessFile = "witness.json"

// witnessEvery is the time between two writes of the file while there is something new.
const witnessEvery = 10 * time.Second

// witnesses are the marks of the other nodes. It is safe for concurrent use.
type witnesses struct {
	path string // "" keeps them in memory only

	mu      sync.Mutex
	marks   map[raft.ServerID]Mark
	changed bool
	saved   time.Time
}

// loadWitnesses reads what the node remembered when it stopped. An unreadable file counts as none.
func loadWitnesses(dir string) (*witnesses, error) {
	w := &witnesses{marks: map[raft.ServerID]Mark{}}
	if dir == "" {
		return w, nil
	}
	w.path = filepath.Join(dir, witnessFile)
	b, err := os.ReadFile(w.path)
	if errors.Is(err, fs.ErrNotExist) {
		return w, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &w.marks)
	}
	if w.marks == nil { // the file says null
		w.marks = map[raft.ServerID]Mark{}
	}
	return w, err
}

// note remembers that a node had the log to an index in a term.
func (w *witnesses) note(id raft.ServerID, term, index uint64) {
	if index == 0 {
		return // a heartbeat says nothing of the log
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.marks[id]
	if term < m.Term || term == m.Term && index <= m.Index {
		return
	}
	m.Term, m.Index = term, index
	w.marks[id], w.changed = m, true
}

// noteVote remembers a vote.
func (w *witnesses) noteVote(id raft.ServerID, term uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if m := w.marks[id]; term > m.Vote {
		m.Vote = term
		w.marks[id], w.changed = m, true
	}
}

func (w *witnesses) of(id raft.ServerID) Mark {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.marks[id]
}

// save writes the marks if some are new, at most every witnessEvery unless now.
func (w *witnesses) save(now bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.path == "" || !w.changed || !now && time.Since(w.saved) < witnessEvery {
		return nil
	}
	b, err := json.Marshal(w.marks)
	if err == nil {
		err = durable.WriteFile(w.path, b)
	}
	w.saved, w.changed = time.Now(), err != nil
	return err
}

// Witness is what this node remembers that another one has promised.
func (n *Node) Witness(id string) Mark {
	n.noteLeader()
	return n.witnesses.of(raft.ServerID(id))
}

// noteLeader remembers how far the leader's log goes at least: up to the index that it has reported as committed.
func (n *Node) noteLeader() {
	term := n.raft.CurrentTerm()
	_, leader := n.raft.LeaderWithID()
	commit := n.raft.CommitIndex()
	if leader != "" && leader != n.server && n.raft.CurrentTerm() == term {
		n.witnesses.note(leader, term, commit)
	}
}

// past is what a node finds out about what it knew before it started.
type past struct {
	// term, last and vote are what its disk had at the start.
	term, last, vote uint64
	// sure is set once all other voters have been asked, or did not answer in time: until then the node promises nothing.
	sure atomic.Bool
	// lost is the highest mark that the disk did not reach, nil if there is none or the node has got there again.
	lost atomic.Pointer[Mark]
	// noVote is the latest term in which the node may have voted and does not know for whom.
	noVote atomic.Uint64
}

// ErrWentBack: the disk is an older one than the node had.
var ErrWentBack = errors.New("cluster: the data directory is older than what this node has acknowledged: it was put back from a snapshot or a backup")

// readPast reads from the log store what the node knows of itself.
func readPast(s Storage, last uint64) (p *past, err error) {
	p = &past{last: last}
	for key, v := range map[string]*uint64{keyCurrentTerm: &p.term, keyLastVoteTerm: &p.vote} {
		if *v, err = s.GetUint64([]byte(key)); err != nil && err.Error() != notFound {
			return nil, fmt.Errorf("cluster: read %s: %w", key, err)
		}
	}
	return p, nil
}

// lookBack compares the disk with the record on this machine. With an old disk, a node that has no port for others does not start, because it would
// wait for them in vain. One that has a port waits, even if it is the only voter that the old disk names: others may have joined since.
func (n *Node) lookBack(inner Storage) (err error) {
	last := n.store.last.Load()
	if top, err := n.snaps.newest(); err == nil && top != nil {
		last = max(last, top.Index)
	}
	if n.past, err = readPast(inner, last); err != nil {
		return err
	}
	n.store.mayVote = n.past.mayVote
	n.past.sure.Store(n.cfg.Recall == nil || n.cfg.Bootstrap)
	if n.cfg.Recorded <= last {
		return nil
	}
	if n.cfg.Recall == nil {
		return fmt.Errorf("%w: it ends at entry %d, and %s knows of entry %d. The changes in between are lost unless the newer directory is found; "+
			"'trent operator recover quorum' starts a new cluster from this data", ErrWentBack, last, cmp.Or(n.cfg.RecordedIn, "the audit log"), n.cfg.Recorded)
	}
	n.past.lost.Store(&Mark{Term: n.past.term, Index: n.cfg.Recorded})
	return nil
}

// learn takes in what another node remembers, and reports whether the disk did not know of it. reached says whether the log has got to a mark.
func (p *past) learn(m Mark, reached func(Mark) bool) (lost bool) {
	if m.Vote > p.vote {
		raiseTo(&p.noVote, m.Vote)
	}
	if m.Index == 0 || m.Term < p.term || m.Term == p.term && m.Index <= p.last || reached(m) {
		return false
	}
	if old := p.lost.Load(); old == nil || m.Term > old.Term || m.Term == old.Term && m.Index > old.Index {
		p.lost.Store(&m)
	}
	return true
}

func raiseTo(a *atomic.Uint64, v uint64) {
	for old := a.Load(); old < v; old = a.Load() {
		if a.CompareAndSwap(old, v) {
			return
		}
	}
}

// err says why the node must not promise anything now, nil if it may.
func (p *past) err() error {
	if m := p.lost.Load(); m != nil {
		return fmt.Errorf("%w. It must catch up to entry %d of term %d from a leader before it votes again; if there is none, bring the other nodes back, "+
			"and if they are permanently lost run 'trent operator recover quorum'", ErrWentBack, m.Index, m.Term)
	}
	if !p.sure.Load() {
		return errors.New("cluster: the node has just started and is checking its log against the peer watermarks")
	}
	return nil
}

// mayVote reports whether the node may give its vote in a term.
func (p *past) mayVote(term uint64) error {
	if err := p.err(); err != nil {
		return err
	}
	if term <= p.noVote.Load() {
		return fmt.Errorf("%w, and may have voted in term %d", ErrWentBack, term)
	}
	return nil
}

// reached reports whether the log has everything that a mark stands for: it goes as far in that term, or has entries of a later one, whose
// leader had it all.
func (n *Node) reached(m Mark) bool {
	last := n.store.last.Load()
	var end raft.Log
	if top, err := n.snaps.newest(); err == nil && top != nil && top.Index >= last { // the log behind it may be gone
		last, end.Term = top.Index, top.Term
	} else if err := n.store.inner.GetLog(last, &end); err != nil {
		return false
	}
	return end.Term > m.Term || last >= m.Index && (end.Term == m.Term || n.raft.CurrentTerm() == m.Term)
}

// recall asks the other voters what this node has acknowledged, each until it has answered once. After the first round the node takes part with the
// answers it has: an absent node must not hold up the region.
func (n *Node) recall() {
	if n.cfg.Recall == nil {
		return
	}
	asked := map[raft.ServerID]bool{}
	tick := time.NewTicker(n.cfg.PingInterval)
	defer tick.Stop()
	for {
		voters := slices.DeleteFunc(n.mayRemember(), func(s raft.Server) bool { return s.ID == n.server || asked[s.ID] })
		var asking sync.WaitGroup
		var mu sync.Mutex // guards asked and missing while answers come in
		missing := len(voters)
		for _, s := range voters {
			asking.Go(func() {
				ctx, cancel := context.WithTimeout(n.alive, memberTimeout)
				defer cancel()
				m, err := n.cfg.Recall(ctx, s)
				if err != nil {
					return
				}
				mu.Lock()
				defer mu.Unlock()
				asked[s.ID] = true
				missing--
				if n.past.learn(m, n.reached) {
					n.cfg.Logger.Error("cluster: this node's disk has gone back to an older state: it does not vote until it has caught up", "remembered by", s.ID,
						"term", m.Term, "index", m.Index, "disk term", n.past.term, "disk index", n.past.last)
				}
			})
		}
		asking.Wait()
		n.past.sure.Store(true)
		if m := n.past.lost.Load(); m != nil && n.reached(*m) && n.past.lost.CompareAndSwap(m, nil) {
			n.cfg.Logger.Warn("cluster: this node has again what it had before its disk went back, and votes", "term", m.Term, "index", m.Index)
		}
		if missing == 0 && n.past.lost.Load() == nil {
			return
		}
		select {
		case <-tick.C:
		case <-n.alive.Done():
			return
		}
	}
}

// mayRemember returns the nodes to ask about this node's promises. One that has no vote by its own
// log asks all: a switchover that its disk has forgotten may have made its neighbours the voters.
// A voter asks the voters only, so that an absent standby node does not delay its start.
func (n *Node) mayRemember() []raft.Server {
	all := slices.Clone(n.Known())
	voters := raftVoters(raft.Configuration{Servers: all})
	if slices.ContainsFunc(voters, func(s raft.Server) bool { return s.ID == n.server }) {
		return voters
	}
	return all
}

// ackPipeline remembers what a follower acknowledges in a pipeline.
type ackPipeline struct {
	raft.AppendPipeline
	note func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse)
	out  chan raft.AppendFuture
	once sync.Once // starts the goroutine
	end  sync.Once
	stop chan struct{}
}

func newAckPipeline(p raft.AppendPipeline, note func(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse)) *ackPipeline {
	return &ackPipeline{AppendPipeline: p, note: note, out: make(chan raft.AppendFuture), stop: make(chan struct{})}
}

// Consumer implements raft.AppendPipeline.
func (p *ackPipeline) Consumer() <-chan raft.AppendFuture {
	p.once.Do(func() { go p.pass(p.AppendPipeline.Consumer()) })
	return p.out
}

func (p *ackPipeline) pass(in <-chan raft.AppendFuture) {
	for {
		select {
		case f := <-in:
			p.note(f.Request(), f.Response())
			select {
			case p.out <- f:
			case <-p.stop:
				return
			}
		case <-p.stop:
			return
		}
	}
}

// Close implements raft.AppendPipeline.
func (p *ackPipeline) Close() error {
	p.end.Do(func() { close(p.stop) })
	return p.AppendPipeline.Close()
}
