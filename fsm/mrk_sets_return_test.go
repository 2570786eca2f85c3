package fsm

import (
	"fmt"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// comeBack lets a lost region take part again. If others have forgotten it, its operator makes it begin a new incarnation.
func (w *world) comeBack(r *modelRegion) {
	delete(w.lost, r.name)
	w.trace = append(w.trace, r.name+": is back")
	for _, other := range w.regions {
		if other != r && w.lost[other.name] == 0 && other.lab.state().OtherRegion(r.name).State == RegionForgotten {
			w.strayed[r.name] = true
			w.renew(r)
			return
		}
	}
}

// forgetOthers makes a region that others have forgotten while it runs forget them in turn.
func (w *world) forgetOthers(r *modelRegion) {
	if !r.lab.state().Signs() || w.reborn(r) {
		return
	}
	for _, other := range w.regions {
		if other != r && w.lost[other.name] == 0 && other.knows(r.name).State == RegionForgotten && r.knows(other.name).State == RegionFederated && w.r.Intn(3) > 0 {
			w.time++
			w.do(r, &ForgetRegion{other.name, uint64(w.time)})
			w.strayed[other.name] = true
			w.apart++
		}
	}
	w.tend(r)
}

func (w *world) renew(r *modelRegion) {
	if w.reborn(r) {
		w.begin(r)
		return
	}
	w.do(r, &BeginIncarnation{max(uint64(w.time), r.lab.state().Region().Incarnation()+1), "renewed"})
	r.highest = SetVersion{}
}

// takeBack makes an operator federate a region again with those that it had forgotten and that are back.
func (w *world) takeBack(r *modelRegion) {
	for _, other := range w.regions {
		o := r.lab.state().OtherRegion(other.name)
		if other == r || w.lost[other.name] != 0 || o.State != RegionForgotten || w.reborn(other) || w.reborn(r) {
			continue
		}
		if life := other.lab.state().Region(); life.Incarnation() < r.lab.state().LeastIncarnation(other.name, life.ClusterID) {
			w.renew(other)
		}
		put := w.federate(other.name, int64(other.lab.state().Region().Incarnation()))
		put.Was = o.Version
		if res := w.do(r, put); res.Code != OK {
			w.fail("%s does not take %s back: %+v", r.name, other.name, res)
		}
	}
}

// upgrade makes a region sign what it says about sets, and check what others say by their signatures.
func (w *world) upgrade(r *modelRegion) {
	if r.signs = true; w.reborn(r) {
		return
	}
	if !r.lab.state().Signs() {
		w.do(r, &BeginSigning{})
	}
	if !r.lab.state().Region().Asks {
		w.do(r, &BeginAsking{})
	}
}

// stepWithReturns does one thing at random, where lost regions can come back.
func (w *world) stepWithReturns() {
	switch n := w.r.Intn(100); {
	case n < 80:
		w.step(true)
	case n < 90:
		w.forget(w.pick())
	case n < 94:
		w.takeBack(w.pick())
	case n < 97:
		for _, r := range w.regions { // all are upgraded before one that was forgotten comes back
			w.upgrade(r)
		}
		for _, i := range w.r.Perm(len(w.regions)) {
			if r := w.regions[i]; w.lost[r.name] != 0 {
				if w.r.Intn(3) == 0 {
					w.forgetOthers(r)
				}
				w.comeBack(r)
				break
			}
		}
	default:
		w.upgrade(w.pick())
	}
}

// TestModelOfReturns: sets that nobody has signed yet, regions that are lost, forgotten, restored and come back, in any order. There is
// never more than one primary among the regions that are not lost, and there is one in the end if a region of the set is left.
func TestModelOfReturns(t *testing.T) {
	testutil.OnlyComputes(t)
	back, apart := 0, 0
	for seed := range modelSeeds(t, 400) {
		w := newWorldOf(t, seed, func(region string) bool { return seed>>(region[0]-'a')&1 == 1 }, "a-1", "b-1", "c-1", "d-1")
		w.trace = append(w.trace, fmt.Sprint("seed ", seed))
		w.returns = true
		for range 40 + w.r.Intn(200) {
			w.stepWithReturns()
		}
		for _, r := range w.regions {
			w.upgrade(r)
		}
		w.settle()
		back += len(w.strayed)
		apart += w.apart
	}
	if back == 0 || apart == 0 {
		t.Errorf("%d regions that were forgotten have come back, %d had forgotten another one that had forgotten them", back, apart)
	}
}

// TestUnsignedPrimaryComesBack: a primary of the first release is lost before it has signed anything, and another one takes over. When it
// is back it leads nothing before it has asked the others, and then steps down when its operator says so.
func TestUnsignedPrimaryComesBack(t *testing.T) {
	w := newWorldOf(t, 1, func(string) bool { return false }, "a-1", "b-1", "c-1")
	w.returns = true
	a, b, c := w.regions[0], w.regions[1], w.regions[2]
	for _, to := range []string{b.name, c.name} {
		w.do(a, &AddReplica{w.key, to, NewReplica{Policy: policy1}})
	}
	w.settle()
	w.upgrade(b)
	w.upgrade(c)
	w.lose(a, uint64(w.time))
	w.settle()
	if !w.leading(b) {
		t.Fatal("nobody has taken over")
	}
	w.upgrade(a)
	w.comeBack(a)
	w.takeBack(b)
	w.takeBack(c)
	w.hear(a, c, true)
	w.hear(a, b, true)
	if w.leading(a) || !a.lab.state().Unheard() {
		t.Error("the region leads beside the one that took over from it")
	}
	w.settle()
	if k := w.keyOf(a); !w.leading(b) || !k.Replica() || k.Set.Primary != b.name || a.lab.state().Unheard() {
		t.Errorf("in the end the region has %+v", k.Set)
	}
}

// TestFederatedAnewIsAsked: two regions that both lead a key have forgotten each other. By the time they are federated again, each has
// begun a new incarnation and heard everything from all others. They still ask each other, and one of them leads.
func TestFederatedAnewIsAsked(t *testing.T) {
	w := newWorld(t, 1, "a-1", "b-1", "c-1")
	w.returns = true
	a, b, c := w.regions[0], w.regions[1], w.regions[2]
	w.do(a, &AddReplica{w.key, b.name, NewReplica{Policy: policy1}})
	w.settle()
	w.lose(a, uint64(w.time))
	w.settle()
	w.time++
	w.do(a, &ForgetRegion{b.name, uint64(w.time)}) // this region runs, and takes the others for lost
	for _, r := range []*modelRegion{a, b} {
		w.renew(r)
		put := w.federate(r.name, int64(r.lab.state().Region().Incarnation()))
		put.Was = c.knows(r.name).Version
		w.do(c, put)
		w.hear(r, c, true)
	}
	if !w.leading(b) || a.lab.state().Unheard() || w.keyOf(a).Replica() {
		t.Fatal("the regions do not both lead the key")
	}
	w.strayed[a.name] = true
	for _, pair := range [][2]*modelRegion{{a, b}, {b, a}} {
		put := w.federate(pair[1].name, int64(pair[1].lab.state().Region().Incarnation()))
		put.Was = pair[0].knows(pair[1].name).Version
		if res := w.do(pair[0], put); res.Code != OK {
			t.Fatalf("%s does not take %s back: %+v", pair[0].name, pair[1].name, res)
		}
		delete(w.lost, a.name) // from now on it counts as one of them
	}
	w.settle()
	if k := w.keyOf(a); !w.leading(b) || !k.Replica() || k.Set.Primary != b.name {
		t.Errorf("in the end the region has %+v", k.Set)
	}
}

// TestLastKeyOfASet: a region that has come back has a key whose set went on without it; then the only region of that set is restored from
// before it had the key. Once all others have forgotten that region, the first one leads the key again in a new incarnation, even if the
// forgotten one is back by then.
func TestLastKeyOfASet(t *testing.T) {
	for name, back := range map[string]bool{"the region is back first": true, "the region stays away": false} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, "a-1", "b-1", "c-1")
			w.returns = true
			a, b, c := w.regions[0], w.regions[1], w.regions[2]
			b.saved = b.lab.state()
			w.do(a, &AddReplica{w.key, b.name, NewReplica{Policy: policy1}})
			w.settle()
			w.lose(a, uint64(w.time))
			w.settle()
			w.comeBack(a)
			w.settle()
			if k := w.keyOf(a); !w.leading(b) || !k.Set.stray(a.name) {
				t.Fatalf("the region has %+v", k.Set)
			}
			w.restore(b)
			w.begin(b)
			fence := uint64(w.time)
			for _, r := range []*modelRegion{a, c} {
				w.do(r, &ForgetRegion{b.name, fence})
			}
			if back {
				w.takeBack(a)
				w.takeBack(c)
			} else {
				w.lose(b, fence)
			}
			w.renewed = true // by hand
			w.renew(a)
			for range 3 {
				for _, pair := range [][2]*modelRegion{{a, b}, {a, c}, {b, a}, {b, c}, {c, a}, {c, b}} {
					if w.lost[pair[0].name]+w.lost[pair[1].name] == 0 {
						w.hear(pair[0], pair[1], true)
					}
				}
				w.tend(a)
			}
			if !w.leading(a) {
				t.Errorf("the only region that has the key does not lead it: %+v", w.keyOf(a).Set)
			}
		})
	}
}

