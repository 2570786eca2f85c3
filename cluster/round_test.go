package cluster

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
)

// peersFunc answers for all voters.
type peersFunc func(ctx context.Context, id raft.ServerID) (Answer, error)

func (f peersFunc) LastIndex(ctx context.Context, v raft.Server, clusterID string) (Answer, error) {
	return f(ctx, v.ID)
}

// says answers from a table; a voter that is not in it is silent.
func says(last map[string]uint64) peersFunc {
	return func(ctx context.Context, id raft.ServerID) (Answer, error) {
		if i, ok := last[string(id)]; ok {
			return Answer{NodeID: string(id), ClusterID: "c", LastIndex: i}, nil
		}
		<-ctx.Done()
		return Answer{}, ctx.Err()
	}
}

// roundLab is a reader of its own, with a real state machine and invented voters.
type roundLab struct {
	*reader
	t   *testing.T
	fsm *fsm.FSM
	own atomic.Uint64 // this node's last index
}

func newRoundLab(t *testing.T, self string, peers Peers, voters ...string) *roundLab {
	l := &roundLab{t: t, fsm: newFSM(t)}
	l.reader = &reader{self: raft.ServerID(self), clusterID: "c", fsm: l.fsm, peers: peers, clocks: newClocks(time.Now),
		reask: 50 * time.Millisecond, timeout: time.Minute, alive: t.Context()}
	l.local = func() (uint64, error) { return max(l.own.Load(), l.fsm.State().Index()), nil }
	if len(voters) > 0 {
		l.configure(1, voters...)
	}
	return l
}

func (l *roundLab) configure(index uint64, voters ...string) {
	l.fsm.StoreConfiguration(index, groupOf(voters...))
}

// apply moves the state up to an index.
func (l *roundLab) apply(to uint64) {
	l.t.Helper()
	if from := l.fsm.State().Index() + 1; from <= to {
		l.fsm.ApplyBatch(entries(l.t, from, to, 1))
	}
}

func (l *roundLab) run(limit time.Duration) (uint64, error) {
	ctx, cancel := context.WithTimeout(l.t.Context(), limit)
	defer cancel()
	s, err := l.round(ctx)
	if err != nil {
		return 0, err
	}
	return s.Index(), nil
}

func TestRound(t *testing.T) {
	for _, tt := range []struct {
		name    string
		voters  []string
		applied uint64
		own     uint64
		says    map[string]uint64
		want    uint64 // 0: ErrNoQuorum
	}{
		{"sole voter", []string{"a"}, 5, 5, nil, 5},
		{"sole voter with an entry that is not committed yet", []string{"a"}, 5, 6, nil, 0},
		{"two voters need both", []string{"a", "b"}, 5, 5, nil, 0},
		{"two voters", []string{"a", "b"}, 5, 5, map[string]uint64{"b": 4}, 5},
		{"three voters, one silent", []string{"a", "b", "c"}, 5, 5, map[string]uint64{"c": 5}, 5},
		{"three voters, the other is further", []string{"a", "b", "c"}, 5, 5, map[string]uint64{"c": 6}, 0},
		{"three voters, a long tail drops out", []string{"a", "b", "c"}, 5, 5, map[string]uint64{"b": 90, "c": 5}, 5},
		{"own tail drops out", []string{"a", "b", "c"}, 5, 90, map[string]uint64{"b": 5, "c": 4}, 5},
		{"five voters, two answer", []string{"a", "b", "c", "d", "e"}, 5, 5, map[string]uint64{"b": 5}, 0},
		{"five voters, three answer", []string{"a", "b", "c", "d", "e"}, 5, 5, map[string]uint64{"b": 5, "e": 3}, 5},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newRoundLab(t, "a", says(tt.says), tt.voters...)
				l.apply(tt.applied)
				l.own.Store(tt.own)
				got, err := l.run(time.Second)
				if tt.want == 0 && errors.Is(err, ErrNoQuorum) {
					return
				}
				if err != nil || got != tt.want {
					t.Fatalf("served %d, %v; want %d", got, err, tt.want)
				}
			})
		})
	}
}

