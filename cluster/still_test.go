package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// still is node f of the group x, f, y in virtual time. It follows x in term 2 and has applied five entries. None of its background work runs,
// so that a test can take single steps and change the configuration between them.
type still struct {
	*follower
	log lines
}

func withStill(t *testing.T, run func(t *testing.T, n *still)) {
	inBubble(t, func(t *testing.T) {
		_, ours := raft.NewInmemTransport("f")
		_, theirs := raft.NewInmemTransport("x")
		theirs.Connect("f", ours)
		s := new(still)
		cfg := Config{FSM: newFSM(t), Fatal: func(error) {}, HeartbeatTimeout: time.Hour, MinFree: -1, Logger: slog.New(slog.NewTextHandler(&s.log, nil)),
			Transport: func(Identity) (raft.Transport, error) { return ours, nil }}
		cfg.storage = func(*Config) (Storage, raft.SnapshotStore, Identity, error) {
			return inmemStorage{raft.NewInmemStore()}, newSimSnaps(), Identity{"f", "c"}, nil
		}
		c, err := cfg.withDefaults()
		succeed(t, err)
		n := &Node{cfg: c, fsm: c.FSM, born: time.Now(), life: newLifeline(nil), volume: newVolume(c), gates: newGates(), changing: notify.NewTurn(),
			clocks: newClocks(c.Clock), proposals: newAdmission(c.MaxProposals)}
		n.alive, n.die = context.WithCancel(context.Background())
		n.life.fatal = n.onFatal
		inner, err := n.openStorage()
		succeed(t, err, n.start(inner))
		defer n.Close()
		s.follower = &follower{n, t, theirs, "f"}
		s.append(2, 0, 0, 5, entries(t, 1, 5, 2)...)
		time.Sleep(time.Second)
		run(t, s)
	})
}

func (n *still) logged(text string) int { return strings.Count(n.log.String(), text) }

// hang lets a write of the log be under way for some time.
func (n *still) hang(d time.Duration) {
	n.store.busy.Store(int64(time.Since(n.store.base)))
	time.Sleep(d)
}

func succeed(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func same[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: %+v, want %+v", what, got, want)
	}
}

// failsWith checks an error against other errors, which it must wrap, and texts, which it must contain.
func failsWith(t *testing.T, err error, wants ...any) {
	t.Helper()
	for _, want := range wants {
		if target, ok := want.(error); err == nil || ok && !errors.Is(err, target) || !ok && !strings.Contains(err.Error(), want.(string)) {
			t.Errorf("%v, want %v", err, want)
		}
	}
}

func took(f func()) time.Duration {
	start := time.Now()
	f()
	return time.Since(start)
}

func TestHealthNamesWhatIsWrong(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		failsWith(t, n.Healthy(), "since the start")
		var asked atomic.Int64
		last := map[string]uint64{"x": 5}
		n.cfg.Peers = peersFunc(func(ctx context.Context, id raft.ServerID) (Answer, error) {
			asked.Add(1)
			a, err := says(last)(ctx, id)
			a.Clock = time.Now().UnixMilli()
			return a, err
		})
		for range 2 {
			n.askClocks()
			synctest.Wait()
		}
		same(t, "questions, with one voter just heard and one being asked", asked.Load(), 2)
		n.work.Wait()
		failsWith(t, n.Healthy(), "node y at y does not answer", context.DeadlineExceeded)
		same(t, "the silent voter was heard", n.clocks.heard("y"), time.Time{})
		last["y"] = 5
		n.askClocks()
		n.work.Wait()
		same(t, "questions after one interval", asked.Load(), 4)
		succeed(t, n.silentVoters())

		start := time.Now()
		time.Sleep(time.Second)
		n.noteRound(start)
		if st := n.Status(); st.Rounds != 1 || st.RoundTime != time.Second || !st.LastRound.Equal(start) || st.Voters != 3 || !st.Voter || st.Leading {
			t.Errorf("%+v", st)
		}
		time.Sleep(time.Second)
		n.hang(stuckLimit) // which is also when the next round is due at the latest
		succeed(t, n.Healthy(), n.Unfit())
		time.Sleep(time.Nanosecond)
		failsWith(t, n.Healthy(), "succeeded for 5s", "stuck for 3s")
		failsWith(t, n.Unfit(), "the disk hangs")
		failsWith(t, testutil.ErrOf(n.proposeLeading(t.Context(), Gate{}, fsm.Command{})), ErrNoLeader)
		n.past.lost.Store(&Mark{Term: 2, Index: 9})
		for _, err := range []error{n.Healthy(), testutil.ErrOf(n.Answer("f", "c")), testutil.ErrOf(n.View(t.Context()))} {
			failsWith(t, err, ErrWentBack)
		}
	})
}

