package continuous

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// OpenFunc returns the key of a file that is sealed under a domain key version.
type OpenFunc func(d *backup.DomainKey, f *backup.File) ([]byte, error)

// ErrNoDomainKey is for an OpenFunc that cannot get the domain key version. The file is not at fault.
var ErrNoDomainKey = errors.New("its domain key is not available")

// Record is an audit record of the change at an index.
type Record struct {
	Index uint64
	JSON  []byte
}

// Replayed is the result of a replay.
type Replayed struct {
	// State has the changes before until, Latest all that the segments lead to.
	State, Latest *fsm.State
	// Later are the audit records of the changes between the two.
	Later []Record
	// LastRecord is the index of the last change with an audit record, 0 if the segments have none.
	LastRecord uint64
	// DomainKeys are the versions that State needs, wrapped for everybody they ever were.
	DomainKeys []backup.DomainKey
	// Segments were read, and Entries of them are in State.
	Segments, Entries int
	// Covered is the time before which every acknowledged change is in Latest.
	Covered time.Time
	// Highest is the highest index in any segment of the region, read or not.
	Highest uint64
	// Notes name segments that are missing or were not used, where State does not need them.
	Notes []string
}

type replay struct {
	Replayed
	catalog *Catalog
	until   time.Time
	reached bool // State has stopped at until
	open    OpenFunc
	machine *fsm.FSM
	domains map[uint32]backup.DomainKey
	seen    map[uint64]seenEntry // by index, those that a later segment can have too
	chains  map[string]link      // the last segment of each
	covers  map[string]int64     // by chain, of its last segment if that ends at Latest
	applied int                  // entries in Latest
	// hashAtMark is the hash of the state at the index mark, if the replay has passed through it.
	mark       uint64
	hashAtMark [sha256.Size]byte
	// see, if set, is shown the state after each entry. Its error ends the replay.
	see func(*fsm.State) error
}

type seenEntry struct {
	fingerprint [sha256.Size]byte
	in          *File
}

type link struct {
	*File
	digest []byte
}

// Replay applies the segments of a target to a snapshot's state, as a node would have, and contacts
// nobody. With an until that is not zero, the result's State stops before the first change from
// that time on.
func Replay(ctx context.Context, c *Catalog, snapshot *backup.Header, st *fsm.State, until time.Time, open OpenFunc) (*Replayed, error) {
	if !before(st.Now(), until) {
		return nil, fmt.Errorf("the snapshot has changes up to %s; to stop at %s, restore an older one", stamp(time.UnixMilli(st.Now())), stamp(until))
	}
	r := newReplay(c, st, until, open)
	if err := r.run(ctx, snapshot); err != nil {
		return nil, err
	}
	return &r.Replayed, nil
}

func newReplay(c *Catalog, st *fsm.State, until time.Time, open OpenFunc) *replay {
	return &replay{
		Replayed: Replayed{State: st, Latest: st, Covered: time.UnixMilli(st.Now()), Highest: st.Index()},
		catalog:  c, until: until, open: open,
		domains: map[uint32]backup.DomainKey{}, chains: map[string]link{}, covers: map[string]int64{},
	}
}

func (r *replay) run(ctx context.Context, snapshot *backup.Header) error {
	segments, err := r.list(ctx, snapshot)
	if err != nil {
		return err
	}
	// An entry that stops the machine is also the response to it.
	r.machine, err = fsm.Resume(r.Latest, fsm.Options{Sink: r.record, Fatal: func(error) {}})
	if err != nil {
		return err
	}
	r.learnDomains()
	r.hashIfMarked()
	for _, f := range segments {
		if err := ctx.Err(); err != nil {
			return err
		}
		if f.Header.Segment.After > r.Latest.Index() {
			if err := r.hole(f); err != nil {
				return err
			}
			break
		}
		if err := r.segment(ctx, f, snapshot.Index); err != nil {
			return segmentError(f.Path, err)
		}
	}
	for d := range r.State.DomainKeys() {
		r.DomainKeys = append(r.DomainKeys, r.domains[d.Version])
	}
	return nil
}

