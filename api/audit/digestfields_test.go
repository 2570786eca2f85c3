package audit

import (
	"testing"

	"github.com/trentkms/trent/internal/testing/fieldtest"
)

func TestDigestsCoverEveryField(t *testing.T) {
	t.Parallel()
	fieldtest.Covers(t, (*Head).Digest, "KeyID", "Signature")
	fieldtest.Covers(t, func(s *struct{ Seeds []string }) string { return EventID(s.Seeds...) })
}