// TestNewcomerHoldsUpNobody: a region that was federated after another one had been forgotten cannot forget it, and does not hold up an
// heir.
func TestNewcomerHoldsUpNobody(t *testing.T) {
	w := newWorld(t, 1, "a-1", "b-1", "c-1", "d-1")
	a, b, c, d := w.regions[0], w.regions[1], w.regions[2], w.regions[3]
	w.do(c, &DropRegion{d.name})
	w.time += 1000
	w.lose(d, uint64(w.time))
	for _, r := range []*modelRegion{a, b} {
		w.do(r, &ForgetRegion{d.name, w.lost[d.name]})
	}
	for _, to := range []string{b.name, c.name} {
		w.do(a, &AddReplica{w.key, to, NewReplica{Policy: policy1}})
	}
	w.settle()
	w.lose(a, uint64(w.time))
	w.settle()
	if !w.leading(b) || w.keyOf(c).Set.Primary != b.name {
		t.Error("nobody has taken over")
	}
	// The newcomer accepts the forgotten region only in a later incarnation, since that region may still lead keys that have gone on
	// without it.
	if res := w.do(c, w.federate(d.name, int64(d.lab.state().Region().Incarnation()))); res.Code != Conflict {
		t.Errorf("a region is taken in a life that others have forgotten: %+v", res)
	}
	if res := w.do(c, w.federate(d.name, int64(c.lab.state().LeastIncarnation(d.name, d.name)))); res.Code != OK {
		t.Errorf("and not in a later one: %+v", res)
	}
}

