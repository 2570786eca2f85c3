package federation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/link"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/mesh"
	"github.com/trentkms/trent/region/regiontest"
)

// federated is a region of one node, connected to the other regions.
type federated struct {
	*regiontest.Lab
	*Regions
	audit *auditTrail
	end   func() // stops the region
}

// auditTrail records what operators did.
type auditTrail struct{ names []string }

func newFederated(t *testing.T, name, clusterID string) *federated {
	l := regiontest.NewRegion(t, name, clusterID)
	f := &federated{Lab: l, audit: &auditTrail{}}
	f.join(Config{}, func(context.Context) {})
	return f
}

// join connects the region's last node to those of other regions, and runs the function also in the background.
func (f *federated) join(cfg Config, also func(context.Context)) {
	n := f.Nodes[len(f.Nodes)-1]
	f.Record = func(ev region.OperatorEvent) []byte {
		f.audit.names = append(f.audit.names, ev.Name+" "+ev.Details[0].Value)
		return []byte(ev.Name)
	}
	f.Regions = New(n.Service, n.Node, n.Members, n.Wire, cfg)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { f.Follow(ctx) })
	running.Go(func() { f.Speak(ctx) })
	running.Go(func() { also(ctx) })
	f.end = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		f.Close()
	})
	f.T.Cleanup(f.end)
}

// long is a context for a whole test: three regions make their keys, perhaps on a slow machine.
func (f *federated) long() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	f.T.Cleanup(cancel)
	return ctx
}

// state returns the state in which this region has another one, "" if it does not know it.
func (f *federated) state(of *federated) string {
	f.T.Helper()
	st, err := f.service.View(f.long())
	if err != nil {
		f.T.Fatal(err)
	}
	if o := st.OtherRegion(of.Region); o != nil {
		return stateName(o.State)
	}
	return ""
}

func (f *federated) tokenFor(of *federated) string {
	f.T.Helper()
	text, _, err := f.NewToken(f.long(), of.Region, 0)
	if err != nil {
		f.T.Fatal(err)
	}
	return text
}

func (f *federated) info(of *federated) RegionInfo {
	f.T.Helper()
	all, err := f.List(f.long())
	if err != nil {
		f.T.Fatal(err)
	}
	for _, r := range all {
		if r.Region == of.Region {
			return r
		}
	}
	return RegionInfo{}
}

