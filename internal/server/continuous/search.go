package continuous

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
)

// Search looks through the past of clusters for the last state that has something. It holds one
// state at a time, and the rows that a replay has changed since the last match.
type Search struct {
	Catalog *Catalog
	// Open's errors fail the search, except ErrNoDomainKey and those for a damaged file.
	Open OpenFunc
	// Until leaves out the changes from that time on, unless it is zero.
	Until time.Time
	// Lasts is how long a match lasts at least. Between two snapshots that are closer than that and do
	// not match, no segment is read.
	Lasts time.Duration
	// Notes say what could not be read, so that a later match may have been missed.
	Notes []string
	// Turn is taken anew for each snapshot, so that a long search holds up no verification. The search
	// keeps it for the state that it has found, until End.
	Turn Turn

	release func() // nil without the turn
}

// End gives up the turn. The caller has no more use for a state that Last has returned.
func (s *Search) End() {
	if s.release != nil {
		s.release()
		s.release = nil
	}
}

// nextTurn lets a verification that waits go first.
func (s *Search) nextTurn(ctx context.Context) (err error) {
	s.End()
	s.release, err = s.Turn.Take(ctx)
	return err
}

// ErrUnopened is for an OpenFunc that has failed for a reason that may pass.
var ErrUnopened = errors.New("the HSM has not opened the backup")

// passing reports whether an error says nothing about a file.
func passing(ctx context.Context, err error) bool {
	return err != nil && ctx.Err() != nil || errors.Is(err, ErrTarget) || errors.Is(err, ErrUnopened)
}

// Last returns the last state of a cluster that matches, nil if there is none.
func (s *Search) Last(ctx context.Context, in *Cluster, matches func(*fsm.State) bool) (*fsm.State, error) {
	var next *backup.Header // the snapshot that was looked at before
	var unread int
	var cause error
	defer func() {
		if unread > 0 {
			s.note("%d of the snapshots of cluster %s cannot be read, such as %v", unread, in.ID, cause)
		}
	}()
	for _, f := range slices.Backward(in.Snapshots) {
		if !before(f.Header.RegionTime, s.Until) {
			continue
		}
		if err := s.nextTurn(ctx); err != nil {
			return nil, err
		}
		h, st, err := s.Catalog.readSnapshot(ctx, f, s.Open)
		if passing(ctx, err) {
			return nil, err
		}
		if err != nil {
			unread, cause = unread+1, fmt.Errorf("%s: %w", f.Path, err)
			continue
		}
		if next == nil || next.RegionTime-h.RegionTime >= s.Lasts.Milliseconds() || matches(st) {
			last, err := s.follow(ctx, in, h, st, next, matches)
			if last != nil || err != nil {
				return last, err
			}
		}
		next = h
	}
	return nil, nil
}

func (s *Search) note(format string, a ...any) { s.Notes = append(s.Notes, fmt.Sprintf(format, a...)) }

// Snapshot returns the key of a snapshot, whose header has its domain key version.
func (open OpenFunc) Snapshot(f *backup.File) ([]byte, error) {
	for i := range f.Header.DomainKeys {
		if d := &f.Header.DomainKeys[i]; d.Version == f.Header.SealedUnder {
			return open(d, f)
		}
	}
	return nil, fmt.Errorf("%w: it does not name the domain key version that it is sealed under", backup.ErrFile)
}

// errSeenEnough ends a replay early.
var errSeenEnough = errors.New("the search needs no later state")

// follow replays from a snapshot up to the next one, or with nil to the end, and returns the last
// state that matches.
func (s *Search) follow(ctx context.Context, in *Cluster, h *backup.Header, st *fsm.State, next *backup.Header,
	matches func(*fsm.State) bool) (last *fsm.State, err error) {
	generation, err := s.generation(ctx, in, h, next)
	if err != nil {
		return nil, err
	}
	r := newReplay(generation, st, time.Time{}, s.Open)
	r.see = func(st *fsm.State) error {
		if !before(st.Now(), s.Until) || next != nil && st.Index() >= next.Index {
			return errSeenEnough
		}
		if matches(st) {
			last = st
		}
		return nil
	}
	err = r.see(st)
	if err == nil {
		err = r.run(ctx, h)
	}
	reached := stamp(time.UnixMilli(r.Latest.Now()))
	switch {
	case errors.Is(err, errSeenEnough):
	case passing(ctx, err):
		return nil, err
	case errors.Is(err, ErrNoDomainKey):
		s.note("cluster %s continues after %s under a domain key version that the region does not have", in.ID, reached)
	case err != nil || next != nil && len(in.Segments) > 0:
		s.note("segments of cluster %s are missing or damaged after %s", in.ID, reached)
	}
	return last, nil
}

// generation returns a catalog of the readable segments that lead from a snapshot to the next.
func (s *Search) generation(ctx context.Context, in *Cluster, h, next *backup.Header) (*Catalog, error) {
	var segments []*File
	ended := map[string]bool{} // chains that have reached next
	for _, f := range in.Segments {
		if f.Index >= h.Index && !ended[f.Chain] {
			segments = append(segments, f)
			ended[f.Chain] = next != nil && f.Index >= next.Index
		}
	}
	if err := s.Catalog.ReadHeaders(ctx, segments); err != nil {
		return nil, err
	}
	// Another node's chain may have the same entries. If none has, the replay finds the hole.
	whole := slices.DeleteFunc(slices.Clone(segments), func(f *File) bool { return f.Err != nil })
	if damaged := len(segments) - len(whole); damaged > 0 {
		s.note("%d of the segments of cluster %s cannot be read", damaged, in.ID)
	}
	part := &Cluster{ID: in.ID, Region: in.Region, Partition: in.Partition, Segments: whole}
	return &Catalog{Target: s.Catalog.Target, Clusters: []*Cluster{part}}, nil
}