// TestPartingEndsTokens: what an operator allowed a region before it was forgotten or unfederated no longer counts, and introduced regions
// take no room from those that an operator consents to.
func TestPartingEndsTokens(t *testing.T) {
	l, put := newSigner(t)
	for i, region := range []string{"eu-west-1", "ap-south-1"} {
		l.ok(&PutJoinToken{JoinToken{Digest: DigestRegionToken(region, []byte{byte(i)}), CreatedAt: now0, ExpiresAt: now0 + dayMillis, Region: region}})
	}
	l.ok(put(10, "first", RegionFederated))
	l.ok(&ForgetRegion{"eu-west-1", 1000})
	for j := range l.state().RegionTokens() {
		if j.Region == "eu-west-1" {
			t.Error("a region that was forgotten can still bring its token")
		}
	}
	if l.state().JoinToken(DigestRegionToken("ap-south-1", []byte{1})) == nil {
		t.Error("the token of another one is gone")
	}
	other := put(10, "other", RegionFederated).Region
	other.Name = "ap-south-1"
	l.ok(&PutOtherRegion{Region: other})
	l.ok(&DropRegion{other.Name})
	if l.state().JoinToken(DigestRegionToken(other.Name, []byte{1})) != nil {
		t.Error("a region that was unfederated can still bring its token")
	}
	introduced := 0
	for i := range 3 * MaxIntroduced {
		row := put(10, "c", RegionIntroduced).Region
		row.Name = fmt.Sprint("false-", i)
		if l.do(&PutOtherRegion{Region: row}, now0).Code == OK {
			introduced++
		}
	}
	if introduced != MaxIntroduced {
		t.Errorf("%d regions are introduced by one", introduced)
	}
	for i := range maxOtherRegions - 1 {
		row := put(10, "c", RegionFederated).Region
		row.Name = fmt.Sprint("region-", i)
		l.ok(&PutOtherRegion{Region: row})
	}
}

// renewStray makes the operator of a region that has a key without a primary begin a new incarnation, once.
func (w *world) renewStray() bool {
	var alone *modelRegion
	for _, r := range w.regions {
		k := w.keyOf(r)
		if w.leading(r) {
			return false
		}
		if w.lost[r.name] == 0 && k != nil && k.Set != nil && k.Set.stray(r.name) && alone == nil {
			alone = r
		}
	}
	if alone == nil || w.renewed {
		return false
	}
	w.renewed = true
	w.renew(alone)
	return true
}
