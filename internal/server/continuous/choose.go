package continuous

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
)

// clockSlack is how far the clocks of two clusters may differ, in milliseconds.
const clockSlack = 60_000

// NewestSnapshot returns the region's newest snapshot that has no change from until on. A zero
// until is no limit.
func (c *Catalog) NewestSnapshot(region string, until time.Time) (*File, error) {
	var newest *File
	var fit []*File
	for _, f := range c.Files() {
		if f.IsSegment() {
			continue
		}
		if f.Err != nil {
			return nil, fmt.Errorf("snapshot %s: %w; move it out of the directory to restore from the others", f.Path, f.Err)
		}
		if f.Header.Region != region || !before(f.Header.RegionTime, until) {
			continue
		}
		fit = append(fit, f)
		if newest == nil || f.Index > newest.Index {
			newest = f
		}
	}
	for _, f := range fit {
		if f.Header.ClusterID != newest.Header.ClusterID && f.Header.CreatedAt > newest.Header.CreatedAt+clockSlack {
			return nil, fmt.Errorf("snapshot %s has the highest index, but %s is newer and from another cluster. "+
				"One of the two may be a rehearsal: move its snapshots and segments out of the directory", newest.Path, f.Path)
		}
	}
	switch {
	case newest != nil:
		return newest, nil
	case until.IsZero():
		return nil, fmt.Errorf("%s has no snapshot of region %s", c.Target.Locate(""), region)
	}
	return nil, fmt.Errorf("%s has no snapshot of region %s from before %s", c.Target.Locate(""), region, stamp(until))
}

func before(millis int64, until time.Time) bool {
	return until.IsZero() || time.UnixMilli(millis).Before(until)
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// segmentError names a segment that cannot be used. Once it is moved away, it counts as missing.
func segmentError(path string, cause error) error {
	if errors.Is(cause, ErrTarget) {
		return cause
	}
	if errors.Is(cause, ErrNoDomainKey) { // the segment may be good: moving it away would lose keys
		return fmt.Errorf("segment %s: %w. If the recovery key was replaced, give both the old and the new one", path, cause)
	}
	return fmt.Errorf("segment %s: %w. Put a good copy in its place, or move it out of the directory to restore without it", path, cause)
}

// list returns the segments that do not end before the snapshot, in the order of their entries.
func (r *replay) list(ctx context.Context, snapshot *backup.Header) (all []*File, err error) {
	segments := slices.DeleteFunc(r.catalog.Files(), func(f *File) bool { return !f.IsSegment() })
	needed := slices.DeleteFunc(slices.Clone(segments), func(f *File) bool {
		return f.Index < snapshot.Index || fsm.IncarnationOf(f.Index) != fsm.IncarnationOf(snapshot.Index)
	})
	if err := r.catalog.ReadHeaders(ctx, needed); err != nil {
		return nil, err
	}
	others := map[string]string{} // notes by cluster
	// The snapshot's cluster existed at began. An earlier one still served at outlived, as that file shows.
	began, outlived, outlivedIn := snapshot.CreatedAt, int64(0), ""
	for _, f := range segments {
		h, path := f.Header, f.Path
		if f.Err != nil && f.Chain != "" && f.Index < snapshot.Index {
			r.note("segment %s cannot be read (%v); by its name it is older than the snapshot", path, f.Err)
			continue
		}
		if f.Err != nil {
			return nil, segmentError(path, f.Err)
		}
		if h == nil { // inside a chain that is older than the snapshot, or of another cluster
			continue
		}
		incarnation := cmp.Compare(fsm.IncarnationOf(h.Index), fsm.IncarnationOf(snapshot.Index))
		switch {
		case filepath.Base(path) != segmentName(h):
			return nil, segmentError(path, fmt.Errorf("it was renamed or reordered: by its header it is %s", segmentName(h)))
		case h.Region != snapshot.Region || h.Partition != snapshot.Partition || h.ClusterID != snapshot.ClusterID && incarnation == 0:
			return nil, segmentError(path, fmt.Errorf("it is foreign: it is from cluster %s of region %s, but the snapshot is from cluster %s of %s",
				h.ClusterID, h.Region, snapshot.ClusterID, snapshot.Region))
		case h.ClusterID == snapshot.ClusterID:
			began = min(began, h.CreatedAt)
			if h.Index >= snapshot.Index {
				all = append(all, f)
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
	slices.SortStableFunc(all, func(a, b *File) int {
		x, y := a.Header.Segment, b.Header.Segment
		return cmp.Or(cmp.Compare(x.After, y.After), cmp.Compare(x.Number, y.Number))
	})
	return all, nil
}
