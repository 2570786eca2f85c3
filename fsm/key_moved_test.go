package fsm

import "testing"

func movedMaterial(number int32, cipher MovedCipher) Material {
	return Material{ID: MovedID([32]byte{1}, number, cipher), Domain: 1, Blob: []byte("moved"), State: MaterialNonCurrent}
}

func goldenMovedBodies(k Key) []Body {
	m := k.Materials[0]
	m.ID, m.Expires = MovedID([32]byte{0xa7}, 3, 0), false
	k.MultiRegion, k.Materials = false, []Material{m}
	m.State = MaterialNonCurrent
	return []Body{&CreateMovedKey{k, "alias/a"}, &AddMovedVersion{KeyRef{k.Account, k.ID}, m}}
}

func TestMovedKeys(t *testing.T) {
	const other = "the key was not moved, or has another cipher"
	l := newRegion(t)
	add := func(key int, number int32, cipher MovedCipher) *AddMovedVersion {
		return &AddMovedVersion{ref1(key), movedMaterial(number, cipher)}
	}
	current := func(key int) int32 {
		k := l.state().Key(account1, keyID(key))
		n, _ := k.Materials[k.Current].Moved()
		return n
	}
	encrypts, signs := newKey(account1, 1).Key, newKey(account1, 2).Key
	encrypts.Materials = append(encrypts.Materials, movedMaterial(5, 1))
	signs.Materials = []Material{movedMaterial(5, 0)}
	signs.Materials[0].State = MaterialCurrent
	l.ok(&CreateMovedKey{encrypts, "alias/encrypts"})
	l.refused(&CreateMovedKey{signs, "alias/encrypts"}, now0, Stale, "the alias name is taken")
	l.ok(&CreateMovedKey{signs, "alias/signs"})
	l.ok(newKey(account1, 3))

	for _, step := range []struct{ number, signs int32 }{{3, 5}, {7, 7}, {6, 7}} {
		l.ok(add(1, step.number, 1))
		l.ok(add(2, step.number, 0))
		if current(1) != 0 || current(2) != step.signs {
			t.Errorf("after version %d, versions %d and %d are current, want none and %d", step.number, current(1), current(2), step.signs)
		}
	}
	l.refused(add(1, 5, 1), now0, Stale, "the key has the version")
	l.refused(add(1, 8, 2), now0, Conflict, other)
	l.refused(add(2, 8, 1), now0, Conflict, other)
	l.refused(add(3, 1, 0), now0, Conflict, other)
	l.refused(add(4, 1, 0), now0, Conflict, "the key does not exist")
	unwrapped := add(1, 8, 1)
	unwrapped.Material.Domain = 9
	l.refused(unwrapped, now0, Conflict, noDomain)
	l.ok(&ScheduleDeletion{ref1(1), now0 + 7*day, 7})
	l.refused(add(1, 8, 1), now0, Stale, "the key is pending deletion")
	checkInvariants(t, l.state())
}
