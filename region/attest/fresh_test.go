package attest_test

import (
	"bytes"
	"crypto/rsa"
	"crypto/sha256"
	"testing"
	"time"

	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/region/attest"
	"github.com/trentkms/trent/region/attest/attesttest"
)

// TestSealKeysAreFresh looks inside the envelopes: OAEP makes them differ even if their key does not.
func TestSealKeysAreFresh(t *testing.T) {
	a := must[*attesttest.Authority](t)(attesttest.NewAuthority())
	pair := must[*rsa.PrivateKey](t)(publishedrsa.Generate(2048))
	roots := must[*attest.Roots](t)(attest.ParseRoots(a.PEM))
	d := must[*attest.Document](t)(roots.Verify(must[[]byte](t)(a.Document(&pair.PublicKey, map[int][]byte{0: image}, nil)), time.Now()))
	key := func() []byte {
		_, block, found := bytes.Cut(must[[]byte](t)(d.Seal([]byte("text"))), []byte{0x04, 0x82, 1, 0}) // an OCTET STRING of 256 bytes
		if !found {
			t.Fatal("Seal returned no encrypted key")
		}
		return must[[]byte](t)(rsa.DecryptOAEP(sha256.New(), nil, pair, block[:256], nil))
	}
	if bytes.Equal(key(), key()) {
		t.Error("Seal used one AES key twice, want a new one")
	}
}
