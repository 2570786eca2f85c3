package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// farVoter answers after a delay.
type farVoter struct {
	delay time.Duration
	last  uint64
	err   error
}

const dead = time.Hour

// farLab is the reader "a" with the state at 5, among voters at a distance.
type farLab struct {
	*roundLab
	mu        sync.Mutex
	voters    map[string]farVoter
	questions []string
}

// newFarLab makes "b" 1 ms away, "c" 2 ms, and so on.
func newFarLab(t *testing.T, voters ...string) *farLab {
	l := &farLab{voters: map[string]farVoter{}}
	for i, id := range voters {
		l.voters[id] = farVoter{delay: time.Duration(i) * time.Millisecond, last: 5}
	}
	l.roundLab = newRoundLab(t, "a", peersFunc(l.answer), voters...)
	l.apply(5)
	return l
}

func (l *farLab) answer(ctx context.Context, id raft.ServerID) (Answer, error) {
	l.mu.Lock()
	v := l.voters[string(id)]
	l.questions = append(l.questions, string(id))
	l.mu.Unlock()
	select {
	case <-time.After(v.delay):
		return Answer{NodeID: string(id), ClusterID: "c", LastIndex: v.last}, v.err
	case <-ctx.Done():
		return Answer{}, ctx.Err()
	}
}

func (l *farLab) set(id string, v farVoter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.voters[id] = v
}

// expect runs a round, which must ask exactly the voters named, and end in time.
func (l *farLab) expect(what, asks string, within time.Duration) {
	l.t.Helper()
	start := time.Now()
	_, err := l.run(time.Second)
	took := time.Since(start)
	synctest.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	slices.Sort(l.questions)
	if got := strings.Join(l.questions, ""); err != nil || got != asks || took > within {
		l.t.Fatalf("%s: the round asked %q and ended after %v with %v; want %q within %v", what, got, took, err, asks, within)
	}
	l.questions = nil
}

func TestRoundAsksTheFastestMajority(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		l := newFarLab(t, "a", "b", "c", "d", "e")
		l.expect("the first round", "bcde", 2*ms)
		for range 50 { // the pulse beats several times meanwhile
			l.expect("a later round", "bc", 2*ms)
		}
		l.set("e", farVoter{delay: ms / 2, last: 5})
		time.Sleep(raceEvery)
		l.expect("the next race", "bcde", ms)
		l.expect("after the race", "be", ms)
		l.configure(6, "a", "c", "d", "e")
		l.expect("another configuration", "cde", 2*ms)
		l.expect("after the change", "ce", 2*ms)
	})
	synctest.Test(t, func(t *testing.T) {
		l := newFarLab(t, "b", "c", "d")
		c := groupOf("a", "b", "c", "d")
		c.Servers[0].Suffrage = raft.Nonvoter
		l.fsm.StoreConfiguration(6, c)
		l.expect("a non-voter's first round", "bcd", ms)
		l.expect("a non-voter's later round", "bc", ms)
	})
}

// Whatever keeps the fastest majority from finishing a round, the other voters finish it, and the
// next round begins with them.
func TestRoundAsksTheOthers(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		b      farVoter
		within time.Duration
	}{
		"dead":                       {farVoter{delay: dead}, 50 * ms},
		"refuses":                    {farVoter{delay: ms, err: errors.New("connection refused")}, 3 * ms},
		"former leader, with a tail": {farVoter{delay: ms, last: 90}, 3 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			for rounds := range 20 { // at every phase of the pulse
				synctest.Test(t, func(t *testing.T) {
					l := newFarLab(t, "a", "b", "c")
					l.expect("the first round", "bc", ms)
					for range rounds {
						l.expect("a later round", "b", ms)
					}
					l.set("b", c.b)
					l.expect("the round that meets the fault", "bc", c.within)
					l.expect("the round after it", "c", 2*ms)
				})
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		l := newFarLab(t, "a", "b", "c", "d", "e")
		l.expect("the first round", "bcde", 2*ms)
		l.set("b", farVoter{delay: dead})
		l.set("d", farVoter{delay: dead})
		l.expect("two of five are dead", "bcde", 50*ms)
		l.expect("the round after it", "ce", 4*ms)
	})
	synctest.Test(t, func(t *testing.T) {
		l := newFarLab(t, "a", "b", "c")
		l.expect("the first round", "bc", ms)
		l.own.Store(90)
		l.expect("this node has a tail", "bc", 3*ms)
		l.expect("the round after it", "bc", 2*ms)
	})
}

// The fastest majority's answers bind the round like any others.
func TestFastestMajorityIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFarLab(t, "a", "b", "c")
		l.expect("the first round", "bc", time.Millisecond)
		l.set("b", farVoter{last: 6})
		l.set("c", farVoter{delay: dead})
		time.AfterFunc(10*time.Millisecond, func() { l.apply(6) })
		if i, err := l.run(time.Second); err != nil || i != 6 {
			t.Fatalf("a round with a write at 6 on the only voter that answers served %d, %v; want 6", i, err)
		}
	})
	// The configuration changes while the only question is under way.
	synctest.Test(t, func(t *testing.T) {
		l := newFarLab(t, "a", "b", "c")
		l.expect("the first round", "bc", time.Millisecond)
		time.AfterFunc(time.Millisecond/2, func() { l.configure(6, "b", "c") })
		if i, err := l.run(time.Second); !errors.Is(err, ErrNotMember) {
			t.Fatalf("a round during which the node was removed served %d, %v; want ErrNotMember", i, err)
		}
	})
}

// countedPipeline counts what is sent.
type countedPipeline struct {
	raft.AppendPipeline
	sent int
}

func (p *countedPipeline) AppendEntries(*raft.AppendEntriesRequest, *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.sent++
	return nil, nil
}

func TestQuietPipelineDropsOnlyRepeats(t *testing.T) {
	const ms = time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		inner := new(countedPipeline)
		p := &quietPipeline{AppendPipeline: inner, every: time.Second}
		for _, c := range []struct {
			what         string
			after        time.Duration
			prev, commit uint64
			entries      int
			sent         int
		}{
			{"the first request", 0, 5, 5, 0, 1},
			{"a repeat", time.Second / 2, 5, 5, 0, 0},
			{"a repeat after the interval", time.Second / 2, 5, 5, 0, 1},
			{"an entry", ms, 5, 5, 1, 1},
			{"the same entry again", ms, 5, 5, 1, 1},
			{"nothing new after the entry", ms, 6, 5, 0, 0},
			{"its commit", ms, 6, 6, 0, 1},
			{"a repeat in a loop", 0, 6, 6, 0, 1},
		} {
			time.Sleep(c.after)
			inner.sent = 0
			r := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: c.prev, LeaderCommitIndex: c.commit, Entries: make([]*raft.Log, c.entries)}
			_, err := p.AppendEntries(r, nil)
			succeed(t, err)
			same(t, "requests sent for "+c.what, inner.sent, c.sent)
		}
	})
}
