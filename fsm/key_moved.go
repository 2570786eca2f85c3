package fsm

import (
	"encoding/binary"
	"errors"
	"slices"
)

// A key that was moved from Vault's transit engine has Vault's versions among its materials. The id
// of such a material is longer than any other:
//
//	fingerprint (32 bytes) || Vault's number (4 bytes, big-endian) || MovedCipher (1 byte)
//
// So the wrapped blob is bound to number and cipher, and no ciphertext of KMS, whose material id
// has 32 bytes, can name the material.
const movedIDSize = 32 + 4 + 1

// LevelMovedKeys is the feature level from which on keys can be moved from Vault.
const LevelMovedKeys = 15

// Kinds of commands that move keys.
const (
	KindCreateMovedKey  Kind = 365
	KindAddMovedVersion Kind = 366
)

// MovedCipher says how Vault encrypted with a version. It is 0 for versions that sign or compute
// MACs. The state only compares it.
type MovedCipher uint8

// MovedID returns the id of a moved version.
func MovedID(fingerprint [32]byte, number int32, cipher MovedCipher) []byte {
	return append(binary.BigEndian.AppendUint32(fingerprint[:], uint32(number)), byte(cipher)) //nolint:gosec // it is positive
}

// Moved returns Vault's number of the material, 0 if it was not moved.
func (m *Material) Moved() (int32, MovedCipher) {
	if len(m.ID) != movedIDSize {
		return 0, 0
	}
	return int32(binary.BigEndian.Uint32(m.ID[32:]) & (1<<31 - 1)), MovedCipher(m.ID[36])
}

// MovedVersion returns the material that has a number in Vault, nil if there is none.
func (k *Key) MovedVersion(number int32) *Material {
	for i := range k.Materials {
		if n, _ := k.Materials[i].Moved(); n == number && n > 0 {
			return &k.Materials[i]
		}
	}
	return nil
}

// LastMoved returns the highest number among the moved versions, 0 if the key was not moved, and
// the cipher that they all have.
func (k *Key) LastMoved() (last int32, cipher MovedCipher) {
	for i := range k.Materials {
		if n, c := k.Materials[i].Moved(); n > last {
			last, cipher = n, c
		}
	}
	return last, cipher
}

// CreateMovedKey adds a key with its alias and one moved version, its last material. An encryption
// key has a generated material before it, which is current.
type CreateMovedKey CreateAliasedKey

// AddMovedVersion adds a version to a key that CreateMovedKey has made. The highest version of a
// key that signs or computes MACs is its current material.
type AddMovedVersion struct {
	Key      KeyRef   `cbor:"1,keyasint"`
	Material Material `cbor:"2,keyasint"`
}

// Kind implements Body.
func (CreateMovedKey) Kind() Kind  { return KindCreateMovedKey }
func (AddMovedVersion) Kind() Kind { return KindAddMovedVersion }

func (m *Material) checkMoved() error {
	if n, _ := m.Moved(); n == 0 || !m.Present() || m.Expires {
		return errors.New("a moved version without number or material, or one that expires")
	}
	return m.check()
}

func (c *CreateMovedKey) check() error {
	k := &c.Key
	_, cipher := k.LastMoved()
	materials := 1
	if cipher != 0 {
		materials = 2
	}
	if k.MultiRegion || k.Current != 0 || len(k.Materials) != materials {
		return errors.New("a moved key is in one region, has one version, and does not encrypt with it")
	}
	return errors.Join((*CreateAliasedKey)(c).check(), k.Materials[materials-1].checkMoved())
}

func applyCreateMovedKey(t *tx, c *CreateMovedKey) outcome {
	return applyCreateAliasedKey(t, (*CreateAliasedKey)(c))
}

func (c *AddMovedVersion) check() error {
	if c.Material.State != MaterialNonCurrent {
		return errors.New("apply decides whether a moved version is current")
	}
	return errors.Join(c.Key.check(), c.Material.checkMoved())
}

// applyAddMovedVersion refuses keys that were not moved: whoever may import could otherwise give
// any key a version that they know.
func applyAddMovedVersion(t *tx, c *AddMovedVersion) outcome {
	k, out := t.notPending(&c.Key)
	if !out.ok() {
		return out
	}
	number, cipher := c.Material.Moved()
	last, has := k.LastMoved()
	switch {
	case last == 0 || k.MultiRegion || cipher != has:
		return conflict("the key was not moved, or has another cipher")
	case k.MovedVersion(number) != nil:
		return stale("the key has the version")
	case len(k.Materials) >= MaxMaterials:
		return stale("the key has all the materials that it can have")
	case !t.wraps(c.Material.Domain):
		return conflict(noDomain)
	}
	k.Materials = slices.Clone(k.Materials)
	t.addMaterial(k, &c.Material)
	if cipher == 0 && number > last {
		k.Materials[k.Current].State = MaterialNonCurrent
		k.Current = int32(len(k.Materials) - 1) //nolint:gosec // at most MaxMaterials
		k.Materials[k.Current].State = MaterialCurrent
	}
	t.putKey(k)
	return done()
}
