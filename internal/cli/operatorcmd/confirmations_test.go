package operatorcmd

import (
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/cli/clitest"
)

// TestTwoPersons: an act that cannot be undone waits until a second named operator confirms it, and the audit log names both.
func TestTwoPersons(t *testing.T) {
	s := clitest.Serve(t, Command)
	ann, annSecret := s.Operator("ann")
	if _, err := s.Trent(ann, annSecret, "operator", "confirmations", "require"); err == nil || !strings.Contains(err.Error(), "fewer than two") {
		t.Fatalf("a rule that nobody could fulfil: %v", err)
	}
	bob, bobSecret := s.Operator("bob")
	key, err := publishedrsa.Generate(recovery.Bits)
	if err != nil {
		t.Fatal(err)
	}
	spki, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	if err != nil {
		t.Fatal(err)
	}
	recoveryKey := filepath.Join(t.TempDir(), "recovery.pub")
	if err := os.WriteFile(recoveryKey, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: spki}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"operator", "recovery-key", "register", recoveryKey}, {"operator", "confirmations", "require"},
	} {
		if out, err := s.Trent(ann, annSecret, args...); err != nil {
			t.Fatal(err, out)
		}
	}
	_, err = s.Trent(ann, annSecret, "operator", "confirmations", "require", "--off")
	if err == nil || !strings.Contains(err.Error(), "waits for a second operator") {
		t.Fatalf("one operator ends the rule: %v", err)
	}
	id := "act-" + strings.Trim(strings.SplitN(err.Error(), "confirm act-", 2)[1], "'")
	if _, err := s.Trent(ann, annSecret, "operator", "confirmations", "confirm", id); err == nil || !strings.Contains(err.Error(), "requires a named operator") {
		t.Errorf("ann confirms what she has asked for: %v", err)
	}
	if _, err := s.Trent(s.ID, s.Secret, "operator", "confirmations", "confirm", id); err == nil {
		t.Error("the root user confirms")
	}
	_, err = s.Trent(ann, annSecret, "operator", "rotate-domain-key", "--destroy-old", "--yes", "--no-wait")
	if err == nil || !strings.Contains(err.Error(), "waits for a second operator") {
		t.Fatalf("one operator destroys the old domain key: %v", err)
	}
	// The recovery key opens the old versions, so the rotation cannot start without a new one. That must not count as done.
	blocked := "act-" + strings.Trim(strings.SplitN(err.Error(), "confirm act-", 2)[1], "'")
	if out, err := s.Trent(bob, bobSecret, "operator", "confirmations", "confirm", blocked); err == nil || !strings.Contains(err.Error(), "cannot start") {
		t.Errorf("a blocked rotation is confirmed: %v, %s", err, out)
	}
	if s.Node.Cluster().State().PendingAct(blocked) == nil {
		t.Error("a blocked rotation no longer waits")
	}
	if out, err := s.Trent(ann, annSecret, "operator", "rotate-domain-key", "--destroy-old", "--dry-run"); err == nil || !strings.Contains(err.Error(), "cannot start") {
		t.Errorf("a dry run waits: %v, %s", err, out)
	}
	if out, err := s.Trent(bob, bobSecret, "operator", "confirmations", "list"); err != nil || !strings.Contains(out, id) || strings.Count(out, "operator/ann") != 2 {
		t.Errorf("bob sees %v, %s", err, out)
	}
	if !s.Node.Cluster().State().ConfirmationsRequired() {
		t.Fatal("the rule has ended already")
	}
	if out, err := s.Trent(bob, bobSecret, "operator", "confirmations", "confirm", id); err != nil {
		t.Fatal(err, out)
	}
	if s.Node.Cluster().State().ConfirmationsRequired() || s.Node.Cluster().State().PendingAct(id) != nil {
		t.Error("what both wanted is not done")
	}
	s.Stop()
	page, err := audit.Search(t.Context(), s.File.Audit.Dir, audit.Filter{EventName: "ConfirmAct", Limit: 100})
	if err != nil {
		t.Fatal(err)
	}
	both := false
	for _, e := range page.Entries {
		both = both || strings.Contains(string(e.Line), "operator/ann") && strings.Contains(string(e.Line), "operator/bob") && json.Valid(e.Line)
	}
	if !both {
		t.Errorf("no record names both: %d records", len(page.Entries))
	}
}
