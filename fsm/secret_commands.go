package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// LevelSecrets is the feature level that introduced secrets.
const LevelSecrets = 14

// Kinds of commands about secrets.
const (
	KindPutSecrets        Kind = 260
	KindEraseSecret       Kind = 261
	KindPurgeSecrets      Kind = 262
	KindCreateSecretGrant Kind = 263
)

// Bounds of secrets. They are part of the log's format.
const (
	MaxSecretID             = 512 // bytes of an id, a name, or an attribute's name
	MaxSecretNames          = 16
	MaxSecretAttributes     = 256
	MaxSecretAttributeBytes = 64 << 10 // names and values of all attributes of a secret
	MaxSecretVersions       = 10_000   // of one secret that are not erased
	MaxSecretChanges        = 4        // of one command
	MaxVersionChanges       = 256      // versions that one change adds, and that it marks
	MaxVersionNumber        = 1<<31 - 1

	maxCiphertext = 64<<10 + 256
)

// PutSecrets creates or changes some secrets of one keyring, all or none. Its objects are
// "serial.current" for each. Adding a version needs a keyring that is enabled.
type PutSecrets struct {
	Changes []SecretChange `cbor:"1,keyasint"`
}

// SecretChange is what happens to one secret.
type SecretChange struct {
	// Secret is new if its Serial is 0. Else it replaces the row that still has its Version, whose ID
	// and Type it keeps. Setting EraseAt destroys a secret, and clearing it brings the secret back.
	// Apply sets Stored and UpdatedAt.
	Secret Secret `cbor:"1,keyasint"`
	// Add are new versions, in ascending order, above the old Current and up to the new one.
	Add []SecretVersion `cbor:"2,keyasint,omitempty"`
	// Marks change existing versions, in ascending order.
	Marks []VersionMark `cbor:"3,keyasint,omitempty"`
	// UniqueNames refuses a name that the secret gains and another live one has.
	UniqueNames bool `cbor:"4,keyasint,omitempty"`
}

// VersionMark replaces the dates at which a version is hidden and erased.
type VersionMark struct {
	Number    int64 `cbor:"1,keyasint"`
	DeletedAt int64 `cbor:"2,keyasint,omitempty"`
	EraseAt   int64 `cbor:"3,keyasint,omitempty"`
}

// EraseSecret removes a destroyed secret, or with Number one destroyed version, if it is due at the
// date that the scheduler saw. A secret with more than PurgeBatch versions takes several.
type EraseSecret struct {
	Key     KeyRef `cbor:"1,keyasint"`
	Serial  int64  `cbor:"2,keyasint"`
	Number  int64  `cbor:"3,keyasint,omitempty"`
	EraseAt int64  `cbor:"4,keyasint"`
}

// PurgeSecrets removes about PurgeBatch rows that a deleted keyring has left behind.
type PurgeSecrets struct {
	Key KeyRef `cbor:"1,keyasint"`
}

// CreateSecretGrant is CreateGrant for a grant with operations on secrets, with a GrantPrincipal.Plain,
// or that differs from an existing one only by a RoleID.
type CreateSecretGrant struct {
	Grant Grant `cbor:"1,keyasint"`
}

// Kind implements Body.
func (PutSecrets) Kind() Kind        { return KindPutSecrets }
func (EraseSecret) Kind() Kind       { return KindEraseSecret }
func (PurgeSecrets) Kind() Kind      { return KindPurgeSecrets }
func (CreateSecretGrant) Kind() Kind { return KindCreateSecretGrant }

func (c *PutSecrets) check() error {
	if len(c.Changes) == 0 || len(c.Changes) > MaxSecretChanges {
		return fmt.Errorf("%d changes of secrets, 1 to %d are allowed", len(c.Changes), MaxSecretChanges)
	}
	for i := range c.Changes {
		s := &c.Changes[i].Secret
		same := func(o SecretChange) bool { return o.Secret.ID == s.ID }
		if !s.in(c.Changes[0].Secret.keyring()) || slices.ContainsFunc(c.Changes[:i], same) {
			return errors.New("secrets of several keyrings, or one id twice")
		}
		if err := errors.Join(s.check(), c.Changes[i].checkVersions()); err != nil {
			return err
		}
	}
	return nil
}

func checkSecretText(what, s string) error {
	if s == "" || len(s) > MaxSecretID || strings.Contains(s, "\x00") {
		return fmt.Errorf("%s is empty, too long, or has a NUL", what)
	}
	return nil
}

