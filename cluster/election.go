package cluster

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// While the configuration changes, nodes disagree about who votes. Raft elects a leader all the
// same as long as the node with the best log stands, and the others vote for it. The library breaks
// both halves, and a group with a live majority can then stay without a leader for good. This file
// mends them; DESIGN.md has the argument.

// electable is the transport of a group that can elect a leader at every step of a change.
type electable struct {
	raft.Transport
	raft atomic.Pointer[raft.Raft] // nil until the library has started
	in   chan raft.RPC
	stop chan struct{}
	end  sync.Once
}

// newElectable wraps a transport. It returns the wrapper twice: the second is for the library,
// which finds out by its methods whether a transport knows pre-votes.
func newElectable(t raft.Transport) (*electable, raft.Transport) {
	e := &electable{Transport: t, in: make(chan raft.RPC), stop: make(chan struct{})}
	if v, ok := t.(raft.WithPreVote); ok {
		return e, struct {
			*electable
			raft.WithPreVote
		}{e, v}
	}
	return e, e
}

// start passes requests on to the library, until that closes its transport.
func (e *electable) start(r *raft.Raft) {
	e.raft.Store(r)
	arriving := e.Transport.Consumer()
	go func() {
		for {
			select {
			case rpc := <-arriving:
				rpc.Command = e.admitCandidate(rpc.Command)
				select {
				case e.in <- rpc:
				case <-e.stop:
					return
				}
			case <-e.stop:
				return
			}
		}
	}()
}

// Consumer implements raft.Transport.
func (e *electable) Consumer() <-chan raft.RPC { return e.in }

// Close implements raft.WithClose.
func (e *electable) Close() error {
	e.end.Do(func() { close(e.stop) })
	if c, ok := e.Transport.(raft.WithClose); ok {
		return c.Close()
	}
	return nil
}

// latest is the newest configuration in this node's log.
func (e *electable) latest() raft.Configuration {
	if r := e.raft.Load(); r != nil {
		return r.GetConfiguration().Configuration()
	}
	return raft.Configuration{}
}

// admitCandidate makes the library judge a candidate by its term and its log alone, as Raft does.
// The library also refuses one that is no voter in this node's configuration, which may be older
// than the candidate's. It uses the id in the header for nothing but that check, and records a vote
// by the candidate's address; so the header gets the id of a node that passes.
func (e *electable) admitCandidate(command any) any {
	admit := func(h *raft.RPCHeader) {
		if voters := raftVoters(e.latest()); len(voters) > 0 {
			h.ID = []byte(voters[0].ID)
		}
	}
	switch r := command.(type) { // copies: within one process the sender still has the request
	case *raft.RequestPreVoteRequest:
		c := *r
		admit(&c.RPCHeader)
		return &c
	case *raft.RequestVoteRequest:
		c := *r
		admit(&c.RPCHeader)
		return &c
	}
	return command
}

// withhold takes the entries that are not committed out of a request to a node without a vote, and
// reports whether there were any. Such a node does not stand for election. With a better log than
// the voters' it would refuse its vote to those who still count on it. No commit waits for it.
//
// The request is changed in place: the library reads from it afterwards how far the node has got.
func (e *electable) withhold(to raft.ServerID, r *raft.AppendEntriesRequest) bool {
	open := slices.IndexFunc(r.Entries, func(l *raft.Log) bool { return l.Index > r.LeaderCommitIndex })
	if open < 0 {
		return false
	}
	cfg := e.latest()
	for _, l := range r.Entries[open:] {
		// The library begins to send a change before it takes it for its latest configuration.
		if l.Type == raft.LogConfiguration && l.Term == r.Term {
			cfg = raft.DecodeConfiguration(l.Data)
		}
	}
	if slices.ContainsFunc(cfg.Servers, func(s raft.Server) bool { return s.ID == to && s.Suffrage == raft.Voter }) {
		return false
	}
	r.Entries = r.Entries[:open]
	return true
}

// withholdPause spaces the requests to a node that waits for a commit: outside a pipeline the
// library sends again at once for as long as entries are left.
const withholdPause = 2 * time.Millisecond

// AppendEntries implements raft.Transport.
func (e *electable) AppendEntries(id raft.ServerID, to raft.ServerAddress, r *raft.AppendEntriesRequest,
	out *raft.AppendEntriesResponse) error {
	if e.withhold(id, r) && len(r.Entries) == 0 {
		time.Sleep(withholdPause)
	}
	return e.Transport.AppendEntries(id, to, r, out)
}

// AppendEntriesPipeline implements raft.Transport.
func (e *electable) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := e.Transport.AppendEntriesPipeline(id, to)
	if err != nil {
		return nil, err
	}
	return &withholdingPipeline{p, e, id}, nil
}

type withholdingPipeline struct {
	raft.AppendPipeline
	from *electable
	to   raft.ServerID
}

// AppendEntries implements raft.AppendPipeline.
func (p *withholdingPipeline) AppendEntries(r *raft.AppendEntriesRequest, out *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.from.withhold(p.to, r)
	return p.AppendPipeline.AppendEntries(r, out)
}