// TestFederation federates three regions and parts them again, step by step.
func TestFederation(t *testing.T) {
	a, b, c := newFederated(t, "us-east-1", "cluster-a"), newFederated(t, "eu-west-1", "cluster-b"), newFederated(t, "ap-south-1", "cluster-c")
	ctx := a.long()

	t.Run("tokens", func(t *testing.T) { tokensAreRefused(t, a, b, c) })
	t.Run("withdrawn token", func(t *testing.T) { tokensAreWithdrawn(t, a, b, c) })

	text := a.tokenFor(b)
	out, err := b.Accept(ctx, text, true)
	if err != nil || len(out.Regions) != 1 || out.Regions[0].Region != a.Region || out.Regions[0].Authority != a.info(a).Authority {
		t.Fatalf("dry run: %+v, %v", out, err)
	}
	if a.state(b) != "" || b.state(a) != "" {
		t.Fatalf("a dry run has changed something: %q, %q", a.state(b), b.state(a))
	}
	for range 2 { // the second time is that of a region which missed the answer
		if _, err := b.Accept(ctx, text, false); err != nil {
			t.Fatal(err)
		}
	}
	if a.state(b) != "federated" || b.state(a) != "federated" {
		t.Fatalf("after accept: %q, %q", a.state(b), b.state(a))
	}
	a.Until("the leaders reach each other", func() bool {
		_, err := a.Link().Call(ctx, b.Region, nil)
		var refusal *link.Refusal
		return errors.As(err, &refusal) && strings.Contains(refusal.Text, "serves no such request") // the one that no handler is set for
	})

	// The third region federates with one; the other one is introduced, and consents by itself.
	if out, err = c.Accept(ctx, a.tokenFor(c), false); err != nil || len(out.Regions) != 2 || out.Regions[1].State != "pending" {
		t.Fatalf("third region: %+v, %v", out, err)
	}
	b.Until("the third region is introduced", func() bool { return b.state(c) == "introduced" })
	var logged bytes.Buffer
	log, told := slog.New(slog.NewTextHandler(&logged, nil)), map[string]*reminder{}
	b.remind(log, time.Now(), told)
	b.remind(log, time.Now().Add(remindAfter-time.Minute), told)
	if logged.Len() > 0 {
		t.Errorf("said at once: %s", logged.String())
	}
	for range 2 { // once
		b.remind(log, time.Now().Add(remindAfter), told)
	}
	if line := logged.String(); strings.Count(line, "WARN") != 1 || !strings.Contains(line, `command="trent operator region confirm `+c.Region) {
		t.Errorf("that a region waits for consent: %s", line)
	}
	if info := b.info(c); info.By != a.Region || info.Authority != c.info(c).Authority {
		t.Errorf("introduced: %+v", info)
	}
	if _, err := c.Link().Control(ctx, b.Region, nil); !errors.Is(err, link.ErrUnreachable) && !errors.Is(err, link.ErrUnknownRegion) {
		t.Errorf("a region was heard before its operator's consent: %v", err)
	}
	if _, err := c.Link().Call(ctx, b.Region, nil); !errors.Is(err, link.ErrUnknownRegion) {
		t.Errorf("a region that has not consented was called: %v", err)
	}
	if err := b.Confirm(ctx, c.Region); err != nil {
		t.Fatal(err)
	}
	b.Until("both have consented", func() bool { return b.state(c) == "federated" && c.state(b) == "federated" })

	var night []*fsm.State
	for _, f := range []*federated{a, b, c} {
		night = append(night, f.Nodes[0].Node.State())
	}

	t.Run("descriptions", func(t *testing.T) { descriptionsAreRefused(t, a, b) })

	// Two part.
	if err := a.Unfederate(ctx, b.Region); err != nil {
		t.Fatal(err)
	}
	a.Until("what is open is closed", func() bool {
		_, err := b.Link().Control(ctx, a.Region, []byte("{}"))
		return errors.Is(err, link.ErrUnreachable)
	})
	if a.state(b) != "introduced" { // by the third one, which is federated with both: that needs consent again
		a.Until("it is introduced again", func() bool { return a.state(b) == "introduced" })
	}
	t.Run("forget", func(t *testing.T) { forgetRegion(t, a, b, c) })
	t.Run("forget in any order", func(t *testing.T) { forgetInAnyOrder(t, a, b, c) })
	t.Run("restored together", func(t *testing.T) { restoredTogether(t, a, b, c, night) })
	all := strings.Join(a.audit.names, ", ")
	for _, want := range []string{"CreateFederationToken eu-west-1", "FederateRegion eu-west-1", "UnfederateRegion eu-west-1", "ConfirmRegion eu-west-1", "ForgetRegion ap-south-1"} {
		if !strings.Contains(all, want) {
			t.Errorf("no audit record of %s in %s", want, all)
		}
	}
}

// tokensAreWithdrawn: an operator lists the valid tokens and withdraws one.
func tokensAreWithdrawn(t *testing.T, a, b, c *federated) {
	ctx := a.long()
	before, err := a.Tokens(ctx)
	if err != nil {
		t.Fatal(err)
	}
	text := a.tokenFor(b)
	kept := a.tokenFor(c)
	all, err := a.Tokens(ctx)
	if err != nil || len(all) != len(before)+2 {
		t.Fatalf("%+v, %v; before %+v", all, err, before)
	}
	made := all[len(before):]
	slices.SortFunc(made, func(x, y TokenInfo) int { return strings.Compare(y.Region, x.Region) }) // both may be of one millisecond
	if made[0].Region != b.Region || made[1].Region != c.Region || made[0].Used || made[0].ExpiresAt.Sub(made[0].CreatedAt) != membership.DefaultTokenLife {
		t.Errorf("listed as %+v", made)
	}
	if err := a.WithdrawToken(ctx, made[0].ID); err != nil {
		t.Fatal(err)
	}
	if _, err := b.Accept(ctx, text, true); err == nil || !strings.Contains(err.Error(), "unknown, expired or used") {
		t.Errorf("a token that was withdrawn: %v", err)
	}
	if _, err := c.Accept(ctx, kept, true); err != nil {
		t.Errorf("another one: %v", err)
	}
	if err := a.WithdrawToken(ctx, made[0].ID); err == nil || !strings.Contains(err.Error(), "there is no token") {
		t.Errorf("withdrawn twice: %v", err)
	}
	if last := a.audit.names[len(a.audit.names)-1]; last != "WithdrawFederationToken "+b.Region {
		t.Errorf("recorded as %s", last)
	}
}

