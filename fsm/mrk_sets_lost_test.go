package fsm

import (
	"math"
	"testing"
)

// lose loses a region for good.
func (w *world) lose(r *modelRegion, fence uint64) {
	w.losses++
	w.lost[r.name] = fence
	w.trace = append(w.trace, r.name+": lost")
}

// TestPrimaryGivenToNobody: the primary is given to a region that deletes its key before it learns of that, and the region that gave it is
// lost. Another region takes over, whether it had learned of the hand-over or not.
func TestPrimaryGivenToNobody(t *testing.T) {
	for name, learned := range map[string]bool{"the others know of the hand-over": true, "nobody knows of it": false} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1, "a-1", "b-1", "c-1", "d-1")
			a, b, c, d := w.regions[0], w.regions[1], w.regions[2], w.regions[3]
			for _, to := range []string{b.name, c.name, d.name} {
				w.do(a, &AddReplica{w.key, to, NewReplica{Policy: policy1}})
			}
			w.settle()
			if res := w.do(a, &MovePrimary{w.key, b.name, nil}); res.Code != OK {
				t.Fatal(res)
			}
			if learned {
				w.do(c, w.tell(a))
			}
			w.deleteReplica(b)
			if w.keyOf(b) != nil {
				t.Fatal("the replica is not deleted")
			}
			w.lose(a, 1_000_000)
			w.settle()
			if !w.leading(c) || w.keyOf(d).Set.Primary != c.name {
				t.Errorf("%s takes %s for the primary, which is to be %s", d.name, w.keyOf(d).Set.Primary, c.name)
			}
		})
	}
}

// TestFalseFence: a fence that no honest region can have chosen is refused, and one that an earlier release accepted does not prevent later
// ones.
func TestFalseFence(t *testing.T) {
	w := newWorldOf(t, 1, func(region string) bool { return region != "b-1" }, "a-1", "b-1", "c-1", "d-1")
	a, b := w.regions[0], w.regions[1]
	if res := w.do(a, &ForgetRegion{"c-1", math.MaxUint64}); res.Code != Conflict {
		t.Errorf("a fence at the end of all terms: %+v", res)
	}
	if res := w.do(b, &ForgetRegion{"c-1", math.MaxUint64}); res.Code != OK {
		t.Fatalf("a region that does not sign yet: %+v", res)
	}
	w.do(b, &BeginSigning{})
	for _, lost := range []string{"d-1", "c-1"} {
		fence := max(uint64(w.time), b.lab.state().Fenced()+1)
		if res := w.do(b, &ForgetRegion{lost, fence}); res.Code != OK || b.lab.state().OtherRegion(lost).Fence != fence {
			t.Errorf("%s is not forgotten by a fence of today: %+v", lost, res)
		}
	}
}

// TestFalseIncarnation: a region cannot claim an incarnation so high that no other can follow, and a region that has claimed one before
// comes back all the same.
func TestFalseIncarnation(t *testing.T) {
	w := newWorldOf(t, 1, func(region string) bool { return region != "b-1" }, "a-1", "b-1", "c-1")
	a, b := w.regions[0], w.regions[1]
	last := &MarkFeed{Region: "c-1", Incarnation: math.MaxUint64}
	if res := w.do(a, last); res.Code != Conflict {
		t.Errorf("the last of all incarnations: %+v", res)
	}
	if res := w.do(b, last); res.Code != OK {
		t.Fatalf("a region that does not sign yet: %+v", res)
	}
	w.do(b, &BeginSigning{})
	w.do(b, &ForgetRegion{"c-1", uint64(w.time)})
	if res := w.do(b, w.federate("c-1", w.time)); res.Code != OK {
		t.Errorf("the region that was made again: %+v", res)
	}
}

// TestForgottenPrimaryComesBack: a primary that was forgotten by mistake and comes back still takes itself for the primary. It leads
// nothing before it has heard the others, and steps down when its operator says so.
func TestForgottenPrimaryComesBack(t *testing.T) {
	w := newWorld(t, 1, "a-1", "b-1", "c-1")
	a, b, c := w.regions[0], w.regions[1], w.regions[2]
	for _, to := range []string{b.name, c.name} {
		w.do(a, &AddReplica{w.key, to, NewReplica{Policy: policy1}})
	}
	w.settle()
	w.lose(a, uint64(w.time))
	w.settle()
	if !w.leading(b) {
		t.Fatal("nobody has taken over")
	}
	life := uint64(w.time)
	if w.do(a, &BeginIncarnation{life, "a-1"}); w.leading(a) != false {
		t.Fatal("the lost region leads")
	}
	delete(w.lost, a.name)
	for _, r := range []*modelRegion{b, c} {
		put := w.federate(a.name, int64(life))
		put.Was = r.lab.state().OtherRegion(a.name).Version
		if res := w.do(r, put); res.Code != OK {
			t.Fatalf("%s does not take the region back: %+v", r.name, res)
		}
	}
	if !b.lab.state().GoneOn(w.keyOf(b), a.name) {
		t.Fatal("the primary does not know that the region was the primary once")
	}
	news := &SyncKeys{b.name, b.lab.state().Region().Incarnation(), []KeyDoc{*b.lab.state().GoneOnDoc(w.keyOf(b))}}
	if err := news.check(); err != nil {
		t.Fatal(err)
	}
	if res := w.do(a, news); res.Code == OK || !a.lab.state().Doubts(b.name, news.Incarnation, &news.Docs[0]) {
		t.Errorf("it is believed without the operator's word: %+v", res)
	}
	w.do(a, &TrustRegion{Name: b.name})
	if res := w.do(a, news); res.Code != OK || !w.keyOf(a).Replica() || w.keyOf(a).Set.Primary != b.name {
		t.Errorf("the region does not step down: %+v, %+v", res, w.keyOf(a).Set)
	}
	for _, from := range []*modelRegion{b, c} {
		w.do(a, &MarkFeed{
			Region: from.name, Incarnation: from.lab.state().Region().Incarnation(), Heard: true, HeardIn: life,
			Forgets: from.lab.state().Forgets(), Forgotten: from.lab.state().Forgotten(), Lives: from.lab.state().Lives(),
		})
	}
	if a.lab.state().Unheard() || w.leading(a) || !w.leading(b) {
		t.Error("there is not exactly one primary in the end")
	}
}

// TestReplicaInALaterRegion: a region that was federated only after a primary was lost gets replicas of its keys, although it cannot follow how
// they came to their primary.
func TestReplicaInALaterRegion(t *testing.T) {
	w := newWorld(t, 1, "a-1", "b-1", "c-1")
	a, b, later := w.regions[0], w.regions[1], w.regions[2]
	w.do(later, &DropRegion{b.name})
	w.do(a, &AddReplica{w.key, b.name, NewReplica{Policy: policy1}})
	w.settle()
	w.do(a, &MovePrimary{w.key, b.name, nil})
	w.settle()
	w.lose(b, 1_000_000)
	w.settle()
	if !w.leading(a) {
		t.Fatal("the primary is not replaced")
	}
	w.do(a, &AddReplica{w.key, later.name, NewReplica{Policy: policy1}})
	w.settle()
	if k := w.keyOf(later); k == nil || k.Set.Creating || len(k.Materials) == 0 {
		t.Errorf("the replica is %+v", k)
	}
}
