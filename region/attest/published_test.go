package attest_test

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/attest"
	"github.com/trentkms/trent/region/attest/attesttest"
)

// TestDocumentsAsAWSWritesThem: the test authority's documents have the form of a real one, and are accepted.
func TestDocumentsAsAWSWritesThem(t *testing.T) {
	// The beginning of a real enclave's document from the tests of github.com/base/nitro-validator, without
	// the payload's length and the values of module_id and timestamp.
	const header, module, between = "8444a1013822a059", "bf696d6f64756c655f69647827", "66646967657374665348413338346974696d657374616d701b"
	authority := testutil.Must(attesttest.NewAuthority())(t)
	roots := testutil.Must(attest.ParseRoots(authority.PEM))(t)
	key := testutil.Must(rsa.GenerateKey(rand.Reader, 2048))(t)
	id := "i-0368fa67e156d6d23-enc019b8596b1a9dad6"
	registers := map[int][]byte{}
	for n := range 16 {
		registers[n] = make([]byte, 48)
	}
	for _, member := range []string{"pcrs", "nitrotpm_pcrs"} {
		document := testutil.Must(authority.Document(&key.PublicKey, nil, func(p attesttest.Payload) {
			delete(p, "pcrs")
			p["module_id"], p[member] = id, registers
		}))(t)
		text, want := hex.EncodeToString(document), module+hex.EncodeToString([]byte(id))+between
		if !strings.HasPrefix(text, header) || !strings.HasPrefix(text[len(header)+4:], want) {
			t.Errorf("%s: the document begins with %.200s, want %s….%s", member, text, header, want)
		}
		if d, err := roots.Verify(document, time.Now()); err != nil || d.ModuleID != id || d.TPM != (member != "pcrs") {
			t.Errorf("%s: Verify = %+v, %v, want the document", member, d, err)
		}
	}
}
