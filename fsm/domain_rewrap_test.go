package fsm

import "testing"

// TestRewrapsEveryKind: a rotation of the domain key ends once everything is wrapped under the new version, whatever it is.
func TestRewrapsEveryKind(t *testing.T) {
	l := newRotated(t)
	l.ok(newClusterStore(account1, 1))
	l.ok(operatorKey("AKIAO1", "ann"))
	l.ok(&PutServiceKey{AccessKey{ID: "AKIAS1", Account: account1, Principal: ServicePrefix + "ssm", Domain: 1, Secret: []byte("s"), Active: true, CreatedAt: now0}})
	l.ok(&PutServedStore{Store: ServedStore{Name: "a", Path: "/a", Credentials: []ServedCredential{{"AK1", 1, []byte("s"), now0}, {"AK2", 1, []byte("s"), now0}}}})
	l.ok(&PutRegionKeys{Keys: RegionKeys{Domain: 1, Transport: RegionPair{[]byte{1}, []byte{1}, 0}, Signing: RegionPair{[]byte{2}, []byte{1}, 0}}})
	l.ok(&PutSessionKey{SessionKey{ID: make([]byte, 16), Incarnation: uint64(now0), Domain: 1, Blob: []byte{1}, CreatedAt: now0}})
	l.ok(kmipCertificate(1, 1))

	l.ok(&BeginRotation{DomainKey: version(2, "node-1", "node-2")})
	l.ok(&AdvanceRotation{2, RotationRewrapping})
	kinds := map[RewrapKind]int{}
	all := rewrapAll(l.state(), 2)
	for _, item := range all.Items {
		kinds[item.Kind]++
	}
	if len(kinds) != 11 || kinds[RewrapServedCredential] != 2 {
		t.Errorf("%d items of the kinds %v", len(all.Items), kinds)
	}
	l.ok(all)
	for item := range l.state().UnderOlder(2, KeyRef{}) {
		t.Errorf("still under version %d: %+v", item.From, item)
	}
	l.ok(&AdvanceRotation{2, RotationDone})
}

// TestOldRecoveryKeysEndWithTheirVersion: a rotation that destroys the old domain key leaves nothing for the recovery keys that could open it.
func TestOldRecoveryKeysEndWithTheirVersion(t *testing.T) {
	l := newRotated(t)
	l.ok(&PutRecoveryKey{RecoveryKey{Name: "recovery-1", Public: []byte{1}, From: 1}, []WrappedVersion{{1, []byte{1}}}})
	l.ok(&BeginRotation{DomainKey: version(2, "node-1", "node-2", "recovery-1"), Destroy: true})
	l.ok(&AdvanceRotation{2, RotationRewrapping})
	l.ok(rewrapAll(l.state(), 2))
	l.ok(&AdvanceRotation{2, RotationDestroying})
	if l.state().RecoveryKey("recovery-1") != nil {
		t.Error("the recovery key is still there")
	}
	for _, w := range l.state().DomainKey(2).Wrapped {
		if w.NodeID != "node-1" && w.NodeID != "node-2" {
			t.Errorf("the new version is wrapped for %s", w.NodeID)
		}
	}
}