func TestClockMayBeOffUpToTheBound(t *testing.T) {
	for _, tt := range []struct {
		others, region time.Duration // ahead of this node's clock
		want           error
	}{
		{MaxClockOff, MaxClockOff, nil},
		{MaxClockOff + time.Millisecond, MaxClockOff + time.Millisecond, ErrClockOff},
		{time.Second, time.Second + MaxClockOff, ErrClockOff},
		{time.Second, time.Second + MaxClockOff + time.Millisecond, ErrTimeAhead},
	} {
		withStill(t, func(t *testing.T, n *still) {
			n.clocks.since(0).ms.Store(time.Now().Add(tt.region).UnixMilli())
			same(t, "ahead of clocks that are not known", n.TimeAhead(), 0)
			succeed(t, n.clockErr())
			for _, id := range []raft.ServerID{"x", "y"} {
				n.clocks.hear(id, time.Now().Add(tt.others).UnixMilli())
			}
			if err := n.clockErr(); !errors.Is(err, tt.want) || n.TimeAhead() != tt.region-tt.others || n.Status().ClockOff != -tt.region {
				t.Errorf("%+v: %v, %v ahead", tt, err, n.TimeAhead())
			}
		})
	}
}

func TestOwnRoundsAreCountedAndForgetFormerVoters(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		n.clocks.hear("gone", 1)
		failsWith(t, testutil.ErrOf(n.readRound(seconds(t, 0.1))), ErrNoQuorum, "no way to ask")
		n.reader.peers = says(map[string]uint64{"x": 5})
		n.ping()
		st := n.Status()
		same(t, "rounds, failed, asked, asked again", [4]uint64{st.Rounds, st.RoundsFailed, st.Asked, st.Reasked}, [4]uint64{1, 1, 2, 1})
		same(t, "a former voter was heard", n.clocks.heard("gone"), time.Time{})
		same(t, "a voter was heard", n.clocks.heard("x"), time.Now())
		n.reader.peers = says(nil)
		failsWith(t, testutil.ErrOf(n.readRound(seconds(t, 1))), "1 of 3 voters answered: <nil>")
		same(t, "questions to two silent voters", n.Status().Asked-st.Asked, 2*maxOpen)
		n.reader.peers = peersFunc(func(context.Context, raft.ServerID) (Answer, error) { return Answer{}, errNth })
		failsWith(t, testutil.ErrOf(n.readRound(seconds(t, 1))), errNth.Error())
		same(t, "questions to two that fail", n.Status().Asked-st.Asked, 2*maxOpen+2*14)
	})
}