// tokensAreRefused tries tokens that are not valid for their use.
func tokensAreRefused(t *testing.T, a, b, c *federated) {
	ctx := a.long()
	text := a.tokenFor(b)
	if _, err := c.Accept(ctx, text, false); err == nil || !strings.Contains(err.Error(), "for region eu-west-1") {
		t.Errorf("a token for another region: %v", err)
	}
	change := func(f func(*federationToken)) string {
		tok, err := parseFederationToken(text)
		if err != nil {
			t.Fatal(err)
		}
		f(tok)
		changed, err := tok.reveal()
		if err != nil {
			t.Fatal(err)
		}
		return changed
	}
	for _, bad := range []struct{ what, token, want string }{
		{"another secret", change(func(t *federationToken) { t.Secret[3] ^= 1 }), "unknown, expired or used"},
		{"another authority", change(func(t *federationToken) { t.Pin[3] ^= 1 }), "does not belong to the region"},
		{"made for another region", change(func(t *federationToken) { t.For = "sa-east-1" }), "for region sa-east-1"},
		{"of another name", change(func(t *federationToken) { t.From = "sa-east-1" }), "answered the token"},
		{"cut off", text[:len(text)-9], "copy all of it"},
		{"a node's token", "trent-join-1.AAAA", "copy all of it"},
	} {
		if _, err := b.Accept(ctx, bad.token, true); err == nil || !strings.Contains(err.Error(), bad.want) {
			t.Errorf("%s: %v, want %q", bad.what, err, bad.want)
		}
	}
	// The certificate must be of the authority that is described.
	self, _, err := c.describe(ctx)
	if err != nil {
		t.Fatal(err)
	}
	tok, err := parseFederationToken(a.tokenFor(c))
	if err != nil {
		t.Fatal(err)
	}
	request, err := json.Marshal(exchangeRequest{Secret: tok.Secret, Self: *self})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.Link().Exchange(ctx, a.Region, tok.Addresses, [32]byte(tok.Pin), request); err == nil {
		t.Error("a region federated under the description of another one")
	}
	if a.state(c) != "" || a.state(b) != "" {
		t.Errorf("something was federated: %q %q", a.state(c), a.state(b))
	}
}

// descriptionsAreRefused lets b describe itself in ways that a must refuse.
func descriptionsAreRefused(t *testing.T, a, b *federated) {
	ctx := a.long()
	_, d, err := b.describe(ctx)
	if err != nil {
		t.Fatal(err)
	}
	st, err := b.service.View(ctx)
	if err != nil {
		t.Fatal(err)
	}
	sign := func(change func(*description)) *hello {
		other := *d
		change(&other)
		body, err := json.Marshal(other)
		if err != nil {
			t.Fatal(err)
		}
		signature, err := b.service.SignRegion(ctx, st, purposeDescription, body)
		if err != nil {
			t.Fatal(err)
		}
		return &hello{Self: signedDescription{body, signature}}
	}
	forged := sign(func(*description) {})
	forged.Self.Description = []byte(strings.Replace(string(forged.Self.Description), `"eu-west-1"`, `"eu-west-2"`, 1))
	for _, bad := range []struct {
		what, want string
		said       *hello
	}{
		{"changed after it was signed", "signature is not", forged},
		{"another region's name", "describes itself as", sign(func(d *description) { d.Name = "eu-west-2" })},
		{"an earlier incarnation", "earlier incarnation", sign(func(d *description) { d.Incarnation-- })},
		{"another group in the same life", "earlier incarnation", sign(func(d *description) { d.ClusterID = "cluster-x" })},
		{"no address", "addresses", sign(func(d *description) { d.Addresses = nil })},
		{"an invalid address", "host:port", sign(func(d *description) { d.Addresses = []string{"nowhere"} })},
		{"an invalid transport key", "transport key", sign(func(d *description) { d.Transport = d.Signing })},
		{"an invalid authority", "CA certificate cannot be used", sign(func(d *description) { d.CA = []byte{1} })},
	} {
		if err := a.heard(ctx, b.Region, bad.said); err == nil || !strings.Contains(err.Error(), bad.want) {
			t.Errorf("%s: %v, want %q", bad.what, err, bad.want)
		}
	}
	if err := a.heard(ctx, b.Region, sign(func(d *description) { d.Addresses = []string{"192.0.2.1:1"} })); err != nil {
		t.Errorf("a new address: %v", err)
	}
	if got := a.info(b).Addresses; len(got) != 1 || got[0] != "192.0.2.1:1" {
		// The region may have said already where it really is.
		if len(got) != 1 || got[0] != d.Addresses[0] {
			t.Errorf("addresses: %v", got)
		}
	}
}

