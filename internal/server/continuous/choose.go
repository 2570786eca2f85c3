package continuous

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/region"
)

// NewestSnapshot returns the snapshot that a restore of a region begins with if the operator
// chooses nothing. A zero until is no limit.
func (c *Catalog) NewestSnapshot(region string, until time.Time) (*File, error) {
	in, err := c.Choose(region, until)
	if err != nil {
		return nil, err
	}
	return c.SnapshotOf(in, until)
}

// Choose returns the cluster that was the region at until, or is now if until is zero. That is
// known only if each earlier cluster wrote its last file before that cluster wrote its first:
// otherwise one of them was a rehearsal, and nothing tells which. The region "" is the only one in
// the target.
func (c *Catalog) Choose(name string, until time.Time) (*Cluster, error) {
	all := slices.DeleteFunc(slices.Clone(c.Clusters), func(in *Cluster) bool { return name != "" && in.Region != name })
	var chosen *Cluster
	for _, in := range all {
		if in.newest(until) != nil {
			chosen = in
		}
	}
	if chosen == nil {
		return nil, c.noSnapshot("region", name, until)
	}
	began, _ := chosen.Written()
	for _, other := range all {
		first, last := other.Written()
		var known bool
		switch {
		case other == chosen:
			known = len(all) == 1 || !region.IsRehearsal(chosen.ID)
		case other.Region != chosen.Region || other.Partition != chosen.Partition:
		case other.incarnation() < chosen.incarnation():
			known = !last.After(began) && !InFuture(began) // a clock that was ahead tells no order
		case other.incarnation() > chosen.incarnation():
			known = !until.IsZero() && !first.Before(until)
		}
		if !known {
			return nil, c.whichCluster("has several clusters, and their files do not tell which is the region", all)
		}
	}
	return chosen, nil
}

// IsLast refuses a snapshot, which may be from elsewhere, unless Choose would take its cluster.
func (c *Catalog) IsLast(snapshot *backup.Header) error {
	owners := map[string]*backup.Header{}
	for _, f := range c.Files() {
		if f.Chain != "" {
			owners[f.Chain] = cmp.Or(owners[f.Chain], f.Header)
		}
	}
	with := &Catalog{Target: c.Target}
	with.group(append(c.Files(), &File{Header: snapshot}), owners)
	in, err := with.Choose(snapshot.Region, time.Time{})
	if err == nil && in.ID != snapshot.ClusterID {
		return with.whichCluster("has a later cluster than the snapshot's, "+snapshot.ClusterID, with.Clusters)
	}
	return err
}

// Cluster returns the cluster with an ID.
func (c *Catalog) Cluster(id string) (*Cluster, error) {
	i := slices.IndexFunc(c.Clusters, func(in *Cluster) bool { return in.ID == id })
	if i < 0 {
		return nil, c.whichCluster("has no cluster "+id, c.Clusters)
	}
	return c.Clusters[i], nil
}

// WhichClusterError asks the operator to choose a cluster.
type WhichClusterError struct{ text string }

func (e *WhichClusterError) Error() string { return e.text }

func (c *Catalog) whichCluster(why string, all []*Cluster) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s:\n", c.Target.Locate(""), why)
	for _, in := range all {
		first, last := in.Written()
		fmt.Fprintf(&b, "  %s  region %s, files written from %s to %s\n", terminal.InLine(in.ID), terminal.InLine(in.Region),
			first.Format(time.RFC3339), last.Format(time.RFC3339))
	}
	b.WriteString("Leave all files in place, and name the one to restore with --cluster. " +
		"A rehearsal begins while production goes on, and lacks production's newer keys")
	return &WhichClusterError{b.String()}
}

// SnapshotOf returns a cluster's newest snapshot that has no change from until on. It refuses if a
// snapshot whose header is damaged may be newer.
func (c *Catalog) SnapshotOf(in *Cluster, until time.Time) (*File, error) {
	newest := in.newest(until)
	if newest == nil {
		return nil, c.noSnapshot("cluster", in.ID, until)
	}
	for _, f := range c.Strays {
		if saved := f.savedAt(); !f.IsSegment() && (saved.IsZero() || !saved.Before(newest.savedAt())) {
			return nil, SnapshotError(f, f.Err)
		}
	}
	return newest, nil
}

func (c *Catalog) noSnapshot(kind, name string, until time.Time) error {
	for _, f := range c.Strays {
		if !f.IsSegment() {
			return SnapshotError(f, f.Err)
		}
	}
	text := c.Target.Locate("") + " has no snapshot"
	if name != "" {
		text += " of " + kind + " " + name
	}
	if !until.IsZero() {
		text += " from before " + stamp(until)
	}
	return errors.New(text)
}

func (in *Cluster) newest(until time.Time) *File {
	for _, f := range slices.Backward(in.Snapshots) {
		if before(f.Header.RegionTime, until) {
			return f
		}
	}
	return nil
}

func (in *Cluster) incarnation() uint64 {
	if len(in.Snapshots) > 0 {
		return fsm.IncarnationOf(in.Snapshots[0].Index)
	}
	return fsm.IncarnationOf(in.Segments[0].Index)
}