func TestWaitsEndWithTheDisk(t *testing.T) {
	for _, last := range []map[string]uint64{nil, {"x": 5}} {
		withStill(t, func(t *testing.T, n *still) {
			n.reader.peers = peersFunc(func(ctx context.Context, id raft.ServerID) (Answer, error) {
				time.Sleep(time.Millisecond) // after the node has given its own answer
				n.life.fail(errNth)
				return says(last)(ctx, id)
			})
			failsWith(t, testutil.ErrOf(n.Wait(seconds(t, 1), 6)), context.DeadlineExceeded)
			for _, err := range []error{testutil.ErrOf(n.readRound(seconds(t, 1))), testutil.ErrOf(n.readRound(seconds(t, 0.01))), testutil.ErrOf(n.Wait(t.Context(), 6)), testutil.ErrOf(n.Answer("f", "c")), testutil.ErrOf(n.View(t.Context()))} {
				failsWith(t, err, ErrClosed, errNth.Error())
			}
			failsWith(t, n.await(t.Context(), futureFunc(func() error { time.Sleep(time.Second); return nil })), errNth)
			same(t, "waiting for the library", n.Waiting(), 1)
			time.Sleep(time.Minute)
			same(t, "waiting after its answer", n.Waiting(), 0)
			same(t, "read from a failed disk", n.Status().FirstIndex, 0)
			failsWith(t, n.Close(), errNth)
			succeed(t, n.Close())
		})
	}
}

func TestOnlyTheNodeThatWasAskedAnswers(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		failsWith(t, testutil.ErrOf(n.question(t.Context(), raft.Server{ID: "x"})), "no way to ask")
		a, err := n.question(t.Context(), raft.Server{ID: "f"})
		succeed(t, err)
		same(t, "its own answer", a, Answer{"f", "c", 5, 5, time.Now().UnixMilli()})
		for _, a := range []Answer{{NodeID: "y", ClusterID: "c"}, {NodeID: "x", ClusterID: "d"}} {
			n.cfg.Peers = peersFunc(func(context.Context, raft.ServerID) (Answer, error) { return a, nil })
			failsWith(t, testutil.ErrOf(n.question(t.Context(), raft.Server{ID: "x"})), ErrIdentity)
		}
	})
}

func TestUnfitLeaderLooksAndResignsAtIntervals(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		var r resigning
		own, theirs := errNth, errNth
		n.cfg.Unfit = func() error { return own }
		n.cfg.UnfitThere = func(context.Context, raft.Server) (string, error) { return "", theirs }
		n.cfg.Peers = peersFunc(func(ctx context.Context, id raft.ServerID) (Answer, error) {
			if id == "y" { // the longest log counts, not the first answer
				time.Sleep(time.Millisecond)
			}
			return says(map[string]uint64{"x": 3, "y": 4})(ctx, id)
		})
		n.resign(&r)
		same(t, "a follower", r, resigning{})
		n.takeOffice(&leadership{2, t.Context()})
		for i, step := range []struct {
			after        time.Duration
			own, theirs  error
			stays, gives int
		}{
			{0, errNth, errNth, 1, 0}, {lookInterval, errNth, errNth, 1, 0}, {lookInterval, nil, nil, 1, 0}, {0, errNth, errNth, 2, 0},
			{lookInterval - 1, errNth, nil, 2, 0}, {1, errNth, nil, 2, 1}, {resignInterval - 1, errNth, nil, 2, 1}, {1, errNth, errNth, 3, 1},
		} {
			time.Sleep(step.after)
			own, theirs = step.own, step.theirs
			n.resign(&r)
			same(t, fmt.Sprint("step ", i), [2]int{n.logged("no other node is better"), n.logged(" to=y")}, [2]int{step.stays, step.gives})
		}
	})
}

func TestLeaderWorkRunsOncePerStay(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		var terms []uint64
		n.WhileLeader("test", func(_ context.Context, term uint64) { terms = append(terms, term) })
		for _, l := range []*leadership{{3, t.Context()}, {4, seconds(t, 0)}, {5, t.Context()}} {
			n.takeOffice(l)
			synctest.Wait()
			changed := n.leadChanged.Wait()
			n.endTerm()
			same(t, "the end of a stay is announced", within(time.Second, changed, nil), l.term != 4)
		}
		same(t, "terms", fmt.Sprint(terms), "[3 5]")
		if _, ok := n.openTerm(seconds(t, 1)); ok {
			t.Error("a follower opened a term")
		}
		succeed(t, n.Close())
		n.background(func() { t.Error("work began after Close") })
		synctest.Wait()
	})
}

