package fsm

import (
	"bytes"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func goldenBringBackBodies(k Key) []Body {
	m := k.Materials[0]
	m.Expires = false
	k.Origin, k.Materials = originGenerated, []Material{m}
	k.Enabled, k.MultiRegion = false, false
	k.OnDemandRotations = 2
	m.State = MaterialNonCurrent
	ref := KeyRef{k.Account, k.ID}
	change := goldenSecretBodies()[0].(*PutSecrets).Changes[0]
	change.Secret.Serial = 0
	return []Body{
		&BringBackKey{k, 2, true, &KeyUse{k.Account, k.ID, 1015, "Decrypt", "event-1", "request-1"}},
		&BringBackMaterials{ref, 2, []Material{m}},
		&BringBackSecret{change.Secret, 2, change.Add, 5},
		&BringBackVersions{ref, 2, 1, slices.Clone(change.Add), true},
	}
}

func returningKey(n int, domain uint32) *BringBackKey {
	k := newKey(account1, n).Key
	k.Enabled = false
	k.Materials[0].Domain = domain
	return &BringBackKey{Key: k, Under: 1}
}

func returningMaterial(key, n int, domain uint32) *BringBackMaterials {
	return &BringBackMaterials{ref1(key), 1, []Material{{ID: materialID(n), Domain: domain, Blob: []byte("lost"), State: MaterialNonCurrent}}}
}

func returningSecret(key int, id string) *BringBackSecret {
	c := nextVersions(&Secret{Account: account1, KeyID: keyID(key), ID: id, Type: "SecretData", State: SecretActive, Names: []string{"n"}}, 3)
	c.Secret.EraseAt = now0 + 30*day
	return &BringBackSecret{Secret: c.Secret, Under: 1, Versions: c.Add[:1]}
}

func returningVersion(key int, serial, number, eraseAt int64) *BringBackVersions {
	return &BringBackVersions{Key: ref1(key), Under: 1, Serial: serial, Versions: []SecretVersion{{Number: number, EraseAt: eraseAt, Ciphertext: []byte("old")}}}
}

func TestBringBackKey(t *testing.T) {
	t.Parallel()
	l := newRegion(t)
	l.ok(newKey(account1, 1))
	l.ok(putSecrets(newSecret(1, "a")))
	back := returningKey(1, 1)
	back.Guarded, back.Use = true, &KeyUse{account1, keyID(1), now0, "Decrypt", "event", "request"}
	l.refused(back, now0, Stale, "the key id is taken")
	l.ok(&ScheduleDeletion{ref1(1), now0, 7})
	l.ok(&DeleteKey{ref1(1), now0})
	l.refused(back, now0, Stale, "secrets of a deleted key with this id are still being removed")
	l.ok(&PurgeSecrets{ref1(1)})
	l.ok(back)
	if k := l.key(account1, keyID(1)); k.Enabled || k.Ending() || !l.state().Guarded(k) || l.state().keyUse(account1, k.ID) == nil {
		t.Errorf("BringBackKey made %+v, want it disabled, guarded and with its last use", k)
	}

	l.ok(returningMaterial(1, 7, 1))
	if k := l.key(account1, keyID(1)); k.Current != 0 || len(k.Materials) != 2 {
		t.Errorf("BringBackMaterials made %+v, want two materials and the first one current", k)
	}
	l.refused(returningMaterial(1, 7, 1), now0, Conflict, "the material is already the key's")
	l.refused(returningMaterial(2, 7, 1), now0, Conflict, "the key does not exist")
	l.ok(externalKey(account1, 2))
	l.ok(imported(ref1(2), 2, MaterialCurrent, true))
	l.refused(returningMaterial(2, 7, 1), now0, Conflict, "the key has no generated material")

	alone, shared := returningKey(3, 1), returningKey(4, 1)
	alone.Key.MultiRegion, shared.Key.MultiRegion = true, true
	l.ok(alone)
	checkInvariants(t, l.state())
	throughSnapshot(t, 0, l, snapshotOf(t, l.state()))
	l.ok(new(world).federate("b-1", 1))
	l.refused(shared, now0, Conflict, maybeShared)
	l.refused(returningMaterial(3, 7, 1), now0, Conflict, maybeShared)
}

func TestBringBackSecret(t *testing.T) {
	t.Parallel()
	l, ring := newRegion(t), ref1(1)
	first := returningSecret(1, "a")
	first.Secret.Erasing = true
	l.refused(first, now0, Conflict, "the key does not exist")
	l.ok(returningKey(1, 1))
	l.ok(first)
	l.refused(first, now0, Stale, "the secret has changed")
	if l.state().Secret(ring, "a") != nil || !l.state().Guarded(l.key(account1, ring.ID)) {
		t.Error("after BringBackSecret the secret is live or the keyring unguarded, want neither")
	}
	undelete := func() Body { return putSecrets(erasedAt(l.state().SecretAt(ring, 1), 0)) }
	l.refused(undelete(), now0, Stale, "the secret has changed")
	last := returningVersion(1, 1, 3, 0)
	last.Completes = true
	l.ok(last)
	l.ok(undelete())

	const noRoom = "the version number is taken, or is yet to come"
	l.refused(returningVersion(1, 1, 2, 0), now0, Conflict, "a version returns destroyed")
	l.refused(returningVersion(1, 1, 3, now0+day), now0, Stale, noRoom)
	l.refused(returningVersion(1, 1, 4, now0+day), now0, Stale, noRoom)
	l.refused(returningVersion(1, 2, 2, now0+day), now0, Conflict, "the secret does not exist")
	l.ok(returningVersion(1, 1, 2, now0+day))
	if s := l.state().Secret(ring, "a"); s.Current != 3 || s.Stored != 3 {
		t.Errorf("BringBackVersions made %+v, want three versions and the third one current", s)
	}

	beside := returningSecret(1, "a")
	beside.Secret.EraseAt, beside.After = now0+1, 1
	l.ok(beside)
	l.refused(returningVersion(1, 2, 2, now0+day), now0+1, Stale, "the secret is being erased")
	checkInvariants(t, l.state())
	throughSnapshot(t, 0, l, snapshotOf(t, l.state()))
}

// TestBringBackWhileDestroying: what was read under a version before its destruction does not
// return after it.
func TestBringBackWhileDestroying(t *testing.T) {
	t.Parallel()
	l := newRotated(t)
	l.ok(&BeginRotation{DomainKey: version(2, "node-1", "node-2"), Destroy: true})
	l.ok(returningKey(3, 1))
	l.ok(&AdvanceRotation{2, RotationRewrapping})
	l.refused(returningKey(4, 1), now0, Conflict, noDomain)
	l.refused(returningMaterial(1, 7, 1), now0, Conflict, noDomain)
	l.ok(returningKey(4, 2))
	l.ok(returningSecret(4, "a"))
	l.ok(rewrapAll(l.state(), 2))
	l.ok(&AdvanceRotation{2, RotationDestroying})
	for _, late := range []Body{returningKey(5, 2), returningMaterial(1, 7, 2), returningSecret(4, "b"), returningVersion(4, 1, 2, now0+day)} {
		l.refused(late, now0, Conflict, sourceDestroyed)
	}
	checkInvariants(t, l.state())
}

func TestReincarnateBroughtBack(t *testing.T) {
	t.Parallel()
	l := newRegion(t)
	l.ok(newKey(account1, 1))
	l.ok(&CreateAlias{account1, "alias/a", keyID(1)})
	l.ok(newGrant(1, 1))
	l.ok(&ScheduleDeletion{ref1(1), now0, 7})
	born, err := Reincarnate(l.state(), Reincarnation{
		ClusterID: "cluster-9", Server: raft.Server{ID: "node-9"}, BroughtBack: []KeyRef{ref1(1), ref1(2)},
	})
	if err != nil {
		t.Fatal(err)
	}
	k := born.Key(account1, keyID(1))
	if k.Enabled || k.Ending() || k.AliasCount+k.GrantCount != 0 || !bytes.Equal(k.Materials[0].ID, materialID(1)) {
		t.Errorf("Reincarnate(BroughtBack) made %+v, want it disabled, without deletion, aliases and grants", k)
	}
	checkInvariants(t, born)
}
