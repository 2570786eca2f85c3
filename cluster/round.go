package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
)

// The read round. A node that is to read asks the voters of the configuration that its own state machine has applied for
// the last index of their logs, takes a majority's answers, and serves from its own state once that state has reached
// the highest of them and still has the same configuration.
//
// Why this is enough. A change that was acknowledged before the round is in the logs of a majority, every two majorities
// meet, and a log never loses a committed entry: so some answer of any majority is at or above its index. No term, lease
// or leader enters. Which majority counts is the one question left. The node has *applied* its configuration C0, so C0
// was committed. If a successor C1 was committed before the round, then a majority of C0 or of C1 holds C1's entry, and
// either one meets the majority of C0 that answered (two configurations in a row differ in one voter): the target is at or
// above C1's index, and once the state is there it has another configuration, so the round starts over. Otherwise the
// change was committed by C0 itself, by a direct neighbour of it, or lies before C0 in the log. What raft or its library
// believe to be the latest configuration must not be used instead: it may never have been committed.
//
// Since any majority will do, a round begins with the one that finished the last round first. Who
// is asked, and when, decides only how long a read takes (question.go).

// Peers asks other voters. An implementation authenticates the voter: the answer must come from the node with the id
// asked for, in the cluster asked for.
type Peers interface {
	// LastIndex asks one voter, immediately and once. It must not answer from anything that the voter said before the
	// call. It returns when the context ends.
	LastIndex(ctx context.Context, voter raft.Server, clusterID string) (Answer, error)
}

// Answer is what a voter says in a read round.
type Answer struct {
	// NodeID and ClusterID are who answers.
	NodeID, ClusterID string
	// LastIndex is the last index of the voter's log, or of its state if that is higher.
	LastIndex uint64
	// Applied is what its state machine has applied. The round does not use it.
	Applied uint64
	// Clock is the voter's own clock, milliseconds since the Unix epoch.
	Clock int64
}

// reader runs read rounds, one at a time.
type reader struct {
	self      raft.ServerID
	clusterID string
	fsm       Machine
	local     func() (uint64, error) // this node's own answer, an error if it must not answer
	peers     Peers
	clocks    *clocks
	reask     time.Duration
	timeout   time.Duration   // of a round
	alive     context.Context // ends with the node

	// One round runs at a time, and these belong to it.
	fastest fastest
	pulse   pulse

	rounds  atomic.Uint64 // configurations asked under
	asked   atomic.Uint64 // questions sent to other voters
	reasked atomic.Uint64 // times that no result came in time and the voters were asked again
	redone  atomic.Uint64 // rounds thrown away because the configuration had changed
	lowered atomic.Uint64 // answers after the majority's that lowered the target
}

// round runs one read round. The state it returns holds every change acknowledged before the call.
func (r *reader) round(ctx context.Context) (*fsm.State, error) {
	end := time.Now().Add(r.timeout)
	for {
		index, cfg := r.fsm.State().Config()
		voters, member := r.electorate(cfg)
		if len(cfg.Servers) == 0 { // just started: the state has not reached the first configuration yet
			limit, cancel := r.until(ctx, end)
			_, err := r.fsm.Wait(limit, 1)
			cancel()
			if err != nil {
				return nil, fmt.Errorf("%w (the state machine is still empty)", ErrNoQuorum)
			}
			if i, _ := r.fsm.State().Config(); i == index {
				return nil, ErrNotMember
			}
			continue
		}
		if !member {
			return nil, ErrNotMember
		}
		s, err := r.under(ctx, end, index, voters)
		if s != nil || err != nil {
			return s, err
		}
		r.redone.Add(1)
	}
}

// until is ctx that also ends at a time, or with the node.
func (r *reader) until(ctx context.Context, end time.Time) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithDeadline(ctx, end)
	stop := context.AfterFunc(r.alive, cancel)
	return ctx, func() { stop(); cancel() }
}

// electorate says which voters are asked, and whether this node belongs to the configuration. A non-voter may read; its
// own answer does not count.
func (r *reader) electorate(cfg raft.Configuration) (voters []raft.Server, member bool) {
	voters = make([]raft.Server, 0, len(cfg.Servers))
	for _, s := range cfg.Servers {
		member = member || s.ID == r.self
		if s.Suffrage == raft.Voter {
			voters = append(voters, s)
		}
	}
	return voters, member
}

