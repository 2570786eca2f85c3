package fsm

import (
	"encoding/binary"
	"errors"
	"iter"
	"strings"
)

// Keyring counts the secrets of a key. A key has the row from its first secret or GuardKeyring on.
// After the key's deletion it stays until PurgeSecrets has removed them all.
type Keyring struct {
	Account string `cbor:"1,keyasint"`
	KeyID   string `cbor:"2,keyasint"`
	// Serial is that of the newest secret.
	Serial int64 `cbor:"3,keyasint"`
	// Secrets are the live ones, Destroyed those that wait to be erased.
	Secrets   int64 `cbor:"4,keyasint,omitempty"`
	Destroyed int64 `cbor:"5,keyasint,omitempty"`
	Deleted   bool  `cbor:"6,keyasint,omitempty"`
	// Guarded says that deleting the key takes a permission on its secrets too. It is never cleared.
	Guarded bool `cbor:"7,keyasint,omitempty"`
}

// Secret is the metadata of a value that clients may fetch. The value is in its versions.
type Secret struct {
	Account string `cbor:"1,keyasint"`
	KeyID   string `cbor:"2,keyasint"` // of its keyring
	// Serial numbers the secrets of a keyring in the order of their creation, from 1.
	Serial int64 `cbor:"3,keyasint,omitempty"`
	// ID is unique among the live secrets of the keyring. Destroyed ones may share it.
	ID    string      `cbor:"4,keyasint"`
	Type  string      `cbor:"5,keyasint"`
	State SecretState `cbor:"6,keyasint"`
	// Names and Attributes keep the order in which they were given.
	Names      []string          `cbor:"7,keyasint,omitempty"`
	Attributes []SecretAttribute `cbor:"8,keyasint,omitempty"`
	CreatedAt  int64             `cbor:"9,keyasint"`
	UpdatedAt  int64             `cbor:"10,keyasint"`
	// Current is the highest version number so far, whether or not that version still exists.
	Current int64 `cbor:"11,keyasint,omitempty"`
	// Stored is the number of its versions that are not erased.
	Stored int64 `cbor:"12,keyasint,omitempty"`
	// EraseAt is when a destroyed secret is erased, 0 for a live one. Erasing says that it
	// lacks versions: its erasure has begun, or it is still being brought back.
	EraseAt int64 `cbor:"13,keyasint,omitempty"`
	Erasing bool  `cbor:"14,keyasint,omitempty"`
	// Version is the index of the last change of the secret or one of its versions.
	Version uint64 `cbor:"30,keyasint,omitempty"`
}

// SecretState is the state of a secret in the terms of NIST SP 800-57. Protocols decide what it
// allows. The numbers are KMIP's, and are never reused.
type SecretState uint8

// States of secrets.
const (
	SecretPreActive   SecretState = 1
	SecretActive      SecretState = 2
	SecretDeactivated SecretState = 3
	SecretCompromised SecretState = 4
)

// SecretAttribute is a typed value in canonical text. A name may occur more than once.
type SecretAttribute struct {
	Name  string `cbor:"1,keyasint"`
	Type  string `cbor:"2,keyasint"`
	Value string `cbor:"3,keyasint,omitempty"`
}

// SecretVersion is one value of a secret, encrypted under the keyring.
type SecretVersion struct {
	Account   string `cbor:"1,keyasint,omitempty"`
	KeyID     string `cbor:"2,keyasint,omitempty"`
	Serial    int64  `cbor:"3,keyasint,omitempty"`
	Number    int64  `cbor:"4,keyasint"`
	CreatedAt int64  `cbor:"5,keyasint"`
	// DeletedAt is since when the version is hidden without being destroyed, 0 if it is not.
	DeletedAt int64 `cbor:"6,keyasint,omitempty"`
	// EraseAt is when a destroyed version is erased, 0 for others.
	EraseAt    int64  `cbor:"7,keyasint,omitempty"`
	Ciphertext []byte `cbor:"8,keyasint"`
}

// secretName is an entry of the index of the names of live secrets. It is in no snapshot.
type secretName struct {
	account, keyID, name string
	serial               int64
}

const (
	tableKeyrings       = "keyrings"
	tableSecrets        = "secrets"
	tableSecretVersions = "secret-versions"
	tableSecretNames    = "secret-names"

	indexLive      = "live"      // live secrets by id
	indexDestroyed = "destroyed" // destroyed secrets by id, then by serial
)

// lastSerial is above every serial and version number.
const lastSerial = 1<<63 - 1