func (s *Secret) check() error {
	if s.Serial < 0 || s.Current < 0 || s.Current > MaxVersionNumber || s.State < SecretPreActive || s.State > SecretCompromised {
		return errors.New("a secret whose serial, version number or state is out of range")
	}
	if len(s.Names) > MaxSecretNames || len(s.Attributes) > MaxSecretAttributes {
		return errors.New("a secret with too many names or attributes")
	}
	for i, name := range s.Names {
		if slices.Contains(s.Names[:i], name) {
			return errors.New("a secret with one name twice")
		}
		if err := checkSecretText("name of a secret", name); err != nil {
			return err
		}
	}
	size := 0
	for _, a := range s.Attributes {
		size += len(a.Name) + len(a.Value)
		if err := errors.Join(checkSecretText("name of an attribute", a.Name), checkName("type of an attribute", a.Type, maxEnum)); err != nil {
			return err
		}
	}
	ref := s.keyring()
	return errors.Join(
		ref.check(), checkSecretText("id of a secret", s.ID), checkName("type of a secret", s.Type, maxEnum),
		checkLength("length of the attributes", size, MaxSecretAttributeBytes),
		checkTime("CreatedAt", s.CreatedAt), checkTime("EraseAt", s.EraseAt),
	)
}

func (c *SecretChange) checkVersions() error {
	if len(c.Add) > MaxVersionChanges || len(c.Marks) > MaxVersionChanges {
		return errors.New("too many versions in one change")
	}
	last := int64(0)
	for i := range c.Add {
		v := &c.Add[i]
		if v.Number <= last || v.Number > c.Secret.Current || min(v.CreatedAt, v.DeletedAt, v.EraseAt) < 0 {
			return errors.New("new versions out of order, above the current one, or with a negative date")
		}
		if err := checkBytes("ciphertext of a secret", v.Ciphertext, 1, maxCiphertext); err != nil {
			return err
		}
		last = v.Number
	}
	last = 0
	for _, m := range c.Marks {
		if m.Number <= last || min(m.DeletedAt, m.EraseAt) < 0 {
			return errors.New("marks out of order, or with a negative date")
		}
		last = m.Number
	}
	return nil
}

// claim lets what revokes or hides secrets through a full quota, with the attributes that say why.
func (c *PutSecrets) claim() claim {
	for i := range c.Changes {
		ch := &c.Changes[i]
		if s := &ch.Secret; s.Serial == 0 || len(ch.Add) > 0 || s.State < SecretDeactivated && s.EraseAt == 0 {
			return withinLimits
		}
	}
	return withinReserve
}

func applyPutSecrets(t *tx, c *PutSecrets) outcome {
	k, ring, out := t.keyringOf(c.Changes[0].Secret.keyring())
	if !out.ok() {
		return out
	}
	return t.putSecrets(k, ring, c.Changes)
}

// keyringOf returns copies of a key and of its keyring, which may be new, or the refusal.
func (t *tx) keyringOf(ref KeyRef) (*Key, *Keyring, outcome) {
	k, out := t.existing(&ref)
	if !out.ok() {
		return nil, nil, out
	}
	if !k.HoldsSecrets() {
		return nil, nil, conflict("the key cannot hold secrets")
	}
	ring := Keyring{Account: k.Account, KeyID: k.ID}
	if old := t.keyring(ref); old != nil {
		ring = *old
	}
	return k, &ring, done()
}

func (t *tx) putSecrets(k *Key, ring *Keyring, changes []SecretChange) outcome {
	objects := make([]string, len(changes))
	for i := range changes {
		ch := &changes[i]
		if (ch.Secret.Serial == 0 || len(ch.Add) > 0) && (!k.Enabled || k.Ending()) {
			return stale("the key is disabled or pending deletion")
		}
		s := ch.Secret
		if out := t.putSecret(ring, &s, ch); !out.ok() {
			return out
		}
		objects[i] = fmt.Sprintf("%d.%d", s.Serial, s.Current)
	}
	t.put(tableKeyrings, ring)
	return done(objects...)
}

