package terminal_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/auditcmd"
	"github.com/trentkms/trent/internal/cli/clitest"
)

// hostile has a character of every kind that a terminal interprets or does not show.
const hostile = "a\x1b[2Jb\x7fc\u009b31md\u202ee\u2066f\u200bg\u2028h\u00adi\ufeffj\U000e0041k\ufe0fl\rm\u3164n\x00o"

const hostileShown = `a\u001b[2Jb\u007fc\u009b31md\u202ee\u2066f\u200bg\u2028h\u00adi\ufeffj\udb40\udc41k\ufe0fl\u000dm\u3164n\u0000o`

// TestTerminal: text from others is shown whatever it contains, and JSON stays the same JSON.
func TestTerminal(t *testing.T) {
	text := "name\t" + hostile + "\nGrüße, 世界 🔑 \xff\n"
	want := "name\t" + hostileShown + "\nGrüße, 世界 🔑 \ufffd\n"
	for _, size := range []int{1, 2, 3, 7, len(text)} { // writes split characters
		var out bytes.Buffer
		w := &terminal.Display{To: &out}
		for rest := text; rest != ""; {
			n := min(size, len(rest))
			if m, err := w.Write([]byte(rest[:n])); m != n || err != nil {
				t.Fatalf("%d of %d bytes written, %v", m, n, err)
			}
			rest = rest[n:]
		}
		if out.String() != want {
			t.Errorf("in pieces of %d:\ngot  %s\nwant %s", size, &out, want)
		}
	}
	if got := terminal.InLine("x\n\ty" + hostile); got != `x\n\ty`+hostileShown {
		t.Errorf("in a line: %s", got)
	}
	var out bytes.Buffer
	if err := json.NewEncoder(&terminal.Display{To: &out}).Encode(hostile); err != nil {
		t.Fatal(err)
	}
	var back string
	if err := json.Unmarshal(out.Bytes(), &back); err != nil || back != hostile {
		t.Errorf("%s is read as %q, %v", &out, back, err)
	}
}

// TestCommandsShowAll: records from the audit log, which contain what clients say about themselves, do not reach the terminal unescaped.
func TestCommandsShowAll(t *testing.T) {
	agent, err := json.Marshal("aws-cli" + hostile)
	if err != nil {
		t.Fatal(err)
	}
	raw := strings.NewReplacer(`\u007f`, "\x7f", `\u202e`, "\u202e").Replace(string(agent)) // an older log may contain them unescaped
	dir := clitest.AuditLog(t, "n1", map[uint64]string{1: `"eventName":"Decrypt","userAgent":` + raw})
	cmd := cli.Root(auditcmd.Command())
	var out bytes.Buffer
	cmd.SetOut(&out)
	cmd.SetArgs([]string{"audit", "search", dir})
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	var record struct{ UserAgent string }
	if err := json.Unmarshal(out.Bytes(), &record); err != nil || record.UserAgent != "aws-cli"+hostile {
		t.Errorf("the record says %q, %v", record.UserAgent, err)
	}
	if s := out.String(); !terminal.PlainText(s, "\n") {
		t.Errorf("unseen characters in %s", fmt.Sprintf("%+q", s))
	}
}
