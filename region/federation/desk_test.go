package federation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/mesh"
	"github.com/trentkms/trent/region/regiontest"
)

var errPlanted = errors.New("a planted failure")

// failingCluster has a clock that stands, and fails one read round or proposal.
type failingCluster struct {
	region.Cluster
	turn int // 1 for the next call
	now  time.Time
}

func (c *failingCluster) Now() time.Time { return c.now }

func (c *failingCluster) View(ctx context.Context) (*fsm.State, error) {
	if c.turn--; c.turn == 0 {
		return nil, errPlanted
	}
	return c.Cluster.View(ctx)
}

func (c *failingCluster) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	if c.turn--; c.turn == 0 {
		return fsm.Result{}, errPlanted
	}
	return c.Cluster.Propose(ctx, cmd)
}

// desk is a region that does nothing by itself and connects to nobody: the test speaks for the others.
type desk struct {
	*Regions
	t       *testing.T
	cluster *failingCluster
	logged  strings.Builder
}

func newDesk(t *testing.T) *desk {
	t.Parallel()
	n := regiontest.New(t).Nodes[0]
	k := &desk{t: t, cluster: &failingCluster{Cluster: n.Node, now: n.Node.Now().Truncate(time.Millisecond)}}
	s := region.New(region.Config{Partition: "aws", Region: "us-east-1", Cluster: k.cluster, HSM: n.Module})
	k.Regions = New(s, n.Node, membership.New(s, n.Node, n.Wire), n.Wire, Config{})
	k.log = slog.New(slog.NewTextHandler(&k.logged, nil))
	t.Cleanup(k.Close)
	k.must(k.Prepare(t.Context()))
	k.must(s.ProposeSetup(t.Context(), &fsm.BeginSigning{}))
	return k
}

func (k *desk) must(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}

// is compares values as they are printed.
func (k *desk) is(want string, got ...any) {
	k.t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		k.t.Errorf("%s, want %s", text, want)
	}
}

func (k *desk) refuses(want string, err error) {
	k.t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		k.t.Errorf("%v, want %q", err, want)
	}
}

// logs checks that one line with a text was logged since the last time, or with "", none.
func (k *desk) logs(want string) {
	k.t.Helper()
	if got := k.logged.String(); !strings.Contains(got, want) || strings.Count(got, "\n") != min(len(want), 1) {
		k.t.Errorf("logged %q, want %q", got, want)
	}
	k.logged.Reset()
}

// sweep fails each call of the cluster in turn, until do gets through.
func (k *desk) sweep(do func() error) {
	k.t.Helper()
	for n := 1; ; n++ {
		k.cluster.turn = n
		err := do()
		if k.cluster.turn > 0 {
			k.cluster.turn = 0
			k.must(err)
			return
		}
		if !errors.Is(err, errPlanted) {
			k.t.Fatalf("call %d fails: %v", n, err)
		}
	}
}

// other makes up a region, with this one's keys and an authority of its own, and the certificate of one of its nodes.
func (k *desk) other(name string) (description, [][]byte) {
	_, d, err := k.describe(k.t.Context())
	k.must(err)
	ca, caKey, err := transport.NewAuthority(name, time.Now())
	k.must(err)
	key, err := transport.NewKey()
	k.must(err)
	request, err := transport.NewRequest(key)
	k.must(err)
	cert, err := transport.Issue(ca, caKey, request, "n1", name, time.Now())
	k.must(err)
	d.Name, d.ClusterID, d.CA, d.Incarnation = name, name, ca, 7
	return *d, [][]byte{cert}
}

func (k *desk) knows(name string, state fsm.RegionState) description {
	d, _ := k.other(name)
	k.must(k.put(k.t.Context(), d.row(state, 1), 0))
	return d
}

func (k *desk) encode(v any) []byte {
	b, err := json.Marshal(v)
	k.must(err)
	return b
}

func (k *desk) sign(d description) signedDescription {
	signature, err := k.service.SignRegion(k.t.Context(), k.node.State(), purposeDescription, k.encode(d))
	k.must(err)
	return signedDescription{k.encode(d), signature}
}

func (k *desk) rowOf(name string) *fsm.OtherRegion { return k.node.State().OtherRegion(name) }

