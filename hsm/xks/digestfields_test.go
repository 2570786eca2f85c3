package xks

import (
	"testing"

	"github.com/trentkms/trent/internal/testing/fieldtest"
)

func TestIntegrityCoversEveryField(t *testing.T) {
	t.Parallel()
	type message struct {
		AAD        []byte
		Ciphertext Ciphertext
	}
	fieldtest.Covers(t, func(m *message) []byte { return Integrity(m.AAD, &m.Ciphertext) })
}
