package sigv4

import (
	"testing"

	"github.com/trentkms/trent/internal/testing/fieldtest"
)

func TestScopeIsCovered(t *testing.T) {
	t.Parallel()
	type signed struct {
		Time  string
		Scope Scope
		Hash  []byte
	}
	// The access key id chooses the secret, and is not signed.
	fieldtest.Covers(t, func(s *signed) []byte { return appendStringToSign(nil, s.Time, s.Scope, s.Hash) }, "Scope.AccessKeyID")

	type wanted struct {
		Scope   Scope
		Version int
	}
	// Whatever differs is a miss. Keys are told apart by the order in which they were first seen.
	cache, seen := NewKeyCache[int](1<<12), map[*SigningKey]int{}
	fieldtest.Covers(t, func(w *wanted) int {
		key, err := cache.Get(w.Scope, w.Version, func() ([]byte, error) { return []byte("a secret of enough characters"), nil })
		if err != nil {
			t.Fatal(err)
		}
		if seen[key] == 0 {
			seen[key] = len(seen) + 1
		}
		return seen[key]
	})
}
