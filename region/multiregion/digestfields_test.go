package multiregion

import (
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/fieldtest"
)

func TestDigestsCoverEveryField(t *testing.T) {
	t.Parallel()
	type transfer struct {
		Parties Parties
		Bundle  Bundle
	}
	fieldtest.Covers(t, func(s *transfer) [32]byte { return Statement(&s.Parties, &s.Bundle) }, "Bundle.Signature")
	fieldtest.Covers(t, func(s *transfer) [32]byte {
		s.Bundle.Key = nil // the older form
		return Statement(&s.Parties, &s.Bundle)
	}, "Bundle.Signature", "Bundle.Key")

	type sessions struct {
		Parties Parties
		Items   []SessionItem
	}
	fieldtest.Covers(t, func(s *sessions) [32]byte { return SessionStatement(&s.Parties, s.Items) })

	type entry struct {
		Key     fsm.KeyRef
		Version fsm.SetVersion
		Gone    bool
	}
	fieldtest.Covers(t, func(e *entry) uint64 {
		_, sum := bucketOf(e.Key.Account, e.Key.ID, e.Version, e.Gone)
		return sum
	})
}