// forgetRegion forgets a region in two others.
func forgetRegion(t *testing.T, a, b, c *federated) {
	ctx := a.long()
	if err := a.Confirm(ctx, b.Region); err != nil {
		t.Fatal(err)
	}
	a.Until("the two are federated again", func() bool { return a.state(b) == "federated" && a.info(b).Reachable })
	out, err := a.ForgetRegion(ctx, c.Region, true, false)
	if err != nil || out.Fence == 0 || a.state(c) != "federated" {
		t.Fatalf("dry run: %+v, %v, %s", out, err, a.state(c))
	}
	a.Until("the region is heard", func() bool { return a.info(c).Reachable })
	if _, err := a.ForgetRegion(ctx, c.Region, false, false); !errors.Is(err, ErrHeld) || !strings.Contains(err.Error(), "reachable") {
		t.Errorf("a region that is there was forgotten: %v", err)
	}
	if out, err = a.ForgetRegion(ctx, c.Region, false, true); err != nil || a.state(c) != "forgotten" {
		t.Fatalf("%+v, %v", out, err)
	}
	b.Until("the other region hears of it", func() bool { f := b.info(c).ForgottenBy; return f != nil && f.Region == a.Region })
	if b.state(c) != "federated" {
		t.Errorf("it was forgotten without its operator: %s", b.state(c))
	}
	still := []string{b.Region}
	if in := a.info(c).StillKnownBy; !slices.Equal(in, still) || !slices.Equal(out.Elsewhere, still) ||
		!slices.Equal(a.Unforgotten()[c.Region], still) || !slices.Equal(b.Unforgotten()[c.Region], still) {
		t.Errorf("it has still to be forgotten in %v, %v, %v, %v", in, out.Elsewhere, a.Unforgotten(), b.Unforgotten())
	}
	if again, err := a.ForgetRegion(ctx, c.Region, false, false); err != nil || !slices.Equal(again.Elsewhere, still) {
		t.Errorf("forgotten again: %+v, %v", again, err)
	}
	var logged bytes.Buffer
	log, told := slog.New(slog.NewTextHandler(&logged, nil)), map[string]*reminder{}
	now := time.Now()
	a.remind(log, now, told)
	a.remind(log, now.Add(remindAfter-1), told)
	if logged.Len() > 0 {
		t.Errorf("said before the others had the time to tell: %s", logged.String())
	}
	for range 2 { // once
		a.remind(log, now.Add(remindAfter), told)
	}
	if line := logged.String(); strings.Count(line, "WARN") != 1 || !strings.Contains(line, "in="+b.Region) || !strings.Contains(line, `command="trent operator region forget `+c.Region) {
		t.Errorf("the log says %s", line)
	}
	logged.Reset()
	again, err := b.ForgetRegion(ctx, c.Region, false, true)
	if err != nil || again.Fence != out.Fence || len(again.Elsewhere) > 0 {
		t.Errorf("fences %d and %d, still to be forgotten in %v, %v", out.Fence, again.Fence, again.Elsewhere, err)
	}
	// How many regions the other one has forgotten comes with the synchronization of keys.
	for _, pair := range [][2]*federated{{a, b}, {b, a}} {
		body := &fsm.MarkFeed{Region: pair[1].Region, Incarnation: pair[0].info(pair[1]).Incarnation, Heard: true, HeardIn: pair[0].info(pair[0]).Incarnation, Forgets: 1}
		if err := pair[0].service.ProposeSetup(ctx, body); err != nil {
			t.Fatal(err)
		}
		if in := pair[0].info(c).StillKnownBy; len(in) > 0 || len(pair[0].Unforgotten()[c.Region]) > 0 {
			t.Errorf("it was forgotten everywhere, and has still to be in %v", in)
		}
	}
	if a.remind(log, now.Add(2*remindAfter), told); !strings.Contains(logged.String(), "level=INFO") {
		t.Errorf("that it is forgotten everywhere: %s", logged.String())
	}
	if _, err := c.Accept(ctx, a.tokenFor(c), false); err == nil || !strings.Contains(err.Error(), "forgotten") {
		t.Errorf("a forgotten region came back in the same life: %v", err)
	}
	if err := a.Unfederate(ctx, a.Region); !errors.Is(err, region.ErrUnknownRegion) || !strings.Contains(err.Error(), "is this region") {
		t.Errorf("with itself: %v", err)
	}
	if err := a.Unfederate(ctx, "sa-east-1"); !errors.Is(err, region.ErrUnknownRegion) {
		t.Error(err)
	}
}

