package stackcmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// TestNoOptionStandsForRemoveKeys: whatever else is given, only --remove-keys lets a key leave.
func TestNoOptionStandsForRemoveKeys(t *testing.T) {
	l, dir := newLab(t), t.TempDir()
	template := func(id string) string {
		file := filepath.Join(dir, id+".yaml")
		text := "Parameters: {P: {Type: String, Default: a}}\nResources: {" + id + ": {Type: AWS::KMS::Key}}"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	l.run("Done", "deploy", "s", "--template", template("Old"))
	values := map[string]string{
		"template": template("New"), "parameter": "P=b", "outputs-file": filepath.Join(dir, "outputs"), "region": l.File.Region,
	}
	for _, cmd := range []*cobra.Command{deployCommand(), deleteCommand()} {
		args := []string{cmd.Name(), "s"}
		if cmd.Flags().Lookup("template") != nil {
			args = append(args, "--template", values["template"])
		}
		const held = "exit 3: nothing was changed.*add --remove-keys"
		l.idle(held, args...)
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Name == "remove-keys" {
				return
			}
			value := values[f.Name]
			if f.Value.Type() == "bool" {
				value = "true"
			}
			l.idle(held, append(args, "--"+f.Name+"="+value)...)
		})
		l.run("Done", append(args, "--remove-keys")...)
	}
}
