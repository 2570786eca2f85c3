package soft

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/fips140"
	"crypto/hkdf"
	"crypto/rsa"
	"crypto/sha256"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/trentkms/trent/hsm"
)

// aeadKey opens the ciphertexts of another key service.
type aeadKey struct{ secret []byte }

func newAEADKey(t hsm.KeyType, secret []byte) (primitive, error) {
	if len(secret) != t.SecretSize() {
		return nil, fmt.Errorf("%v key of %d bytes", t, len(secret))
	}
	return &aeadKey{bytes.Clone(secret)}, nil
}

func (k *aeadKey) wipe() { clear(k.secret) }

// Open implements hsm.Opener.
func (k *key) Open(ctx context.Context, info, ciphertext, associatedData []byte) ([]byte, error) {
	use := hsm.UseOpen
	if k.use == hsm.UseOpenDerived {
		use = k.use
	}
	alg, open := hsm.AESGCM, openGCM
	if k.typ == hsm.ChaCha20 {
		alg, open = hsm.ChaCha20Poly1305, openChaCha
	}
	p, err := k.begin(ctx, use, alg)
	if err != nil {
		return nil, err
	}
	defer k.mu.RUnlock()
	if len(ciphertext) < hsm.OpenNonceSize+hsm.OpenTagSize {
		return nil, errDecrypt
	}
	secret := p.(*aeadKey).secret
	if use == hsm.UseOpenDerived {
		secret, err = hkdf.Key(sha256.New, secret, nil, string(info), len(secret))
		if err != nil {
			return nil, err
		}
		defer clear(secret)
	}
	return open(secret, ciphertext, associatedData)
}

func openGCM(secret, ciphertext, associatedData []byte) ([]byte, error) {
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCMWithRandomNonce(block) // it reads the nonce from the ciphertext
	if err != nil {
		return nil, err
	}
	return authentic(aead.Open(nil, nil, ciphertext, associatedData))
}

func openChaCha(secret, ciphertext, associatedData []byte) ([]byte, error) {
	aead, err := chacha20poly1305.New(secret)
	if err != nil {
		return nil, err
	}
	return authentic(aead.Open(nil, ciphertext[:hsm.OpenNonceSize], ciphertext[hsm.OpenNonceSize:], associatedData))
}

func authentic(plaintext []byte, err error) ([]byte, error) {
	if err != nil {
		return nil, errDecrypt
	}
	return plaintext, nil
}

// VerifyPSS implements hsm.PSSVerifier.
func (k *key) VerifyPSS(ctx context.Context, alg hsm.Algorithm, digest, sig []byte, saltLength int) (bool, error) {
	p, err := k.begin(ctx, hsm.UseSign, alg)
	if err != nil {
		return false, err
	}
	defer k.mu.RUnlock()
	if err := checkInput(alg, digest); err != nil {
		return false, err
	}
	pair, isRSA := p.(*rsaKey)
	h, pss := rsaScheme(alg)
	if !isRSA || !pss || fips140.Enforced() && saltLength > h.Size() {
		return false, unsupported("%v with a salt of %d bytes (FIPS mode %q)", alg, saltLength, k.m.info.FIPS)
	}
	// To crypto/rsa a length of 0 means any length, so a valid signature with a salt passes for one
	// without.
	return rsa.VerifyPSS(&pair.priv.PublicKey, h, digest, sig, &rsa.PSSOptions{SaltLength: saltLength}) == nil, nil
}