// scriptedLeader answers with some errors, one after the other, and then that entry 6 is committed.
type scriptedLeader struct {
	errs  []error
	holds lines
}

func (l *scriptedLeader) Forward(context.Context, raft.Server, Gate, fsm.Command) (_ fsm.Result, err error) {
	if len(l.errs) > 0 {
		err, l.errs = l.errs[0], l.errs[1:]
	}
	return fsm.Result{Index: 6}, err
}

func (l *scriptedLeader) Hold(_ context.Context, to raft.Server, _ HoldID, keys []string) error {
	return testutil.ErrOf(fmt.Fprint(&l.holds, to.ID, keys))
}

func TestWhatAFollowerPassesToItsLeader(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		l, cmd := new(scriptedLeader), simCommand("x")
		same(t, "time to refuse", took(func() { failsWith(t, testutil.ErrOf(n.Propose(t.Context(), cmd)), ErrNotLeader, "node x") }), 0)
		failsWith(t, testutil.ErrOf(n.holdAtLeader(t.Context(), HoldID{1}, nil)), ErrNotLeader)
		n.release(raft.Server{ID: "x"}, HoldID{1})
		synctest.Wait()
		n.cfg.Forwarder = l
		n.release(raft.Server{}, HoldID{1})
		for _, next := range []raft.ServerID{"y", "x"} { // until the reign of x has begun here
			same(t, "time without a deadline", took(func() { failsWith(t, testutil.ErrOf(n.Propose(t.Context(), cmd)), ErrNoLeader) }), n.cfg.ProposeTimeout)
			failsWith(t, testutil.ErrOf(n.holdAtLeader(t.Context(), HoldID{1}, nil)), ErrNoLeader)
			n.acknowledge(next)
		}
		ctx, cancel, _ := n.under(t.Context(), "x")
		n.acknowledge("x")
		synctest.Wait()
		succeed(t, ctx.Err())
		cancel()
		failsWith(t, context.Cause(ctx), context.Canceled)
		for _, derive := range []func(context.Context) (context.Context, context.CancelFunc){n.bounded, n.detach} {
			ctx, cancel := derive(t.Context())
			cancel()
			failsWith(t, ctx.Err(), context.Canceled)
		}
		_, _, err := n.Hold(seconds(t, 0), "k")
		failsWith(t, err, context.DeadlineExceeded)
		synctest.Wait()
		same(t, "a hold that came too late is ended", l.holds.String(), "x[k]x[]")

		l.errs = []error{ErrDiskFull, ErrUnknown, errNth, ErrNotLeader, ErrNoLeader}
		newer := fsm.Command{Attempt: 1, Body: &fsm.SetBackTime{To: 1}}
		failsWith(t, testutil.ErrOf(n.Propose(t.Context(), newer)), ErrOldNodes)
		failsWith(t, testutil.ErrOf(n.proposeLeading(t.Context(), Gate{}, newer)), ErrOldNodes)
		failsWith(t, testutil.ErrOf(n.proposeLeading(t.Context(), Gate{}, fsm.Command{})), fsm.ErrInvalid)
		failsWith(t, testutil.ErrOf(n.proposeLeading(t.Context(), Gate{}, cmd)), ErrNoLeader)
		same[error](t, "a refusal", testutil.ErrOf(n.Propose(t.Context(), cmd)), ErrDiskFull)
		same(t, "an unknown outcome", testutil.ErrOf(n.Propose(t.Context(), cmd)), ErrUnknown)
		failsWith(t, testutil.ErrOf(n.Propose(t.Context(), cmd)), ErrUnknown, "forwarded to node x")
		same(t, "two more tries, and the wait for the entry", took(func() { succeed(t, testutil.ErrOf(n.Propose(t.Context(), cmd))) }), 2*retryPause+n.cfg.ReadTimeout)

		n.proposals.enter()
		time.AfterFunc(time.Second, n.proposals.leave)
		same(t, "Close waits for a proposal", took(func() { succeed(t, n.Close()) }), time.Second)
		same(t, "the library", n.Status().State, "Shutdown")
	})
}

