package multiregion

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/link"
)

// newHeir returns a region that is to take over n keys from a lost primary, and the script of the one other region.
func newHeir(t *testing.T, n int) (*scaleLab, *Engine, *scriptedLink, *faults) {
	l, f := newScaleLab(t, "eu-west-1", regionThere, n), &faults{}
	life := l.State().Region().Incarnation()
	there := &scriptedLink{answer: func(*request) *answer { return &answer{Incarnation: life} }}
	l.putKeys()
	begin := command(l.State(), &fsm.BeginSigning{})
	begin.Time = l.Now().UnixMilli() // from here on incarnations are judged by region time
	_, err := l.Propose(t.Context(), begin)
	is(t, "<nil> true", err, l.State().Signs())
	l.propose(&fsm.ForgetRegion{Name: "ap-southeast-2", Fence: 7})
	l.propose(&fsm.MarkFeed{Region: regionThere, Incarnation: life, Heard: true, HeardIn: life, Forgets: 1})
	return l, New(Config{Cluster: faultyCluster{l, f}, Link: there, Statements: plainStatements{f}}), there, f
}

func TestHeirGivesWayToNewerVersions(t *testing.T) {
	l, e, there, _ := newHeir(t, 2)
	var log strings.Builder
	e.log = slog.New(slog.NewTextHandler(&log, nil))
	st, agrees := l.State(), there.answer
	unopposed := func(want string) {
		t.Helper()
		log.Reset()
		keys := e.unopposed(t.Context(), st, append(st.Shared(), fsm.KeyRef{Account: account, ID: "none"}))
		is(t, want, len(keys), e.unasked.Load() != nil, strings.Count(log.String(), "\n"), strings.Count(log.String(), "will not become the primary"))
	}
	d := st.Doc(st.Key(account, st.Shared()[0].ID))
	there.answer = func(r *request) *answer { a := agrees(r); a.Docs = []fsm.KeyDoc{*d}; return a }
	unopposed("2 false 0 0")
	d.Version.Index++
	unopposed("1 false 1 1")
	there.answer = func(*request) *answer { return nil }
	unopposed("0 true 0 0")
	e.askAgain(t.Context(), st.Shared()[0])
	is(t, "true false", e.unasked.Load() != nil, e.missed.Load())
	there.answer = agrees
	e.askAgain(t.Context(), st.Shared()[0])
	is(t, "false true", e.unasked.Load() != nil, e.missed.Load())
	l.propose(&fsm.MarkFeed{Region: regionThere, Incarnation: st.Region().Incarnation() + 1, Heard: true, HeardIn: st.Region().Incarnation(), Forgets: 1})
	unopposed("0 true 0 0") // the answer is of an incarnation that has ended meanwhile
}

func TestMissedKeysAreTendedWhenDue(t *testing.T) {
	l, e, _, _ := newHeir(t, 1)
	seen := &tended{asked: map[string]fsm.KeyRef{}}
	for _, c := range []struct {
		busy, due bool
		want      string
	}{{true, false, "<nil> true true"}, {true, true, "<nil> true true"}, {false, false, "<nil> true true"}, {false, true, "<nil> false false"}} {
		e.peer(l.name).telling.Store(c.busy)
		err := e.tend(t.Context(), seen, false, c.due)
		e.background.Wait()
		is(t, c.want, err, e.missed.Load(), l.State().Key(account, l.State().Shared()[0].ID).Replica())
	}
	is(t, "1", len(e.changed))
}

func TestNothingIsToldBeforeItIsSigned(t *testing.T) {
	l, e, _, f := newHeir(t, maxDocs+2)
	ctx, keys := t.Context(), l.State().Shared()
	f.turn = 1
	is(t, errPlanted.Error(), e.tendKeys(ctx, keys))
	l.propose(&fsm.TendKeys{Keys: keys})
	st := l.State()
	a, err := pullAnswer(st, regionThere, &request{})
	is(t, "0 <nil>", len(a.Docs), err)
	for turn := 1; turn <= 3; turn++ { // the signature, the command, the read after it
		f.turn = turn
		_, err := e.tellAnswer(ctx, st, regionThere, &request{Keys: []fsm.KeyRef{keys[0], keys[0]}})
		is(t, "the region cannot sign its key updates now 0", err, f.turn)
	}
	is(t, "false 1", e.failed[cannotSign].since.IsZero(), len(e.changed))
	st, f.turn = l.State(), 1
	position, err := e.signSince(ctx, st, 1)
	is(t, "1 a planted failure", position, err)
	position, err = e.signSince(ctx, st, 1)
	is(t, "true <nil> 2", position == st.LastSetChange(), err, l.State().Index()-st.Index())
	st, f.turn = l.State(), 1
	is(t, "<nil>", e.sign(ctx, st, []*fsm.Key{st.Key(account, keys[0].ID)})) // nothing is signed twice
	a, err = e.tellAnswer(ctx, st, regionThere, &request{Keys: keys})
	is(t, fmt.Sprint(maxDocs, " [1] <nil>"), len(a.Docs), a.Next, err)
	_, err = e.tellAnswer(ctx, st, regionThere, &request{Incarnation: st.Region().Incarnation(), Docs: a.Docs[:1]})
	is(t, "the region cannot read its state now", err)
	a, err = e.tellAnswer(ctx, st, regionThere, &request{Keys: keys, Astray: true})
	is(t, "0 <nil>", len(a.Docs), err)
}

