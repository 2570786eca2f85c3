package fsm

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
)

// LevelCredentials is the feature level from which on users have Credentials. They come with
// commands of lower levels, so whoever proposes one checks the level.
const LevelCredentials = 14

// CredentialKind says what a client presents. The numbers are stored and never reused.
type CredentialKind uint8

// Kinds of credentials.
const (
	CredentialCertificate CredentialKind = 1
	CredentialToken       CredentialKind = 2
)

// Credential is a user's credential that is recognized by its digest, and so needs no sealing. It is
// part of the user's row, with which it changes and follows the identities' home.
type Credential struct {
	// ID is unique within the user, and no secret.
	ID   string         `cbor:"1,keyasint"`
	Kind CredentialKind `cbor:"2,keyasint"`
	// Digest is the SHA-256 of what the client presents.
	Digest []byte `cbor:"3,keyasint"`
	// Public is what may be shown of it, such as a certificate's DER.
	Public []byte `cbor:"4,keyasint,omitempty"`
	Active bool   `cbor:"5,keyasint,omitempty"`
	// Unproven says that nothing shows it to be the user's. It identifies and blocks nobody.
	Unproven  bool  `cbor:"6,keyasint,omitempty"`
	CreatedAt int64 `cbor:"7,keyasint"`
	// ExpiresAt is 0 for never.
	ExpiresAt int64 `cbor:"8,keyasint,omitempty"`
}

// Bounds of the credentials of one user: their number, and the bytes of Public together.
const (
	MaxCredentials     = 64
	MaxCredentialBytes = 32 << 10
)

// heldCredential is an entry of the index of proven credentials. It is in no snapshot.
type heldCredential struct {
	user *Identity
	*Credential
}

const tableCredentials = "credentials"

func (h *heldCredential) primary() []byte {
	return slices.Concat([]byte{byte(h.Kind)}, h.Digest, []byte(h.user.ID))
}

func (i *Identity) checkCredentials() error {
	if len(i.Credentials) > 0 && i.Type != IdentityUser {
		return errors.New("credentials of something else than a user")
	}
	if err := checkLength("number of credentials", len(i.Credentials), MaxCredentials); err != nil {
		return err
	}
	size := 0
	for n := range i.Credentials {
		c := &i.Credentials[n]
		twice := func(o Credential) bool { return o.ID == c.ID || bytes.Equal(o.Digest, c.Digest) }
		if c.Kind == 0 || c.Active && c.Unproven || slices.ContainsFunc(i.Credentials[:n], twice) {
			return errors.New("a credential without kind, active without proof, or given twice")
		}
		if err := errors.Join(checkName("credential id", c.ID, maxID), checkBytes("digest", c.Digest, sha256.Size, sha256.Size),
			checkTime("CreatedAt", c.CreatedAt), checkTime("ExpiresAt", c.ExpiresAt)); err != nil {
			return err
		}
		size += len(c.Public)
	}
	return checkLength("length of all credentials", size, MaxCredentialBytes)
}

// indexCredentials keeps the index in step with a row that is replaced. Either may be nil.
func (t *tables) indexCredentials(old, next any) error {
	for n, row := range [...]any{old, next} {
		user, ok := row.(*Identity)
		if !ok {
			continue
		}
		for i := range user.Credentials {
			held, change := &heldCredential{user, &user.Credentials[i]}, t.insert
			if n == 0 {
				change = t.delete
			}
			if held.Unproven {
				continue
			}
			if err := change(tableCredentials, held); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *view) holder(kind CredentialKind, digest []byte) (*Identity, *Credential) {
	for h := range from[heldCredential](v, tableCredentials, indexID, append([]byte{byte(kind)}, digest...)) {
		if h.Kind == kind && bytes.Equal(h.Digest, digest) {
			return h.user, h.Credential
		}
		break
	}
	return nil, nil
}

// holdsAlone reports whether no other user has proven one of a user's proven credentials.
func (v *view) holdsAlone(user *Identity) bool {
	return !slices.ContainsFunc(user.Credentials, func(c Credential) bool {
		other, _ := v.holder(c.Kind, c.Digest)
		return !c.Unproven && other != nil && other.ID != user.ID
	})
}

// CredentialHolder returns a proven credential, active or not, and its user; nil if there is none.
func (s *State) CredentialHolder(kind CredentialKind, digest []byte) (*Identity, *Credential) {
	return s.holder(kind, digest)
}

// Credentials yields the proven credentials of all users, ordered by kind and digest.
func (s *State) Credentials() iter.Seq2[*Identity, *Credential] {
	return func(yield func(*Identity, *Credential) bool) {
		for h := range from[heldCredential](&s.view, tableCredentials, indexID, nil) {
			if !yield(h.user, h.Credential) {
				return
			}
		}
	}
}

// CredentialDigest is IdentityDigest, and differs from it if users have credentials or there are
// instance profiles. A region that followed its home below LevelCredentials has neither.
func (s *State) CredentialDigest() [sha256.Size]byte {
	sum, n := s.IdentityDigest(), uint64(0)
	for i := range from[Identity](&s.view, tableIdentities, indexID, nil) {
		n += uint64(len(i.Credentials))
		if i.Type == IdentityProfile {
			n += i.Version
		}
	}
	if n == 0 {
		return sum
	}
	return sha256.Sum256(binary.BigEndian.AppendUint64(sum[:], n))
}
