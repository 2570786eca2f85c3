package cluster

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

// TestOldSnapshotsShrink: a snapshot that is not retained gives its space back in steps, unless somebody can still want its content.
func TestOldSnapshotsShrink(t *testing.T) {
	data := snapshotOf(2*reapStep + 5)
	for _, c := range []struct {
		name string
		left int
	}{{"unused", 5}, {"being sent", len(data)}, {"linked elsewhere", len(data)}} {
		t.Run(c.name, func(t *testing.T) {
			s := snapshotsIn(t, t.TempDir(), new(pace), nil)
			id := closedSnapshot(t, s, 10, data)
			closedSnapshot(t, s, 20, snapshotOf(1))
			mustHold(t, s, id, 10, data)
			if _, _, err := s.Open("none"); err == nil {
				t.Fatal("a snapshot that does not exist was opened")
			}
			path := filepath.Join(s.dir, id, stateFile)
			var r io.ReadCloser
			var err error
			if c.name == "being sent" {
				_, r, err = s.Open(id)
			} else {
				r, err = os.Open(path)
			}
			if err == nil && c.name == "linked elsewhere" {
				err = os.Link(path, filepath.Join(t.TempDir(), "copy"))
			}
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			closedSnapshot(t, s, 30, snapshotOf(1))
			if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("the oldest of three snapshots: %v", err)
			}
			if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, data[:c.left]) {
				t.Errorf("%d bytes are left, %v; want %d", len(got), err, c.left)
			}
		})
	}
}