// TestEveryStepCanFail: from the token to the parting, each failure of the cluster is passed on, and each refusal says why.
func TestEveryStepCanFail(t *testing.T) {
	k, ctx := newDesk(t), t.Context()
	b, chain := k.other("eu-west-1")
	c, foreign := k.other("eu-west-2")
	pending := k.knows("eu-west-3", fsm.RegionPending)
	var text string
	k.sweep(func() (err error) { text, _, err = k.NewToken(ctx, b.Name, time.Hour); return err })
	token, err := parseFederationToken(text)
	k.must(err)
	bring := func(d description, chain [][]byte) error {
		return testutil.ErrOf(k.exchange(ctx, chain, k.encode(exchangeRequest{Secret: token.Secret, Self: k.sign(d)})))
	}
	abroad := b
	abroad.Partition = "aws-cn"
	k.refuses("malformed request", testutil.ErrOf(k.exchange(ctx, chain, []byte("{"))))
	k.refuses("description of a region", testutil.ErrOf(k.exchange(ctx, chain, []byte("{}"))))
	k.refuses("unknown authority", bring(b, foreign))
	k.refuses("is of aws-cn", bring(abroad, chain))
	k.cluster.now = k.cluster.now.Add(time.Hour)
	k.refuses("expired", bring(b, chain))
	k.cluster.now = k.cluster.now.Add(-time.Hour)
	k.sweep(func() error { return bring(b, chain) })
	var tokens []TokenInfo
	k.sweep(func() (err error) { tokens, err = k.Tokens(ctx); return err })
	k.is("1 true", len(tokens), tokens[0].Used)
	k.sweep(func() error { return k.WithdrawToken(ctx, tokens[0].ID) })

	// The other way round.
	pin, err := transport.Pin(b.CA)
	k.must(err)
	token.From, token.Pin = b.Name, pin[:]
	renamed, borrowed, us := b, b, c
	renamed.Name, borrowed.CA, us.Name = c.Name, pending.CA, "us-east-1"
	for want, a := range map[string]exchangeAnswer{
		"description of a region": {}, "eu-west-2 answered the token": {Self: k.sign(renamed)}, "with a different CA": {Self: k.sign(borrowed)},
		"in partition aws-cn": {Self: k.sign(abroad)}, "which eu-west-1 is federated with": {Self: k.sign(b), Others: []description{{}}},
	} {
		k.refuses(want, testutil.ErrOf(k.acceptable(token, &a)))
	}
	rows, err := k.acceptable(token, &exchangeAnswer{Self: k.sign(b), Others: []description{us, b, pending}})
	k.is("2 <nil>", len(rows), err)
	k.sweep(func() error { return testutil.ErrOf(k.acceptAll(ctx, rows, false)) })
	k.refuses("CA of region eu-west-3", testutil.ErrOf(k.acceptAll(ctx, []fsm.OtherRegion{borrowed.row(fsm.RegionFederated, 1)}, true)))
	out, err := k.acceptAll(ctx, []fsm.OtherRegion{b.row(fsm.RegionPending, 1)}, false)
	k.must(err)
	k.is("federated federated false", out.Regions[0].State, stateName(k.rowOf(b.Name).State), out.OnlyTold())

	greet := func(d description, others ...description) error {
		return testutil.ErrOf(k.control(ctx, mesh.Identity{Region: d.Name}, k.encode(hello{Self: k.sign(d), Others: others})))
	}
	k.refuses("malformed request", testutil.ErrOf(k.control(ctx, mesh.Identity{}, []byte("{"))))
	k.refuses("of partition aws-cn", greet(abroad))
	k.refuses("CA of region eu-west-3", greet(borrowed))
	k.sweep(func() error { b.Incarnation++; return greet(b) })
	k.sweep(func() error { c.Incarnation++; return greet(b, c) })
	k.is("true true false 0", k.rowOf(c.Name).Incarnation == c.Incarnation, k.mayKnow(b.Name, c.Name), k.mayKnow(b.Name, pending.Name), len(k.refused))
	k.refuses(mesh.ErrRefused.Error(), greet(c))
	k.refuses("nothing to confirm", k.Confirm(ctx, b.Name))
	k.talks[c.Name] = &talk{failed: "of before"}
	k.sweep(func() error { return k.Confirm(ctx, c.Name) })
	k.is("map[]", k.talks)
	k.refuses("is pending: nothing", testutil.ErrOf(k.TrustRegion(ctx, c.Name, false)))
	held(t, testutil.ErrOf(k.TrustRegion(ctx, b.Name, true)), "has not lost anything")
	k.sweep(func() error { return k.Unfederate(ctx, c.Name) })
	k.refuses(k.service.UnknownRegion("sa-east-1").Error(), k.Unfederate(ctx, "sa-east-1"))
	k.sweep(func() error { return testutil.ErrOf(k.List(ctx)) })

	channel := mesh.Channel{Chain: chain, Binding: []byte("binding")}
	self := k.sign(b)
	signature, err := k.service.SignRegion(ctx, k.node.State(), purposeMeeting, meetingStatement(meetingAsks, b.Name, us.Name, self.Description, channel.Binding))
	k.must(err)
	k.sweep(func() error { return testutil.ErrOf(k.serveMeeting(ctx, channel, k.encode(meeting{self, signature}))) })

	limit := uint64(k.cluster.now.UnixMilli()) + farAhead
	k.refuses("too far ahead", testutil.ErrOf(k.Renew(ctx, limit+1)))
	k.sweep(func() error { return testutil.ErrOf(k.Renew(ctx, limit)) })
	k.must(testutil.ErrOf(k.Renew(ctx, limit)))
	k.is(fmt.Sprint(limit), k.node.State().Region().Incarnation())
	k.sweep(func() error { return testutil.ErrOf(k.TrustRegion(ctx, b.Name, true)) })
}

