package cloudtrail

import (
	"testing"

	"github.com/trentkms/trent/internal/testing/fieldtest"
)

func TestTokenCoversEveryParameter(t *testing.T) {
	t.Parallel()
	type lookup struct {
		Account string
		In      LookupEventsInput
	}
	fieldtest.Covers(t, func(l *lookup) string { return l.In.question(l.Account) }, "In.MaxResults", "In.NextToken")
}
