// Package retention prunes a backup target by generations: a snapshot and the segments up to the
// next. This file decides, and does no I/O; prune.go reads and deletes.
//
// A prune has a base: a snapshot from before the period that is no newer than the verified one, and
// that was read to its end. Only files below the base's index go. Every time in the period then
// restores from the base or a later snapshot, whichever node shipped which file. So it does not
// matter where a prune is interrupted, or how many run at once.
//
// Whoever can write to the target can forge a header, and a captured node can also vouch for it. So
// no file goes on the word of another: its own header must put it outside the period too.
package retention

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/service/operator"
)

// farAhead is how far after the present a stamp is taken for that of a clock that was ahead.
const farAhead = 24 * time.Hour

// Plan is what a prune deletes.
type Plan struct {
	// Cluster owns the files.
	Cluster string `json:"cluster"`
	// Base is the oldest snapshot that stays. It is empty if nothing goes, or a whole cluster.
	Base string `json:"base,omitempty"`
	// From and To are the times of the first and the last file that go.
	From      time.Time `json:"from,omitzero"`
	To        time.Time `json:"to,omitzero"`
	Snapshots []string  `json:"snapshots"`
	Segments  []string  `json:"segments"`
	Bytes     int64     `json:"bytes"`
	// Notes say what stays although it may be old.
	Notes []string `json:"notes,omitempty"`
}

// Files counts the files that go.
func (p *Plan) Files() int { return len(p.Snapshots) + len(p.Segments) }

func (p *Plan) add(f *continuous.File) {
	if f.IsSegment() {
		p.Segments = append(p.Segments, f.Name)
	} else {
		p.Snapshots = append(p.Snapshots, f.Name)
	}
	p.Bytes += f.Size
	at := timeOf(f)
	if p.From.IsZero() || at.Before(p.From) {
		p.From = at
	}
	if at.After(p.To) {
		p.To = at
	}
}

func emptyPlan(cluster string) *Plan {
	return &Plan{Cluster: cluster, Snapshots: []string{}, Segments: []string{}}
}

// timeOf returns the region time of a file's last change. Unlike the time at which the file was
// written, it grows with the index, also on a node that lags.
func timeOf(f *continuous.File) time.Time { return time.UnixMilli(f.Header.RegionTime).UTC() }

// filesOf returns the files whose own headers, as far as they are read, name the cluster.
func filesOf(in *continuous.Cluster) []*continuous.File {
	return slices.DeleteFunc(slices.Concat(in.Snapshots, in.Segments), func(f *continuous.File) bool {
		return f.Header == nil || f.Header.ClusterID != in.ID || f.Header.Index != f.Index
	})
}

// running returns the files of the node's cluster, and the snapshot that the node has verified.
func running(c *continuous.Catalog, b *operator.PruneBasis) (*continuous.Cluster, *continuous.File, error) {
	for _, in := range c.Clusters {
		at := slices.IndexFunc(in.Snapshots, func(f *continuous.File) bool { return f.Name == b.Verified })
		if at >= 0 && in.ID == b.Cluster && in.Region == b.Region {
			return in, in.Snapshots[at], nil
		}
	}
	return nil, nil, fmt.Errorf("%s lacks the snapshot %s that the node has verified: check that it is the node's target",
		c.Target.Locate(""), b.Verified)
}

// bases returns the snapshots that can be the base, the best first.
func bases(in *continuous.Cluster, verified *continuous.File, now time.Time, period time.Duration) []*continuous.File {
	start := now.Add(-period)
	highest := verified.Index
	for _, f := range filesOf(in) {
		// A stamp far ahead says nothing of a file's age, so only its index counts. One that the present
		// has caught up with cannot be told from a true one, and delays the prune.
		if at := timeOf(f); !at.Before(start) && at.Before(now.Add(farAhead)) {
			highest = min(highest, f.Index)
		}
	}
	all := slices.DeleteFunc(slices.Clone(in.Snapshots), func(f *continuous.File) bool {
		return f.Index > highest || !timeOf(f).Before(start)
	})
	// A snapshot under a destroyed domain key cannot be authenticated, so it comes last.
	slices.SortStableFunc(all, func(a, b *continuous.File) int {
		return cmp.Or(cmp.Compare(b.Header.SealedUnder, a.Header.SealedUnder), cmp.Compare(b.Index, a.Index))
	})
	return all
}

// below plans to delete what a base makes unnecessary. A segment that ends at the base's index
// stays: it may be the heartbeat that shows how long the region was idle.
func below(in *continuous.Cluster, base *continuous.File) *Plan {
	p := emptyPlan(in.ID)
	for _, f := range filesOf(in) {
		// By the second condition, a base that cannot be authenticated takes only what no HSM opens.
		if f.Index < base.Index && f.Header.SealedUnder <= base.Header.SealedUnder {
			p.add(f)
			p.Base = base.Name
		}
	}
	return p
}

// leftAlone describes the files that no prune of this cluster takes.
func leftAlone(c *continuous.Catalog, pruned, own *continuous.Cluster) (notes []string) {
	for _, in := range c.Clusters {
		if in != pruned && in != own {
			notes = append(notes, fmt.Sprintf("the files of cluster %s of %s stay", in.ID, in.Region))
		}
	}
	damaged := slices.DeleteFunc(c.Files(), func(f *continuous.File) bool { return f.Err == nil })
	if len(damaged) > 0 {
		notes = append(notes, fmt.Sprintf("files without a readable header stay (%d, such as %s)", len(damaged), damaged[0].Name))
	}
	return notes
}
