package fsm

import (
	"errors"
	"slices"
)

// Commands that bring back what an earlier state of the region had. None of them lets a client use
// anything before its owner has enabled or undeleted it, except material that only decrypts.
//
// Each names in Under the oldest domain key version that protected its contents in the earlier
// state. Once that version is destroyed the command is refused, even if it was prepared before.

// LevelBringBack is the feature level from which on keys and secrets can be brought back.
const LevelBringBack = 15

// Kinds of commands that bring something back.
const (
	KindBringBackKey       Kind = 330
	KindBringBackMaterials Kind = 331
	KindBringBackSecret    Kind = 332
	KindBringBackVersions  Kind = 333
)

// BringBackKey adds a customer managed key with generated material, disabled and without grants or
// aliases. Quotas apply as to a new key.
type BringBackKey struct {
	Key   Key    `cbor:"1,keyasint"`
	Under uint32 `cbor:"2,keyasint"`
	// Guarded says that the key was a guarded keyring.
	Guarded bool `cbor:"3,keyasint,omitempty"`
	// Use is the key's last use, nil if none is known.
	Use *KeyUse `cbor:"4,keyasint,omitempty"`
}

// BringBackMaterials adds generated materials to a key, for decryption only.
type BringBackMaterials struct {
	Key       KeyRef     `cbor:"1,keyasint"`
	Under     uint32     `cbor:"2,keyasint"`
	Materials []Material `cbor:"3,keyasint"`
}

// BringBackSecret adds a destroyed secret to a keyring, under a new serial. With Secret.Erasing
// more versions are to follow, and until then the secret cannot be undeleted.
type BringBackSecret struct {
	Secret Secret `cbor:"1,keyasint"`
	Under  uint32 `cbor:"2,keyasint"`
	// Versions are in ascending order, up to Secret.Current.
	Versions []SecretVersion `cbor:"3,keyasint,omitempty"`
	// After is the keyring's Serial that the proposer saw. A later destroyed secret with this ID
	// refuses the command: another node may have brought it back.
	After int64 `cbor:"4,keyasint,omitempty"`
}

// BringBackVersions adds versions under numbers that a secret has had, so its current version
// stays. They must be destroyed, unless the secret itself is incomplete (Erasing).
type BringBackVersions struct {
	Key    KeyRef `cbor:"1,keyasint"`
	Under  uint32 `cbor:"2,keyasint"`
	Serial int64  `cbor:"3,keyasint"`
	// Versions are in ascending order.
	Versions []SecretVersion `cbor:"4,keyasint"`
	// Completes says that an incomplete secret has all its versions with these.
	Completes bool `cbor:"5,keyasint,omitempty"`
}

// Kind implements Body.
func (BringBackKey) Kind() Kind       { return KindBringBackKey }
func (BringBackMaterials) Kind() Kind { return KindBringBackMaterials }
func (BringBackSecret) Kind() Kind    { return KindBringBackSecret }
func (BringBackVersions) Kind() Kind  { return KindBringBackVersions }

// originGenerated is the Origin of keys whose material the region's HSM has made.
const originGenerated = "AWS_KMS"

const (
	sourceDestroyed = "the domain key version that protected it was destroyed"
	maybeShared     = "other regions may have the multi-Region key"
)

// checkGenerated accepts materials that are present and do not expire.
func checkGenerated(materials []Material) error {
	imported := func(m Material) bool { return !m.Present() || m.Expires || m.State > MaterialNonCurrent }
	if len(materials) == 0 || slices.ContainsFunc(materials, imported) {
		return errors.New("no material, or material that is absent, expires or is pending")
	}
	return nil
}

func (c *BringBackKey) check() error {
	k := c.Key
	switch {
	case k.Enabled || k.Origin != originGenerated || k.Manager != managedByCustomer || k.Store != "" || k.External != "":
		return errors.New("a key returns disabled, and only a customer managed one with generated material")
	case c.Guarded && !k.HoldsSecrets():
		return errors.New("a guard on a key that cannot hold secrets")
	}
	if c.Use != nil {
		if c.Use.Account != k.Account || c.Use.KeyID != k.ID {
			return errors.New("the use of another key")
		}
		if err := c.Use.check(); err != nil {
			return err
		}
	}
	k.OnDemandRotations = 0 // unlike a new key, it may have some
	return errors.Join(k.checkNew(), checkGenerated(k.Materials),
		checkLength("number of on-demand rotations", int(c.Key.OnDemandRotations), MaxMaterials))
}

func applyBringBackKey(t *tx, c *BringBackKey) outcome {
	k := c.Key
	switch {
	case t.domainKey(c.Under) == nil:
		return conflict(sourceDestroyed)
	case t.mayBeShared(&k):
		return conflict(maybeShared)
	}
	out := t.addKey(&k)
	if !out.ok() {
		return out
	}
	if c.Guarded {
		t.put(tableKeyrings, &Keyring{Account: k.Account, KeyID: k.ID, Guarded: true})
	}
	if c.Use != nil {
		t.put(tableKeyUses, c.Use)
	}
	return out
}

// mayBeShared reports whether another region may have a key too. Only the protocol between the
// regions can then say who is the primary, and which materials the key has.
func (v *view) mayBeShared(k *Key) bool {
	if !k.MultiRegion {
		return false
	}
	for range v.otherRegions() {
		return true
	}
	return k.Set != nil
}