// forgetInAnyOrder makes two regions forget two others that are lost, each in its own order.
func forgetInAnyOrder(t *testing.T, a, b, c *federated) {
	ctx := a.long()
	lost := []string{"lost-1", "lost-2"}
	for _, in := range []*federated{a, b} {
		if err := in.service.ProposeSetup(ctx, &fsm.BeginSigning{}); err != nil {
			t.Fatal(err)
		}
		for _, name := range lost {
			of := in.node.State().OtherRegion(c.Region)
			o := fsm.OtherRegion{
				Name: name, ClusterID: name, Incarnation: 1, CA: of.CA, Transport: of.Transport, Mechanism: of.Mechanism, Signing: of.Signing, State: fsm.RegionFederated,
			}
			if err := in.service.ProposeSetup(ctx, &fsm.PutOtherRegion{Region: o}); err != nil {
				t.Fatal(err)
			}
		}
	}
	fences := map[string]uint64{}
	forget := func(in *federated, name string) {
		out, err := in.ForgetRegion(ctx, name, false, false)
		if err != nil {
			t.Fatalf("%s cannot forget %s: %v", in.Region, name, err)
		}
		if was, ok := fences[name]; ok && was != out.Fence {
			t.Errorf("%s is forgotten by the fences %d and %d", name, was, out.Fence)
		}
		fences[name] = out.Fence
	}
	forget(a, lost[0])
	forget(a, lost[1])
	b.Until("the other region hears of both", func() bool { return len(b.Unforgotten()[lost[0]]) > 0 && len(b.Unforgotten()[lost[1]]) > 0 })
	forget(b, lost[1])
	forget(b, lost[0])
	a.Until("nothing is left to forget", func() bool {
		return len(a.Unforgotten()[lost[0]])+len(a.Unforgotten()[lost[1]])+len(b.Unforgotten()[lost[0]])+len(b.Unforgotten()[lost[1]]) == 0
	})
	// Where two operators have chosen a fence each, the higher one counts.
	higher := fences[lost[0]] + 1
	if err := a.service.ProposeSetup(ctx, &fsm.ForgetRegion{Name: lost[0], Fence: higher}); err != nil {
		t.Fatal(err)
	}
	b.Until("the higher fence is heard", func() bool { return slices.Contains(b.Unforgotten()[lost[0]], b.Region) })
	if out, err := b.ForgetRegion(ctx, lost[0], false, false); err != nil || out.Fence != higher {
		t.Errorf("forgotten once more: %+v, %v, want the fence %d", out, err, higher)
	}
}

func TestFederationTokenTellsNothing(t *testing.T) {
	tok := &federationToken{From: "us-east-1", For: "eu-west-1", Pin: make([]byte, 32), Addresses: []string{"a:1"}, Secret: []byte(strings.Repeat("s", 32))}
	text, err := tok.reveal()
	if err != nil {
		t.Fatal(err)
	}
	back, err := parseFederationToken(" " + text + "\n")
	if err != nil || string(back.Secret) != string(tok.Secret) {
		t.Fatalf("%v, %v", back, err)
	}
	if s := tok.String() + tok.GoString(); strings.Contains(s, "sss") {
		t.Error("the token prints its secret")
	}
}

func FuzzFederationToken(f *testing.F) {
	tok := &federationToken{From: "us-east-1", For: "eu-west-1", Pin: make([]byte, 32), Addresses: []string{"a:1"}, Secret: make([]byte, 32)}
	text, err := tok.reveal()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text)
	f.Fuzz(func(t *testing.T, text string) {
		tok, err := parseFederationToken(text)
		if err != nil {
			return
		}
		again, err := tok.reveal()
		if err != nil {
			t.Fatal(err)
		}
		if back, err := parseFederationToken(again); err != nil || back.For != tok.For || back.From != tok.From {
			t.Errorf("%q is read as %v and written as %q", text, tok, again)
		}
	})
}