func (r *replay) hashIfMarked() {
	if r.Latest.Index() == r.mark {
		r.hashAtMark = fsm.Hash(r.Latest)
	}
}

func (r *replay) note(format string, a ...any) { r.Notes = append(r.Notes, fmt.Sprintf(format, a...)) }

// record keeps the audit records of a change; apply drops them again if the change is before until.
func (r *replay) record(index uint64, lines []byte) error {
	r.LastRecord = index
	if !r.until.IsZero() {
		for line := range bytes.SplitSeq(bytes.Clone(lines), []byte{'\n'}) {
			r.Later = append(r.Later, Record{index, line})
		}
	}
	return nil
}

// learnDomains notes the domain key versions of the latest state. A recovery key that was removed
// still opens what was wrapped for it before.
func (r *replay) learnDomains() {
	for _, d := range region.BackupHeader(r.Latest).DomainKeys {
		for _, w := range r.domains[d.Version].Wrapped {
			if !slices.ContainsFunc(d.Wrapped, func(o backup.Wrapped) bool { return bytes.Equal(o.Public, w.Public) }) {
				d.Wrapped = append(d.Wrapped, w)
			}
		}
		r.domains[d.Version] = d
	}
}

// missing names the segments of its chain that should come right before f, and is empty if none does.
func (r *replay) missing(f *File) string {
	s := f.Header.Segment
	first := uint64(1)
	if last, ok := r.chains[s.Chain]; ok {
		first = last.Header.Segment.Number + 1
	}
	switch {
	case first >= s.Number:
		return ""
	case first == s.Number-1:
		return fmt.Sprintf("segment %s.%08d.*%s is missing", s.Chain, first, segmentSuffix)
	case first == 1: // those before the snapshot are not looked for
		return fmt.Sprintf("segment %s.%08d.*%s is missing, and maybe earlier ones", s.Chain, s.Number-1, segmentSuffix)
	}
	return fmt.Sprintf("segments %s.%08d.*%s to number %d are missing", s.Chain, first, segmentSuffix, s.Number-1)
}

// hole reports that no segment leads to f. That is an error unless until comes before it.
func (r *replay) hole(f *File) error {
	what := r.missing(f)
	if what == "" {
		what = "the snapshot that began chain " + f.Header.Segment.Chain + " is needed, or the segments before that chain"
	}
	what = fmt.Sprintf("%s: no segment has the entries %d to %d, which come before %s", what, r.Latest.Index()+1, f.Header.Segment.After, f.Path)
	limit := r.Covered.Add(time.Millisecond)
	if r.until.IsZero() || !r.reached && r.until.After(limit) {
		return advised{errors.New(what), "Find it, restore a later snapshot, or give up all later changes with --until " + stamp(limit)}
	}
	r.note("%s. That segment and later ones were not read", what)
	return nil
}

// segment checks a segment against those before it, and applies what is new in it.
func (r *replay) segment(ctx context.Context, f *File, snapshot uint64) error {
	s := f.Header.Segment
	d, known := r.domains[f.Header.SealedUnder]
	if !known && s.After < snapshot {
		r.note("segment %s begins before the snapshot, under a domain key version that was destroyed; it was not read", f.Path)
		return nil
	}
	if !known {
		return fmt.Errorf("it was altered or belongs to another region: this one has no domain key version %d at that point", f.Header.SealedUnder)
	}
	at := r.Latest.Index()
	r.forgetUpTo(s.After)
	digest, err := r.read(ctx, f, &d, func(entries []entry) error {
		if err := r.compare(f, entries, snapshot, at); err != nil {
			return err
		}
		return r.apply(slices.DeleteFunc(entries, func(e entry) bool { return e.Index <= at }), f.Header.RegionTime)
	})
	if err != nil {
		return err
	}
	last, continues := r.chains[s.Chain]
	switch {
	case continues && last.Header.Segment.Number >= s.Number && !bytes.Equal(last.digest, digest),
		continues && last.Header.Segment.Number == s.Number-1 && !bytes.Equal(last.digest, s.Previous):
		return fmt.Errorf("it does not follow from %s: their histories diverge, as happens when a disk is rolled back", last.Path)
	case (continues || s.After > snapshot) && r.missing(f) != "":
		r.note("%s; no change is lost", r.missing(f))
	}
	r.chains[s.Chain] = link{f, digest}
	r.learnDomains()
	r.Segments++
	r.cover(f.Header, r.Latest.Index() > at)
	return nil
}

