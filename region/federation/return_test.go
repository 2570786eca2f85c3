package federation

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
)

// newSigner is a region that signs what it says about sets, as one does when all its nodes support that.
func newSigner(t *testing.T, name, clusterID string) *federated {
	f := newFederated(t, name, clusterID)
	if err := f.service.ProposeSetup(f.long(), &fsm.BeginSigning{}); err != nil {
		t.Fatal(err)
	}
	return f
}

// together waits until two regions are federated and reach each other.
func together(t *testing.T, a, b *federated) {
	t.Helper()
	for _, pair := range [][2]*federated{{a, b}, {b, a}} {
		pair[0].Until(pair[0].Region+" is federated with "+pair[1].Region, func() bool {
			info := pair[0].info(pair[1])
			return info.State == "federated" && info.Reachable && info.Incarnation == pair[1].info(pair[1]).Incarnation
		})
	}
}

// held checks for a refusal that tells an operator what to do.
func held(t *testing.T, err error, want string) {
	t.Helper()
	if !errors.Is(err, ErrHeld) || !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

// TestComingBack: a region that was forgotten, unfederated or restored from before its first federation comes back through commands of the
// operators, in any order. A refused command changes neither side.
func TestComingBack(t *testing.T) {
	a, b := newSigner(t, "us-east-1", "cluster-a"), newSigner(t, "eu-west-1", "cluster-b")
	ctx := a.long()
	first := b.node.State() // has no signing key
	if err := b.Regions.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	prepared := b.node.State()
	accept := func(by, of *federated) error {
		t.Helper()
		_, err := by.Accept(ctx, of.tokenFor(by), false)
		return err
	}
	forget := func(in, of *federated) {
		t.Helper()
		if _, err := in.ForgetRegion(ctx, of.Region, false, true); err != nil {
			t.Fatal(err)
		}
	}
	if err := accept(b, a); err != nil {
		t.Fatal(err)
	}
	together(t, a, b)

	t.Run("forgotten", func(t *testing.T) {
		forget(a, b)
		held(t, accept(b, a), "trent operator region renew --at-least ")
		if a.state(b) != "forgotten" || b.state(a) != "federated" {
			t.Errorf("what was refused has changed something: %s, %s", a.state(b), b.state(a))
		}
		if _, err := b.Renew(ctx, 0); err != nil {
			t.Fatal(err)
		}
		if err := accept(b, a); err != nil {
			t.Fatal(err)
		}
		together(t, a, b)
	})
	t.Run("forgotten by each other", func(t *testing.T) {
		forget(a, b)
		forget(b, a)
		if _, err := b.Renew(ctx, 0); err != nil {
			t.Fatal(err)
		}
		held(t, accept(b, a), "was forgotten, and can return")
		if a.state(b) != "forgotten" {
			t.Errorf("one side is %s, the other one has refused", a.state(b))
		}
		if _, err := a.Renew(ctx, 0); err != nil {
			t.Fatal(err)
		}
		if err := accept(b, a); err != nil {
			t.Fatal(err)
		}
		together(t, a, b)
	})
	t.Run("unfederated", func(t *testing.T) {
		for range 2 {
			for _, pair := range [][2]*federated{{a, b}, {b, a}} {
				if err := pair[0].Unfederate(ctx, pair[1].Region); err != nil {
					t.Fatal(err)
				}
			}
			if err := accept(a, b); err != nil {
				t.Fatal(err)
			}
			together(t, a, b)
		}
	})
	t.Run("restored from before the federation", func(t *testing.T) {
		port := b.address()
		b.ends()
		b = b.restore(prepared, "cluster-b2", port)
		b.Until("the new incarnation begins", func() bool { return !b.node.State().Region().Reborn })
		if err := accept(b, a); err != nil {
			t.Fatal(err)
		}
		together(t, a, b)
	})
	t.Run("restored from before its signing key", func(t *testing.T) {
		port := b.address()
		b.ends()
		b = b.restore(first, "cluster-b3", port)
		b.Until("the new incarnation begins", func() bool { return !b.node.State().Region().Reborn })
		if err := accept(b, a); err == nil || !strings.Contains(err.Error(), "trent operator region forget eu-west-1") || b.state(a) != "" {
			t.Errorf("%v; the region that was refused has the other one as %q", err, b.state(a))
		}
		forget(a, b)
		if err := accept(b, a); err != nil {
			t.Fatal(err)
		}
		together(t, a, b)
	})
	t.Run("others know a later life", func(t *testing.T) { // region time was set back since that began
		later := uint64(a.service.Now().Add(time.Hour).UnixMilli())
		if err := a.service.ProposeSetup(ctx, &fsm.MarkFeed{Region: b.Region, Incarnation: later}); err != nil {
			t.Fatal(err)
		}
		held(t, accept(b, a), fmt.Sprint("trent operator region renew --at-least ", later))
		if _, err := b.Renew(ctx, later+1); err != nil {
			t.Fatal(err)
		}
		together(t, a, b)
	})
}

// TestConfirmForgotten: another region introduces a region that it has forgotten and that this one has never known. The refusal says what
// that region's operator must do, and that is enough.
func TestConfirmForgotten(t *testing.T) {
	a, b, c := newSigner(t, "us-east-1", "cluster-a"), newSigner(t, "eu-west-1", "cluster-b"), newSigner(t, "ap-south-1", "cluster-c")
	ctx := a.long()
	if _, err := b.Accept(ctx, a.tokenFor(b), false); err != nil {
		t.Fatal(err)
	}
	together(t, a, b)
	if _, err := b.Accept(ctx, c.tokenFor(b), false); err != nil {
		t.Fatal(err)
	}
	a.Until("the region is introduced", func() bool { return a.state(c) == "introduced" })
	fence := c.node.State().Region().Incarnation() + 1000
	if err := a.service.ProposeSetup(ctx, &fsm.MarkFeed{
		Region: b.Region, Incarnation: b.node.State().Region().Incarnation(), Heard: true, HeardIn: a.node.State().Region().Incarnation(),
		Forgets: 1, Forgotten: []fsm.Forgot{{Region: c.Region, Fence: fence}},
	}); err != nil {
		t.Fatal(err)
	}
	held(t, a.Confirm(ctx, c.Region), fmt.Sprint("trent operator region renew --at-least ", fence))
	if _, err := c.Renew(ctx, fence); err != nil {
		t.Fatal(err)
	}
	a.Until("the new incarnation is introduced", func() bool { return a.node.State().OtherRegion(c.Region).Incarnation >= fence })
	if err := a.Confirm(ctx, c.Region); err != nil {
		t.Fatal(err)
	}
}

// TestNewcomerOfAnOutdatedIntroducer: a region was created again, and the region that introduces it to a newcomer knows only the earlier one.
// The newcomer goes on by a token, as its list of regions says, and is not told to forget the region that exists.
func TestNewcomerOfAnOutdatedIntroducer(t *testing.T) {
	a, lost, c := newSigner(t, "us-east-1", "cluster-a"), newSigner(t, "eu-west-1", "cluster-b"), newSigner(t, "ap-south-1", "cluster-c")
	ctx := a.long()
	if _, err := lost.Accept(ctx, a.tokenFor(lost), false); err != nil {
		t.Fatal(err)
	}
	lost.ends()
	b := newSigner(t, lost.Region, "cluster-b2")
	if _, err := c.Accept(ctx, a.tokenFor(c), false); err != nil {
		t.Fatal(err)
	}
	if c.state(b) != "pending" {
		t.Fatalf("the newcomer has it as %s", c.state(b))
	}
	if _, err := c.ForgetRegion(ctx, b.Region, false, false); err == nil || !strings.Contains(err.Error(), "trent operator region remove eu-west-1") {
		t.Errorf("a region that is pending was forgotten: %v", err)
	}
	if advice := strings.Join(PendingAdvice(c.Region), "\n"); !strings.Contains(advice, "trent operator region token create ap-south-1") {
		t.Errorf("the advice is %s", advice)
	}
	if _, err := c.Accept(ctx, b.tokenFor(c), false); err != nil {
		t.Fatal(err)
	}
	together(t, b, c)
	a.Until("the introducer learns that there is another region", func() bool { return a.info(b).ForgottenBy != nil })
	said, err := a.hello(&signedDescription{}, c.Region)
	if err != nil {
		t.Fatal(err)
	}
	var introduced hello
	if err := json.Unmarshal(said, &introduced); err != nil || len(introduced.Others) != 1 {
		t.Fatalf("%+v, %v", introduced, err)
	}
	if err := c.introduced(ctx, c.node.State(), a.Region, introduced.Others); err != nil {
		t.Fatal(err)
	}
	if by := c.info(b).ForgottenBy; by != nil {
		t.Errorf("the region that exists is to be forgotten, since %s has", by.Region)
	}
}

// TestFormerLeaderReportsNothingOld: a node that no longer leads does not hear when other regions have done what it had reported of them. It
// reports it no longer, or its alert would never end.
func TestFormerLeaderReportsNothingOld(t *testing.T) {
	a, b := newSigner(t, "us-east-1", "cluster-a"), newSigner(t, "eu-west-1", "cluster-b")
	ctx := a.long()
	if _, err := b.Accept(ctx, a.tokenFor(b), false); err != nil {
		t.Fatal(err)
	}
	together(t, a, b)
	const lost = "sa-east-1"
	for _, f := range []*federated{a, b} {
		of := *f.node.State().RegionKeys()
		if err := f.service.ProposeSetup(ctx, &fsm.PutOtherRegion{Region: fsm.OtherRegion{
			Name: lost, ClusterID: lost, Incarnation: 1, CA: f.node.State().Authority().Cert, Transport: of.Transport.Public, Mechanism: of.Mechanism, Signing: of.Signing.Public,
			State: fsm.RegionFederated,
		}}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.ForgetRegion(ctx, lost, false, false); err != nil {
		t.Fatal(err)
	}
	b.Until("the other leader reports that it has to be forgotten there", func() bool { return len(b.Unforgotten()[lost]) == 1 })
	a.end()
	b.end() // as when another node begins to lead
	if in := b.Unforgotten()[lost]; len(in) > 0 {
		t.Errorf("the former leader still reports %v", in)
	}
}

// TestRenewNamesTheHome: in a new incarnation, a region refuses what identities sign until it has heard from their home.
func TestRenewNamesTheHome(t *testing.T) {
	a := newSigner(t, "us-east-1", "cluster-a")
	ctx := a.long()
	if err := a.Regions.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	const home = "eu-west-1"
	st := a.node.State()
	keys, at := st.RegionKeys(), a.service.Now().UnixMilli()
	for _, body := range []fsm.Body{
		&fsm.PutOtherRegion{Region: fsm.OtherRegion{
			Name: home, ClusterID: home, Incarnation: 7, CA: st.Authority().Cert, Transport: keys.Transport.Public, Mechanism: keys.Mechanism,
			Signing: keys.Signing.Public, State: fsm.RegionFederated,
		}},
		&fsm.AdoptHome{Replace: true, Sync: fsm.SyncIdentities{
			Home: home, Incarnation: 7, Position: 100, Full: true, Operator: "111122223333", CurrentAt: at, Parts: 1,
			Rows: fsm.IdentityRows{Accounts: []fsm.Account{{ID: "111122223333", CreatedAt: at, Version: 50}}},
		}},
	} {
		if err := a.service.ProposeSetup(ctx, body); err != nil {
			t.Fatal(err)
		}
	}
	out, err := a.Renew(ctx, 0)
	if err != nil || out.IdentityHome != home {
		t.Errorf("%+v, %v", out, err)
	}
	if err := a.service.FreshIdentities(a.node.State()); err == nil {
		t.Error("it accepts what identities sign")
	}
	if _, err := a.service.AdoptHome(ctx, a.Region, false, false); err != nil {
		t.Error(err)
	}
	if err := a.service.FreshIdentities(a.node.State()); err != nil {
		t.Errorf("as its own home it accepts nothing: %v", err)
	}
}

// TestForgottenTokenBearer: a region that was forgotten, and learns that only when its token is used up, is told how it comes back.
func TestForgottenTokenBearer(t *testing.T) {
	a, b := newSigner(t, "us-east-1", "cluster-a"), newSigner(t, "eu-west-1", "cluster-b")
	ctx := a.long()
	if _, err := b.Accept(ctx, a.tokenFor(b), false); err != nil {
		t.Fatal(err)
	}
	together(t, a, b)
	if _, err := a.ForgetRegion(ctx, b.Region, false, true); err != nil {
		t.Fatal(err)
	}
	token, err := parseFederationToken(a.tokenFor(b))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := b.bring(ctx, token, false); err == nil || !strings.Contains(err.Error(), "region eu-west-1 was forgotten") || !strings.Contains(err.Error(), "region renew --at-least") {
		t.Errorf("the region is told: %v", err)
	}
}
