package continuous

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cluster/durable"
)

const (
	cursorFile = "cursor.json"
	// stagedSuffix marks a segment that counts only once the cursor names it.
	stagedSuffix = ".staged"
)

// cursor is where a node's chain stands. It is stored, so later versions must read it.
type cursor struct {
	Cluster string `json:"cluster"`
	Basis   string `json:"basis"` // see basis
	Chain   string `json:"chain"`
	// Number, File and Digest are those of the chain's last segment.
	Number uint64 `json:"number"`
	File   string `json:"file"`
	Digest []byte `json:"digest"`
	// Last is the index that the next segment follows, and Domain the domain key version active there.
	Last   uint64 `json:"last"`
	Domain uint32 `json:"domain"`
	// Base is the index from which the chain needs a shipped snapshot, and Since how long a change has
	// waited for one. Both are zero once it is shipped.
	Base  uint64    `json:"base"`
	Since time.Time `json:"since"`
	// Gap, if not 0, is an index that only this snapshot leads to. Later segments wait for it: alone
	// they would leave the target with a hole, at which a restore stops.
	Gap uint64 `json:"gap"`
}

// spooled is a segment that waits to be shipped.
type spooled struct {
	path   string
	size   int64
	header backup.Header
	oldest time.Time // of its first entry, zero if it has none
}

// spool is the directory with the cursor and the segments that are not shipped yet. Its lock is never
// held while a disk is written. One goroutine at a time may call store and add.
type spool struct {
	dir       string
	writeFile func(path string, data []byte) error

	mu       sync.Mutex
	cursor   cursor
	segments []spooled // oldest first
}

// load reads the directory, and completes or undoes what a crash interrupted.
func (s *spool) load() error {
	var c cursor
	text, err := os.ReadFile(filepath.Join(s.dir, cursorFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	files, listErr := os.ReadDir(s.dir)
	err = errors.Join(err, listErr)
	for _, f := range files {
		path := filepath.Join(s.dir, f.Name())
		switch {
		case f.Name() == c.File+stagedSuffix:
			final := filepath.Join(s.dir, c.File)
			err = errors.Join(err, durable.Rename(path, final), s.take(final))
		case strings.HasSuffix(path, segmentSuffix):
			err = errors.Join(err, s.take(path))
		case f.Name() != cursorFile:
			_ = os.Remove(path) // unfinished; the next start tries again
		}
	}
	slices.SortFunc(s.segments, func(a, b spooled) int {
		return cmp.Or(cmp.Compare(a.header.Index, b.header.Index), cmp.Compare(a.path, b.path))
	})
	if err == nil {
		s.cursor = c
	}
	return err
}

// take adds a file in the directory to the list. One that is damaged is of no use to anybody.
func (s *spool) take(path string) error {
	h, err := readHeader(path, true)
	if errors.Is(err, backup.ErrFile) {
		return errors.Join(err, os.Remove(path))
	}
	info, statErr := os.Stat(path)
	if err = cmp.Or(err, statErr); err != nil {
		return err
	}
	f := spooled{path: path, size: info.Size(), header: h}
	if h.Segment.Oldest != 0 {
		f.oldest = time.UnixMilli(h.Segment.Oldest)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.segments = append(s.segments, f)
	return nil
}

// notAfter moves later times back to now.
func (s *spool) notAfter(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cursor.Since = notAfter(s.cursor.Since, now)
	for i := range s.segments {
		s.segments[i].oldest = notAfter(s.segments[i].oldest, now)
	}
}

func (s *spool) state() (cursor, []spooled) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cursor, slices.Clone(s.segments)
}

func (s *spool) write(name string, data []byte) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	return s.writeFile(filepath.Join(s.dir, name), data)
}

func (s *spool) store(c cursor) error {
	text, err := json.Marshal(c)
	if err == nil {
		err = s.write(cursorFile, text)
	}
	if err != nil {
		return err
	}
	s.move(c)
	return nil
}

func (s *spool) move(c cursor) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cursor = c
}

// names reports whether the cursor's file names the same segment as c.
func (s *spool) names(c cursor) bool {
	var stored cursor
	text, err := os.ReadFile(filepath.Join(s.dir, cursorFile))
	return err == nil && json.Unmarshal(text, &stored) == nil && bytes.Equal(stored.Digest, c.Digest)
}

// add stores the segment that c names, together with c. After a crash both count or neither, so that
// a chain never has two segments of one number.
func (s *spool) add(c cursor, segment []byte) error {
	path := filepath.Join(s.dir, c.File)
	if err := s.write(c.File+stagedSuffix, segment); err != nil {
		return err
	}
	// If only the sync of the directory has failed, a restart may find the new cursor. The segment
	// must then stay. The rename syncs the directory again.
	if err := s.store(c); err != nil && !s.names(c) {
		return errors.Join(err, os.Remove(path+stagedSuffix))
	}
	s.move(c)
	if err := durable.Rename(path+stagedSuffix, path); err != nil {
		return err
	}
	return s.take(path)
}

// remove forgets a segment. If its file stays, the next start ships it again, which does no harm.
func (s *spool) remove(path string) {
	_ = os.Remove(path)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.segments = slices.DeleteFunc(s.segments, func(f spooled) bool { return f.path == path })
}
