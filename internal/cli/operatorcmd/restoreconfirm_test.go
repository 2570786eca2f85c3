package operatorcmd

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/cli/clitest"
)

// TestSecondPersonForARestore: if acts need two operators, so does a restore that may bring back what was deleted.
func TestSecondPersonForARestore(t *testing.T) {
	if testing.Short() {
		t.Skip("opens tokens again and again, which takes long under the race detector and has no concurrency of its own")
	}
	s := clitest.Serve(t, Command)
	ann, annSecret := s.Operator("ann")
	bob, bobSecret := s.Operator("bob")
	if out, err := s.Trent(ann, annSecret, "operator", "confirmations", "require"); err != nil {
		t.Fatal(err, out)
	}
	dir := t.TempDir()
	file, conf := filepath.Join(dir, "s"), filepath.Join(dir, "node.hcl")
	if out, err := s.Trent(ann, annSecret, "operator", "snapshot", "save", file); err != nil {
		t.Fatal(err, out)
	}
	digest := fmt.Sprintf("%x", fsm.Hash(s.Node.Cluster().State()))
	s.Stop()
	writeNodeConfig(t, conf, s.File)
	restore := func(more ...string) error {
		_, err := s.Trent(ann, annSecret, append([]string{"operator", "snapshot", "restore", file, "--config", conf, "--replace", "--accept-restoring-deleted-keys"}, more...)...)
		return err
	}
	if err := restore(); err == nil || exit.Code(err) != exit.CodeHeld || !strings.Contains(err.Error(), digest) {
		t.Errorf("one person restores: %v, exit code %d", err, exit.Code(err))
	}
	code := func(id, secret, digest string) string {
		out, err := s.Trent(id, secret, "operator", "confirmations", "restore", digest)
		if err != nil {
			t.Fatal(err, out)
		}
		return strings.TrimSpace(out)
	}
	for what, c := range map[string]string{
		"a wrong secret": code(bob, annSecret, digest), "another snapshot": code(bob, bobSecret, strings.Repeat("0", 64)), "the root user": code(s.ID, s.Secret, digest), "nobody": ":",
	} {
		if err := restore("--confirmation", c); err == nil || !strings.Contains(err.Error(), "--confirmation is not") {
			t.Errorf("%s: %v", what, err)
		}
	}
	if err := restore("--confirmation", strings.ToUpper(code(bob, bobSecret, digest))); err != nil {
		t.Fatal(err)
	}
	page, err := audit.Search(t.Context(), s.File.Audit.Dir, audit.Filter{EventName: "RestoreSnapshot", Limit: 10})
	if err != nil || len(page.Entries) != 1 || !strings.Contains(string(page.Entries[0].Line), "operator/bob") {
		t.Errorf("the audit log has %d records of it, %v", len(page.Entries), err)
	}
}
