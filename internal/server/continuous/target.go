package continuous

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
)

// clockSlack is how far the clocks of two clusters may differ, in milliseconds.
const clockSlack = 60_000

// filesIn lists the files with a suffix in and below a copy of the backup target.
func filesIn(dir, suffix string) (paths []string, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.HasSuffix(name, suffix) {
			paths = append(paths, filepath.Join(dir, name))
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", dir, err)
	}
	return paths, nil
}

// NewestSnapshot returns the region's newest snapshot in dir that has no change from until on. A zero
// until is no limit.
func NewestSnapshot(dir, region string, until time.Time) (string, error) {
	paths, err := filesIn(dir, snapshotSuffix)
	if err != nil {
		return "", err
	}
	var (
		newest  string
		headers = map[string]backup.Header{}
	)
	for _, path := range paths {
		h, err := readHeader(path, false)
		if err != nil {
			return "", fmt.Errorf("snapshot %s: %w; move it out of the directory to restore from the others", path, err)
		}
		if h.Region == region && before(h.RegionTime, until) {
			if headers[path] = h; h.Index > headers[newest].Index {
				newest = path
			}
		}
	}
	for _, path := range paths {
		if h, ok := headers[path]; ok && h.ClusterID != headers[newest].ClusterID && h.CreatedAt > headers[newest].CreatedAt+clockSlack {
			return "", fmt.Errorf("snapshot %s has the highest index, but %s is newer and from another cluster. "+
				"One of the two may be a rehearsal: move its snapshots and segments out of the directory", newest, path)
		}
	}
	switch {
	case newest != "":
		return newest, nil
	case until.IsZero():
		return "", fmt.Errorf("%s has no snapshot of region %s", dir, region)
	}
	return "", fmt.Errorf("%s has no snapshot of region %s from before %s", dir, region, stamp(until))
}

func before(millis int64, until time.Time) bool {
	return until.IsZero() || time.UnixMilli(millis).Before(until)
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// found is a segment in the target.
type found struct {
	path   string
	header backup.Header
}

// segmentError names a segment that cannot be used. Once it is moved away, it counts as missing.
func segmentError(path string, cause error) error {
	if errors.Is(cause, ErrNoDomainKey) { // the segment may be good: moving it away would lose keys
		return fmt.Errorf("segment %s: %w. If the recovery key was replaced, give both the old and the new one", path, cause)
	}
	return fmt.Errorf("segment %s: %w. Put a good copy in its place, or move it out of the directory to restore without it", path, cause)
}

// list returns the segments that do not end before the snapshot, in the order of their entries.
func (r *replay) list(dir string, snapshot *backup.Header) (all []found, err error) {
	paths, err := filesIn(dir, segmentSuffix)
	if err != nil {
		return nil, err
	}
	others := map[string]string{} // notes by cluster
	// The snapshot's cluster existed at began. An earlier one still served at outlived, as that file shows.
	began, outlived, outlivedIn := snapshot.CreatedAt, int64(0), ""
	for _, path := range paths {
		h, err := readHeader(path, true)
		if named, ok := lastIndexOf(path); err != nil && ok && named < snapshot.Index {
			r.note("segment %s cannot be read (%v); by its name it is older than the snapshot", path, err)
			continue
		}
		if err != nil {
			return nil, segmentError(path, err)
		}
		incarnation := cmp.Compare(fsm.IncarnationOf(h.Index), fsm.IncarnationOf(snapshot.Index))
		switch {
		case filepath.Base(path) != segmentName(&h):
			return nil, segmentError(path, fmt.Errorf("it was renamed or reordered: by its header it is %s", segmentName(&h)))
		case h.Region != snapshot.Region || h.Partition != snapshot.Partition || h.ClusterID != snapshot.ClusterID && incarnation == 0:
			return nil, segmentError(path, fmt.Errorf("it is foreign: it is from cluster %s of region %s, but the snapshot is from cluster %s of %s",
				h.ClusterID, h.Region, snapshot.ClusterID, snapshot.Region))
		case h.ClusterID == snapshot.ClusterID:
			began = min(began, h.CreatedAt)
			if h.Index >= snapshot.Index {
				all = append(all, found{path, h})
			}
		case incarnation < 0:
			if h.Segment.Covers > outlived {
				outlived, outlivedIn = h.Segment.Covers, path
			}
			others[h.ClusterID] = fmt.Sprintf("the segments of the earlier cluster %s, such as %s, are not needed", h.ClusterID, path)
		case r.until.IsZero():
			return nil, fmt.Errorf("segment %s is foreign: the region continued as cluster %s after this snapshot. "+
				"Restore a snapshot of that cluster, or give --until. If it was a rehearsal, move its files out of the directory", path, h.ClusterID)
		default:
			others[h.ClusterID] = fmt.Sprintf("the segments of the later cluster %s, such as %s, were not read", h.ClusterID, path)
		}
		r.Highest = max(r.Highest, h.Index)
	}
	if outlived > began+clockSlack {
		return nil, fmt.Errorf("segment %s is foreign: its cluster still served after cluster %s, the snapshot's, had begun. "+
			"One of the two may be a rehearsal: move its snapshots and segments out of the directory", outlivedIn, snapshot.ClusterID)
	}
	r.Notes = append(r.Notes, slices.Sorted(maps.Values(others))...)
	slices.SortStableFunc(all, func(a, b found) int {
		x, y := a.header.Segment, b.header.Segment
		return cmp.Or(cmp.Compare(x.After, y.After), cmp.Compare(x.Number, y.Number))
	})
	return all, nil
}