// putSecret stages a change, whose secret s is a copy of.
func (t *tx) putSecret(ring *Keyring, s *Secret, c *SecretChange) outcome {
	ref, old := s.keyring(), &Secret{}
	if s.Serial == 0 {
		ring.Serial++
		s.Serial = ring.Serial
	} else {
		old = t.secret(ref, s.Serial)
		switch {
		case old == nil || old.Erasing || old.Version != s.Version:
			return stale("the secret has changed")
		case old.ID != s.ID || old.Type != s.Type || old.Current > s.Current:
			return conflict("the id or type of a secret would change, or its version number go back")
		}
		ring.count(old, -1)
	}
	s.Stored = old.Stored + int64(len(c.Add))
	switch live := t.liveSecret(ref, s.ID); {
	case s.EraseAt == 0 && live != nil && live != old:
		return stale("the id of the secret is taken")
	case len(c.Add) > 0 && c.Add[0].Number <= old.Current:
		return stale("the version number is taken")
	case s.Stored > MaxSecretVersions:
		return stale("the secret's versions are at the limit")
	}
	s.Account, s.KeyID, s.Type = ring.Account, ring.KeyID, t.d.interner.string(s.Type)
	s.UpdatedAt, s.Erasing, s.Version = t.now, false, t.index
	for _, entry := range old.indexed() {
		t.remove(tableSecretNames, entry)
	}
	for _, entry := range s.indexed() {
		if c.UniqueNames && (old.EraseAt != 0 || !slices.Contains(old.Names, entry.name)) {
			for range t.secretsNamed(ref, entry.name, lastSerial) {
				return stale("the name of the secret is taken")
			}
		}
		t.put(tableSecretNames, entry)
	}
	for _, m := range c.Marks {
		was := t.secretVersion(s, m.Number)
		if was == nil {
			return stale("the version does not exist")
		}
		v := *was
		v.DeletedAt, v.EraseAt = m.DeletedAt, m.EraseAt
		t.put(tableSecretVersions, &v)
	}
	for _, v := range c.Add {
		v.Account, v.KeyID, v.Serial = s.Account, s.KeyID, s.Serial
		t.put(tableSecretVersions, &v)
	}
	ring.count(s, 1)
	t.put(tableSecrets, s)
	return done()
}

func (k *Keyring) count(s *Secret, by int64) {
	if s.EraseAt == 0 {
		k.Secrets += by
	} else {
		k.Destroyed += by
	}
}

func (c *EraseSecret) check() error {
	if c.Serial < 1 || c.Number < 0 || c.EraseAt < 1 {
		return errors.New("an erasure without secret or date")
	}
	return c.Key.check()
}

func applyEraseSecret(t *tx, c *EraseSecret) outcome {
	old := t.secret(c.Key, c.Serial)
	if old == nil {
		return conflict("the secret does not exist")
	}
	due, version := old.EraseAt, t.secretVersion(old, c.Number)
	if version != nil {
		due = version.EraseAt
	}
	switch {
	case c.Number != 0 && version == nil:
		return conflict("the version does not exist")
	case due != c.EraseAt:
		return conflict("the erasure has another date, or none")
	case t.time < due:
		return conflict("the erasure is not due")
	case t.held():
		return conflict("region time has jumped; nothing is destroyed for a day")
	}
	if version != nil {
		s := *old
		s.Stored, s.Version = s.Stored-1, t.index
		t.remove(tableSecretVersions, version)
		t.put(tableSecrets, &s)
		return done()
	}
	ring := *t.keyring(c.Key)
	t.erase(&ring, old)
	t.put(tableKeyrings, &ring)
	return done()
}

// erase stages the removal of a secret. It stops once the command has PurgeBatch changes, and
// reports whether it has finished.
func (t *tx) erase(ring *Keyring, old *Secret) bool {
	s := *old
	for v := range t.secretVersions(old) {
		if len(t.changes) >= PurgeBatch {
			s.Erasing, s.Version = true, t.index
			t.put(tableSecrets, &s)
			return false
		}
		t.remove(tableSecretVersions, v)
		s.Stored--
	}
	for _, entry := range old.indexed() {
		t.remove(tableSecretNames, entry)
	}
	t.remove(tableSecrets, old)
	ring.count(old, -1)
	return true
}

// burySecrets leaves the secrets of a key that is being deleted to PurgeSecrets. Without the key's
// material they cannot be read.
func (t *tx) burySecrets(k *Key) {
	if old := t.keyring(KeyRef{k.Account, k.ID}); old != nil {
		ring := *old
		ring.Deleted = true
		t.put(tableKeyrings, &ring)
	}
}

func (c *PurgeSecrets) check() error { return c.Key.check() }

func applyPurgeSecrets(t *tx, c *PurgeSecrets) outcome {
	old := t.keyring(c.Key)
	if old == nil || !old.Deleted {
		return conflict("no secrets of a deleted key are left")
	}
	ring := *old
	for s := range t.secrets(c.Key, lastSerial) {
		if len(t.changes) >= PurgeBatch || !t.erase(&ring, s) {
			t.put(tableKeyrings, &ring)
			return done()
		}
	}
	t.remove(tableKeyrings, old)
	return done()
}

func (c *CreateSecretGrant) check() error {
	return errors.Join(checkLength("length of the source ARN", len(c.Grant.SourceARN), maxARN), c.Grant.check(allGrantOps))
}

func applyCreateSecretGrant(t *tx, c *CreateSecretGrant) outcome {
	return t.createGrant(c.Grant, t.sameGrant)
}