func appendNumber(key []byte, n int64) []byte {
	return binary.BigEndian.AppendUint64(key, uint64(n)) //nolint:gosec // never negative
}

func secretKey(account, keyID string, serial int64) []byte {
	return appendNumber(name3(make([]byte, 0, len(account)+len(keyID)+18), account, keyID, ""), serial)
}

func namedKey(account, keyID, name string, serial int64) []byte {
	return appendNumber(append(name3(nil, account, keyID, name), 0), serial)
}

func (k *Keyring) primary() []byte    { return name2(nil, k.Account, k.KeyID) }
func (s *Secret) primary() []byte     { return secretKey(s.Account, s.KeyID, s.Serial) }
func (n *secretName) primary() []byte { return namedKey(n.account, n.keyID, n.name, n.serial) }

func (v *SecretVersion) primary() []byte {
	return appendNumber(secretKey(v.Account, v.KeyID, v.Serial), v.Number)
}

func (k *Keyring) byDeletion() []byte {
	if !k.Deleted {
		return nil
	}
	return k.primary()
}

func (s *Secret) byLive() []byte {
	if s.EraseAt != 0 {
		return nil
	}
	return name3(nil, s.Account, s.KeyID, s.ID)
}

func (s *Secret) byDestroyed() []byte {
	if s.EraseAt == 0 {
		return nil
	}
	return namedKey(s.Account, s.KeyID, s.ID, s.Serial)
}

func (s *Secret) byErasure() []byte        { return dueKey(s.EraseAt, s) }
func (v *SecretVersion) byErasure() []byte { return dueKey(v.EraseAt, v) }

func dueKey(at int64, row owned) []byte {
	if at == 0 {
		return nil
	}
	return append(appendNumber(nil, at), row.primary()...)
}

func (s *Secret) in(k KeyRef) bool { return s.Account == k.Account && s.KeyID == k.ID }
func (s *Secret) keyring() KeyRef  { return KeyRef{s.Account, s.KeyID} }

// indexed returns the entries that the secret has in the index of names.
func (s *Secret) indexed() (entries []*secretName) {
	if s.EraseAt == 0 {
		for _, name := range s.Names {
			entries = append(entries, &secretName{s.Account, s.KeyID, name, s.Serial})
		}
	}
	return entries
}

// takeSecret also refuses secrets that lookups and apply could not handle.
func (l *loader) takeSecret(s *Secret) error {
	if l.keyring(s.keyring()) == nil || s.State < SecretPreActive || s.State > SecretCompromised {
		return errors.New("a secret without keyring, or in an unknown state")
	}
	s.Account, s.KeyID, s.Type = l.interner.string(s.Account), l.interner.string(s.KeyID), l.interner.string(s.Type)
	for _, entry := range s.indexed() {
		if err := l.tables.insert(tableSecretNames, entry); err != nil {
			return err
		}
	}
	return nil
}

func (l *loader) takeSecretVersion(v *SecretVersion) error {
	s := l.secret(KeyRef{v.Account, v.KeyID}, v.Serial)
	if s == nil {
		return errors.New("a version without its secret")
	}
	v.Account, v.KeyID = s.Account, s.KeyID
	return nil
}

// HoldsSecrets reports whether a key can be a keyring: a symmetric customer managed key with
// generated material, in this region alone.
func (k *Key) HoldsSecrets() bool {
	return k.Spec == "SYMMETRIC_DEFAULT" && k.Origin == originGenerated && k.Manager == managedByCustomer && !k.MultiRegion
}

func (v *view) keyring(k KeyRef) *Keyring {
	return first[Keyring](v, tableKeyrings, pair(k.Account, k.ID))
}

func (v *view) secret(k KeyRef, serial int64) *Secret {
	return first[Secret](v, tableSecrets, string(secretKey(k.Account, k.ID, serial)))
}

func (v *view) liveSecret(k KeyRef, id string) *Secret {
	s, _ := v.tables.find(schema().place(tableSecrets, indexLive), k.Account+"\x00"+k.ID+"\x00"+id).(*Secret)
	return s
}

func (v *view) secrets(k KeyRef, upTo int64) iter.Seq[*Secret] {
	return while(backwards[Secret](v, tableSecrets, indexID, secretKey(k.Account, k.ID, upTo)),
		func(s *Secret) bool { return s.in(k) })
}

