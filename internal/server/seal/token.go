package seal

import (
	"bytes"
	"context"
	"crypto"
	"crypto/fips140"
	"crypto/rand"
	"crypto/rsa"
	_ "crypto/sha1" //nolint:gosec // OAEP does not depend on collision resistance, and some tokens have nothing else
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"time"
)

// DefaultKey is the label of the key that Trent generates if the configuration names none.
const DefaultKey = "trent-seal"

// Session is a login to a PKCS#11 token; *pkcs11.Session is one.
type Session interface {
	RSAKey(label string) (crypto.Decrypter, error)
	GenerateRSAKey(label string) error
	Close() error
}

// Token keeps the PIN encrypted with RSA-OAEP under a key of a PKCS#11 token. The token only decrypts.
type Token struct {
	Login func() (Session, error)
	// Key is the key's label; "" stands for DefaultKey.
	Key string
	// ReadOnly keeps DefaultKey from being generated.
	ReadOnly bool
	Timeout  time.Duration
}

type tokenRecord struct {
	// Key is the SHA-256 of the key's modulus.
	Key        []byte `json:"key"`
	SHA1       bool   `json:"sha1,omitempty"`
	Ciphertext []byte `json:"ciphertext"`
}

var errNoKeyYet = errors.New("the token has no key " + DefaultKey + " yet")

func (Token) keeps() string { return "pkcs11" }

func (t Token) create(ctx context.Context) ([]byte, record, error) {
	return t.session(ctx, func(s Session, label string) ([]byte, record, error) {
		key, err := s.RSAKey(label)
		if key == nil && err == nil && t.Key == "" {
			if t.ReadOnly {
				return nil, record{}, errNoKeyYet
			}
			if err := s.GenerateRSAKey(label); err != nil {
				return nil, record{}, fmt.Errorf("%w; make an RSA key with the vendor's tool and name it in the seal block", err)
			}
			key, err = s.RSAKey(label)
		}
		if err != nil {
			return nil, record{}, err
		}
		if key == nil {
			return nil, record{}, fmt.Errorf("the token has no private RSA key with the label %q", label)
		}
		return encryptFor(key)
	})
}

// encryptFor encrypts a new PIN with the best hash that the token proves to decrypt with.
func encryptFor(key crypto.Decrypter) ([]byte, record, error) {
	public, ok := key.Public().(*rsa.PublicKey)
	if !ok || public.N.BitLen() < 2048 {
		return nil, record{}, errors.New("the key has to be RSA with at least 2048 bits")
	}
	pin := randomPIN()
	var failures []error
	for _, h := range []crypto.Hash{crypto.SHA256, crypto.SHA1} {
		if h == crypto.SHA1 && fips140.Enforced() {
			break
		}
		ciphertext, err := rsa.EncryptOAEP(h.New(), rand.Reader, public, pin, nil)
		var back []byte
		if err == nil {
			back, err = key.Decrypt(nil, ciphertext, &rsa.OAEPOptions{Hash: h})
		}
		same := subtle.ConstantTimeCompare(back, pin) == 1
		if clear(back); err == nil && same {
			return pin, record{PKCS11: &tokenRecord{fingerprint(key), h == crypto.SHA1, ciphertext}}, nil
		}
		if err == nil {
			err = errors.New("wrong result")
		}
		failures = append(failures, fmt.Errorf("with %v: %w", h, err))
	}
	clear(pin)
	return nil, record{}, fmt.Errorf("the key does not decrypt with RSA-OAEP: %v", failures)
}

func (t Token) open(ctx context.Context, r record) ([]byte, error) {
	pin, _, err := t.session(ctx, func(s Session, label string) ([]byte, record, error) {
		key, err := s.RSAKey(label)
		switch {
		case err != nil:
			return nil, r, err
		case key == nil:
			return nil, r, fmt.Errorf("%w: the PKCS#11 token has no key %q", ErrLost, label)
		case !bytes.Equal(fingerprint(key), r.PKCS11.Key):
			return nil, r, fmt.Errorf("%w: key %q is not the one that sealed it", ErrLost, label)
		}
		opts := &rsa.OAEPOptions{Hash: crypto.SHA256}
		if r.PKCS11.SHA1 {
			opts.Hash = crypto.SHA1
		}
		pin, err := key.Decrypt(nil, r.PKCS11.Ciphertext, opts)
		return pin, r, err
	})
	return pin, err
}

// session logs in for one use. Nothing stays open: the token can be taken away once the node runs.
func (t Token) session(ctx context.Context, f func(s Session, label string) ([]byte, record, error)) ([]byte, record, error) {
	label := t.Key
	if label == "" {
		label = DefaultKey
	}
	pin, r, err := within(ctx, t.Timeout, func(context.Context) ([]byte, record, error) {
		s, err := t.Login()
		if err != nil {
			return nil, record{}, err
		}
		defer func() { _ = s.Close() }() // the result does not depend on it
		return f(s, label)
	})
	if err != nil {
		err = fmt.Errorf("seal \"pkcs11\": %w", err)
	}
	return pin, r, err
}

func fingerprint(key crypto.Decrypter) []byte {
	public, ok := key.Public().(*rsa.PublicKey)
	if !ok {
		return nil
	}
	sum := sha256.Sum256(public.N.Bytes())
	return sum[:]
}
