package region

import (
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestLeftoverKeyHasOnePrimary: two regions have a key whose set went on without them, and the last region of that set is lost. Both operators
// begin a new incarnation at the same moment, so that either region could lead the key. One of them does.
func TestLeftoverKeyHasOnePrimary(t *testing.T) {
	f := newRegionsLab(t, regionA, regionB, regionC)
	id := f.labs[regionC].createKey(multi).KeyID
	back := []string{regionA, regionB}
	for _, to := range back {
		out, err := f.replicate(regionC, id, to)
		testutil.Must(out, err)(f.labs[regionC].t)
		f.awaitEnabled(to, id)
	}
	f.await(regionB, id, "all joined", func(k *fsm.Key) bool { return len(k.Set.Members) == 3 && !k.Unsettled() })
	now := uint64(time.Now().UnixMilli())
	for _, name := range back {
		f.propose(regionC, &fsm.ForgetRegion{Name: name, Fence: now})
	}
	f.await(regionC, id, "goes on alone", func(k *fsm.Key) bool { return len(k.Set.Members) == 1 })
	for _, name := range back {
		f.propose(name, &fsm.BeginIncarnation{Incarnation: now + 1, ClusterID: name})
		o := *f.labs[regionC].node.State().OtherRegion(name)
		f.propose(regionC, &fsm.PutOtherRegion{Was: o.Version, Region: fsm.OtherRegion{
			Name: name, ClusterID: name, Incarnation: now + 1, CA: o.CA, Transport: o.Transport, Mechanism: o.Mechanism, Signing: o.Signing,
			State: fsm.RegionFederated, CreatedAt: 1,
		}})
	}
	for _, name := range back {
		f.await(name, id, "is in no set any more", func(k *fsm.Key) bool {
			return k.Set.Primary == regionC && k.Set.Member(name).Since == 0 && !f.labs[name].node.State().Unheard()
		})
	}
	f.stop[regionC]()
	f.stop[regionC] = func() {}
	f.net.Leave(regionC)
	f.net.Cut(regionA, regionB, true)
	for i, name := range back {
		f.propose(name, &fsm.ForgetRegion{Name: regionC, Fence: now + 2})
		f.propose(name, &fsm.BeginIncarnation{Incarnation: now + 3 + uint64(i), ClusterID: name})
	}
	f.net.Cut(regionA, regionB, false)
	f.await(regionA, id, "leads, since its incarnation began first", func(k *fsm.Key) bool { return !k.Replica() })
	f.await(regionB, id, "has heard everything", func(*fsm.Key) bool { return !f.labs[regionB].node.State().Unheard() })
	next := f.labs[regionA].createKey(multi).KeyID // by the time that both have another key, both have decided
	out, err := f.replicate(regionA, next, regionB)
	testutil.Must(out, err)(f.labs[regionA].t)
	f.awaitEnabled(regionB, next)
	if k := f.labs[regionB].node.State().Key(labAccount, id); !k.Replica() {
		t.Errorf("both regions lead the key: %+v", k.Set)
	}
}