// changeAt is a change of the configuration that ends with an error, or as entry 9.
type changeAt struct{ err error }

func (c changeAt) Error() error { return c.err }
func (changeAt) Index() uint64  { return 9 }

func TestOutcomesOfAMembershipChange(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		change := func(err error) error {
			return n.change(seconds(t, 1), "it", func() raft.IndexFuture { return changeAt{err} })
		}
		failsWith(t, change(nil), ErrNotLeader)
		n.takeOffice(&leadership{2, t.Context()})
		failsWith(t, change(raft.ErrLeadershipTransferInProgress), ErrNotLeader)
		failsWith(t, change(errNth), errNth)
		failsWith(t, change(nil), "committed, not yet applied", context.DeadlineExceeded)
		same(t, "time left", fmt.Sprint(timeLeft(seconds(t, 3)), timeLeft(seconds(t, 0)), timeLeft(t.Context())), "3s 1ms 10s")
	})
}

func TestMarksThatTheLogHasReached(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		check := func(marks map[Mark]bool) {
			t.Helper()
			for m, want := range marks {
				same(t, fmt.Sprint(m), n.reached(m), want)
			}
		}
		same(t, "the leader has what it committed", n.Witness("x"), Mark{2, 5, 0})
		n.append(4, 5, 2, 5, entries(t, 6, 7, 2)...)
		check(map[Mark]bool{{1, 99, 0}: true, {2, 7, 0}: true, {2, 8, 0}: false, {3, 7, 0}: false, {4, 7, 0}: true, {4, 8, 0}: false})
		succeed(t, n.store.inner.DeleteRange(1, 7))
		check(map[Mark]bool{{4, 7, 0}: false})
		for _, index := range []uint64{7, 20} {
			closedSnapshot(t, n.snaps, index, nil)
			check(map[Mark]bool{{2, 99, 0}: true, {3, index, 0}: true, {3, index + 1, 0}: false})
		}
		n.cfg.Recorded = 20
		succeed(t, n.lookBack(n.store.inner))
		n.cfg.Recorded = 21
		failsWith(t, n.lookBack(n.store.inner), ErrWentBack, "ends at entry 20, and the audit log knows of entry 21")
	})
}

func TestRecallAsksEachVoterUntilItAnswers(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		var asked lines
		start := time.Now()
		n.cfg.Recall = func(_ context.Context, s raft.Server) (Mark, error) {
			fmt.Fprint(&asked, s.ID)
			if s.ID == "y" && time.Since(start) < 2*time.Second {
				return Mark{}, errNth
			}
			return Mark{}, nil
		}
		succeed(t, n.lookBack(n.store.inner))
		failsWith(t, n.store.SetUint64([]byte(keyLastVoteTerm), 3), "has just started")
		same(t, "time until all have answered", took(n.recall), 2*time.Second)
		same(t, "asked, beside x once", strings.Replace(asked.String(), "x", "", 1), "yyy")
		succeed(t, n.past.err())

		n.cfg.Recorded = 6
		succeed(t, n.lookBack(n.store.inner))
		n.background(n.recall)
		time.Sleep(time.Minute)
		failsWith(t, n.past.err(), ErrWentBack, "entry 6 of term 2")
		n.append(2, 5, 2, 5, entries(t, 6, 6, 2)...)
		n.work.Wait()
		succeed(t, n.past.err())
	})
}