// Written returns when the cluster wrote the first and the last of its files in the target.
func (in *Cluster) Written() (first, last time.Time) {
	for _, f := range slices.Concat(in.Snapshots, in.Segments) {
		if f.Header == nil {
			continue
		}
		at := time.UnixMilli(f.Header.CreatedAt).UTC()
		if first.IsZero() || at.Before(first) {
			first = at
		}
		if at.After(last) {
			last = at
		}
	}
	return first, last
}

// savedAt returns the time in the name of a scheduled snapshot, zero for another name.
func (f *File) savedAt() time.Time {
	name := strings.TrimSuffix(f.Name, snapshotSuffix)
	at, _ := time.Parse("20060102T150405Z", name[strings.LastIndexByte(name, '-')+1:])
	return at
}

// SnapshotError names a snapshot that cannot be used.
func SnapshotError(f *File, cause error) error {
	if errors.Is(cause, ErrTarget) {
		return cause
	}
	return advised{fmt.Errorf("snapshot %s: %w", f.Path, cause), "A restore begins with an older one if you add --skip " + path.Base(f.Name)}
}

// advised is a fault with advice for a restore. A verification leaves the advice out: the region
// still runs, and has nothing to give up.
type advised struct {
	fault  error
	advice string
}

func (a advised) Error() string { return a.fault.Error() + ". " + a.advice }
func (a advised) Unwrap() error { return a.fault }

func before(millis int64, until time.Time) bool {
	return until.IsZero() || time.UnixMilli(millis).Before(until)
}

func stamp(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// segmentError names a segment that cannot be used. Once it is skipped, it counts as missing.
func segmentError(location string, cause error) error {
	if errors.Is(cause, ErrTarget) {
		return cause
	}
	if errors.Is(cause, ErrNoDomainKey) { // the segment may be good: to skip it would lose keys
		return fmt.Errorf("segment %s: %w. If the recovery key was replaced, give both the old and the new one", location, cause)
	}
	return advised{fmt.Errorf("segment %s: %w", location, cause), "It counts as missing if you add --skip " + path.Base(location)}
}

// list returns the segments of the snapshot's cluster that do not end before the snapshot, in the
// order of their entries. Other clusters get a note.
func (r *replay) list(ctx context.Context, snapshot *backup.Header) (all []*File, err error) {
	segments := slices.DeleteFunc(slices.Clone(r.catalog.Strays), func(f *File) bool { return !f.IsSegment() })
	for _, in := range r.catalog.Clusters {
		sameRegion := in.Region == snapshot.Region && in.Partition == snapshot.Partition
		if sameRegion && in.ID == snapshot.ClusterID {
			segments = append(segments, in.Segments...)
		} else {
			_, last := in.Written()
			r.note("the files of cluster %s of region %s, which wrote until %s, were not read", in.ID, in.Region, last.Format(time.RFC3339))
		}
		for _, f := range slices.Concat(in.Snapshots, in.Segments) {
			if sameRegion && f.Header != nil {
				r.Highest = max(r.Highest, f.Header.Index)
			}
		}
	}
	needed := func(f *File) bool {
		return f.Chain == "" || f.Index >= snapshot.Index && fsm.IncarnationOf(f.Index) == fsm.IncarnationOf(snapshot.Index)
	}
	unread := slices.DeleteFunc(slices.Clone(segments), func(f *File) bool { return !needed(f) })
	if err := r.catalog.ReadHeaders(ctx, unread); err != nil {
		return nil, err
	}
	for _, f := range segments {
		matters := needed(f)
		if f.Header != nil { // a file under a wrong name may be the only one with its entries
			matters = max(f.Index, f.Header.Index) >= snapshot.Index
		}
		switch err := f.misfit(snapshot); {
		case err != nil && matters:
			return nil, segmentError(f.Path, err)
		case err != nil:
			r.note("segment %s cannot be used (%v), and is not needed after the snapshot", f.Path, err)
		case f.Header != nil && f.Header.Index >= snapshot.Index:
			all = append(all, f)
			r.Highest = max(r.Highest, f.Header.Index)
		}
	}
	slices.SortStableFunc(all, func(a, b *File) int {
		x, y := a.Header.Segment, b.Header.Segment
		return cmp.Or(cmp.Compare(x.After, y.After), cmp.Compare(x.Number, y.Number))
	})
	r.catalog.ahead = readAhead{next: all}
	return all, nil
}

// misfit says why a segment cannot follow a snapshot, as far as its header was read.
func (f *File) misfit(snapshot *backup.Header) error {
	switch h := f.Header; {
	case h == nil:
		return f.Err
	case path.Base(f.Name) != segmentName(h):
		return fmt.Errorf("it was renamed or reordered: by its header it is %s", segmentName(h))
	case h.Region != snapshot.Region || h.Partition != snapshot.Partition || h.ClusterID != snapshot.ClusterID:
		return fmt.Errorf("it is foreign: it is from cluster %s of region %s, but the snapshot is from cluster %s of %s",
			h.ClusterID, h.Region, snapshot.ClusterID, snapshot.Region)
	}
	return nil
}