// TestWhoStillHasToForget: what the operator and the log are told while the regions forget a lost one, one after the other.
func TestWhoStillHasToForget(t *testing.T) {
	k, ctx := newDesk(t), t.Context()
	const lost, b, c, pending = "eu-west-1", "eu-west-2", "eu-west-3", "eu-west-4"
	gone := k.knows(lost, fsm.RegionFederated)
	k.knows(b, fsm.RegionFederated)
	k.knows(c, fsm.RegionFederated)
	k.knows(pending, fsm.RegionPending)
	now, told := k.cluster.now, map[string]*reminder{}
	fence := uint64(now.UnixMilli())
	tell := func(by string, all ...Forgotten) { k.hearForgotten(k.node.State(), by, all) }
	forget := func(dryRun bool) string {
		out, err := k.ForgetRegion(ctx, lost, dryRun, false)
		k.must(err)
		return fmt.Sprint(out.Fence-fence, out.Elsewhere, out.OnlyTold())
	}
	after := func(d time.Duration, want string) {
		t.Helper()
		now = now.Add(d)
		k.remind(k.log, now, told)
		k.logs(want)
	}
	k.is("0 [eu-west-2 eu-west-3] true map[]", forget(true), k.Unforgotten())

	// Another signing key under a known name is news only of a later incarnation, and brings no fence.
	successor := gone
	successor.Signing = []byte{1}
	for _, want := range []string{"map[]", "map[eu-west-1:[us-east-1]]"} {
		k.must(k.introduced(ctx, k.node.State(), b, []description{successor}))
		k.is(want, k.Unforgotten())
		successor.Incarnation++
	}
	k.hearPartners(c, nil)
	k.is("0 [eu-west-2] true", forget(true))
	k.unhear()

	tell(b, Forgotten{lost, fence + 1}, Forgotten{pending, fence})
	k.logs("that is federated here")
	tell(c, Forgotten{lost, fence + 1})
	k.logs("")
	tell(c)
	k.is("map[eu-west-1:[us-east-1]] 1 [eu-west-3] false map[eu-west-1:[eu-west-3]]", k.Unforgotten(), forget(false), k.Unforgotten())
	k.is("1 [eu-west-3] false true", forget(false), slices.Equal(forgottenHere(k.node.State()), []Forgotten{{lost, fence + 1}}))
	k.refuses("forgotten already", k.Unfederate(ctx, lost))
	out, err := k.acceptAll(ctx, []fsm.OtherRegion{gone.row(fsm.RegionPending, 1)}, false)
	k.must(err)
	k.is("forgotten", out.Regions[0].State)
	after(0, "")
	after(remindAfter-1, "")
	after(1, "in=eu-west-3")
	after(time.Hour, "")
	tell(b)
	after(0, "")
	after(remindAfter, `in="eu-west-2, eu-west-3"`)
	for _, step := range []struct {
		mark fsm.MarkFeed
		want string
	}{
		{fsm.MarkFeed{Region: b}, "[eu-west-3]"}, // it only tells how many
		{fsm.MarkFeed{Region: c, Forgotten: []fsm.Forgot{{Region: lost, Fence: fence}}}, "[eu-west-3]"},
		{fsm.MarkFeed{Region: c, Forgotten: []fsm.Forgot{{Region: pending, Fence: fence + 1}}}, "[eu-west-3]"},
		{fsm.MarkFeed{Region: c, Forgotten: []fsm.Forgot{{Region: lost, Fence: fence + 1}}}, "[]"},
	} {
		m := &step.mark
		m.Incarnation, m.Position, m.Forgets, m.Heard, m.HeardIn = 7, k.node.State().Index(), 1, true, k.node.State().Region().Incarnation()
		k.must(k.service.ProposeSetup(ctx, m))
		k.is(step.want, k.Unforgotten()[lost])
	}
	after(0, "forgotten everywhere")
	after(time.Hour, "")
	tell(b, Forgotten{lost, fence + uint64(fenceAhead.Milliseconds())})
	k.logs("at a later point")
	k.is("86400000 [eu-west-3] true", forget(true))

	// It is introduced again only in a new incarnation, and nobody of another partition or without keys ever is.
	abroad, us := gone, gone
	abroad.Name, abroad.Partition, us.Name = "cn-north-1", "aws-cn", "us-east-1"
	k.must(k.introduced(ctx, k.node.State(), b, []description{gone, abroad, us, {Name: "sa-east-1", Partition: "aws"}}))
	k.logs("")
	gone.Incarnation = k.node.State().LeastIncarnation(lost, lost)
	for _, want := range []string{"awaits confirmation", ""} {
		k.must(k.introduced(ctx, k.node.State(), b, []description{gone}))
		k.logs(want)
	}
	gone.Incarnation++
	k.must(k.introduced(ctx, k.node.State(), c, []description{gone})) // only its introducer speaks for it
	after(0, "")
	after(remindAfter, "region confirm "+lost)
	k.must(k.Confirm(ctx, lost))
	after(0, "")
	k.is("[]", slices.Collect(maps.Keys(told)))
}

