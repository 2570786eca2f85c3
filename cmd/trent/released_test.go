package main

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// TestReleasedCommands: every command of release 0.2.0 still exists and parses each of its flags.
func TestReleasedCommands(t *testing.T) {
	text, err := os.ReadFile("testdata/commands-0.2.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	samples := map[string]string{"duration": "5m", "stringToString": "a=b", "int": "2", "uint": "2"}
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n")[1:] {
		path, flags, _ := strings.Cut(line, " --")
		cmd, rest, err := root().Find(strings.Fields(path)[1:])
		if err != nil || len(rest) > 0 || !cmd.Runnable() {
			t.Errorf("Find(%s) = %s, %v, %v; want the command", path, cmd.CommandPath(), rest, err)
			continue
		}
		cmd.InitDefaultVersionFlag()
		for _, flag := range strings.Fields(flags) {
			name, kind, hasValue := strings.Cut(strings.TrimPrefix(flag, "--"), "=")
			arg := "--" + name
			if strings.HasPrefix(path, "trent audit") && (name == "from" || name == "to") {
				arg += "=2026-01-31T12:00:00.5+01:00"
			} else if value, ok := samples[kind]; ok {
				arg += "=" + value
			} else if hasValue {
				arg += "=json" // any text, and valid as a format
			}
			if err := cmd.ParseFlags([]string{arg}); err != nil {
				t.Errorf("%s %s: %v", path, arg, err)
			}
		}
	}
}

// TestFormerNames: a former name is hidden and stands for the present one.
func TestFormerNames(t *testing.T) {
	find := func(path string) *cobra.Command {
		cmd, _, err := root().Find(strings.Fields(path))
		if err != nil {
			t.Fatal(err)
		}
		return cmd
	}
	for former, now := range map[string]string{
		"federate token": "token create", "federate accept": "join", "federate confirm": "confirm",
		"unfederate": "remove", "regions": "list",
	} {
		old, cmd := find("operator "+former), find("operator region "+now)
		if old.Short != cmd.Short || !old.Hidden && !old.Parent().Hidden {
			t.Errorf("operator %s = %q, hidden %v; want %q, hidden", former, old.Short, old.Hidden, cmd.Short)
		}
	}
	for _, tt := range []struct{ path, former, now, value, want string }{
		{"operator join-token create", "life", "ttl", "5m", "5m0s"},
		{"operator federate token", "life", "ttl", "5m", "5m0s"},
		{"operator snapshot restore", "audit-trail", "audit-log", "dir", "[dir]"},
		{"operator snapshot restore", "accept-revival", "accept-restoring-deleted-keys", "true", "true"},
		{"kubernetes-kms", "patience", "grace-period", "5m", "5m0s"},
	} {
		cmd := find(tt.path)
		err := cmd.ParseFlags([]string{"--" + tt.former + "=" + tt.value})
		got, hidden := cmd.Flag(tt.now).Value.String(), cmd.Flag(tt.former).Hidden
		if err != nil || got != tt.want || !hidden {
			t.Errorf("%s --%s: %v, --%s = %s, hidden %v; want %s, hidden", tt.path, tt.former, err, tt.now, got, hidden, tt.want)
		}
	}
}
