package fsm

import "testing"

// newSigner returns a region that signs what it says about sets, and a function for its row about another region, which differs for another
// cluster or incarnation.
func newSigner(t *testing.T) (*lab, func(incarnation uint64, clusterID string, state RegionState) *PutOtherRegion) {
	l := newRegion(t)
	l.ok(&PutRegionKeys{Keys: RegionKeys{Domain: 1, Transport: RegionPair{[]byte{1}, []byte{1}, 0}, Signing: RegionPair{[]byte{2}, []byte{1}, 0}}})
	l.ok(&BeginSigning{})
	return l, func(incarnation uint64, clusterID string, state RegionState) *PutOtherRegion {
		put := &PutOtherRegion{Region: OtherRegion{
			Name: "eu-west-1", ClusterID: clusterID, Incarnation: incarnation, CA: []byte(clusterID), Transport: []byte{1}, Mechanism: 4, Signing: []byte{1}, State: state,
		}}
		if state == RegionIntroduced {
			put.Region.By = "ap-south-1"
		}
		if o := l.state().OtherRegion("eu-west-1"); o != nil {
			put.Was = o.Version
		}
		return put
	}
}

// TestForgottenLifeStaysAway: a forgotten incarnation is not admitted again, whatever was introduced under its name in the meantime, and a
// region that introduces one cannot lock the genuine region out.
func TestForgottenLifeStaysAway(t *testing.T) {
	l, put := newSigner(t)
	l.ok(put(10, "first", RegionFederated))
	l.ok(&ForgetRegion{"eu-west-1", 1000})
	l.refused(put(10, "first", RegionFederated), now0, Conflict, refusedLife)
	l.ok(put(uint64(now0), "false", RegionIntroduced))
	l.refused(put(10, "first", RegionFederated), now0, Conflict, refusedLife)
	l.ok(put(20, "second", RegionFederated))
	if o := l.state().OtherRegion("eu-west-1"); o.Incarnation != 20 || o.ClusterID != "second" || o.Fence != 1000 {
		t.Errorf("the region that has come back is known as %+v", o)
	}
	l.refused(put(10, "first", RegionFederated), now0, Conflict, refusedLife)
	l.refused(put(20, "third", RegionFederated), now0, Conflict, refusedLife)
	l.ok(put(21, "third", RegionFederated))
}

// TestUnfederatedComesBack: a region that was forgotten once and is unfederated later can still come back.
func TestUnfederatedComesBack(t *testing.T) {
	l, put := newSigner(t)
	l.ok(put(10, "first", RegionFederated))
	l.ok(&ForgetRegion{"eu-west-1", 1000})
	l.ok(put(20, "second", RegionFederated))
	l.ok(&DropRegion{"eu-west-1"})
	if o := l.state().OtherRegion("eu-west-1"); o.State != RegionForgotten || l.state().LeastIncarnation("eu-west-1", "second") != 20 {
		t.Errorf("after the end of the federation: %+v", o)
	}
	l.refused(put(19, "first", RegionFederated), now0, Conflict, refusedLife)
	l.ok(put(20, "second", RegionFederated))
	l.ok(&DropRegion{"eu-west-1"}) // and again
	l.ok(put(20, "second", RegionPending))
	l.ok(put(20, "second", RegionFederated))
}
