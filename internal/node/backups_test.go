package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/node/nodetest"
)

// TestSavesSnapshotsByItself: each snapshot is good, and surplus ones are removed.
func TestSavesSnapshotsByItself(t *testing.T) {
	s := nodetest.Serve(t, nodetest.Config(t))
	dir := t.TempDir()
	told := filepath.Join(dir, "told")
	s.File.Backup = &config.Backup{Directory: filepath.Join(dir, "saved"), Keep: 1, Command: []string{"sh", "-c", `echo "$1" >` + told, "sh"}}
	old := s.Node.SnapshotName("20200101T000000Z")
	if err := os.MkdirAll(filepath.Dir(old), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(old, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.Node.SaveSnapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	have, named, metric, err := s.Node.SavedSnapshots()
	if err != nil || len(have) != 1 || have[0] == old {
		t.Fatalf("left are %v, %v", have, err)
	}
	if named != metric {
		t.Errorf("saved at %d by its name, %d by the metric", named, metric)
	}
	if path, err := os.ReadFile(told); err != nil || strings.TrimSpace(string(path)) != have[0] {
		t.Errorf("the command was told %q: %v", path, err)
	}
	from, err := os.Open(have[0])
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = from.Close() }()
	if f, err := backup.Open(from); err != nil || f.Check() != nil || f.Header.Region != s.File.Region {
		t.Errorf("the snapshot: %+v, %v", f, err)
	}
}
