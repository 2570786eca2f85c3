package region

import (
	"context"
	"crypto/sha256"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/fieldtest"
	"github.com/trentkms/trent/region/multiregion"
)

func TestDigestsCoverEveryField(t *testing.T) {
	t.Parallel()
	fieldtest.Covers(t, (*pageScope).digest)
	fieldtest.Covers(t, (*importToken).binding, "Public", "Blob") // the HSM authenticates those with the binding

	type material struct{ Account, Key, Spec, Usage, Origin, ID string }
	fieldtest.Covers(t, func(m *material) []byte {
		return binding(&fsm.Key{Account: m.Account, ID: m.Key, Spec: m.Spec, Usage: m.Usage, Origin: m.Origin}, []byte(m.ID))
	})

	type identities struct {
		Parties multiregion.Parties
		Told    []byte
	}
	fieldtest.Covers(t, func(s *identities) []byte { return identityStatement(&s.Parties, s.Told) })

	type three struct{ A, B, C string }
	fieldtest.Covers(t, func(s *three) string { return managedKeyID(s.A, s.B, s.C) })
	fieldtest.Covers(t, func(s *struct{ Version uint32 }) []byte { return AuthorityBinding(s.Version) })
	for name, f := range map[string]func(a, b string) []byte{
		"accessKeyBinding": accessKeyBinding, "keyStoreBinding": keyStoreBinding, "servedBinding": servedBinding,
		"sessionBinding": sessionBinding, "transferBinding": transferBinding,
		"sessionKeyBinding": func(a, b string) []byte { return sessionKeyBinding(a, []byte(b)) },
		"regionDigest":      func(a, b string) []byte { return regionDigest(a, []byte(b)) },
		"tokenMessage":      func(a, b string) []byte { return tokenMessage(a, []byte(b)) },
	} {
		t.Run(name, func(t *testing.T) {
			fieldtest.Covers(t, func(s *struct{ First, Second string }) []byte { return f(s.First, s.Second) })
		})
	}
}

// A cache that leaves a field out of its key answers with what it has kept for other input.
func TestCacheKeysCoverEveryField(t *testing.T) {
	t.Parallel()
	fieldtest.Covers(t, func(s *struct{ Key, Material string }) any { return cacheID(s.Key, []byte(s.Material)) })

	s := &Service{}
	s.tokenKeys.most = 100
	fieldtest.Covers(t, func(in *struct{ From, Label, Input string }) [sha256.Size]byte {
		key, err := s.remembering(in.From, func(context.Context, string, []byte) ([sha256.Size]byte, error) {
			return sha256.Sum256([]byte(in.From + in.Label + in.Input)), nil
		})(t.Context(), in.Label, []byte(in.Input))
		if err != nil {
			t.Fatal(err)
		}
		return key
	})
}
