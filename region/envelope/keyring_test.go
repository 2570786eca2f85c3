package envelope_test

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/envelope"
)

type keyringMaterial []byte

func (m keyringMaterial) DeriveKey(_ context.Context, fixed []byte, out *[32]byte) error {
	mac := hmac.New(sha256.New, m)
	mac.Write(append([]byte{0, 0, 0, 1}, fixed...))
	mac.Sum(out[:0])
	return nil
}

// TestValueVector opens the manual's vector, which Python's cryptography package has made from the
// manual's text, and nothing that differs from it.
func TestValueVector(t *testing.T) {
	page := testutil.Must(os.ReadFile("../../docs/reference/cryptography.md"))(t)
	parts := regexp.MustCompile(`material +(\w{64})\s+value +(\w+)\s+stored ([0-9a-f\s]+)`).FindSubmatch(page)
	part := func(i int) []byte {
		return testutil.Must(hex.DecodeString(strings.Join(strings.Fields(string(parts[i])), "")))(t)
	}
	kdf, value, stored := keyringMaterial(part(1)), part(2), part(3)
	h := testutil.Must(envelope.NewHeader("111122223333", "1234abcd-12ab-34cd-56ef-1234567890ab", bytes.Repeat([]byte{0xaa}, 32)))(t)
	for _, sealed := range [][]byte{stored, testutil.Must(envelope.SealValue(t.Context(), kdf, h, "db/1", 2, value))(t)} {
		if got, err := envelope.OpenValue(t.Context(), kdf, h, "db/1", 2, sealed); err != nil || !bytes.Equal(got, value) {
			t.Errorf("OpenValue = %q, %v, want %q", got, err, value)
		}
	}
	refused := func(what string, h envelope.Header, id string, version int64, sealed []byte) {
		if _, err := envelope.OpenValue(t.Context(), kdf, h, id, version, sealed); !errors.Is(err, envelope.ErrInvalid) {
			t.Errorf("OpenValue with %s = %v, want ErrInvalid", what, err)
		}
	}
	refused("another ID", h, "db/2", 2, stored)
	refused("another version", h, "db/1", 1, stored)
	refused("another keyring", testutil.Must(envelope.NewHeader("444455556666", h.KeyID(), h.MaterialID()))(t), "db/1", 2, stored)
	for i := range stored {
		changed := bytes.Clone(stored)
		changed[i] ^= 1
		refused("a changed bit", h, "db/1", 2, changed)
		refused("the end cut off", h, "db/1", 2, stored[:i])
	}
}