func (c *BringBackMaterials) check() error {
	if err := checkLength("number of materials", len(c.Materials), MaxMaterials); err != nil {
		return err
	}
	for i := range c.Materials {
		if c.Materials[i].State != MaterialNonCurrent {
			return errors.New("material returns for decryption only")
		}
		if err := c.Materials[i].check(); err != nil {
			return err
		}
	}
	return errors.Join(c.Key.check(), checkGenerated(c.Materials))
}

func applyBringBackMaterials(t *tx, c *BringBackMaterials) outcome {
	k, out := t.existing(&c.Key)
	switch {
	case !out.ok():
		return out
	case t.domainKey(c.Under) == nil:
		return conflict(sourceDestroyed)
	case k.Origin != originGenerated || k.Current < 0:
		return conflict("the key has no generated material")
	case t.mayBeShared(k):
		return conflict(maybeShared)
	case len(k.Materials)+len(c.Materials) > MaxMaterials:
		return stale("the key has all the materials that it can have")
	}
	k.Materials = slices.Clone(k.Materials)
	for _, m := range c.Materials {
		switch {
		case findMaterial(k.Materials, m.ID) >= 0:
			return conflict("the material is already the key's")
		case !t.wraps(m.Domain):
			return conflict(noDomain)
		}
		m.RotationType = t.d.interner.string(m.RotationType)
		k.Materials = append(k.Materials, m)
	}
	t.putKey(k)
	return done()
}

func (c *BringBackSecret) check() error {
	if c.Secret.Serial != 0 || c.Secret.EraseAt == 0 || c.After < 0 {
		return errors.New("a secret returns destroyed, and under a new serial")
	}
	change := SecretChange{Secret: c.Secret, Add: c.Versions}
	return errors.Join(c.Secret.check(), change.checkVersions())
}

// applyBringBackSecret works in every state of the keyring, since it encrypts nothing. As with any
// first secret, a key that had none is guarded from now on.
func applyBringBackSecret(t *tx, c *BringBackSecret) outcome {
	s := c.Secret
	k, ring, out := t.keyringOf(s.keyring())
	switch {
	case !out.ok():
		return out
	case t.domainKey(c.Under) == nil:
		return conflict(sourceDestroyed)
	}
	for other := range t.destroyedSecrets(s.keyring(), s.ID) {
		if other.Serial > c.After {
			return stale("the secret has changed")
		}
		break // the newest comes first
	}
	if ring.Serial == 0 {
		t.guard(k, ring)
	}
	out = t.putSecret(ring, &s, &SecretChange{Add: c.Versions})
	if !out.ok() {
		return out
	}
	s.Erasing = c.Secret.Erasing
	t.put(tableKeyrings, ring)
	return done()
}

func (c *BringBackVersions) check() error {
	if c.Serial < 1 || len(c.Versions) == 0 {
		return errors.New("no secret, or no versions")
	}
	change := SecretChange{Secret: Secret{Current: MaxVersionNumber}, Add: c.Versions}
	return errors.Join(c.Key.check(), change.checkVersions())
}

func applyBringBackVersions(t *tx, c *BringBackVersions) outcome {
	old := t.secret(c.Key, c.Serial)
	switch {
	case old == nil || t.key(c.Key.Account, c.Key.ID) == nil:
		return conflict("the secret does not exist")
	case t.domainKey(c.Under) == nil:
		return conflict(sourceDestroyed)
	case old.EraseAt != 0 && old.EraseAt <= t.now:
		return stale("the secret is being erased")
	case old.Stored+int64(len(c.Versions)) > MaxSecretVersions:
		return stale("the secret's versions are at the limit")
	}
	for _, v := range c.Versions {
		switch {
		case v.Number > old.Current || t.secretVersion(old, v.Number) != nil:
			return stale("the version number is taken, or is yet to come")
		case v.EraseAt == 0 && !old.Erasing:
			return conflict("a version returns destroyed")
		}
		v.Account, v.KeyID = old.Account, old.KeyID
		v.Serial = old.Serial
		t.put(tableSecretVersions, &v)
	}
	s := *old
	s.Stored += int64(len(c.Versions))
	s.Erasing = s.Erasing && !c.Completes
	s.UpdatedAt, s.Version = t.now, t.index
	t.put(tableSecrets, &s)
	return done()
}

// asBroughtBack leaves a key as deleting it and bringing it back would: disabled, with no deletion
// pending, and without aliases and grants.
func (d *draft) asBroughtBack(ref KeyRef) error {
	var err error
	for more := true; more && err == nil; {
		err = d.stage(func(t *tx) { more = t.removeGrants(ref.Account, ref.ID) > 0 })
	}
	if err != nil {
		return err
	}
	return d.stage(func(t *tx) {
		k, out := t.existing(&ref)
		if !out.ok() {
			return
		}
		for a := range t.aliasesOf(k.Account, k.ID, "") {
			t.remove(tableAliases, a)
		}
		k.Enabled = false
		k.DeletionAt, k.PendingWindowDays = 0, 0
		k.AliasCount, k.GrantCount = 0, 0
		k.AliasVersion = t.index
		t.putKey(k)
	})
}