func (v *view) secretsNamed(k KeyRef, name string, upTo int64) iter.Seq[*Secret] {
	return func(yield func(*Secret) bool) {
		for n := range backwards[secretName](v, tableSecretNames, indexID, namedKey(k.Account, k.ID, name, upTo)) {
			if n.account != k.Account || n.keyID != k.ID || n.name != name || !yield(v.secret(k, n.serial)) {
				return
			}
		}
	}
}

func (v *view) secretVersion(s *Secret, number int64) *SecretVersion {
	return first[SecretVersion](v, tableSecretVersions, string(appendNumber(s.primary(), number)))
}

func (v *view) secretVersions(s *Secret) iter.Seq[*SecretVersion] {
	return while(from[SecretVersion](v, tableSecretVersions, indexID, s.primary()),
		func(o *SecretVersion) bool {
			return o.Serial == s.Serial && o.KeyID == s.KeyID && o.Account == s.Account
		})
}

// Keyring returns how many secrets a key has, nil if it is no keyring. The lookups of secrets do
// not ask whether the key still exists: callers find the key first.
func (s *State) Keyring(k KeyRef) *Keyring { return s.keyring(k) }

// Secret returns the live secret with an id, nil if there is none.
func (s *State) Secret(k KeyRef, id string) *Secret { return s.liveSecret(k, id) }

// SecretAt returns a secret by its serial, live or destroyed; nil if there is none.
func (s *State) SecretAt(k KeyRef, serial int64) *Secret { return s.secret(k, serial) }

// Secrets yields the secrets, live or destroyed, with a serial below before (0 = all), newest first.
func (s *State) Secrets(k KeyRef, before int64) iter.Seq[*Secret] { return s.secrets(k, below(before)) }

// SecretsNamed is Secrets for the live ones with a name.
func (s *State) SecretsNamed(k KeyRef, name string, before int64) iter.Seq[*Secret] {
	return s.secretsNamed(k, name, below(before))
}

func below(serial int64) int64 {
	if serial <= 0 {
		return lastSerial
	}
	return serial - 1
}

// DestroyedSecrets yields the destroyed secrets with an id, newest first.
func (s *State) DestroyedSecrets(k KeyRef, id string) iter.Seq[*Secret] {
	return s.destroyedSecrets(k, id)
}

func (v *view) destroyedSecrets(k KeyRef, id string) iter.Seq[*Secret] {
	return while(backwards[Secret](v, tableSecrets, indexDestroyed, namedKey(k.Account, k.ID, id, lastSerial)),
		func(o *Secret) bool { return o.in(k) && o.ID == id })
}

// SecretsByID yields the live secrets whose ids have a prefix and are not before start, ordered by id.
func (s *State) SecretsByID(k KeyRef, prefix, start string) iter.Seq[*Secret] {
	return while(from[Secret](&s.view, tableSecrets, indexLive, name3(nil, k.Account, k.ID, max(prefix, start))),
		func(o *Secret) bool { return o.in(k) && strings.HasPrefix(o.ID, prefix) })
}

// SecretVersion returns a version of a secret, nil if there is none or it was erased.
func (s *State) SecretVersion(of *Secret, number int64) *SecretVersion {
	return s.secretVersion(of, number)
}

// SecretVersions yields the versions of a secret that are not erased, oldest first.
func (s *State) SecretVersions(of *Secret) iter.Seq[*SecretVersion] { return s.secretVersions(of) }

// DueErasures yields what erases the destroyed secrets and versions that are due at a time, each
// with the id of the secret.
func (s *State) DueErasures(at int64) iter.Seq2[*EraseSecret, string] {
	return func(yield func(*EraseSecret, string) bool) {
		for o := range while(from[Secret](&s.view, tableSecrets, indexDeletion, nil), func(o *Secret) bool { return o.EraseAt <= at }) {
			if !yield(&EraseSecret{Key: o.keyring(), Serial: o.Serial, EraseAt: o.EraseAt}, o.ID) {
				return
			}
		}
		for v := range from[SecretVersion](&s.view, tableSecretVersions, indexDeletion, nil) {
			ref := KeyRef{v.Account, v.KeyID}
			if v.EraseAt > at || !yield(&EraseSecret{ref, v.Serial, v.Number, v.EraseAt}, s.secret(ref, v.Serial).ID) {
				return
			}
		}
	}
}

// DeletedKeyrings yields the deleted keys whose secrets are still to be purged.
func (s *State) DeletedKeyrings() iter.Seq[*Keyring] {
	return from[Keyring](&s.view, tableKeyrings, indexDeletion, nil)
}
