package auditcmd

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/clitest"
)

// TestVerifyVerdict: the last line of a verification names what was verified and the result, and a folder without a log is an error.
func TestVerifyVerdict(t *testing.T) {
	run := func(args ...string) (string, error) {
		cmd := cli.Root(Command())
		var out bytes.Buffer
		cmd.SetOut(&out)
		cmd.SetErr(&out) // in the order in which an operator sees both
		cmd.SetArgs(append([]string{"audit"}, args...))
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}
	dir := clitest.AuditLog(t, "n1", map[uint64]string{1: `"eventName":"Decrypt"`, 2: `"eventName":"Encrypt"`})
	out, err := run("verify", dir)
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if last := lines[len(lines)-1]; err != nil || last != "Audit log of node n1: 2 records, chain intact, none signed yet." {
		t.Errorf("%v: %s", err, out)
	}
	var report struct {
		Node    string
		Records int
		Intact  bool
	}
	cmd := cli.Root(Command())
	var text bytes.Buffer
	cmd.SetOut(&text)
	cmd.SetErr(new(bytes.Buffer))
	cmd.SetArgs([]string{"audit", "verify", "--format", "json", dir})
	if err := cmd.ExecuteContext(t.Context()); err != nil || json.Unmarshal(text.Bytes(), &report) != nil || !report.Intact || report.Records != 2 || report.Node != "n1" {
		t.Errorf("%v: %s", err, &text)
	}

	for _, name := range []string{t.TempDir(), filepath.Dir(dir)} { // empty, and the folder above the log
		for _, command := range []string{"verify", "search"} {
			if out, err := run(command, name); err == nil || exit.Code(err) != exit.CodeFailed || !strings.Contains(err.Error(), "holds no audit log") || out != "" {
				t.Errorf("%s in a folder without a log: %v, %s", command, err, out)
			}
		}
	}
	if out, err := run("search", "--event", "Sign", dir); err != nil || out != "" {
		t.Errorf("a search that finds nothing: %v, %s", err, out)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.jsonl"))
	if err != nil || len(files) != 1 {
		t.Fatal(files, err)
	}
	log, err := os.ReadFile(files[0])
	if err == nil {
		err = os.WriteFile(files[0], bytes.Replace(log, []byte("Decrypt"), []byte("Encrypt"), 1), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, err := run("verify", dir); err == nil || exit.Code(err) != exit.CodeFailed || strings.Contains(out, "intact") || !strings.Contains(out, "finding: ") {
		t.Errorf("a changed record: %v, %s", err, out)
	}
}
