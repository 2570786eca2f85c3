package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
)

// This file puts a round's question to the voters. Most of what a round costs is the waking of
// threads, for which every goroutine and every new timer is a reason. So the usual round, in which
// the fastest majority answers and the state has reached its answers, has neither.

const (
	// maxOpen bounds the questions to one voter that have not been answered.
	maxOpen = 3
	// patience is how long a round waits for the fastest majority: at least once, at most twice.
	patience = 15 * time.Millisecond
	// raceEvery is how often a round begins with all voters, to find out which are the fastest now.
	raceEvery = time.Second
)

// sender is a Peers that can ask without a goroutine that waits for the answer.
type sender interface {
	// SendLastIndex is LastIndex that never blocks. If it reports true, it calls heard at most once,
	// on any goroutine, and heard must not block. Otherwise it has done nothing.
	SendLastIndex(voter raft.Server, clusterID string, heard func(Answer, error)) bool
}

// fastest remembers the majority that finished a round first.
type fastest struct {
	cfgIndex uint64
	voters   []int     // positions among the voters of that configuration; nil: not known
	raced    time.Time // when a round last began with all voters
}

// under returns the voters with which a round begins, nil for all.
func (f *fastest) under(cfgIndex uint64, now time.Time) []int {
	if f.voters == nil || f.cfgIndex != cfgIndex || now.Sub(f.raced) >= raceEvery {
		*f = fastest{cfgIndex: cfgIndex, raced: now}
	}
	return f.voters
}

// pulse is one timer for many short waits, which leave it running when they end.
type pulse struct {
	beats   chan struct{}
	running atomic.Bool
}

// next returns a channel that delivers within patience, and possibly at once.
func (p *pulse) next() <-chan struct{} {
	if p.beats == nil {
		p.beats = make(chan struct{}, 1)
	}
	if !p.running.Swap(true) {
		time.AfterFunc(patience, p.beat)
	}
	return p.beats
}

func (p *pulse) beat() {
	p.running.Store(false)
	select {
	case p.beats <- struct{}{}:
	default:
	}
}

// question puts the round's question to the voters and collects what they say.
type question struct {
	*reader
	began   time.Time
	voters  []askedVoter
	answers chan heard // has room for all open questions
	tally   tally
	last    error // the latest failure, for the error text
}

type askedVoter struct {
	*raft.Server
	asked bool
	open  int // unanswered questions
}

// heard is one voter's answer or failure.
type heard struct {
	voter int
	last  uint64
	clock int64
	err   error
}

func newQuestion(r *reader, voters []raft.Server) *question {
	q := &question{
		reader: r, began: time.Now(), voters: make([]askedVoter, len(voters)),
		answers: make(chan heard, maxOpen*len(voters)), tally: newTally(len(voters)),
	}
	for i := range voters {
		q.voters[i].Server = &voters[i]
	}
	return q
}

// answerOwn counts this node's answer if it votes. It returns an error if the node cannot answer
// because its disk has failed.
func (q *question) answerOwn() error {
	for i, v := range q.voters {
		if v.ID != q.self {
			continue
		}
		last, err := q.local()
		if err != nil {
			return err
		}
		q.tally.add(i, last)
	}
	return nil
}

// askFastest asks some voters, and returns the state if their answers finish the round. It gives up
// if one of them fails or is late, and also if the state is behind their answers: other voters may
// give a lower target, and a former leader's may never be reached.
func (q *question) askFastest(ctx context.Context, voters []int) *fsm.State {
	open := 0
	for _, i := range voters {
		if q.ask(ctx, i) {
			open++
		}
	}
	for open > 0 {
		select {
		case h := <-q.answers:
			if !q.take(h) {
				return nil
			}
			open--
		case <-q.pulse.next():
			if time.Since(q.began) >= patience {
				return nil
			}
		case <-ctx.Done():
			return nil
		}
	}
	s := q.fsm.State()
	if target, ok := q.tally.target(); !ok || s.Index() < target {
		return nil
	}
	return s
}

// askRest asks the voters that have not been asked.
func (q *question) askRest(ctx context.Context) {
	for i, v := range q.voters {
		if !v.asked {
			q.ask(ctx, i)
		}
	}
}

// askAgain asks every voter, this node included. Questions under way stay open: however slow, their
// answers were given after the round began.
func (q *question) askAgain(ctx context.Context) error {
	if err := q.answerOwn(); err != nil {
		return err
	}
	for i := range q.voters {
		q.ask(ctx, i)
	}
	return nil
}

// ask asks another voter, and reports whether it did.
func (q *question) ask(ctx context.Context, i int) bool {
	v := &q.voters[i]
	if v.ID == q.self || v.open >= maxOpen {
		return false
	}
	if q.peers == nil {
		q.last = errors.New("no way to ask other voters is configured")
		return false
	}
	v.asked = true
	v.open++
	q.reader.asked.Add(1)
	hear := func(a Answer, err error) {
		if err == nil && (a.NodeID != string(v.ID) || a.ClusterID != q.clusterID) {
			err = fmt.Errorf("node %s of cluster %s answered for node %s", a.NodeID, a.ClusterID, v.ID)
		}
		q.answers <- heard{i, a.LastIndex, a.Clock, err}
	}
	peers := q.peers
	if s, ok := peers.(sender); !ok || !s.SendLastIndex(*v.Server, q.clusterID, hear) {
		go func() {
			a, err := peers.LastIndex(ctx, *v.Server, q.clusterID)
			if ctx.Err() == nil { // the round's own end is no failure of the voter
				hear(a, err)
			}
		}()
	}
	return true
}

// take records an answer and reports whether it counts.
func (q *question) take(h heard) bool {
	v := &q.voters[h.voter]
	v.open--
	if h.err != nil {
		q.last = h.err
		return false
	}
	q.clocks.hear(v.ID, h.clock)
	if q.tally.add(h.voter, h.last) {
		q.lowered.Add(1)
	}
	return true
}
