package region

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/link/linktest"
)

// badNetwork changes keys in three regions while requests and answers are lost, doubled, late and out of order,
// regions are cut off and leaders change. At the end every region can open what was encrypted with any material, and all regions agree.
func (f *regionsLab) badNetwork(t *testing.T) {
	names := []string{regionA, regionB, regionC}
	r := rand.New(rand.NewPCG(7, 7))
	f.net.SetFaults(linktest.Faults{LoseRequest: 0.2, LoseAnswer: 0.2, Duplicate: 0.2, Delay: 10 * time.Millisecond, LoseDigest: 0.5})
	var ids []string
	for range 4 {
		ids = append(ids, f.labs[regionA].createKey(multi).KeyID)
	}
	type made struct {
		id   string
		blob []byte
	}
	var blobs []made
	for step := range 400 {
		id, name := ids[r.IntN(len(ids))], names[r.IntN(3)]
		switch n := r.IntN(10); {
		case n < 3:
			_, _ = f.replicate(name, id, names[r.IntN(3)])
		case n < 4:
			_ = f.move(name, id, names[r.IntN(3)])
		case n < 6:
			_, _ = perform(f.labs[name], "RotateKeyOnDemand", (*Service).RotateKeyOnDemand, &KeyInput{KeyID: id})
		case n < 9:
			if f.labs[name].node.State().Key(labAccount, id) == nil {
				continue
			}
			if blob, err := f.labs[name].encrypt(id, "kept"); err == nil {
				blobs = append(blobs, made{id, blob})
			}
		default:
			f.net.Isolate(name, r.IntN(2) == 0)
		}
		if step%40 == 39 { // another leader takes over
			f.stop[name]()
			f.start(name)
		}
	}
	f.net.SetFaults(linktest.Faults{})
	for _, name := range names {
		f.net.Isolate(name, false)
	}
	f.agree(ids, names)
	for _, m := range blobs {
		for _, name := range names {
			if f.labs[name].node.State().Key(labAccount, m.id) == nil {
				continue
			}
			if got, err := f.labs[name].decrypt(m.blob); err != nil || got != "kept" {
				t.Errorf("%s does not open what was encrypted with %s: %q, %v", name, m.id, got, err)
			}
		}
	}
	if len(blobs) < 10 {
		t.Errorf("only %d ciphertexts: the test has lost its reach", len(blobs))
	}
}

// agree waits until all regions report the same about the keys and nothing waits any more.
func (f *regionsLab) agree(ids, names []string) {
	f.t.Helper()
	var said string
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(10 * time.Millisecond) {
		said = ""
		for _, id := range ids {
			var version *fsm.SetVersion
			primaries := 0
			for _, name := range names {
				k := f.labs[name].node.State().Key(labAccount, id)
				if k == nil {
					continue
				}
				if !k.Replica() {
					primaries++
				}
				if k.Set == nil {
					continue
				}
				if k.Unsettled() || version != nil && *version != k.Set.Version {
					said += fmt.Sprintf("%s in %s: %+v; ", id, name, k.Set)
				}
				version = &k.Set.Version
			}
			if primaries != 1 {
				said += fmt.Sprintf("%s: %d primaries; ", id, primaries)
			}
		}
		if said == "" {
			return
		}
		if time.Now().After(deadline) {
			f.t.Fatal("the regions do not agree: ", said)
		}
	}
}

// restored: a region in a new incarnation encrypts nothing and does not act as primary until it has heard from the others. It decrypts
// throughout, and the others work on.
func (f *regionsLab) restored(t *testing.T) {
	a, b := f.labs[regionA], f.labs[regionB]
	id := a.createKey(multi).KeyID
	alone := a.createKey(multi).KeyID
	out, err := f.replicate(regionA, id, regionB)
	testutil.Must(out, err)(a.t)
	f.awaitEnabled(regionB, id)
	f.await(regionA, id, "settled", func(k *fsm.Key) bool { return !k.Unsettled() })
	blob, err := a.encrypt(id, "before")
	if err != nil {
		t.Fatal(err)
	}
	f.net.Isolate(regionA, true)
	f.propose(regionA, &fsm.BeginIncarnation{Incarnation: a.node.State().Region().Incarnation() + 1, ClusterID: "restored"})
	if _, err := a.encrypt(id, "x"); !errors.Is(err, fault.ServiceUnavailable) {
		t.Errorf("a restored region encrypts before it has heard from the others: %v", err)
	}
	if _, err := a.encrypt(alone, "x"); err != nil {
		t.Errorf("a key that is in no other region does not encrypt: %v", err)
	}
	if _, err := a.decrypt(blob); err != nil {
		t.Error(err)
	}
	if _, err := b.encrypt(id, "x"); err != nil {
		t.Errorf("the other region does not encrypt: %v", err)
	}
	var met *RetryError
	if _, err := perform(a, "RotateKeyOnDemand", (*Service).RotateKeyOnDemand, &KeyInput{KeyID: id}); !errors.As(err, &met) {
		t.Errorf("a restored region plays the primary: %v", err)
	}
	f.net.Isolate(regionA, false)
	f.await(regionA, id, "heard", func(*fsm.Key) bool { return !a.node.State().Unheard() })
	if _, err := a.encrypt(id, "x"); err != nil {
		t.Error(err)
	}
	rotated, err := perform(a, "RotateKeyOnDemand", (*Service).RotateKeyOnDemand, &KeyInput{KeyID: id})
	testutil.Must(rotated, err)(a.t)
	f.await(regionB, id, "rotated", func(k *fsm.Key) bool { return k.Spreading() == nil && k.Current == 1 })
}

