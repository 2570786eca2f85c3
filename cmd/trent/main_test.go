package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/exit"
)

// TestWrongArguments: a mistake in the command line is told with what leads on.
func TestWrongArguments(t *testing.T) {
	for args, want := range map[string]string{
		"operator memebrs":           "did you mean members?",
		"operator quotas sett":       "did you mean set?",
		"operator members --confg x": "did you mean --config?",
		"serve":                      "did you mean server?",
		"operator quotas set keys":   "VALUE is missing: trent operator quotas set NAME VALUE",
		"operator guardrail put":     "ACCOUNT is missing: ",
		"operator snapshot save a b": `"b" is one argument too many: trent operator snapshot save FILE`,
		"dev here":                   `"here" is one argument too many: trent dev`,
	} {
		cmd := root()
		cmd.SetArgs(strings.Fields(args))
		err := cmd.ExecuteContext(t.Context())
		if err == nil || exit.Code(err) != exit.CodeUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", args, err)
		}
	}
}

func TestStatusWithoutPlugin(t *testing.T) {
	cmd := root()
	cmd.SetArgs([]string{"kubernetes-kms", "status", "--socket", filepath.Join(t.TempDir(), "kms.sock")})
	if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "does 'trent kubernetes-kms' run") {
		t.Errorf("%v", err)
	}
}

// TestExitCodes holds what scripts rely on: a mistake in the command line or the configuration is told from a failure.
func TestExitCodes(t *testing.T) {
	dir := t.TempDir()
	for _, tt := range []struct {
		args string
		want int
		text string
	}{
		{"bogus", exit.CodeUsage, "bogus"},
		{"audit bogus", exit.CodeUsage, "bogus"},
		{"operator bogus", exit.CodeUsage, "bogus"},
		{"dev extra", exit.CodeUsage, "extra"},
		{"dev --nope", exit.CodeUsage, "nope"},
		{"dev --listen nowhere --data " + dir, exit.CodeUsage, "host:port"},
		{"server --config " + filepath.Join(dir, "none.hcl"), exit.CodeUsage, "configuration"},
		{"audit verify", exit.CodeUsage, " is missing: "},
		{"operator regions extra", exit.CodeUsage, "extra"},
		{"operator federate confirm", exit.CodeUsage, " is missing: "},
		{"operator federate token us-east-1 --life 0s", exit.CodeUsage, "--life"},
		{"operator join-token create --life -1m", exit.CodeUsage, "--life"},
		{"operator region forget", exit.CodeUsage, " is missing: "},
		{"operator region token withdraw", exit.CodeUsage, " is missing: "},
		{"audit verify --format xml " + dir, exit.CodeUsage, "text or json"},
		{"audit search --limit 0 " + dir, exit.CodeUsage, "at least 1"},
		{"audit verify " + filepath.Join(dir, "none"), exit.CodeFailed, "no such file"},
	} {
		t.Run(tt.args, func(t *testing.T) {
			cmd := root()
			cmd.SetArgs(strings.Fields(tt.args))
			cmd.SetOut(io.Discard)
			err := cmd.ExecuteContext(t.Context())
			if err == nil || !strings.Contains(err.Error(), tt.text) {
				t.Fatalf("got %v, want an error with %q", err, tt.text)
			}
			if got := exit.Code(err); got != tt.want {
				t.Errorf("exit code %d for %v, want %d", got, err, tt.want)
			}
		})
	}
}