// under runs the round under one configuration. It returns nil, nil if the state has got another one meanwhile.
func (r *reader) under(ctx context.Context, end time.Time, cfgIndex uint64, voters []raft.Server) (*fsm.State, error) {
	ctx, cancel := context.WithCancel(ctx) // ends the questions that are still open
	defer cancel()
	r.rounds.Add(1)
	q := newQuestion(r, voters)
	if err := q.answerOwn(); err != nil {
		return nil, err
	}
	if s := q.askFastest(ctx, r.fastest.under(cfgIndex, q.began)); s != nil {
		return r.accept(s, cfgIndex), nil
	}
	ctx, stop := r.until(ctx, end)
	defer stop()
	s, err := r.askAll(ctx, q, cfgIndex)
	if s == nil {
		r.fastest.voters = nil
		return nil, err
	}
	r.fastest.voters = q.tally.first(s.Index())
	return r.accept(s, cfgIndex), nil
}

// askAll asks the voters that have not been asked yet, and then all of them again and again, until
// the state has reached the target. It returns nil, nil if it notices another configuration.
func (r *reader) askAll(ctx context.Context, q *question, cfgIndex uint64) (*fsm.State, error) {
	q.askRest(ctx)
	w := waiter{fsm: r.fsm, reached: make(chan *fsm.State)}
	again := time.NewTimer(r.reask)
	defer again.Stop()
	for {
		if target, ok := q.tally.target(); ok {
			if s := w.at(ctx, target); s != nil {
				return s, nil
			}
		}
		select {
		case h := <-q.answers:
			q.take(h)
		case s := <-w.reached:
			return s, nil
		case <-again.C:
			if i, _ := r.fsm.State().Config(); i != cfgIndex {
				return nil, nil
			}
			r.reasked.Add(1)
			if err := q.askAgain(ctx); err != nil {
				return nil, err
			}
			again.Reset(r.reask)
		case <-ctx.Done():
			return nil, fmt.Errorf("%w (%d of %d voters answered: %v)", ErrNoQuorum, q.tally.count(), len(q.voters), q.last)
		}
	}
}

// accept returns the state if it may be served: it has reached the target and its configuration is still the one whose
// voters were asked. Otherwise nil: the round starts over.
func (r *reader) accept(s *fsm.State, cfgIndex uint64) *fsm.State {
	if i, _ := s.Config(); i != cfgIndex {
		return nil
	}
	return s
}

// tally holds the lowest answer of each voter.
type tally struct {
	majority int
	answers  []counted // in the order in which they came
	sorted   []uint64
}

// counted is the last index of a voter, which is known by its position in the configuration.
type counted struct {
	voter int
	last  uint64
}

func newTally(voters int) tally {
	return tally{majority: voters/2 + 1, answers: make([]counted, 0, voters), sorted: make([]uint64, 0, voters)}
}

func (t *tally) count() int { return len(t.answers) }

// add records an answer, and reports whether it lowered an existing target. All answers of a round were given after it
// began, so of two by the same voter either may be used.
func (t *tally) add(voter int, last uint64) (lowered bool) {
	before, had := t.target()
	if i := slices.IndexFunc(t.answers, func(c counted) bool { return c.voter == voter }); i >= 0 {
		t.answers[i].last = min(t.answers[i].last, last)
	} else {
		t.answers = append(t.answers, counted{voter, last})
	}
	t.sorted = t.sorted[:0]
	for _, c := range t.answers {
		t.sorted = append(t.sorted, c.last)
	}
	slices.Sort(t.sorted)
	after, _ := t.target()
	return had && after < before
}

// first returns the first majority whose answers a state with the index satisfies. A voter whose
// log goes further is left out, however promptly it answered: its tail may never be committed.
func (t *tally) first(index uint64) (voters []int) {
	for _, c := range t.answers {
		if c.last <= index && len(voters) < t.majority {
			voters = append(voters, c.voter)
		}
	}
	return voters
}

// target is the highest answer of the majority that answered lowest: any majority will do, and the lowest leaves out an
// ex-leader with a long tail that nobody will ever commit.
func (t *tally) target() (uint64, bool) {
	if len(t.sorted) < t.majority {
		return 0, false
	}
	return t.sorted[t.majority-1], true
}

// waiter waits for the state machine to reach a target that may still be lowered.
type waiter struct {
	fsm     Machine
	reached chan *fsm.State
	target  uint64
	cancel  context.CancelFunc
}

// at returns the state if it has reached the target. Otherwise it makes reached deliver the state when it has.
func (w *waiter) at(ctx context.Context, target uint64) *fsm.State {
	if s := w.fsm.State(); s.Index() >= target {
		return s
	}
	if w.cancel != nil && w.target <= target {
		return nil
	}
	if w.cancel != nil {
		w.cancel()
	}
	ctx, w.cancel = context.WithCancel(ctx)
	w.target = target
	go func() {
		s, err := w.fsm.Wait(ctx, target)
		if err != nil {
			return
		}
		select {
		case w.reached <- s:
		case <-ctx.Done():
		}
	}()
	return nil
}
