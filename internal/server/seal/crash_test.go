package seal

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestCrashInChange has strace kill a change of the PIN at each system call of the token's rewrite.
func TestCrashInChange(t *testing.T) {
	const variable = "TRENT_TEST_CHANGE_TOKEN"
	before, after := fixed("the PIN before"), fixed("the PIN after")
	if path := os.Getenv(variable); path != "" {
		m := testutil.Must(Open(t.Context(), before, soft.Options{Path: path}))(t)
		t.Fatalf("Change returned %v, want the process killed", Change(t.Context(), m, after))
	}
	testutil.NotQuick(t)
	t.Parallel()
	if out, err := exec.CommandContext(t.Context(), "strace", "-o", os.DevNull, "true").CombinedOutput(); strings.Contains(string(out), "not permitted") {
		t.Skipf("no tracing here: %v: %s", err, out)
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "token")
	m := testutil.Must(Open(t.Context(), before, soft.Options{Path: path, Create: true}))(t)
	if err := m.CreateDomain(t.Context(), "domain"); err != nil {
		t.Fatal(err)
	}
	want := testutil.Must(m.DomainPRF(t.Context(), "domain", "label", nil))(t)
	_ = m.Close()
	for _, step := range []struct {
		call, file string
		opens      PIN
	}{
		{"openat", path + ".tmp", before}, {"write", path + ".tmp", before}, {"fsync", path + ".tmp", before},
		{"close", path + ".tmp", before}, {"/^rename", path + ".tmp", before}, {"fsync", dir, after},
	} {
		cmd := exec.CommandContext(t.Context(), "strace", "-f", "-P", step.file, "-e", "inject="+step.call+":signal=KILL",
			os.Args[0], "-test.run=^TestCrashInChange$")
		cmd.Env = append(os.Environ(), variable+"="+path)
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), "killed by SIGKILL") {
			t.Fatalf("the change was not killed at %s of %s: %v\n%s", step.call, step.file, err, out)
		}
		m, err := Open(t.Context(), step.opens, soft.Options{Path: path})
		if err != nil {
			t.Fatalf("Open after a crash at %s of %s: %v", step.call, step.file, err)
		}
		if got, err := m.DomainPRF(t.Context(), "domain", "label", nil); got != want {
			t.Errorf("after a crash at %s the domain key is another (%v), want the same", step.call, err)
		}
		if _, err := os.Stat(path + ".tmp"); err == nil {
			t.Errorf("after a crash at %s and a start, the unfinished token is still there, want it removed", step.call)
		}
		_ = m.Close()
	}
}
