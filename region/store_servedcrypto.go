package region

import (
	"context"
	"crypto/subtle"
	"errors"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/keystate"
	"github.com/trentkms/trent/region/shape"
)

// errServedCheck reports a ciphertext that did not open right after it was made.
var errServedCheck = errors.New("a ciphertext for an external key store could not be decrypted again: the HSM or the memory of the node is damaged")

// ErrServedCiphertext reports a ciphertext that is not of the key, or not as it was made.
var ErrServedCiphertext = errors.New("the ciphertext or its associated data is not valid")

// ServedEncrypt encrypts for somebody else's external key store. With checked, the ciphertext is opened again before it is returned, and
// the integrity value is computed from the opened plaintext.
func (s *Service) ServedEncrypt(ctx context.Context, st *fsm.State, k *fsm.Key, aad, plaintext []byte, checked bool) (*xks.EncryptResponse, error) {
	m := current(k)
	h, err := header(k, m)
	if err != nil {
		return nil, err
	}
	r := new(xks.EncryptResponse)
	err = s.withKey(ctx, st, k, m, func(key hsm.Key) error {
		o, err := envelope.SealServed(ctx, key, h, aad, plaintext)
		if err != nil {
			return err
		}
		r.Ciphertext = xks.Ciphertext{Ciphertext: o.Ciphertext, Metadata: o.Metadata, IV: o.IV, Tag: o.Tag}
		return nil
	})
	if err != nil || !checked {
		return r, err
	}
	// The value is computed first and the check comes second, so that one of the two finds any damage in between.
	r.Integrity = xks.Integrity(aad, &r.Ciphertext)
	again, err := s.ServedDecrypt(ctx, st, k, aad, &r.Ciphertext)
	defer clear(again)
	if errors.Is(err, ErrServedCiphertext) || err == nil && subtle.ConstantTimeCompare(again, plaintext) != 1 {
		return nil, errServedCheck
	}
	return r, err
}

// ServedDecrypt opens what ServedEncrypt made, with any material of the key. The caller wipes the plaintext.
func (s *Service) ServedDecrypt(ctx context.Context, st *fsm.State, k *fsm.Key, aad []byte, ct *xks.Ciphertext) (plaintext []byte, err error) {
	err = ErrServedCiphertext
	for i := range k.Materials {
		m := &k.Materials[i]
		if !m.Present() || !envelope.ServedBy(ct.Metadata, m.ID) {
			continue
		}
		h, herr := header(k, m)
		if herr != nil {
			return nil, herr
		}
		err = s.withKey(ctx, st, k, m, func(key hsm.Key) (err error) {
			plaintext, err = envelope.OpenServed(ctx, key, h, aad, &envelope.Outer{IV: ct.IV, Metadata: ct.Metadata, Tag: ct.Tag, Ciphertext: ct.Ciphertext})
			return err
		})
		if errors.Is(err, envelope.ErrInvalid) { // another material may have the same first bytes
			err = ErrServedCiphertext
			continue
		}
		return plaintext, err
	}
	return nil, err
}

// ServedKey is the KMS key behind an external key id, nil if there is none (any more), and whether it is enabled now.
func (s *Service) ServedKey(st *fsm.State, row *fsm.ServedKey) (k *fsm.Key, enabled bool) {
	if row == nil || row.Removed {
		return nil, false
	}
	if k = st.Key(row.Account, row.KeyID); k == nil {
		return nil, false
	}
	return k, keystate.Compute(Facts(k, s.Now())) == shape.KeyStateEnabled
}

// ServedHealth checks that the node can encrypt and decrypt: it seals and opens something under the domain key, which no served key is.
func (s *Service) ServedHealth(ctx context.Context) error {
	st, err := s.View(ctx)
	if err != nil {
		return err
	}
	d := st.ActiveDomainKey()
	if d == nil {
		return errNoDomain
	}
	sealed, err := envelope.SealSecret(ctx, s.DomainPRF(d), []byte("health"), []byte("health"))
	if err != nil {
		return err
	}
	_, err = envelope.OpenSecret(ctx, s.DomainPRF(d), []byte("health"), sealed)
	return err
}
