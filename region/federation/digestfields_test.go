package federation

import (
	"encoding/json"
	"testing"

	"github.com/trentkms/trent/internal/testing/fieldtest"
)

func TestSignaturesCoverEveryField(t *testing.T) {
	t.Parallel()
	type meeting struct {
		Part                 byte
		From, To             string
		Description, Binding []byte
	}
	fieldtest.Covers(t, func(m *meeting) []byte { return meetingStatement(m.Part, m.From, m.To, m.Description, m.Binding) })
	fieldtest.Covers(t, func(d *description) []byte {
		signed, _ := json.Marshal(d) // as Regions signs it
		return signed
	})
}