func TestVigilFollowsTheLeadersSilence(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		for last, want := range map[uint64]int64{4: 1, 5: 0, 6: 0} {
			n.cfg.Peers = says(map[string]uint64{"x": 1, "y": last})
			place := n.findPlace("x")
			n.work.Wait()
			same(t, fmt.Sprint("place beside a log up to ", last), place.Load(), want)
		}
		n.cfg.Peers = says(map[string]uint64{"y": 4})
		const limit = 10 * time.Second
		v := &vigil{limit: limit}
		look := func(after time.Duration, placed bool, timeout time.Duration) {
			t.Helper()
			time.Sleep(after)
			v.looked = time.Now()
			n.lookForLeader(v)
			synctest.Wait()
			same(t, "placed, lowered, timeout", fmt.Sprint(v.place != nil, v.lowered, n.raft.ReloadableConfig().HeartbeatTimeout), fmt.Sprint(placed, timeout == limit, timeout))
		}
		n.append(2, 5, 2, 5)
		look(limit/2-1, false, backstop(time.Hour))
		look(1, true, backstop(time.Hour))
		look(limit/2+limit/silenceStep-1, true, backstop(time.Hour))
		look(1, true, limit)
		n.append(3, 5, 2, 5)
		look(0, false, backstop(limit))

		now := time.Now()
		same(t, "after a late look", v.silence(now.Add(limit/silencePause), now), limit/silencePause)
		same(t, "after a pause of its own", v.silence(now.Add(2*limit/silencePause+1), now), 0)
	})
}

// agreeing is a node that grants everything, or nothing, or whose answer is lost.
type agreeing struct {
	raft.Transport
	yes bool
	err error
}

func (a agreeing) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, _ *raft.AppendEntriesRequest, out *raft.AppendEntriesResponse) error {
	out.Success = a.yes
	return a.err
}

func (a agreeing) RequestVote(_ raft.ServerID, _ raft.ServerAddress, _ *raft.RequestVoteRequest, out *raft.RequestVoteResponse) error {
	out.Granted = a.yes
	return a.err
}

func TestOnlyPromisesAreRemembered(t *testing.T) {
	guarded := func(inner raft.Transport) (raft.Transport, *witnesses) {
		seen, _ := loadWitnesses("")
		return newWire(inner, newLifeline(nil), func() bool { return false }, seen, nil, 0), seen
	}
	for other, want := range map[agreeing]Mark{{yes: true}: {3, 7, 4}, {}: {}, {yes: true, err: errNth}: {}} {
		w, seen := guarded(other)
		same(t, "append", w.AppendEntries("b", "b", &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 7}, new(raft.AppendEntriesResponse)), other.err)
		same(t, "vote", w.RequestVote("b", "b", &raft.RequestVoteRequest{Term: 4}, new(raft.RequestVoteResponse)), other.err)
		same(t, fmt.Sprint(other), seen.of("b"), want)
		seen.changed = false
		seen.note("b", want.Term, want.Index)
		seen.note("b", 9, 0)
		seen.noteVote("b", want.Vote)
		same(t, "a repeat or a heartbeat is news", seen.changed, false)
	}
	withStill(t, func(t *testing.T, n *still) {
		w, seen := guarded(n.send)
		n.send = w
		n.pipeline(2, 5, 2, 5, entries(t, 6, 7, 2)...)
		same(t, "in a pipeline", seen.of("f"), Mark{2, 7, 0})
		succeed(t, w.(raft.WithClose).Close())
		failsWith(t, testutil.ErrOf(w.AppendEntriesPipeline("f", "f")), "failed to connect")
	})
}

func TestSnapshotOnDemandReturnsEachFailure(t *testing.T) {
	withStill(t, func(t *testing.T, n *still) {
		s := &nthSnaps{simSnaps: newSimSnaps()}
		n.snaps.inner = s
		for s.at = 1; s.at <= 4; s.at++ { // it is begun, compared with the newest, closed and looked up
			s.calls = 0
			failsWith(t, testutil.ErrOf(n.Snapshot(t.Context())), errNth.Error())
		}
		same(t, "snapshots that failed", n.Status().SnapshotsFailed, 3)
	})
}