// forgotten: the loss of the primary's region blocks rotation until it is forgotten; then another region takes over.
func (f *regionsLab) forgotten(t *testing.T) {
	id := f.labs[regionA].createKey(multi).KeyID
	for _, to := range []string{regionB, regionC} {
		out, err := f.replicate(regionA, id, to)
		testutil.Must(out, err)(f.labs[regionA].t)
		f.awaitEnabled(to, id)
	}
	f.await(regionC, id, "all joined", func(k *fsm.Key) bool { return len(k.Set.Members) == 3 && !k.Unsettled() })
	f.stop[regionA]()
	f.net.Leave(regionA)
	f.propose(regionB, &fsm.ForgetRegion{Name: regionA, Fence: 5_000_000})
	if k := f.labs[regionB].node.State().Key(labAccount, id); !k.Replica() {
		t.Error("a region takes over before all others have forgotten the primary")
	}
	f.propose(regionC, &fsm.ForgetRegion{Name: regionA, Fence: 5_000_000})
	f.await(regionC, id, "takes over", func(k *fsm.Key) bool {
		return !k.Replica() && k.Set.Version.Term >= 5_000_000 && len(k.Set.Members) == 2
	})
	f.await(regionB, id, "knows the primary", func(k *fsm.Key) bool { return k.Set.Primary == regionC })
	rotated, err := perform(f.labs[regionC], "RotateKeyOnDemand", (*Service).RotateKeyOnDemand, &KeyInput{KeyID: id})
	testutil.Must(rotated, err)(f.labs[regionC].t)
	f.await(regionB, id, "rotated", func(k *fsm.Key) bool { return k.Spreading() == nil && k.Current == 1 })
	f.stop[regionA] = func() {}
}

// returned: the forgotten region comes back as a new incarnation. It takes itself for the primary of keys that have gone on without it, and
// leads none before its operator has said which region it should trust.
func (f *regionsLab) returned(t *testing.T) {
	a, c := f.labs[regionA], f.labs[regionC]
	id := ""
	for k := range c.node.State().SetChanges(0, fsm.KeyRef{}) {
		if was := a.node.State().Key(k.Account, k.ID); was != nil && was.Set != nil && !was.Replica() && !k.Replica() && k.Set.Member(regionA) == nil {
			id = k.ID
		}
	}
	if id == "" {
		t.Fatal("no key has gone on without the region")
	}
	life := max(uint64(a.service.Now().UnixMilli()), a.node.State().Region().Incarnation()+1)
	f.propose(regionA, &fsm.BeginIncarnation{Incarnation: life, ClusterID: "returned"})
	for _, name := range []string{regionB, regionC} {
		o := f.labs[name].node.State().OtherRegion(regionA)
		f.propose(name, &fsm.PutOtherRegion{Was: o.Version, Region: fsm.OtherRegion{
			Name: regionA, ClusterID: "returned", Incarnation: life, CA: o.CA, Transport: o.Transport, Mechanism: o.Mechanism, Signing: o.Signing,
			State: fsm.RegionFederated, CreatedAt: 1,
		}})
	}
	f.start(regionA)
	var met *RetryError
	if _, err := perform(a, "RotateKeyOnDemand", (*Service).RotateKeyOnDemand, &KeyInput{KeyID: id}); !errors.As(err, &met) {
		t.Errorf("a region that has come back plays the primary: %v", err)
	}
	for _, name := range []string{regionB, regionC} {
		f.propose(regionA, &fsm.TrustRegion{Name: name})
	}
	f.await(regionA, id, "steps down", func(k *fsm.Key) bool { return k.Replica() && k.Set.Primary == regionC })
	f.await(regionA, id, "heard", func(*fsm.Key) bool { return !a.node.State().Unheard() })
	if k := c.node.State().Key(labAccount, id); k.Replica() || k.Set.Member(regionA) != nil {
		t.Errorf("the region has come back into the set by itself: %+v", k.Set)
	}
	if n := f.wants(regionA, regionC, id); n > 0 {
		t.Errorf("%d materials are handed out to a region that was forgotten", n)
	}
}

// TestDroppedRegionTakesNothingOver: a primary forgets a region, which the others do not, and takes it out of the set. Then the primary is
// lost. As far as the dropped region knows, it is the heir. It asks the others before it takes over, and shows them that it was in the set.
// One of them leads the key.
func TestDroppedRegionTakesNothingOver(t *testing.T) {
	f := newRegionsLab(t, regionA, regionB, regionC)
	id := f.labs[regionA].createKey(multi).KeyID
	for _, to := range []string{regionB, regionC} {
		out, err := f.replicate(regionA, id, to)
		testutil.Must(out, err)(f.labs[regionA].t)
		f.awaitEnabled(to, id)
	}
	f.await(regionC, id, "all joined", func(k *fsm.Key) bool { return len(k.Set.Members) == 3 && !k.Unsettled() })
	f.propose(regionA, &fsm.ForgetRegion{Name: regionC, Fence: 4_000_000})
	f.await(regionB, id, "knows who is left", func(k *fsm.Key) bool { return len(k.Set.Members) == 2 })
	f.stop[regionA]()
	f.stop[regionA] = func() {}
	f.net.Leave(regionA)
	for _, name := range []string{regionB, regionC} {
		f.propose(name, &fsm.ForgetRegion{Name: regionA, Fence: 5_000_000})
	}
	f.await(regionB, id, "takes over", func(k *fsm.Key) bool { return !k.Replica() })
	f.await(regionC, id, "is in no set any more", func(k *fsm.Key) bool { return k.Replica() && k.Set.Member(regionC).Since == 0 })
}
