package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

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
	if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "is 'trent kubernetes-kms' running") {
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
		{"operator region token revoke ID", exit.CodeUsage, "did you mean withdraw?"},
		{"operator join", exit.CodeUsage, "exactly one of --token and --token-file"},
		{"dev extra", exit.CodeUsage, "extra"},
		{"dev --nope", exit.CodeUsage, "nope"},
		{"dev --listen nowhere --data " + dir, exit.CodeUsage, "host:port"},
		{"server --config " + filepath.Join(dir, "none.hcl"), exit.CodeUsage, "configuration"},
		{"audit verify", exit.CodeUsage, " is missing: "},
		{"operator region list extra", exit.CodeUsage, "extra"},
		{"operator region confirm", exit.CodeUsage, " is missing: "},
		{"operator region token create us-east-1 --ttl 0s", exit.CodeUsage, "--ttl"},
		{"operator join-token create --ttl -1m", exit.CodeUsage, "--ttl"},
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

// TestUnknownSubcommands walks all commands: an unknown word after a group is a mistake, also in
// help, and never a success that a script could take for the work being done.
func TestUnknownSubcommands(t *testing.T) {
	run := func(args ...string) (string, error) {
		var out strings.Builder
		cmd := root()
		cmd.SetArgs(args)
		cmd.SetOut(&out)
		err := cmd.ExecuteContext(t.Context())
		return out.String(), err
	}
	groups := 0
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		path := strings.Fields(cmd.CommandPath())[1:]
		help := append([]string{"help"}, path...)
		if out, err := run(help...); err != nil || !strings.Contains(out, cmd.UseLine()) {
			t.Errorf("trent %v = %q, %v; want the command's help", help, out, err)
		}
		if cmd.Args == nil {
			t.Errorf("%s has no Args, so it ignores words that it does not know", cmd.CommandPath())
		}
		if !cmd.HasSubCommands() {
			return
		}
		groups++
		for _, args := range [][]string{append(path, "bogus"), append(help, "bogus")} {
			out, err := run(args...)
			if exit.Code(err) != exit.CodeUsage || !strings.Contains(err.Error(), `unknown command "bogus"`) || out != "" {
				t.Errorf("trent %v = %q, %v; want no output, an unknown command and exit code 2", args, out, err)
			}
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(root())
	if groups < 20 {
		t.Errorf("walked %d groups, want at least 20", groups)
	}
}
