package attest_test

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/attest"
	"github.com/trentkms/trent/region/attest/attesttest"
)

// TestBounds: each part of a document may be as large as documented, and no larger.
func TestBounds(t *testing.T) {
	a := testutil.Must(attesttest.NewAuthority())(t)
	roots := testutil.Must(attest.ParseRoots(a.PEM))(t)
	key := testutil.Must(publishedrsa.Generate(2048))(t)
	now := time.Now().Truncate(time.Millisecond)
	set := func(member string, value any) func(attesttest.Payload) {
		return func(p attesttest.Payload) { p[member] = value }
	}
	// bits is a public key whose modulus has that many bits.
	bits := func(n uint) []byte {
		modulus := new(big.Int).SetBit(key.N, int(n)-1, 1)
		if n < 2048 {
			modulus = new(big.Int).Rsh(key.N, 2048-n)
		}
		return testutil.Must(x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: modulus.SetBit(modulus, 0, 1), E: key.E}))(t)
	}
	chain := func(n int) func(attesttest.Payload) {
		return func(p attesttest.Payload) {
			all := p["cabundle"].([][]byte)
			for len(all) < n {
				all = append(all, all[0])
			}
			p["cabundle"] = all
		}
	}
	tpm := func(register int) func(attesttest.Payload) {
		return func(p attesttest.Payload) {
			delete(p, "pcrs")
			p["nitrotpm_pcrs"] = map[int][]byte{register: image}
		}
	}
	for _, c := range []struct {
		name     string
		in, over func(attesttest.Payload)
		want     string // the error beyond the bound
	}{
		{"the module's name", set("module_id", strings.Repeat("m", 1024)), set("module_id", strings.Repeat("m", 1025)), "module_id"},
		{"the user data", set("user_data", make([]byte, 1024)), set("user_data", make([]byte, 1025)), "too long"},
		{"the nonce", set("nonce", make([]byte, 1024)), set("nonce", make([]byte, 1025)), "too long"},
		{"the public key", set("public_key", bits(4096)), set("public_key", make([]byte, 1025)), "too long"},
		{"the bits of a long key", set("public_key", bits(4096)), set("public_key", bits(4097)), "no RSA key"},
		{"the bits of a short key", set("public_key", bits(2048)), set("public_key", bits(2047)), "no RSA key"},
		{"the key in PKCS #1", set("public_key", x509.MarshalPKCS1PublicKey(&key.PublicKey)), set("public_key", []byte{}), "no public_key"},
		{"the chain", chain(16), chain(17), "chain"},
		{"a certificate of the chain", nil, set("cabundle", [][]byte{make([]byte, 4097)}), "too long"},
		{"the certificate", nil, set("certificate", make([]byte, 4097)), "no certificate"},
		{"no certificate", nil, set("certificate", []byte{}), "no certificate"},
		{"the past", set("timestamp", now.Add(-5*time.Minute).UnixMilli()), set("timestamp", now.Add(-5*time.Minute).UnixMilli()-1), "not made within"},
		{"the future", set("timestamp", now.Add(5*time.Minute).UnixMilli()), set("timestamp", now.Add(5*time.Minute).UnixMilli()+1), "not made within"},
		{"the last register", set("pcrs", map[int][]byte{31: image}), set("pcrs", map[int][]byte{32: image}), "impossible"},
		{"the first register", set("pcrs", map[int][]byte{0: image}), set("pcrs", map[int][]byte{-1: image}), "impossible"},
		{"a TPM's last register", tpm(23), tpm(24), "impossible"},
		{"registers of SHA-256", set("pcrs", map[int][]byte{0: make([]byte, 32)}), set("pcrs", map[int][]byte{0: make([]byte, 33)}), "impossible"},
		{"registers of SHA-512", set("pcrs", map[int][]byte{0: make([]byte, 64)}), set("pcrs", map[int][]byte{0: make([]byte, 65)}), "impossible"},
	} {
		if _, err := roots.Verify(testutil.Must(a.Document(&key.PublicKey, map[int][]byte{0: image}, c.in))(t), now); err != nil {
			t.Errorf("%s at the bound: %v", c.name, err)
		}
		if _, err := roots.Verify(testutil.Must(a.Document(&key.PublicKey, map[int][]byte{0: image}, c.over))(t), now); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s beyond the bound: %v, want %q", c.name, err, c.want)
		}
	}
}

// TestRootsAreAuthorities: a file of roots is believed as a whole or not at all.
func TestRootsAreAuthorities(t *testing.T) {
	a := testutil.Must(attesttest.NewAuthority())(t)
	key := testutil.Must(publishedrsa.Generate(2048))(t)
	self := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der := testutil.Must(x509.CreateCertificate(rand.Reader, self, self, &key.PublicKey, key))(t)
	for name, c := range map[string]struct{ more, want string }{
		"a server's certificate": {"CERTIFICATE", "not that of an authority"}, "a key": {"PRIVATE KEY", "PRIVATE KEY"}, "a damaged one": {"CERTIFICATE", "certificate 2"},
	} {
		b := der
		if name == "a damaged one" {
			b = der[:len(der)-1]
		}
		if r, err := attest.ParseRoots(append(bytes.Clone(a.PEM), pem.EncodeToMemory(&pem.Block{Type: c.more, Bytes: b})...)); err == nil || !strings.Contains(err.Error(), c.want) || r != nil {
			t.Errorf("%s behind a root: %v, want %q", name, err, c.want)
		}
	}
}

// TestUnreadableParts: a part of the largest size is still read, and a signature of another length is none.
func TestUnreadableParts(t *testing.T) {
	a := testutil.Must(attesttest.NewAuthority())(t)
	roots := testutil.Must(attest.ParseRoots(a.PEM))(t)
	key := testutil.Must(publishedrsa.Generate(2048))(t)
	with := func(member string, value any) []byte {
		return testutil.Must(a.Document(&key.PublicKey, map[int][]byte{0: image}, func(p attesttest.Payload) { p[member] = value }))(t)
	}
	padded := with("nonce", nil)
	padded[len(padded)-97]++ // the signature's length: its second number gets a leading zero
	for want, document := range map[string][]byte{
		"its certificate cannot be read": with("certificate", make([]byte, 4096)),
		"chain cannot be read":           with("cabundle", [][]byte{make([]byte, 4096)}),
		"no RSA key":                     with("public_key", make([]byte, 1024)),
		"signature is not":               slices.Insert(padded, len(padded)-48, 0),
	} {
		if _, err := roots.Verify(document, time.Now()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
