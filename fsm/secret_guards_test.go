package fsm

import "testing"

func TestKeyringGuards(t *testing.T) {
	t.Parallel()
	l := newRegion(t)
	for n := range 4 {
		l.ok(newKey(account1, n))
	}
	l.ok(externalKey(account1, 4))
	l.ok(&PutSecrets{[]SecretChange{newSecret(1, "older")}})
	for n, guard := range []Body{
		&PutGuardedSecrets{[]SecretChange{newSecret(0, "first")}}, &GuardKeyring{ref1(1)}, &GuardKeyring{ref1(2)},
	} {
		k := l.key(account1, keyID(n))
		decided := []Read{{DocKeyPolicy, account1, k.ID, k.PolicyVersion}}
		before := l.state().Guarded(k)
		l.ok(guard)
		if before || !l.state().Guarded(k) {
			t.Errorf("Guarded = %t before %T and %t after, want false and true", before, guard, l.state().Guarded(k))
		}
		deletion := l.command(&ScheduleDeletion{ref1(n), now0 + 1, 7})
		deletion.Reads = decided
		if r := l.apply(deletion); r.Code != Stale {
			t.Errorf("ScheduleDeletion that was decided before %T = %+v, want it stale", guard, r)
		}
	}
	version := l.key(account1, keyID(2)).PolicyVersion
	l.ok(&GuardKeyring{ref1(2)})
	l.ok(&PutSecrets{[]SecretChange{newSecret(2, "later")}})
	if k := l.key(account1, keyID(2)); k.PolicyVersion != version || !l.state().Guarded(k) {
		t.Errorf("after a repeat and a secret, the policy has version %d; want %d, and the guard kept", k.PolicyVersion, version)
	}
	l.ok(&ScheduleDeletion{ref1(3), now0 + 1, 7})
	l.refused(&GuardKeyring{ref1(3)}, now0, Stale, "the key is pending deletion")
	l.refused(&PutGuardedSecrets{[]SecretChange{newSecret(3, "late")}}, now0, Stale, "the key is disabled or pending deletion")
	l.refused(&GuardKeyring{ref1(4)}, now0, Conflict, "the key cannot hold secrets")
	checkInvariants(t, l.state())
	throughSnapshot(t, 0, l, snapshotOf(t, l.state()))
}
