package continuous

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/trentkms/trent/internal/service/operator"
)

// A verification looks at the older generations too, at a cost that does not grow with their
// number: it checks all names, and replays one generation in turn. What it finds there is only
// noted. No snapshot heals it, and a restore of the newest state does not need those files.

// generation is a snapshot and the segments that end before the next one.
type generation struct {
	snapshot *File
	segments []*File
	next     uint64 // the index of the next snapshot
}

// olderGenerations returns the generations of a cluster before a snapshot, oldest first.
func olderGenerations(in *Cluster, newest *File) (all []generation) {
	segments := in.Segments
	take := func(before uint64) []*File {
		n := 0
		for n < len(segments) && segments[n].Index < before {
			n++
		}
		taken := segments[:n]
		segments = segments[n:]
		return taken
	}
	for i, f := range in.Snapshots {
		if f.Index >= newest.Index {
			break
		}
		take(f.Index)
		next := in.Snapshots[i+1].Index
		all = append(all, generation{f, take(next), next})
	}
	return all
}

// survey notes in out what the generations before the newest snapshot hold.
func (v *Verifier) survey(ctx context.Context, ref *reference, newest *File, out *Verification) {
	for _, f := range out.Catalog.Strays {
		if !f.IsSegment() {
			out.note("the older snapshot %s cannot be read: %v", f.Name, f.Err)
		}
	}
	clusters := out.Catalog.Clusters
	in := clusters[slices.IndexFunc(clusters, func(in *Cluster) bool { return slices.Contains(in.Snapshots, newest) })]
	var readable []generation
	for _, g := range olderGenerations(in, newest) {
		if version := g.snapshot.Header.SealedUnder; ref.destroyed(version) {
			out.listDestroyed(version, g)
		} else {
			readable = append(readable, g)
		}
	}
	maps.DeleteFunc(v.faults, func(name, _ string) bool {
		return !slices.ContainsFunc(readable, func(g generation) bool { return g.snapshot.Name == name })
	})
	if len(readable) == 0 {
		return
	}
	g := v.nextInTurn(readable)
	switch err := v.replayOlder(ctx, out.Catalog, in, g); {
	case err == nil:
		delete(v.faults, g.snapshot.Name)
	case errors.Is(err, ErrTarget), errors.Is(err, ErrNoDomainKey), ctx.Err() != nil:
		out.note("the older generation of %s could not be read to its end: %v", g.snapshot.Name, err)
	default:
		v.faults[g.snapshot.Name] = fmt.Sprintf("the older generation of %s does not restore to its end: %v", g.snapshot.Name, err)
	}
	if len(readable) > 1 {
		out.note("of %d older generations, that of %s was replayed; of the others only the names were checked", len(readable), g.snapshot.Name)
	}
	out.notes = append(out.notes, slices.Sorted(maps.Values(v.faults))...)
	out.noteNumbering(readable)
}

// nextInTurn goes from the newest generation to the oldest, and then begins again.
func (v *Verifier) nextInTurn(all []generation) generation {
	next := all[len(all)-1]
	if i := slices.IndexFunc(all, func(g generation) bool { return g.snapshot.Name == v.turn }); i > 0 {
		next = all[i-1]
	}
	v.turn = next.snapshot.Name
	return next
}

func (v *Verifier) replayOlder(ctx context.Context, c *Catalog, in *Cluster, g generation) error {
	// One node's chain can begin in the middle of another's segment that ends after the generation.
	last, err := c.across(ctx, in, g.next)
	if err != nil {
		return err
	}
	alone := *in
	alone.Snapshots, alone.Segments = []*File{g.snapshot}, slices.Concat(g.segments, last)
	_, err = v.replay(ctx, &Catalog{Target: c.Target, Clusters: []*Cluster{&alone}}, g.snapshot, 0)
	return err
}

// across returns the segments that begin before an index and reach it.
func (c *Catalog) across(ctx context.Context, in *Cluster, index uint64) ([]*File, error) {
	var first []*File // of each chain
	seen := map[string]bool{}
	for _, f := range in.Segments {
		if f.Index >= index && !seen[f.Chain] {
			seen[f.Chain] = true
			first = append(first, f)
		}
	}
	err := c.ReadHeaders(ctx, first)
	return slices.DeleteFunc(first, func(f *File) bool { return f.Header == nil || f.Header.Segment.After >= index }), err
}

func (v *Verification) listDestroyed(version uint32, g generation) {
	if n := len(v.destroyed); n == 0 || v.destroyed[n-1].DomainKeyVersion != version {
		v.destroyed = append(v.destroyed, operator.DestroyedFiles{DomainKeyVersion: version})
	}
	files := &v.destroyed[len(v.destroyed)-1]
	files.Snapshots = append(files.Snapshots, g.snapshot.Name)
	files.Segments += len(g.segments)
}

// noteNumbering counts the numbers that each chain skips.
func (v *Verification) noteNumbering(all []generation) {
	last, skipped := map[string]uint64{}, map[string]uint64{}
	for _, g := range all {
		for _, f := range g.segments {
			if before, ok := last[f.Chain]; ok && f.Number > before+1 {
				skipped[f.Chain] += f.Number - before - 1
			}
			last[f.Chain] = max(last[f.Chain], f.Number)
		}
	}
	for _, chain := range slices.Sorted(maps.Keys(skipped)) {
		v.note("chain %s lacks %d of its segments from before the newest snapshot", chain, skipped[chain])
	}
}
