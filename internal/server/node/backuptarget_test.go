package node_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestShipsToTarget: the node puts a snapshot into its target, unless a command is there to do so.
func TestShipsToTarget(t *testing.T) {
	t.Parallel()
	for suffix, command := range map[string][]string{".snapshot": nil, ".copied": {"sh", "-c", `cp "$1" "$0" && cp "$1" "$0/a.copied"`}} {
		f, dir := nodetest.Config(t), t.TempDir()
		f.Backup = &config.Backup{
			Interval: time.Hour, VerifyEvery: time.Hour, Keep: 1, Directory: filepath.Join(f.DataDir, "saved"), Target: dir,
		}
		if command != nil {
			f.Backup.Command = append(command, dir)
		}
		if err := nodetest.Serve(t, f).Node.SaveSnapshot(t.Context()); err != nil {
			t.Fatal(err)
		}
		files := testutil.Must(target.Directory(dir).List(t.Context()))(t)
		if len(files) == 0 || !strings.HasSuffix(files[0].Name, suffix) || files[0].Size == 0 {
			t.Errorf("with the command %q the target has %v, want a file that ends in %s", command, files, suffix)
		}
	}
}

// TestVerifiesByItself: verifications follow each other without a new snapshot or a request.
func TestVerifiesByItself(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	f.Backup = &config.Backup{
		Interval: time.Hour, VerifyEvery: 20 * time.Millisecond, Keep: 1, Directory: t.TempDir(), Target: t.TempDir(),
	}
	n := nodetest.Serve(t, f).Node
	n.Work()
	seen := map[time.Time]bool{}
	nodetest.Wait(t, "four verifications", func() bool {
		seen[n.BackupStatus().VerifiedAt] = true
		delete(seen, time.Time{})
		return len(seen) == 4
	})
}