// A voter that answers for another one, or from another cluster, does not count.
func TestRoundWantsTheRightVoter(t *testing.T) {
	for _, a := range []Answer{{NodeID: "c", ClusterID: "c"}, {NodeID: "b", ClusterID: "old"}} {
		synctest.Test(t, func(t *testing.T) {
			l := newRoundLab(t, "a", peersFunc(func(context.Context, raft.ServerID) (Answer, error) { return a, nil }), "a", "b")
			if i, err := l.run(time.Second); !errors.Is(err, ErrNoQuorum) {
				t.Fatalf("served %d, %v", i, err)
			}
		})
	}
}

func TestRoundMembership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newRoundLab(t, "a", says(map[string]uint64{"b": 1, "c": 1}), "b", "c")
		if _, err := l.run(time.Second); !errors.Is(err, ErrNotMember) || !errors.Is(err, ErrNoQuorum) {
			t.Fatalf("a node outside of its configuration: %v", err)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		l := newRoundLab(t, "a", says(map[string]uint64{"b": 1}))
		if _, err := l.run(time.Second); !errors.Is(err, ErrNoQuorum) || errors.Is(err, ErrNotMember) {
			t.Fatalf("an empty configuration: %v", err)
		}
		go func() {
			time.Sleep(100 * time.Millisecond)
			l.configure(1, "a", "b")
		}()
		if i, err := l.run(time.Second); err != nil || i != 1 {
			t.Fatalf("once the first configuration is there: %d, %v", i, err)
		}
	})
	// A non-voter may read; but neither its own answer nor another non-voter's counts. Of the voters b, c and d, the
	// last two have committed a write that the others lack.
	synctest.Test(t, func(t *testing.T) {
		l := newRoundLab(t, "a", says(map[string]uint64{"b": 1, "e": 1}))
		c := groupOf("a", "b", "c", "d", "e")
		c.Servers[0].Suffrage, c.Servers[4].Suffrage = raft.Nonvoter, raft.Nonvoter
		l.fsm.StoreConfiguration(1, c)
		if i, err := l.run(time.Second); err == nil {
			t.Fatalf("served %d by the answers of non-voters", i)
		}
		l.peers = says(map[string]uint64{"b": 1, "c": 1})
		if i, err := l.run(time.Second); err != nil || i != 1 {
			t.Fatalf("a non-voter with a majority of the voters: %d, %v", i, err)
		}
	})
}

// Voters 0, 1, 2; 0 is removed at 5, then 1 at 6, and 2 alone commits a write at 7. Node 1 has only the first removal.
// Node 0 hears of 5 and gets it: what it has then is not the configuration it asked under, and must not be served.
func TestRoundSeesConfigurationChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newRoundLab(t, "0", says(map[string]uint64{"1": 5}), "0", "1", "2")
		l.apply(4)
		go func() {
			time.Sleep(20 * time.Millisecond)
			l.configure(5, "1", "2")
		}()
		i, err := l.run(time.Second)
		switch {
		case !errors.Is(err, ErrNotMember):
			t.Fatalf("served %d without the write at 7, %v", i, err)
		case l.redone.Load() != 1:
			t.Fatalf("redone %d times", l.redone.Load())
		}
	})
}