// TestWhenRegionsTalk: news goes at once, a failure is repeated soon and logged once, and otherwise they talk rarely.
func TestWhenRegionsTalk(t *testing.T) {
	k := newDesk(t)
	const name = "eu-west-1" // unknown to the link: every attempt fails at once
	failure := testutil.ErrOf(k.wire.Control(t.Context(), name, nil)).Error()
	for i, c := range []struct {
		talk    talk
		pending bool
		due     time.Duration
		log     string
	}{
		{talk{told: []byte("old")}, false, 0, "is unreachable"},
		{talk{}, false, talkEvery, "is unreachable"},
		{talk{}, true, talkRetry, "is pending"},
		{talk{failed: "otherwise"}, true, talkRetry, ""},
		{talk{failed: failure, told: []byte("old")}, false, talkRetry, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &Regions{service: k.service, node: k.node, wire: k.wire, log: k.log, talks: map[string]*talk{name: &c.talk}}
			speaks := func(ago time.Duration, under bool) bool {
				c.talk.last, c.talk.under = time.Now().Add(-ago), under
				r.speakTo(t.Context(), mesh.Region{Name: name, Pending: c.pending}, nil)
				r.talking.Wait()
				return c.talk.last.Equal(time.Now())
			}
			if speaks(time.Hour, true) || speaks(c.due-1, false) || !speaks(c.due, false) || c.talk.under || c.talk.failed != failure {
				t.Errorf("case %d: %+v", i, c.talk)
			}
		})
		k.logs(c.log)
	}
}