// compare checks a segment's entries against those of the segments before it, which led to the
// index at.
func (r *replay) compare(f *File, entries []entry, snapshot, at uint64) error {
	for i := range entries {
		e := &entries[i]
		now := seenEntry{e.fingerprint(), f}
		was, ok := r.seen[e.Index]
		if ok && was.fingerprint != now.fingerprint {
			return fmt.Errorf("it disagrees with %s about entry %d", was.in.Path, e.Index)
		}
		if !ok && e.Index > snapshot && e.After < at {
			return fmt.Errorf("it disagrees with the snapshot or the segments before it about entry %d", e.Index)
		}
		r.seen[e.Index] = now
	}
	return nil
}

// forgetUpTo forgets entries that no later segment has: segments come in the order of their starts.
func (r *replay) forgetUpTo(index uint64) {
	maps.DeleteFunc(r.seen, func(i uint64, _ seenEntry) bool { return i <= index })
	if len(r.seen) == 0 {
		r.seen = map[uint64]seenEntry{} // a map never shrinks
	}
}

// cover sets Covered after a segment. Only each chain's last word on the latest state counts, since
// an earlier one may come from a clock that was ahead.
func (r *replay) cover(h *backup.Header, advanced bool) {
	if advanced {
		clear(r.covers)
	}
	if h.Index == r.Latest.Index() {
		r.covers[h.Segment.Chain] = h.Segment.Covers
	}
	covered := r.Latest.Now()
	for _, at := range r.covers {
		covered = max(covered, at)
	}
	r.Covered = time.UnixMilli(covered)
}

// read decrypts a segment, and hands its entries to use. Each is authentic by then, but an error
// may follow. read returns the SHA-256 of the file.
func (r *replay) read(ctx context.Context, f *File, d *backup.DomainKey, use func([]entry) error) (digest []byte, err error) {
	hash := sha256.New()
	err = r.catalog.Read(ctx, f, func(source io.Reader) error {
		file, err := backup.Open(io.TeeReader(source, hash))
		if err != nil {
			return err
		}
		if s := file.Header.Segment; s == nil || segmentName(&file.Header) != segmentName(f.Header) {
			return errors.New("it changed while it was being read")
		}
		key, err := r.open(d, file)
		if err != nil {
			return err
		}
		defer clear(key)
		from, err := file.Body(key)
		if err != nil {
			return err
		}
		return decodeEntries(from, f.Header, use)
	})
	return hash.Sum(nil), err
}

// apply applies the entries of a segment that ends at a region time. If until may fall among them,
// it looks at the state after each. State goes on again where region time is set back before until.
func (r *replay) apply(entries []entry, ends int64) error {
	for len(entries) > 0 {
		n := len(entries)
		if marked := slices.IndexFunc(entries, func(e entry) bool { return e.Index >= r.mark }); r.Latest.Index() < r.mark && marked >= 0 {
			n = marked + 1
		}
		crosses := !r.reached && !before(ends, r.until)
		setBack := r.reached && ends < r.Latest.Now()
		if crosses || setBack || r.see != nil {
			n = 1
		}
		batch := make([]*raft.Log, n)
		for i, e := range entries[:n] {
			batch[i] = &raft.Log{Index: e.Index, Type: e.Type, Data: e.Data}
		}
		if err, failed := r.machine.ApplyBatch(batch)[n-1].(error); failed {
			return fmt.Errorf("it cannot be applied, maybe because a later version of Trent wrote it: %w", err)
		}
		r.Latest = r.machine.State()
		if r.see != nil {
			if err := r.see(r.Latest); err != nil {
				return err
			}
		}
		r.applied += n
		r.hashIfMarked()
		r.reached = !before(r.Latest.Now(), r.until)
		if !r.reached {
			r.State, r.Entries = r.Latest, r.applied
			r.Later = nil
		}
		entries = entries[n:]
	}
	return nil
}
