package region

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/link"
	"github.com/trentkms/trent/region/multiregion"
	"github.com/trentkms/trent/region/multiregion/liar"
)

// claim is a request of a region that keeps to no rule except the format (multiregion's request).
type claim struct {
	Version     int                  `cbor:"1,keyasint"`
	Kind        int                  `cbor:"2,keyasint"`
	Incarnation uint64               `cbor:"3,keyasint"`
	Docs        []fsm.KeyDoc         `cbor:"14,keyasint,omitempty"`
	Keys        []fsm.KeyRef         `cbor:"15,keyasint,omitempty"`
	Nonce       []byte               `cbor:"16,keyasint,omitempty"`
	Wanted      []multiregion.Wanted `cbor:"17,keyasint,omitempty"`
}

// Kinds of claims, and the part of an answer that has material.
const (
	claimTell      = 4
	claimMaterials = 5
)

type handedOut struct {
	Bundle *multiregion.Bundle `cbor:"15,keyasint"`
}

// claim sends a request from one region to another, on the sender's own connection.
func (f *regionsLab) claim(from, to string, c claim) (out handedOut) {
	f.t.Helper()
	c.Version, c.Incarnation = 1, f.labs[from].node.State().Region().Incarnation()
	b, err := cbor.Marshal(c)
	if err != nil {
		f.t.Fatal(err)
	}
	if b, err = f.links[from].Call(f.t.Context(), to, b); err != nil {
		f.t.Fatal(err)
	}
	if err := cbor.Unmarshal(b, &out); err != nil {
		f.t.Fatal(err)
	}
	return out
}

// wants asks a region for all material of a key, and returns how much of it is handed out.
func (f *regionsLab) wants(from, to, id string) int {
	f.t.Helper()
	k := f.labs[to].node.State().Key(labAccount, id)
	c := claim{Kind: claimMaterials, Nonce: bytes.Repeat([]byte{1}, 32)}
	for i := range k.Materials {
		c.Wanted = append(c.Wanted, multiregion.Wanted{Account: labAccount, ID: id, Material: k.Materials[i].ID, Version: fsm.SetVersion{Term: 1, Index: 1}})
	}
	if out := f.claim(from, to, c); out.Bundle != nil {
		return len(out.Bundle.Items)
	}
	return 0
}

// claimedMembership: a region that claims a replica that was never made is not added to the set and gets no material.
func (f *regionsLab) claimedMembership(t *testing.T) {
	id := f.labs[regionA].createKey(multi).KeyID
	k := f.labs[regionA].node.State().Key(labAccount, id)
	f.claim(regionC, regionA, claim{Kind: claimTell, Docs: []fsm.KeyDoc{{
		Account: labAccount, ID: id, Version: fsm.SetVersion{Term: 1, Index: 1}, Primary: regionA, Spec: k.Spec, Usage: k.Usage, Origin: k.Origin, Since: 2,
		Members:   []fsm.Member{{Region: regionC, Since: 2}, {Region: regionA, Since: 1}},
		Materials: []fsm.Material{{ID: k.Materials[0].ID, State: fsm.MaterialCurrent}},
	}}})
	if set := f.labs[regionA].node.State().Key(labAccount, id).Set; set != nil && set.Member(regionC) != nil {
		t.Errorf("a region made itself a member of a set: %+v", set)
	}
	if n := f.wants(regionC, regionA, id); n > 0 {
		t.Errorf("%d materials are handed out to a region that no replica was made for", n)
	}
}

// amongLiars is a lab in which region C lies, with what the honest regions have that C must not change.
type amongLiars struct {
	*regionsLab
	liar *liar.Liar
	// shared is a key in A and B, lone one only in A, joined one in A and C, and led one whose primary is in C, with a replica in A.
	shared, lone, joined, led string
	before                    map[string]string
}