func FuzzDescription(f *testing.F) {
	f.Add([]byte(`{"name":"eu-west-1","clusterId":"c","incarnation":1,"addresses":["a:1"],"ca":"MA==","transport":"MA==","signing":"MA=="}`), []byte{1})
	f.Fuzz(func(t *testing.T, body, signature []byte) {
		s := signedDescription{Description: body, Signature: signature}
		if d, err := s.open(); err == nil { // nobody has that key
			t.Errorf("taken: %+v", d)
		}
	})
}

// TestTokenWhileTheRowChanges: a token is good although something else changes the region's row while it is used.
func TestTokenWhileTheRowChanges(t *testing.T) {
	a, b := newFederated(t, "us-east-1", "cluster-a"), newFederated(t, "eu-west-1", "cluster-b")
	ctx := a.long()
	if _, err := b.Accept(ctx, a.tokenFor(b), false); err != nil {
		t.Fatal(err)
	}
	token, record, changed := a.tokenFor(b), a.Record, false
	a.Record = func(ev region.OperatorEvent) []byte { // it is called when the exchange has read the state, and has changed nothing yet
		if o := a.node.State().OtherRegion(b.Region); ev.Name == "FederateRegion" && !changed {
			changed = true
			d := describeRow(o, "aws")
			row := d.row(fsm.RegionFederated, a.service.Now().UnixMilli())
			if err := a.put(ctx, row, o.Version); err != nil {
				t.Error(err)
			}
		}
		return record(ev)
	}
	if _, err := b.Accept(ctx, token, false); err != nil || !changed {
		t.Errorf("changed: %t; %v", changed, err)
	}
}

// TestSilenceIsLoggedOnce: a region that cannot describe itself for an hour, since its HSM is away, says so once, and once that it is over.
func TestSilenceIsLoggedOnce(t *testing.T) {
	var logged bytes.Buffer
	log, now, away := slog.New(slog.NewTextHandler(&logged, nil)), time.Now(), errors.New("the HSM is away")
	var s silence
	s.note(log, away, now)
	s.note(log, nil, now.Add(remindAfter))
	if logged.Len() > 0 {
		t.Errorf("a moment is news: %s", &logged)
	}
	for range 3600 {
		now = now.Add(time.Second)
		s.note(log, away, now)
	}
	s.note(log, nil, now)
	s.note(log, nil, now)
	if text := logged.String(); strings.Count(text, "level=WARN") != 1 || strings.Count(text, "level=INFO") != 1 {
		t.Errorf("the log says %.500s", text)
	}
}

// TestRefusedDescriptionsAreLoggedOnce: the nodes of an earlier incarnation describe themselves until somebody stops them.
func TestRefusedDescriptionsAreLoggedOnce(t *testing.T) {
	var logged bytes.Buffer
	r := &Regions{log: slog.New(slog.NewTextHandler(&logged, nil)), refused: map[mesh.Identity]string{}}
	old, earlier := mesh.Identity{Region: "eu-west-1", Node: "n1"}, errors.New("an earlier incarnation")
	for _, step := range []struct {
		from mesh.Identity
		err  error
		said int
	}{
		{old, earlier, 1}, {old, earlier, 1}, {mesh.Identity{Region: "eu-west-1", Node: "n2"}, earlier, 2}, {old, errors.New("another reason"), 3}, {old, nil, 3}, {old, earlier, 4},
	} {
		if r.refusing(step.from, step.err); strings.Count(logged.String(), "level=WARN") != step.said {
			t.Fatalf("after %v of %+v the log has, instead of %d lines,\n%s", step.err, step.from, step.said, &logged)
		}
	}
}

// TestSigningHoldsUpNothing: messages of other regions are heard while the HSM is slow to sign what this region says of itself.
func TestSigningHoldsUpNothing(t *testing.T) {
	a := newFederated(t, "us-east-1", "cluster-a")
	ctx := a.long()
	if err := a.Regions.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	a.signed.Store(nil)
	module := a.Nodes[0].Module.(*hsmtest.Faulty)
	module.Inject(hsmtest.Fault{Method: "Load", Hang: true})
	defer module.Heal()
	var signing sync.WaitGroup
	signing.Go(func() { _ = a.Regions.Prepare(ctx) })
	if err := module.WaitHanging(ctx, 1); err != nil {
		t.Fatal(err)
	}
	heard := make(chan bool)
	go func() {
		a.hearForgotten(a.node.State(), "eu-west-1", nil)
		close(heard)
	}()
	select {
	case <-heard:
	case <-time.After(20 * time.Second):
		t.Error("a message waits for the HSM")
	}
	module.Heal()
	signing.Wait()
}
