package pkcs11

import (
	"crypto"
	"crypto/rsa"
	"errors"
	"fmt"
	"io"
	"math/big"

	"github.com/miekg/pkcs11"
)

// Session is a login to a token that need not be able to run a node: it can decrypt with RSA keys that
// are on the token. It is for one goroutine, and its calls take as long as the library does.
type Session struct {
	lib    *Library
	slot   uint
	handle pkcs11.SessionHandle
	token  pkcs11.TokenInfo
}

// Login loads the library and logs in to the token, with the same care for its PIN as Open.
func Login(cfg Config) (_ *Session, err error) {
	if cfg, err = cfg.withDefaults(); err != nil {
		return nil, err
	}
	s := new(Session)
	if s.lib, err = loadWith(cfg.Module, cfg.Parameters, cfg.Logger); err != nil {
		return nil, err
	}
	m := &Module{cfg: cfg, lib: s.lib, ck: s.lib.ck, log: cfg.Logger}
	if s.slot, s.token, err = m.findToken(); err == nil {
		s.handle, err = m.ck.OpenSession(s.slot, pkcs11.CKF_SERIAL_SESSION)
		err = failed("C_OpenSession", err)
	}
	if err != nil {
		return nil, errors.Join(err, s.lib.Close())
	}
	if err := m.login(s.handle, s.token); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close ends the session and the use of the library.
func (s *Session) Close() error {
	return errors.Join(failed("C_CloseSession", s.lib.ck.CloseSession(s.handle)), s.lib.Close())
}

// RSAKey returns the private RSA key with a label, nil if there is none. Its Decrypt takes
// *rsa.OAEPOptions with SHA-1 or SHA-256.
func (s *Session) RSAKey(label string) (crypto.Decrypter, error) {
	rsaKeys := attrs{}.with(pkcs11.CKA_KEY_TYPE, pkcs11.CKK_RSA)
	found, err := s.find(rsaKeys.with(pkcs11.CKA_CLASS, pkcs11.CKO_PRIVATE_KEY).with(pkcs11.CKA_LABEL, label))
	if err != nil || len(found) == 0 {
		return nil, err
	}
	if len(found) > 1 {
		return nil, fmt.Errorf("pkcs11: several private RSA keys have the label %q: give one a label of its own", label)
	}
	k := &sessionKey{s: s, handle: found[0], public: s.public(found[0])}
	if k.public == nil { // PKCS #11 lets a private key lack the public exponent
		if id, err := s.lib.ck.GetAttributeValue(s.handle, k.handle, attrs{}.with(pkcs11.CKA_ID, nil)); err == nil {
			if found, _ = s.find(rsaKeys.with(pkcs11.CKA_CLASS, pkcs11.CKO_PUBLIC_KEY).with(pkcs11.CKA_ID, id[0].Value)); len(found) == 1 {
				k.public = s.public(found[0])
			}
		}
	}
	if k.public == nil {
		return nil, fmt.Errorf("pkcs11: the token does not show the public half of key %q", label)
	}
	return k, nil
}

// GenerateRSAKey makes a key pair on the token that decrypts and never leaves it: of 3072 bits, or
// 2048 where the token has nothing longer.
func (s *Session) GenerateRSAKey(label string) error {
	writing, err := s.lib.ck.OpenSession(s.slot, pkcs11.CKF_SERIAL_SESSION|pkcs11.CKF_RW_SESSION)
	if err != nil {
		return failed("C_OpenSession", err)
	}
	if _, _, err = s.generateRSA(writing, label, true, 3072); err != nil {
		_, _, err = s.generateRSA(writing, label, true, 2048)
	}
	return errors.Join(err, failed("C_CloseSession", s.lib.ck.CloseSession(writing)))
}

func (s *Session) generateRSA(in pkcs11.SessionHandle, label string, onToken bool, bits int) (public, private pkcs11.ObjectHandle, err error) {
	both := attrs{}.with(pkcs11.CKA_TOKEN, onToken).with(pkcs11.CKA_LABEL, label).with(pkcs11.CKA_ID, randomBytes(pairIDSize))
	err = confirmed(func() error {
		public, private, err = s.lib.ck.GenerateKeyPair(in, mech(pkcs11.CKM_RSA_PKCS_KEY_PAIR_GEN, nil),
			both.with(pkcs11.CKA_ENCRYPT, true).with(pkcs11.CKA_MODULUS_BITS, bits).with(pkcs11.CKA_PUBLIC_EXPONENT, []byte{1, 0, 1}),
			both.flags(true, pkcs11.CKA_PRIVATE, pkcs11.CKA_SENSITIVE, pkcs11.CKA_DECRYPT).flags(false, pkcs11.CKA_EXTRACTABLE))
		return err
	})
	return public, private, failed("C_GenerateKeyPair", err)
}

// find returns up to two objects.
func (s *Session) find(template attrs) ([]pkcs11.ObjectHandle, error) {
	if err := s.lib.ck.FindObjectsInit(s.handle, template); err != nil {
		return nil, failed("C_FindObjectsInit", err)
	}
	found, _, err := s.lib.ck.FindObjects(s.handle, 2)
	return found, failed("C_FindObjects", errors.Join(err, s.lib.ck.FindObjectsFinal(s.handle)))
}

// public returns nil if the object does not show a public key.
func (s *Session) public(o pkcs11.ObjectHandle) *rsa.PublicKey {
	var a []*pkcs11.Attribute
	err := confirmed(func() (err error) {
		a, err = s.lib.ck.GetAttributeValue(s.handle, o, attrs{}.with(pkcs11.CKA_MODULUS, nil).with(pkcs11.CKA_PUBLIC_EXPONENT, nil))
		return err
	})
	if err != nil {
		return nil
	}
	n, e := new(big.Int).SetBytes(a[0].Value), new(big.Int).SetBytes(a[1].Value)
	if n.Sign() == 0 || e.Sign() == 0 || e.BitLen() > 31 {
		return nil
	}
	return &rsa.PublicKey{N: n, E: int(e.Int64())}
}

type sessionKey struct {
	s      *Session
	handle pkcs11.ObjectHandle
	public *rsa.PublicKey
}

func (k *sessionKey) Public() crypto.PublicKey { return k.public }

func (k *sessionKey) Decrypt(_ io.Reader, ciphertext []byte, opts crypto.DecrypterOpts) ([]byte, error) {
	o, ok := opts.(*rsa.OAEPOptions)
	if !ok || o.Hash != crypto.SHA1 && o.Hash != crypto.SHA256 {
		return nil, unsupported("only RSAES-OAEP with SHA-1 or SHA-256")
	}
	h := oaepSHA256
	if o.Hash == crypto.SHA1 {
		h = oaepSHA1
	}
	// Callers take a failure for the lack of the hash, and a new seal then uses SHA-1 for good.
	var plaintext []byte
	err := confirmed(func() error {
		err := k.s.lib.ck.DecryptInit(k.s.handle, h.mechanism(), k.handle)
		if err != nil {
			return failed("C_DecryptInit", err)
		}
		plaintext, err = k.s.lib.ck.Decrypt(k.s.handle, ciphertext)
		return failed("C_Decrypt", err)
	})
	return plaintext, err
}