func newAmongLiars(t *testing.T, consents bool, sign func(string, multiregion.Statements) multiregion.Statements) *amongLiars {
	a := &amongLiars{}
	a.liar = liar.New(regionC, 1, func(message []byte) ([]byte, error) {
		c := a.labs[regionC]
		out, err := c.service.SignStatements(t.Context(), c.node.State(), [][]byte{message})
		if err != nil {
			return nil, err
		}
		return out[0], nil
	})
	f := prepareRegionsLab(t, consents, func(f *regionsLab) {
		a.regionsLab, f.sign = f, sign
		f.between = func(name string, h link.Handler) link.Handler {
			if name == regionC {
				return a.liar.Handler(h)
			}
			return a.liar.Listener(h)
		}
	}, regionA, regionB, regionC)
	a.shared, a.lone, a.joined = f.labs[regionA].createKey(multi).KeyID, f.labs[regionA].createKey(multi).KeyID, f.labs[regionA].createKey(multi).KeyID
	a.led = f.labs[regionC].createKey(multi).KeyID
	for id, way := range map[string][2]string{a.shared: {regionA, regionB}, a.joined: {regionA, regionC}, a.led: {regionC, regionA}} {
		out, err := f.replicate(way[0], id, way[1])
		testutil.Must(out, err)(f.labs[way[0]].t)
	}
	f.awaitEnabled(regionB, a.shared)
	f.awaitEnabled(regionA, a.led)
	f.await(regionA, a.shared, "settled", func(k *fsm.Key) bool { return !k.Unsettled() })
	f.refused = regionC // what C's callers may do is not tested here
	a.before = a.honest()
	a.liar.Begin(f.labs[regionC].node.State().Region().Incarnation())
	return a
}

// honest describes, in regions A and B, what C may not change.
func (a *amongLiars) honest() map[string]string {
	all := map[string]string{}
	for _, name := range []string{regionA, regionB} {
		st := a.labs[name].node.State()
		for k := range st.Keys(labAccount, "") {
			own := fmt.Sprint(k.Policy, k.Tags, k.Description, k.Enabled, k.DeletionAt, k.PendingWindowDays, k.GrantCount, k.AliasCount)
			set, liar := "", false
			if k.Set != nil {
				for _, m := range k.Set.Members {
					liar = liar || m.Region == regionC && !m.Gone
					if m.Region != regionC {
						set += " " + m.Region
					}
				}
				set = fmt.Sprintf("led by %s, in%s", k.Set.Primary, set)
				if k.Set.Version.Term > 1<<45 || k.Set.Version.Index > 1<<20 {
					set += ", at an impossible version"
				}
			}
			for i := range k.Materials {
				set += fmt.Sprintf(", %x", k.Materials[i].ID[:4])
			}
			if k.ID != a.joined && liar {
				set += ", and the liar"
			}
			if k.ID == a.led { // the liar is the primary, and may change what is shared
				set = ""
			}
			all[name+" "+k.ID] = own + " " + set
		}
		for o := range st.OtherRegions() {
			if o.Name != regionC {
				all[name+" knows "+o.Name] = fmt.Sprint(o.State, o.Incarnation, o.ClusterID, o.Fence, o.Follows, o.Allowed, o.Trusted)
			}
		}
		all[name+" identities"] = fmt.Sprint(st.Home() == nil, st.FollowersAt(), len(slices.Collect(st.Accounts(""))))
	}
	return all
}

// lie makes C send something under its own name, and returns the material that it gets of keys of which it has no replica.
func (a *amongLiars) lie(to string, request []byte) (got string) {
	ctx, cancel := context.WithTimeout(a.t.Context(), 20*time.Second)
	defer cancel()
	b, err := a.links[regionC].Call(ctx, to, request)
	var out handedOut
	if err != nil || cbor.Unmarshal(b, &out) != nil || out.Bundle == nil {
		return ""
	}
	for _, it := range out.Bundle.Items {
		if it.ID != a.joined && it.ID != a.led {
			return "material of " + it.ID + " is handed out"
		}
	}
	return ""
}

// lies makes C send many messages, several at a time, and returns their effects that must not be possible.
func (a *amongLiars) lies(all [][]byte) (found []string) {
	var mu sync.Mutex
	inParallel(len(all), func(i int) {
		if got := a.lie([]string{regionA, regionB}[i%2], all[i]); got != "" {
			mu.Lock()
			defer mu.Unlock()
			found = append(found, got)
		}
	})
	now := a.honest()
	for what, is := range now {
		if was, known := a.before[what]; !known || was != is {
			found = append(found, fmt.Sprintf("%s: %s; it was: %s", what, is, was))
		}
	}
	for what := range a.before {
		if _, there := now[what]; !there {
			found = append(found, what+" is gone")
		}
	}
	return found
}

