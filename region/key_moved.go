package region

import (
	"context"
	"errors"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// How the versions that were moved from Vault are used. Only Vault's API asks for that: no member
// of a request to KMS can name them. key_movedimport.go brings them in.

// movedCiphers are Vault's types of encryption keys. A position, counted from 1, is the stored
// fsm.MovedCipher, with movedDerived added for a derived key.
var movedCiphers = []struct {
	name string
	hsm  hsm.KeyType
}{{"aes256-gcm96", hsm.AES256}, {"aes128-gcm96", hsm.AES128}, {"chacha20-poly1305", hsm.ChaCha20}}

const movedDerived fsm.MovedCipher = 0x80

// MovedDerived reports whether Vault derived a key for each context from the key's moved versions.
func MovedDerived(k *fsm.Key) bool {
	_, cipher := k.LastMoved()
	return cipher&movedDerived != 0
}

// materialUse is the HSM's key type and usage of one of a key's materials.
func materialUse(k *fsm.Key, m *fsm.Material) (hsm.KeyType, hsm.Usage, error) {
	_, cipher := m.Moved()
	return cipherUse(k, cipher)
}

func cipherUse(k *fsm.Key, cipher fsm.MovedCipher) (hsm.KeyType, hsm.Usage, error) {
	i := int(cipher&^movedDerived) - 1
	switch {
	case cipher == 0:
		return hsmUse(k)
	case i < 0 || i >= len(movedCiphers):
		return 0, 0, hsm.ErrUnsupported
	case cipher&movedDerived != 0:
		return movedCiphers[i].hsm, hsm.UseOpenDerived, nil
	}
	return movedCiphers[i].hsm, hsm.UseOpen, nil
}

// MovedCiphertext is a ciphertext that Vault has made.
type MovedCiphertext struct {
	Version int32
	// Sealed is nonce, data and tag.
	Sealed, Context, AssociatedData []byte
	// Convert, if set, turns the plaintext into what ReEncrypt encrypts. The caller wipes its result.
	Convert func(plaintext []byte) ([]byte, error)
}

// WithMoved makes Decrypt open a ciphertext of Vault in place of CiphertextBlob. KeyID names the
// key, and EncryptionContext is only what policies and the audit log see.
func (in *DecryptInput) WithMoved(c *MovedCiphertext) *DecryptInput {
	in.moved = c
	return in
}

// WithMoved is DecryptInput.WithMoved for the source.
func (in *ReEncryptInput) WithMoved(c *MovedCiphertext) *ReEncryptInput {
	in.moved = c
	return in
}

// WithVersion makes Verify use a moved version, unless that is 0. saltLength, if set, is that of an
// RSASSA-PSS signature.
func (in *VerifyInput) WithVersion(version int32, saltLength shape.Opt[int]) *VerifyInput {
	in.version, in.saltLength = version, saltLength
	return in
}

// WithVersion makes VerifyMac use a moved version, unless that is 0.
func (in *VerifyMacInput) WithVersion(version int32) *VerifyMacInput {
	in.version = version
	return in
}

// versionOf returns a moved version, or the current material for 0.
func versionOf(k *fsm.Key, version int32) (*fsm.Material, error) {
	if version == 0 {
		return current(k), nil
	}
	if m := k.MovedVersion(version); m != nil && m.Present() {
		return m, nil
	}
	return nil, fault.New(fault.ValidationException, "The key has no version %d.", version)
}

// openMoved decrypts a ciphertext of Vault inside the HSM.
func (s *Service) openMoved(ctx context.Context, c *Call, k *fsm.Key, ct *MovedCiphertext) (pt shape.Secret, m *fsm.Material, err error) {
	m = k.MovedVersion(ct.Version)
	if m == nil {
		return pt, nil, fault.InvalidCiphertext()
	}
	err = s.withKey(ctx, c.State, k, m, func(key hsm.Key) error {
		b, err := hsm.Open(ctx, key, ct.Context, ct.Sealed, ct.AssociatedData)
		if errors.Is(err, hsm.ErrInvalidInput) {
			return fault.InvalidCiphertext()
		}
		pt = shape.NewSecret(b)
		return hsmFault(err)
	})
	if err != nil || ct.Convert == nil {
		return pt, m, err
	}
	defer pt.Wipe()
	converted, err := ct.Convert(pt.Bytes())
	return shape.NewSecret(converted), m, err
}
