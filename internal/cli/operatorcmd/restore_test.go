package operatorcmd

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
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
	if out := run(append(restore, "--audit-log", s.File.Audit.Dir)...); !strings.Contains(out, "PutGuardrail") ||
		!strings.Contains(out, "1 change since then undone") || strings.Contains(out, "unknown") ||
		!strings.Contains(out, "the audit logs end at 20") {
		t.Errorf("restore with the audit log says\n%s\nwant PutGuardrail as the one change to do again, and where the log ends", out)
	}
	if out := run(restore...); strings.Count(out, "an unknown number of") != 4 || strings.Contains(out, "\n0 ") {
		t.Errorf("restore without an audit log says\n%s\nwant four unknown numbers", out)
	}
}

// On a new machine, each message names what is at fault.
func TestRestoreNamesWhatIsWrong(t *testing.T) {
	if testing.Short() {
		t.Skip("generates a recovery key")
	}
	s := clitest.Serve(t, Command)
	ann, secret := s.Operator("ann")
	dir, target, fresh := t.TempDir(), t.TempDir(), nodetest.Config(t)
	file, conf := filepath.Join(target, "a.snapshot"), filepath.Join(dir, "node.hcl")
	key, passphrase := filepath.Join(dir, "key"), filepath.Join(dir, "passphrase")
	writeNodeConfig(t, conf, fresh)
	says := func(want string, args ...string) {
		t.Helper()
		if out, err := s.Trent(ann, secret, append([]string{"operator"}, args...)...); !strings.Contains(fmt.Sprint(out, err), want) {
			t.Fatalf("%v = %v: %s, want %q", args, err, out, want)
		}
	}
	if err := errors.Join(os.WriteFile(passphrase, []byte("a long passphrase"), 0o600), os.Remove(fresh.HSM.PINFile)); err != nil {
		t.Fatal(err)
	}
	says("public key", "recovery-key", "generate", key, "--passphrase-file", passphrase)
	says("can recover domain key", "recovery-key", "register", key+".pub")
	says("saved", "snapshot", "save", file)
	restore := []string{"snapshot", "restore", target, "--dry-run", "--config", conf}
	says("give the recovery key", restore...)
	restore = append(restore, "--recovery-key", key, "--passphrase-file", passphrase)
	says("not this node's HSM", restore...)
	says(target+" is a directory", "snapshot", "verify", target, "--digest-only")
	if err := os.Truncate(file, testutil.Must(os.Stat(file))(t).Size()-1); err != nil {
		t.Fatal(err)
	}
	says("snapshot "+file, restore...)
}
