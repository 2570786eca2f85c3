package accesscmd

import (
	"testing"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/service/access"
)

func TestUnknownIndirectAccessFails(t *testing.T) {
	var f findings
	f.sawAccess(&access.PrincipalAccess{Indirect: []access.Path{{Verdict: access.Verdict{Answer: "Yes"}}}})
	if err := f.err(); err != nil {
		t.Errorf("after a known indirect verdict: %v, want no error", err)
	}
	f.sawAccess(&access.PrincipalAccess{Indirect: []access.Path{{Verdict: access.Verdict{Answer: "Unknown"}}}})
	if err := f.err(); err == nil || exit.Code(err) != exit.CodeFailed {
		t.Errorf("after an unknown indirect verdict: %v, want exit code 1", err)
	}
}
