package attest_test

import (
	"bytes"
	"crypto/rsa"
	"crypto/sha256"
	"testing"
	"time"

	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/attest"
	"github.com/trentkms/trent/region/attest/attesttest"
)

// TestSealKeysAreFresh looks inside the envelopes: OAEP makes them differ even if their key does not.
func TestSealKeysAreFresh(t *testing.T) {
	a := testutil.Must(attesttest.NewAuthority())(t)
	pair := testutil.Must(publishedrsa.Generate(2048))(t)
	roots := testutil.Must(attest.ParseRoots(a.PEM))(t)
	d := testutil.Must(roots.Verify(testutil.Must(a.Document(&pair.PublicKey, map[int][]byte{0: image}, nil))(t), time.Now()))(t)
	key := func() []byte {
		_, block, found := bytes.Cut(testutil.Must(d.Seal([]byte("text")))(t), []byte{0x04, 0x82, 1, 0}) // an OCTET STRING of 256 bytes
		if !found {
			t.Fatal("Seal returned no encrypted key")
		}
		return testutil.Must(rsa.DecryptOAEP(sha256.New(), nil, pair, block[:256], nil))(t)
	}
	if bytes.Equal(key(), key()) {
		t.Error("Seal used one AES key twice, want a new one")
	}
}
