package operatorcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/cli/clitest"
)

// TestGuardrailCommand: an operator sets a policy over an account, which holds for its root user at once, and is explained.
func TestGuardrailCommand(t *testing.T) {
	s := clitest.Serve(t, Command)
	account := s.File.Account
	ann, secret := s.Operator("ann")
	run := func(args ...string) (string, error) {
		return s.Trent(ann, secret, append([]string{"operator", "guardrail"}, args...)...)
	}
	must := func(args ...string) string {
		t.Helper()
		out, err := run(args...)
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return out
	}
	file := filepath.Join(t.TempDir(), "rail.json")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if out := must("list", account); !strings.Contains(out, "FullAWSAccess") {
		t.Errorf("a new account has %s", out)
	}
	// As PowerShell saves it, with a byte-order mark and Windows' line ends.
	write("\ufeff{\r\n\"Version\":\"2012-10-17\",\r\n\"Statement\":{\"Sid\":\"NoLists\",\"Effect\":\"Deny\",\"Action\":\"kms:ListKeys\",\"Resource\":\"*\"}}\r\n")
	must("put", account, "no-lists", file)
	if out := must("list", account, "--format", "json"); !strings.Contains(out, "NoLists") || !strings.Contains(out, "FullAWSAccess") {
		t.Errorf("the account has %s", out)
	}
	write(strings.Repeat(" ", 2<<20))
	if out, err := run("put", account, "long", file); err == nil || !strings.Contains(err.Error(), "1048576 bytes") {
		t.Errorf("a file of 2 MiB: %v\n%s", err, out)
	}
	list := func() string {
		_, err := s.KMS().ListKeys(t.Context(), nil)
		if err == nil {
			return ""
		}
		return err.Error()
	}
	if got := list(); !strings.Contains(got, "is not authorized to perform: kms:ListKeys on resource: * with an explicit deny in a service control policy") {
		t.Errorf("the root user: %s", got)
	}
	if _, err := s.Trent(s.ID, s.Secret, "operator", "guardrail", "delete", account, "no-lists"); err == nil || !strings.Contains(err.Error(), "trent operator operators add") {
		t.Errorf("whom it limits takes it off: %v", err)
	}
	for name, args := range map[string][]string{
		"an account that is not there":  {"put", "999999999999", "x", file},
		"no document":                   {"put", account, "x"},
		"a name with a space":           {"put", account, "no lists", file},
		"another text of FullAWSAccess": {"put", account, "FullAWSAccess", file},
		"one that is not there":         {"delete", account, "other"},
	} {
		if out, err := run(args...); err == nil {
			t.Errorf("%s is accepted: %s", name, out)
		}
	}
	if _, err := run("put", account, "x"); err == nil || !strings.Contains(err.Error(), "x needs a policy document") {
		t.Errorf("without a document: %v", err)
	}
	write(`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Principal":"*","Action":"kms:*","Resource":"*"}}`)
	if out, err := run("put", account, "x", file); err == nil || !strings.Contains(err.Error()+out, "has a principal") {
		t.Errorf("a policy with principals: %v %s", err, out)
	}
	must("delete", account, "FullAWSAccess")
	if _, err := run("delete", account, "no-lists"); err == nil {
		t.Error("the last one is deleted")
	}
	must("put", account, "FullAWSAccess")
	must("delete", account, "no-lists")
	if got := list(); got != "" {
		t.Errorf("afterwards: %s", got)
	}
}