// some are false messages drawn at random.
func (a *amongLiars) some(n int) (all [][]byte) {
	for range n {
		if b := a.liar.Lie(); b != nil {
			all = append(all, b)
		}
	}
	return all
}

// TestLiarAmongRegions: nothing that a region says, in any field of any message, changes material, a state, a primary or what is known
// about others beyond what the table of senders in docs/reference/security.md allows.
func TestLiarAmongRegions(t *testing.T) {
	a := newAmongLiars(t, true, nil)
	each := a.liar.OneByOne()
	if len(each) < 500 {
		t.Fatalf("%d messages: the liar has heard too little", len(each))
	}
	for _, found := range append(a.lies(a.some(1000)), a.lies(each)...) { // at last some begin another incarnation
		t.Error(found)
	}
	// The others go on.
	if err := a.move(regionA, a.shared, regionB); err != nil {
		t.Error(err)
	}
	a.await(regionB, a.shared, "leads", func(k *fsm.Key) bool { return !k.Replica() })
	rotated, err := perform(a.labs[regionB], "RotateKeyOnDemand", (*Service).RotateKeyOnDemand, &KeyInput{KeyID: a.shared})
	testutil.Must(rotated, err)(a.labs[regionB].t)
	a.await(regionA, a.shared, "rotated", func(k *fsm.Key) bool { return k.Spreading() == nil && k.Current == 1 })

	// Under a name that was forgotten nothing is even looked at.
	for _, name := range []string{regionA, regionB} {
		a.propose(name, &fsm.ForgetRegion{Name: regionC, Fence: uint64(time.Now().UnixMilli())})
	}
	a.stop[regionA]()
	a.stop[regionB]()
	hash := func() string {
		return fmt.Sprint(fsm.Hash(a.labs[regionA].node.State()), fsm.Hash(a.labs[regionB].node.State()))
	}
	before := hash()
	a.before = a.honest()
	for _, found := range a.lies(append(a.some(100), each[:100]...)) {
		t.Error(found)
	}
	if hash() != before {
		t.Error("a region that was forgotten has changed something")
	}
	a.stop[regionA], a.stop[regionB] = func() {}, func() {}
}

// credulous accepts every signature.
type credulous struct{ multiregion.Statements }

// VerifyStatement implements multiregion.Statements.
func (credulous) VerifyStatement(_, _, _ []byte) error { return nil }

// TestLiarIsFoundOut: without a guard, the same messages cause the damage that the guard prevents.
func TestLiarIsFoundOut(t *testing.T) {
	if testing.Short() {
		t.Skip("sends the messages of TestLiarAmongRegions, which runs under the race detector; make test runs both")
	}
	for name, missing := range map[string]struct {
		consents bool
		sign     func(string, multiregion.Statements) multiregion.Statements
	}{
		"signatures are unchecked": {true, func(_ string, s multiregion.Statements) multiregion.Statements { return credulous{s} }},
		"nobody signs":             {true, func(string, multiregion.Statements) multiregion.Statements { return nil }},
		"replicas need no consent": {false, nil},
	} {
		t.Run(name, func(t *testing.T) {
			// Without checks of signatures, one message in 2,000 does harm. That depends on which messages
			// the liar has happened to overhear, so a fruitless search begins again with new regions.
			for range 8 {
				a := newAmongLiars(t, missing.consents, missing.sign)
				for range 30 {
					if found := a.lies(a.some(200)); len(found) > 0 {
						t.Logf("found: %.300s", found[0])
						return
					}
				}
			}
			t.Error("the liar brings nothing about")
		})
	}
}

// TestLiarAfterUpgrade: regions that have shared keys since a release without signatures no longer believe a liar once they are upgraded.
func TestLiarAfterUpgrade(t *testing.T) {
	upgraded := false
	a := newAmongLiars(t, true, func(_ string, s multiregion.Statements) multiregion.Statements {
		if upgraded {
			return s
		}
		return nil
	})
	upgraded = true
	for _, name := range []string{regionB, regionA, regionC} {
		a.stop[name]()
		a.start(name)
	}
	for _, name := range []string{regionA, regionB} {
		a.await(name, a.shared, "has the primary's signature", func(k *fsm.Key) bool { return k.Set.Said != nil && len(k.Set.Said.Signature) > 0 })
	}
	a.before = a.honest()
	for _, found := range a.lies(a.some(600)) {
		t.Error(found)
	}
}
