package operatorcmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/inputtest"
)

// TestInitFlags: each flag arrives where it belongs. What the settings then become is the subject
// of nodeconfig's TestOptions.
func TestInitFlags(t *testing.T) {
	inputtest.Matters(t, "testdata/init-flags.txt", flagsOf(initCommand()), func(trial inputtest.Trial) string {
		f := nodetest.Config(t)
		s := &clitest.Served{Served: &nodetest.Served{T: t, File: f}, Commands: []func() *cobra.Command{Command}}
		conf := filepath.Join(f.DataDir, "node.hcl")
		writeNodeConfig(t, conf, f)
		var result strings.Builder
		for line := range strings.Lines(strings.ReplaceAll(trial.Text, "$dir", f.DataDir)) {
			out, err := s.Trent("", "", append([]string{"operator", "init", "--config", conf}, strings.Fields(line)...)...)
			if strings.Contains(out, "AWS_SECRET_ACCESS_KEY=") {
				out = "credentials as text"
			} else if strings.HasPrefix(out, "{") {
				out = "credentials as JSON"
			}
			fmt.Fprintln(&result, out, err)
		}
		written, _ := os.ReadFile(conf) //nolint:gosec // what is missing shows in the result
		files, _ := filepath.Glob(f.DataDir + "/*")
		return fmt.Sprintln(&result, string(written), files)
	})
}
