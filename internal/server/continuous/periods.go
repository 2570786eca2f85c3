package continuous

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// Period is a time to which a cluster can be restored, or a hole: a time to which it cannot.
type Period struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	Hole bool      `json:"hole,omitempty"`
}

// stretch is a part of a chain from which no number is missing.
type stretch struct{ first, last *File }

// reaches returns the time before which a stretch has every change.
func (r stretch) reaches() int64 { return max(r.last.Header.RegionTime, r.last.Header.Segment.Covers) }

// Periods returns what names and headers claim about a cluster, from its oldest snapshot on.
func (c *Catalog) Periods(ctx context.Context, in *Cluster) ([]Period, error) {
	stretches, err := c.stretches(ctx, in)
	if err != nil {
		return nil, err
	}
	all := []Period{}
	var index uint64 // that the last period leads to
	var to int64
	at := func(millis int64) time.Time { return time.UnixMilli(millis).UTC() }
	for _, snapshot := range in.Snapshots {
		if from := snapshot.Header.RegionTime; len(all) == 0 || snapshot.Index > index {
			if len(all) > 0 {
				all = append(all, Period{From: at(to), To: at(from), Hole: true})
			}
			all = append(all, Period{From: at(from)})
			index, to = snapshot.Index, from
		}
		for ; len(stretches) > 0 && stretches[0].first.Header.Segment.After <= index; stretches = stretches[1:] {
			if stretches[0].last.Index >= index {
				index, to = stretches[0].last.Index, max(to, stretches[0].reaches())
			}
		}
		all[len(all)-1].To = at(to)
	}
	if len(all) > 0 && len(stretches) > 0 { // nothing leads to these
		last := slices.MaxFunc(stretches, func(a, b stretch) int { return cmp.Compare(a.reaches(), b.reaches()) })
		all = append(all, Period{From: at(to), To: at(last.reaches()), Hole: true})
	}
	return all, nil
}

// stretches returns a cluster's stretches in the order of their first entries, with the headers of
// both ends.
func (c *Catalog) stretches(ctx context.Context, in *Cluster) ([]stretch, error) {
	files := slices.SortedStableFunc(slices.Values(in.Segments), func(a, b *File) int {
		return cmp.Or(cmp.Compare(a.Chain, b.Chain), cmp.Compare(a.Number, b.Number))
	})
	for {
		files = slices.DeleteFunc(files, func(f *File) bool { return f.Err != nil || f.Chain == "" })
		var all []stretch
		for i, f := range files {
			if i == 0 || f.Chain != files[i-1].Chain || f.Number > files[i-1].Number+1 {
				all = append(all, stretch{first: f})
			}
			all[len(all)-1].last = f
		}
		var ends []*File
		for _, r := range all {
			ends = append(ends, r.first, r.last)
		}
		if err := c.ReadHeaders(ctx, slices.Compact(ends)); err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(all, func(r stretch) bool { return r.first.Err != nil || r.last.Err != nil }) {
			slices.SortStableFunc(all, func(a, b stretch) int {
				return cmp.Compare(a.first.Header.Segment.After, b.first.Header.Segment.After)
			})
			return all, nil
		}
	}
}
