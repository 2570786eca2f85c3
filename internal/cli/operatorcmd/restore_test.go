package operatorcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/cli/clitest"
)

// TestRestoreListsOperatorsRevocations: a guard rail that was set after the snapshot is listed. Without an audit log the
// report claims no numbers.
func TestRestoreListsOperatorsRevocations(t *testing.T) {
	s := clitest.Serve(t, Command)
	ann, secret := s.Operator("ann")
	dir := t.TempDir()
	file, conf, rail := filepath.Join(dir, "s"), filepath.Join(dir, "node.hcl"), filepath.Join(dir, "rail.json")
	if err := os.WriteFile(rail, []byte(`{"Version":"2012-10-17","Statement":[{"Effect":"Deny","Action":"kms:DisableKey","Resource":"*"}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(args ...string) string {
		t.Helper()
		out, err := s.Trent(ann, secret, append([]string{"operator"}, args...)...)
		if err != nil {
			t.Fatalf("%v = %v: %s", args, err, out)
		}
		return out
	}
	run("snapshot", "save", file)
	run("guardrail", "put", s.File.Account, "keys-stay", rail)
	s.Stop()
	writeNodeConfig(t, conf, s.File)
	restore := []string{"snapshot", "restore", file, "--replace", "--dry-run", "--config", conf}
	if out := run(append(restore, "--audit-trail", s.File.Audit.Dir)...); !strings.Contains(out, "PutGuardrail") ||
		!strings.Contains(out, "1 change since then undone") || strings.Contains(out, "unknown") {
		t.Errorf("restore with the audit log says\n%s\nwant PutGuardrail as the one change to do again", out)
	}
	if out := run(restore...); strings.Count(out, "an unknown number of") != 3 || strings.Contains(out, "\n0 ") {
		t.Errorf("restore without an audit log says\n%s\nwant three unknown numbers", out)
	}
}
