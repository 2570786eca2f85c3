package hsmtest

import (
	"crypto"
	"crypto/aes"
	"crypto/cipher"
	"crypto/fips140"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/pkcs8"
)

// sealOutside encrypts as another key service does.
func (s *suite) sealOutside(t hsm.KeyType, u hsm.Usage, secret, info, plaintext, associatedData []byte) []byte {
	s.Helper()
	if u == hsm.UseOpenDerived {
		derived, err := hkdf.Key(sha256.New, secret, nil, string(info), len(secret))
		s.must(err)
		secret = derived
	}
	if t == hsm.ChaCha20 {
		aead, err := chacha20poly1305.New(secret)
		s.must(err)
		nonce := random(hsm.OpenNonceSize)
		return aead.Seal(nonce, nonce, plaintext, associatedData)
	}
	block, err := aes.NewCipher(secret)
	s.must(err)
	aead, err := cipher.NewGCMWithRandomNonce(block)
	s.must(err)
	return aead.Seal(nil, nil, plaintext, associatedData) //nolint:gosec // the cipher draws the nonce
}

// testOpen opens ciphertexts that were made outside, and refuses each change of them.
func testOpen(s *suite) {
	id := s.newDomain()
	d := s.domainKeys(id)
	for _, u := range []hsm.Usage{hsm.UseOpen, hsm.UseOpenDerived} {
		for _, t := range s.types(u) {
			s.sub(t.String()+"/"+u.String(), func(s *suite) {
				secret, info := random(t.SecretSize()), []byte("info")
				k := s.load(s.forge(id, d, t, u, secret, nil))
				for _, n := range []int{0, 1, 32, 70000} {
					plaintext, data := random(n), random(n%7)
					sealed := s.sealOutside(t, u, secret, info, plaintext, data)
					wrong := map[string][3][]byte{
						"another nonce": {info, flipped(sealed, 0), data}, "another tag": {info, flipped(sealed, len(sealed)-1), data},
						"other associated data": {info, sealed, random(3)}, "no tag": {info, sealed[:27], data}, "nothing": {info},
					}
					if u == hsm.UseOpenDerived {
						wrong["another info"] = [3][]byte{nil, sealed, data}
					}
					for name, in := range wrong {
						_, err := hsm.Open(s.Context(), k, in[0], in[1], in[2])
						s.wantErr(fmt.Sprintf("Open of %d bytes with %s", n, name), err, hsm.ErrInvalidInput)
					}
					got, err := hsm.Open(s.Context(), k, info, sealed, data)
					s.must(err)
					s.wantBytes("Open", got, plaintext)
				}
			})
		}
	}
}

// testVerifyPSS verifies signatures with the shortest, an odd and the longest salt.
func testVerifyPSS(s *suite) {
	if !s.caps.CanUse(hsm.RSA2048, hsm.UseSign, hsm.RSAPSSSHA256) {
		s.Skip("the module claims no RSASSA-PSS")
	}
	private, err := publishedrsa.Generate(2048)
	s.must(err)
	pair, err := pkcs8.FromRSA(hsm.RSA2048, private)
	s.must(err)
	public, err := pair.PublicDER()
	s.must(err)
	id := s.newDomain()
	k, digest := s.load(s.forge(id, s.domainKeys(id), hsm.RSA2048, hsm.UseSign, pair.DER(), public)), random(32)
	for _, salt := range []int{1, 20, 222} {
		if salt > len(digest) && fips140.Enforced() {
			continue // this process cannot make the signature
		}
		sig, err := rsa.SignPSS(rand.Reader, private, crypto.SHA256, digest, &rsa.PSSOptions{SaltLength: salt})
		s.must(err)
		for want, in := range map[bool][]byte{true: digest, false: flipped(digest, 0)} {
			got, err := hsm.VerifyPSS(s.Context(), k, hsm.RSAPSSSHA256, in, sig, salt)
			if got != want || err != nil {
				s.Errorf("VerifyPSS(salt of %d bytes) = %t, %v; want %t", salt, got, err, want)
			}
		}
	}
	_, err = hsm.VerifyPSS(s.Context(), k, hsm.RSAPKCS1SHA256, digest, random(256), 20)
	s.wantErr("VerifyPSS with PKCS #1 v1.5", err, hsm.ErrUnsupported)
}
