package fsm

import "testing"

func TestRotateTransitKey(t *testing.T) {
	t.Parallel()
	l := newRegion(t)
	l.ok(newKey(account1, 1))
	from := func(n int) *RotateTransitKey {
		m := Material{ID: materialID(n + 1), Domain: 1, Blob: []byte("new"), State: MaterialCurrent}
		return &RotateTransitKey{Key: ref1(1), From: materialID(n), Material: m}
	}
	quota := l.state().Quotas().OnDemandRotations
	l.ok(from(1))
	for n := range quota {
		l.ok(from(n + 2).rotation())
	}
	next := from(quota + 2)
	l.refused(next.rotation(), now0, Stale, "the key's on-demand rotations are at the quota")
	l.ok(next)
	l.refused(next, now0, Conflict, "another material is current")
	k := l.key(account1, keyID(1))
	eq(t, "current", int(k.Current), quota+2)
	eq(t, "counted", int(k.OnDemandRotations), quota)
	eq(t, "type", k.Materials[k.Current].RotationType, RotationOnDemand)
	l.ok(&SetEnabled{ref1(1), false})
	l.refused(from(quota+3), now0, Stale, disabled)
	checkInvariants(t, l.state())
	throughSnapshot(t, 0, l, snapshotOf(t, l.state()))
}