// Node 0 of {0,1,2,3} holds an uncommitted configuration {0,1,2} at 3, which the library calls its latest. A leader of a
// later term has put a no-op at 3 and the configuration {1,2,3} at 4, committed by 2 and 3. Asking the latest
// configuration for a majority finds 0 and 1, who know nothing of 4; asking the applied one needs 2 or 3.
func TestRoundAsksTheAppliedConfiguration(t *testing.T) {
	for _, planted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			last := map[string]uint64{"1": 3, "2": 4, "3": 4}
			if planted { // the answers of the leader's side are late
				delete(last, "2")
			}
			l := newRoundLab(t, "0", says(last), "0", "1", "2", "3")
			l.apply(2)
			l.own.Store(3)
			go func() {
				time.Sleep(100 * time.Millisecond)
				l.own.Store(4)
				l.apply(3) // fed the no-op's place, without 4
			}()
			if planted {
				index, _ := l.fsm.State().Config()
				s, err := l.under(t.Context(), time.Now().Add(time.Second), index, groupOf("0", "1", "2").Servers)
				if s == nil || s.Index() != 3 {
					t.Fatalf("planted: entry 3 was not served, %v; the test would not notice which configuration is asked", err)
				}
				return
			}
			if i, err := l.run(500 * time.Millisecond); !errors.Is(err, ErrNoQuorum) {
				t.Fatalf("served %d without the configuration at 4, %v", i, err)
			}
			l.configure(4, "1", "2", "3")
			if i, err := l.run(500 * time.Millisecond); !errors.Is(err, ErrNotMember) {
				t.Fatalf("served %d, %v", i, err)
			}
		})
	}
}

// The library's idea of the configuration's index is no use: it is always 0.
func TestLibraryConfigurationIndexIsZero(t *testing.T) {
	n := bootstrap(t, t.TempDir())
	mustView(t, n)
	ctx := seconds(t, 10)
	f := n.raft.AddNonvoter("b", "b", 0, 0)
	if err := n.await(ctx, f); err != nil {
		t.Fatal(err)
	}
	if i := n.raft.GetConfiguration().Index(); i != 0 {
		t.Errorf("the library reports configuration index %d: it has been repaired, revisit round.go", i)
	}
	s, err := n.Wait(ctx, f.Index())
	if err != nil {
		t.Fatal(err)
	}
	if i, c := s.Config(); i != f.Index() || len(c.Servers) != 2 {
		t.Fatalf("the state has configuration %v at %d, want the one at %d", c, i, f.Index())
	}
}

// Answers slower than the interval for asking again still count; asking again finds voters that were silent before.
func TestRoundAsksAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := peersFunc(func(ctx context.Context, id raft.ServerID) (Answer, error) {
			select {
			case <-time.After(300 * time.Millisecond):
				return Answer{NodeID: string(id), ClusterID: "c", LastIndex: 1}, nil
			case <-ctx.Done():
				return Answer{}, ctx.Err()
			}
		})
		l := newRoundLab(t, "a", slow, "a", "b", "c")
		start := time.Now()
		if i, err := l.run(time.Second); err != nil || i != 1 || time.Since(start) > 310*time.Millisecond {
			t.Fatalf("slow voters: %d, %v after %v", i, err, time.Since(start))
		}
		if n := l.asked.Load(); n > 2*maxOpen {
			t.Fatalf("asked %d times", n)
		}
	})
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		calls := 0
		flaky := peersFunc(func(ctx context.Context, id raft.ServerID) (Answer, error) {
			mu.Lock()
			defer mu.Unlock()
			if calls++; calls <= 4 {
				return Answer{}, errors.New("connection refused")
			}
			return Answer{NodeID: string(id), ClusterID: "c", LastIndex: 1}, nil
		})
		l := newRoundLab(t, "a", flaky, "a", "b", "c")
		if i, err := l.run(time.Second); err != nil || i != 1 || l.reasked.Load() != 2 {
			t.Fatalf("%d, %v, asked again %d times", i, err, l.reasked.Load())
		}
	})
	// An ex-leader's tail is truncated while the round waits: its next answer lowers the target.
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		asked := map[raft.ServerID]int{}
		l := newRoundLab(t, "a", peersFunc(func(ctx context.Context, id raft.ServerID) (Answer, error) {
			mu.Lock()
			defer mu.Unlock()
			asked[id]++
			if id == "c" {
				return Answer{}, errors.New("down")
			}
			last := uint64(1)
			if asked[id] == 1 {
				last = 50
			}
			return Answer{NodeID: string(id), ClusterID: "c", LastIndex: last}, nil
		}), "a", "b", "c")
		if i, err := l.run(time.Second); err != nil || i != 1 || l.lowered.Load() != 1 {
			t.Fatalf("%d, %v, lowered %d times", i, err, l.lowered.Load())
		}
	})
}

func TestRoundWithoutPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newRoundLab(t, "a", nil, "a", "b")
		if _, err := l.run(time.Second); !errors.Is(err, ErrNoQuorum) {
			t.Fatal(err)
		}
		l = newRoundLab(t, "a", nil, "a")
		if i, err := l.run(time.Second); err != nil || i != 1 {
			t.Fatalf("a sole voter needs none: %d, %v", i, err)
		}
		l.local = func() (uint64, error) { return 0, ErrClosed }
		if _, err := l.run(time.Second); !errors.Is(err, ErrClosed) {
			t.Fatalf("own disk failed: %v", err)
		}
	})
}

// A reader that comes while a round runs must not be served by it: the questions may have been answered before a write
// that this reader has to see.
func TestReadersJoinOnlyTheNextRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var rounds []chan struct{}
		states := []*fsm.State{newRoundLab(t, "a", nil, "a").fsm.State(), newRoundLab(t, "a", nil, "a").fsm.State()}
		b := &batches{timeout: time.Minute, parent: t.Context(), round: func(context.Context) (*fsm.State, error) {
			end := make(chan struct{})
			rounds = append(rounds, end)
			s := states[min(len(rounds), 2)-1]
			<-end
			return s, nil
		}}
		got := make([]*fsm.State, 4)
		var wg sync.WaitGroup
		read := func(i int) {
			wg.Go(func() { got[i], _ = b.view(t.Context()) })
			synctest.Wait()
		}
		read(0) // starts the first round
		read(1) // comes while it runs
		read(2)
		close(rounds[0])
		synctest.Wait()
		if got[0] != states[0] {
			t.Fatal("the first reader was not served by the first round")
		}
		if got[1] != nil {
			t.Fatal("a reader was served by a round that began before it")
		}
		read(3) // joins the third
		close(rounds[1])
		synctest.Wait()
		if got[3] != nil {
			t.Fatal("a reader was served by a round that began before it")
		}
		if got[1] != states[1] || got[2] != states[1] {
			t.Fatal("the second round should have served those who waited for it")
		}
		close(rounds[2])
		wg.Wait()
		if len(rounds) != 3 {
			t.Fatalf("%d rounds for four readers", len(rounds))
		}
	})
}

// A reader leaves with its context, whether it waits for a round or runs its own, and takes no
// other reader's round with it.
func TestReaderLeavesWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newRoundLab(t, "a", says(map[string]uint64{"b": 2}), "a", "b")
		b := &batches{timeout: time.Minute, parent: t.Context(), round: l.round}
		var wg sync.WaitGroup
		start := time.Now()
		for _, limit := range []time.Duration{2 * time.Second, time.Second} {
			wg.Go(func() {
				if _, err := b.view(seconds(t, limit.Seconds())); !errors.Is(err, ErrNoQuorum) || time.Since(start) != limit {
					t.Errorf("view with %v to wait = %v after %v, want ErrNoQuorum at the limit", limit, err, time.Since(start))
				}
			})
			synctest.Wait()
		}
		time.AfterFunc(3*time.Second, func() { l.apply(2) })
		if s, err := b.view(t.Context()); err != nil || s.Index() != 2 {
			t.Errorf("view of the reader that stayed = %v, want the state at 2", err)
		}
		wg.Wait()
	})
}

// A round of a reader without a deadline ends at its own limit, or with the node.
func TestRoundEnds(t *testing.T) {
	for _, voters := range [][]string{nil, {"a", "b"}} {
		synctest.Test(t, func(t *testing.T) {
			l := newRoundLab(t, "a", says(nil), voters...)
			l.timeout, l.alive = 2*time.Second, seconds(t, 3)
			for _, want := range []time.Duration{2 * time.Second, time.Second} {
				start := time.Now()
				if _, err := l.round(t.Context()); !errors.Is(err, ErrNoQuorum) || time.Since(start) != want {
					t.Errorf("round among %v = %v after %v, want ErrNoQuorum after %v", voters, err, time.Since(start), want)
				}
			}
		})
	}
}