func TestWhichIncarnationIsAdmitted(t *testing.T) {
	l, e, _, f := newHeir(t, 0)
	life := l.State().Region().Incarnation()
	for turn, want := range []string{"the region cannot read its state now", "the region cannot write now", "the region cannot read its state now", "<nil>"} {
		f.turn = turn + 1
		_, err := e.admit(t.Context(), regionThere, life+1)
		is(t, want, err)
	}
	f.turn = 0
	_, err := e.admit(t.Context(), regionThere, life)
	is(t, "region us-east-1 has started a new incarnation; requests from the old one are ignored", err)
	_, err = e.admit(t.Context(), regionThere, 1e15)
	is(t, "incarnation 1000000000000000 of region us-east-1 is refused: check the clocks of both regions", err)
	_, err = e.serve(t.Context(), l.State(), regionThere, &request{Kind: kindPoke})
	is(t, "<nil> 1 1", err, len(e.homeNews), len(e.peer(regionThere).wake))
	l.propose(&fsm.AllowFollower{Region: regionThere, Allow: true})
	f.turn = 1
	_, err = e.follows(t.Context(), l.State(), regionThere, &request{Home: l.name, Incarnation: life + 1})
	is(t, "the region cannot write now", err)
}

func TestUnprovenIsLeftOutBeforeSigningBegins(t *testing.T) {
	l := newScaleLab(t, "eu-west-1", regionThere, 1)
	e, st := New(Config{Cluster: l, Link: l, Statements: plainStatements{}}), l.State()
	d := *st.Doc(st.Key(account, st.Shared()[0].ID))
	d.Version.Index++
	d.Members[0].Key = []byte{1}
	got := e.prove(st, regionThere, st.Region().Incarnation(), []fsm.KeyDoc{d})
	is(t, "0 true", len(got), e.peer(regionThere).doubted.Load())
	got = e.prove(st, d.Primary, 1, []fsm.KeyDoc{d})
	is(t, "[] [1] false", got[0].Members[0].Key, d.Members[0].Key, e.peer(d.Primary).doubted.Load())
}

func TestEndLastsWhileTheRegionIsListed(t *testing.T) {
	l, e, there, _ := newHeir(t, 0)
	life, d := l.State().Region().Incarnation(), sampleDoc()
	d.Primary, d.Members = regionThere, []fsm.Member{{Region: "a-1"}, {Region: "ap-southeast-2"}, {Region: l.name, Since: 2}, {Region: regionThere, Since: 1}}
	l.propose(&fsm.SyncKeys{Region: regionThere, Incarnation: life, Docs: []fsm.KeyDoc{d}})
	calls := 0
	there.answer = func(*request) *answer { calls++; return &answer{Incarnation: life, Docs: []fsm.KeyDoc{d}} }
	d.Version.Index++
	is(t, "<nil> {1 3}", e.dropEnds(t.Context()), l.State().ReplicaEnd(account, d.ID).Seen)
	d.Members = d.Members[3:]
	is(t, "<nil> <nil>", e.dropEnds(t.Context()), l.State().ReplicaEnd(account, d.ID))
	is(t, "2", calls) // unknown and forgotten regions are not asked
}

func TestWhatAFollowerRefusesAndRecords(t *testing.T) {
	l, e := newFollowerLab(t)
	life, tell := uint64(7), told{Position: 100 + maxBehind - 1, Operator: account}
	home := &scriptedLink{answer: func(r *request) *answer { a := l.tells(r, &tell, true); a.Incarnation = life; return a }}
	e.cfg.Link = home
	pull := func(want string) {
		t.Helper()
		err := e.PullIdentities(t.Context(), false)
		is(t, want, len(l.proposed), err)
	}
	pull("0 <nil>")
	tell.Position++
	pull("1 <nil>")
	l.now = l.now.Add(noteEvery - time.Millisecond)
	pull("1 <nil>")
	l.now = l.now.Add(time.Millisecond)
	pull("2 <nil>")
	const changes = "region eu-west-1 reported changes when asked for all identities"
	_, err := e.Identities(t.Context(), followed, true)
	is(t, changes, err)
	life = 8
	pull("2 " + changes)
	life = 6
	pull("2 region eu-west-1 answered from an earlier incarnation")
	life, tell.Full, tell.Position = 7, true, 1
	pull("3 the identities of region eu-west-1 were not synced: the home is known in a later state")
	home.peers = []link.Peer{{Region: followed, LastContact: time.Now()}}
	_, _, _, err = e.Decide(t.Context(), followed, nil)
	is(t, "true", strings.Contains(fmt.Sprint(err), "last contact"))
	_, err = l.Propose(t.Context(), command(l.State(), &fsm.ReleaseHome{Home: followed}))
	is(t, "<nil>", err)
	pull("4 <nil>")
}

func TestLostHomeIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, e := newFollowerLab(t)
		var log strings.Builder
		e.log = slog.New(slog.NewTextHandler(&log, nil))
		back := time.Now().Add(3 * lasts)
		l.home = func(r *request) *answer {
			if time.Now().Before(back) {
				return &answer{}
			}
			return l.tells(r, &told{Position: 100, Operator: account}, true)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*lasts+time.Millisecond)
		defer cancel()
		e.followHome(ctx)
		is(t, "1 1", strings.Count(log.String(), "cannot sync with their home"), strings.Count(log.String(), "in sync with their home again"))
	})
}
