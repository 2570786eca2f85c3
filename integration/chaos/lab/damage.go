//go:build linux

package lab

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"slices"

	"github.com/trentkms/trent/integration/chaos/check"
)

// Part is a kind of file that a node keeps on its disk.
type Part string

// The parts.
const (
	PartLog      Part = "log"      // the log, the term and the vote
	PartSnapshot Part = "snapshot" // the newest snapshot
	PartAudit    Part = "audit"    // a segment of the audit log
	PartToken    Part = "token"    // the token of the embedded HSM
)

// Damage is what was done to a file.
type Damage struct {
	what, path string
	altered    []byte // whole lines of an audit segment that the node never wrote
}

// String describes the damage.
func (d Damage) String() string { return filepath.Base(d.path) + ": " + d.what }

// AltersRecords reports whether an audit segment now holds records that the damage has changed.
// It does not if the damage hit reserved space, only removed records, or was cut off by the node.
func (d Damage) AltersRecords() bool {
	now, err := os.ReadFile(d.path)
	return err == nil && len(d.altered) > 0 && bytes.Contains(now, d.altered)
}

// Damage damages a part of the disk of a node that does not run, as a bad disk does, and describes the damage.
func (n *Node) Damage(p Part, rng *rand.Rand) (Damage, error) {
	if n.Running() {
		return Damage{}, errors.New("the node runs")
	}
	path, err := n.file(p, rng)
	if err != nil {
		return Damage{}, err
	}
	if p != PartAudit {
		what, err := damageFile(path, p, rng)
		return Damage{what: what, path: path}, err
	}
	before, err := keepIntact(path)
	if err != nil {
		return Damage{}, err
	}
	what, err := damageFile(path, p, rng)
	if err != nil {
		return Damage{}, err
	}
	after, err := os.ReadFile(path)
	return Damage{what, path, alteredLines(before, after)}, err
}

// keepIntact copies an audit segment that is about to be damaged, and returns its content. The
// checks read the copy, so that they judge what the node wrote.
func keepIntact(path string) ([]byte, error) {
	segment, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path+check.IntactSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return segment, nil // damaged before: the first copy is the intact one
	}
	if err != nil {
		return nil, err
	}
	_, err = f.Write(segment)
	return segment, errors.Join(err, f.Sync(), f.Close())
}

// alteredLines returns the whole lines of after that differ from what stood in their place before.
func alteredLines(before, after []byte) (altered []byte) {
	for line := range bytes.Lines(after) {
		if bytes.HasSuffix(line, []byte("\n")) && !bytes.HasPrefix(before, line) {
			altered = append(altered, line...)
		}
		before = before[min(len(line), len(before)):]
	}
	return altered
}

func damageFile(path string, p Part, rng *rand.Rand) (string, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	st, err := f.Stat()
	if err != nil {
		return "", errors.Join(err, f.Close())
	}
	if st.Size() == 0 {
		return "", errors.Join(f.Close(), fmt.Errorf("%s is empty", path))
	}
	what, err := damage(f, p, st.Size(), rng)
	// Synced, so that no power cut of the lab undoes the damage.
	return what, errors.Join(err, f.Sync(), f.Close())
}

// file chooses the file that is damaged.
func (n *Node) file(p Part, rng *rand.Rand) (string, error) {
	pattern := map[Part]string{
		PartLog: "data/raft/raft.db", PartSnapshot: "data/raft/snapshots/*", PartAudit: "audit/*.jsonl", PartToken: "data/hsm/token",
	}[p]
	all, err := filepath.Glob(filepath.Join(n.disk.path, pattern))
	if err != nil || len(all) == 0 {
		return "", errors.Join(err, fmt.Errorf("%s has no %s", n.Name, p))
	}
	slices.Sort(all) // usually puts the newest snapshot last; an older one is good enough
	switch path := all[len(all)-1]; p {
	case PartSnapshot:
		return filepath.Join(path, []string{"state.bin", "state.bin", "meta.json"}[rng.Intn(3)]), nil
	case PartAudit:
		return all[rng.Intn(len(all))], nil
	default:
		return path, nil
	}
}

func damage(f *os.File, p Part, size int64, rng *rand.Rand) (string, error) {
	at := rng.Int63n(size)
	switch kind := rng.Intn(4); {
	case kind == 0:
		return fmt.Sprintf("cut off at byte %d of %d", at, size), f.Truncate(at)
	case kind == 1:
		_, err := f.WriteAt(make([]byte, min(4096, size-at)), at)
		return fmt.Sprintf("nothing but zeros in 4096 bytes from %d on", at), err
	case kind == 2 && p == PartLog:
		at = rng.Int63n(2)*int64(os.Getpagesize()) + 16 + rng.Int63n(64) // a meta page
	}
	var b [1]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		return "", err
	}
	b[0] ^= 1 << rng.Intn(8)
	_, err := f.WriteAt(b[:], at)
	return fmt.Sprintf("a bit flipped in byte %d of %d", at, size), err
}
