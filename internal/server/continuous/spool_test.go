package continuous

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"testing"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cluster/durable"
)

// A cursor whose directory could not be synced may outlast a crash. So must the segment that it
// names.
func TestFailedSyncLosesNoSegment(t *testing.T) {
	t.Parallel()
	h := &backup.Header{Index: 2, Segment: &backup.Segment{Chain: "a", Number: 1, After: 1}}
	var file bytes.Buffer
	seal := func(_, key []byte) ([]byte, error) { return key, nil }
	if err := backup.Write(&file, h, make([]byte, backup.KeySize), seal, func(io.Writer) error { return nil }); err != nil {
		t.Fatal(err)
	}
	before := &spool{dir: t.TempDir(), writeFile: func(path string, data []byte) error {
		err := durable.WriteFile(path, data)
		if filepath.Base(path) == cursorFile {
			return errors.Join(err, errors.New("the directory was not synced"))
		}
		return err
	}}
	_ = before.add(cursor{File: segmentName(h), Digest: []byte{1}, Last: 2}, file.Bytes())

	after := &spool{dir: before.dir}
	if err := after.load(); err != nil || after.cursor.Last != 2 || len(after.segments) != 1 {
		t.Errorf("load = %v, with the cursor at %d and %d segments, want 2 and the one that leads there", err, after.cursor.Last, len(after.segments))
	}
}
