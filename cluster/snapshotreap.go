package cluster

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
)

// reapStep is how much of an old snapshot's space is given back at once.
const reapStep = 8 << 20

// reap removes the snapshots that are not retained. A filesystem that frees half a gigabyte at once holds up the log for a tenth of a
// second. So the files stay open while the library removes them, and then shrink piece by piece. After a crash the filesystem frees the rest.
func (s *fileSnapshots) reap() error {
	retained, err := s.List()
	if err != nil {
		return err
	}
	entries, _ := os.ReadDir(s.dir) // without them, the library frees each file at once
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), unfinished) || slices.ContainsFunc(retained, func(m *raft.SnapshotMeta) bool { return m.ID == e.Name() }) {
			continue // not every filesystem counts links, so these must never get near release
		}
		if f, err := os.OpenFile(filepath.Join(s.dir, e.Name(), stateFile), os.O_WRONLY, 0); err == nil {
			defer s.release(f)
		}
	}
	return s.ReapSnapshots()
}

// release closes a snapshot's file. It shrinks the file first if that has no name any more and no reader from Open can have it.
func (s *fileSnapshots) release(f *os.File) {
	defer f.Close()
	size := unlinkedSize(f)
	if s.readers.Load() > 0 {
		return
	}
	for size -= reapStep; size > 0; size -= reapStep {
		if s.pace.piece(func() error { return errors.Join(f.Truncate(size), syncData(f)) }) != nil {
			return // closing frees the rest
		}
	}
}

// Open implements raft.SnapshotStore.
func (s *fileSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.readers.Add(1)
	leave := sync.OnceFunc(func() { s.readers.Add(-1) })
	meta, r, err := s.FileSnapshotStore.Open(id)
	if err != nil {
		leave()
		return nil, nil, err
	}
	return meta, snapshotReader{r, leave}, nil
}

// snapshotReader is an open snapshot that is counted.
type snapshotReader struct {
	io.ReadCloser
	leave func()
}

// Close implements io.Closer.
func (r snapshotReader) Close() error {
	defer r.leave()
	return r.ReadCloser.Close()
}
