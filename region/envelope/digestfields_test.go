package envelope

import (
	"testing"

	"github.com/trentkms/trent/internal/testing/fieldtest"
	"github.com/trentkms/trent/region/shape"
)

func TestAssociatedDataCoverEveryField(t *testing.T) {
	t.Parallel()
	type message struct {
		Identity [identitySize - len(magic)]byte
		Context  []shape.Pair
	}
	for name, aad := range map[string]func(Header, shape.EncryptionContext) ([]byte, error){
		"own HSM":            func(h Header, ec shape.EncryptionContext) ([]byte, error) { return appendAAD(nil, h.raw[:], ec) },
		"external key store": OuterAAD,
		"HSM cluster":        ClusterAAD,
	} {
		t.Run(name, func(t *testing.T) {
			fieldtest.Covers(t, func(m *message) []byte {
				var h Header
				copy(h.raw[len(magic):], m.Identity[:])
				ec, err := shape.NewEncryptionContext(m.Context)
				if err != nil {
					t.Fatal(err)
				}
				b, err := aad(h, ec)
				if err != nil {
					t.Fatal(err)
				}
				return b
			})
		})
	}
	type two struct{ First, Second []byte }
	fieldtest.Covers(t, func(s *two) []byte { return servedAAD(s.First, s.Second) })
	fieldtest.Covers(t, func(s *two) []byte { return secretAAD(s.First, s.Second) })
}
