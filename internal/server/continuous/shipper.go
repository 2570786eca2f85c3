package continuous

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/fsm"
)

const (
	// Every is the time between two segments, and between two attempts to ship a file.
	Every = 10 * time.Second
	// heartbeat is the time between two segments of an idle region.
	heartbeat = time.Minute
	// While segments wait, the next is cut only after backlogEvery or at backlogEntries. A day without
	// the target then leaves few files, and new changes do not queue behind thousands.
	backlogEvery   = 10 * time.Minute
	backlogEntries = 4096
	// farewell bounds the last segment of a node that stops.
	farewell = 5 * time.Second
	// slowestUpload, in bytes a second, extends the minute that shipping a segment may take.
	slowestUpload = 100 << 10
)

// Region is what a Shipper needs of its region; region.Service has these methods.
type Region interface {
	View(context.Context) (*fsm.State, error)
	Now() time.Time
	SealBackup(ctx context.Context, w io.Writer, h *backup.Header, d *fsm.DomainKey, body func(io.Writer) error) error
}

// Config configures a Shipper.
type Config struct {
	// Dir is the spool, which belongs to this node alone. Limit bounds its segments, in bytes.
	Dir   string
	Limit int64
	// Name begins the names of the node's chains. Program is the version of this program.
	Name, Program string
	// Ship copies a file off the machine. It may get a file again.
	Ship func(ctx context.Context, path string) error
	Log  *slog.Logger
}

// Shipper ships one node's segments. The node ships the snapshots: see Wanted.
type Shipper struct {
	cfg     Config
	queue   queue
	spool   spool
	wake    chan struct{} // for the goroutine that ships
	wanted  chan struct{}
	covered atomic.Int64 // milliseconds
	gaps    atomic.Uint64
	current atomic.Bool             // the cursor has been compared with the state
	failure atomic.Pointer[Failure] // of the last upload
	opened  time.Time
	running sync.WaitGroup
	// cutting and draining are locks that a context can give up waiting for.
	cutting, draining *semaphore.Weighted

	mu      notify.Turn // held while the cursor changes, which waits for the HSM
	region  Region      // nil before Start
	local   func() *fsm.State
	lastCut time.Time
	closed  bool
}

// Open reads the spool. A spool that cannot be read costs a new chain, and keeps no node from starting.
func Open(cfg Config) *Shipper {
	s := &Shipper{cfg: cfg, wake: make(chan struct{}, 1), wanted: make(chan struct{}, 1), opened: time.Now()}
	s.mu = notify.NewTurn()
	s.cutting, s.draining = semaphore.NewWeighted(1), semaphore.NewWeighted(1)
	s.spool.dir, s.spool.writeFile = cfg.Dir, durable.WriteFile
	if err := s.spool.load(); err != nil {
		cfg.Log.Error("continuous backup: the spool cannot be read, so a new chain begins", "directory", cfg.Dir, "error", err)
	}
	s.spool.notAfter(time.Now())
	s.queue.done = s.spool.cursor.Last
	return s
}

// Applied is for fsm.Options.OnApply. It only copies the entry.
func (s *Shipper) Applied(after uint64, entry *raft.Log) { s.queue.add(after, entry) }

// Start ships until ctx ends. local returns the node's state without asking other nodes.
func (s *Shipper) Start(ctx context.Context, region Region, local func() *fsm.State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	s.region, s.local = region, local
	s.repeat(ctx, nil, "no segment was written", func(ctx context.Context) error { return s.cutNow(ctx, false) })
	s.repeat(ctx, s.wake, "a segment was not shipped: its changes are on this machine only", s.drain)
}

// view returns the region's state, and a time before which every acknowledged change is in it: a
// read round proves that its state has all that was acknowledged before it began.
func view(ctx context.Context, region Region) (*fsm.State, time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	began := region.Now()
	st, err := region.View(ctx)
	return st, earliest(began, region.Now()).Truncate(time.Millisecond), err // the time may have been set back
}

// cutNow is cut for the region's present state. A node that is cut off ships what it has, and
// claims no time.
func (s *Shipper) cutNow(ctx context.Context, all bool) error {
	if err := s.cutting.Acquire(ctx, 1); err != nil { // cut must see the states in their order
		return err
	}
	defer s.cutting.Release(1)
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	st, covers, err := view(ctx, s.region)
	if err != nil {
		return s.cut(ctx, s.local(), 0, all)
	}
	return s.cut(ctx, st, covers.UnixMilli(), all)
}

// Flush ships every change that was acknowledged before the call. It comes after Start.
func (s *Shipper) Flush(ctx context.Context) error {
	if err := errors.Join(s.cutNow(ctx, true), s.drain(ctx)); err != nil {
		return err
	}
	if c, _ := s.spool.state(); c.Gap != 0 {
		return errors.New("a new chain waits for its snapshot")
	}
	return nil
}

// repeat runs a step now and then. It logs the first of a series of failures, and one each minute.
func (s *Shipper) repeat(ctx context.Context, wake <-chan struct{}, failure string, step func(context.Context) error) {
	s.running.Go(func() {
		var logged time.Time
		for tick := time.Tick(Every); ctx.Err() == nil; {
			if err := step(ctx); err != nil && ctx.Err() == nil && time.Since(logged) >= time.Minute {
				s.cfg.Log.Error("continuous backup: "+failure, "error", err, "again in", Every)
				logged = time.Now()
			}
			select {
			case <-tick:
			case <-wake:
			case <-ctx.Done():
			}
		}
	})
}

// Close ships the last changes if that is quick. The context of Start must have ended.
func (s *Shipper) Close(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	started := s.region != nil
	s.mu.Unlock()
	s.running.Wait()
	if !started || ctx.Err() != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, farewell)
	defer cancel()
	if err := s.cutting.Acquire(ctx, 1); err != nil { // a Flush may be about to cut at an older state
		return err
	}
	defer s.cutting.Release(1)
	return errors.Join(s.cut(ctx, s.local(), 0, true), s.drain(ctx))
}

// basis is what a chain's snapshot depends on. Older snapshots do not open with a new recovery key,
// or once their domain key versions are destroyed. A recovery key that is registered again counts
// as new, since a snapshot may have been taken while the key was removed.
func basis(st *fsm.State) (text string) {
	for d := range st.DomainKeys() {
		text = fmt.Sprint(d.Version) // the oldest
		break
	}
	for k := range st.RecoveryKeys() {
		text += fmt.Sprintf(" %s@%d", k.Name, k.CreatedAt)
	}
	return text
}

// cut writes a segment that leads to st if one is due, and begins a new chain if that is needed.
func (s *Shipper) cut(ctx context.Context, st *fsm.State, covers int64, last bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if st.Region() == nil || st.ActiveDomainKey() == nil {
		return nil
	}
	s.forgetFuture()
	c, waiting := s.spool.state()
	entries, size := s.queue.upTo(st.Index())
	total := int64(size)
	for i := range waiting {
		total += waiting[i].size
	}
	switch {
	case c.Cluster != st.Region().ClusterID:
		return s.begin(st, true, "it is the node's first of this cluster")
	case st.Index() < c.Last && covers == 0:
		return nil // the node has restarted, and has not applied its log again yet
	case st.DomainKey(c.Domain) == nil:
		return s.begin(st, true, "the older domain key versions were destroyed")
	case !leads(entries, c.Last, st.Index()):
		return s.beginAfterLoss(st, "this node no longer has all entries since its last segment", nil)
	case total > s.cfg.Limit && len(waiting) > 0:
		return s.beginAfterLoss(st, "the spool is full", waiting)
	}
	renew, pause := basis(st) != c.Basis, time.Since(s.lastCut.Add(-Every/2)) // ticks are not exact
	due := len(waiting) == 0 && covers != 0 && pause >= heartbeat
	if len(entries) > 0 {
		due = len(waiting) == 0 || renew || last || pause >= backlogEvery || len(entries) >= backlogEntries || size >= maxQueue/8
	}
	if due {
		if err := s.write(ctx, c, st, entries, covers); err != nil {
			return err
		}
	}
	if renew {
		return s.begin(st, false, "the recovery keys or the domain key versions have changed")
	}
	if !s.current.Swap(true) {
		signal(s.wanted)
	}
	return nil
}

// forgetFuture corrects the times that a clock gave while it was ahead. They would hide a backlog.
func (s *Shipper) forgetFuture() {
	s.queue.notAfter(time.Now())
	s.spool.notAfter(time.Now())
	if s.covered.Load() > s.region.Now().UnixMilli() {
		s.covered.Store(0)
	}
}

func (s *Shipper) write(ctx context.Context, c cursor, st *fsm.State, entries []entry, covers int64) error {
	r := st.Region()
	h := &backup.Header{
		Region: r.Name, Partition: r.Partition, ClusterID: r.ClusterID, Index: st.Index(), RegionTime: st.Now(),
		CreatedAt: s.region.Now().UnixMilli(), Program: s.cfg.Program, SealedUnder: c.Domain,
		Segment: &backup.Segment{Chain: c.Chain, Number: c.Number + 1, Previous: c.Digest, After: c.Last, Covers: covers},
	}
	if len(entries) > 0 {
		h.Segment.Oldest = s.queue.oldest().UnixMilli()
	}
	var file bytes.Buffer
	body := func(w io.Writer) error { return cbor.NewEncoder(w).Encode(entries) }
	if err := s.region.SealBackup(ctx, &file, h, st.DomainKey(c.Domain), body); err != nil {
		return err
	}
	digest := sha256.Sum256(file.Bytes())
	c.Number, c.File, c.Digest = c.Number+1, segmentName(h), digest[:]
	c.Last, c.Domain = st.Index(), st.ActiveDomainKey().Version
	// If this fails after the cursor has moved, the queue no longer fits it, and a new chain begins.
	if err := s.spool.add(c, file.Bytes()); err != nil {
		return err
	}
	s.queue.drop(c.Last)
	s.lastCut = time.Now()
	signal(s.wake)
	return nil
}

// begin starts a chain at st. gap says that no segment of this node leads there.
func (s *Shipper) begin(st *fsm.State, gap bool, why string, given ...spooled) error {
	old, _ := s.spool.state()
	c := cursor{
		Cluster: st.Region().ClusterID, Basis: basis(st), Last: st.Index(), Domain: st.ActiveDomainKey().Version,
		Chain: fmt.Sprintf("%s-%s-%s", s.cfg.Name, time.Now().UTC().Format("20060102T150405Z"), rand.Text()[:6]),
		Base:  st.Index(), Since: earliest(old.Since, s.queue.oldest(), oldestOf(given), time.Now()),
	}
	if old.Gap != 0 && old.Cluster == c.Cluster {
		c.Gap = min(old.Gap, c.Last)
	} else if gap {
		c.Gap = c.Last
	}
	if err := s.spool.store(c); err != nil {
		return err
	}
	s.queue.drop(c.Last)
	s.current.Store(true)
	signal(s.wanted)
	s.cfg.Log.Info("continuous backup: a new chain begins with a snapshot", "chain", c.Chain, "because", why)
	return nil
}

// beginAfterLoss starts a chain after entries that will never be shipped, and gives up some segments.
func (s *Shipper) beginAfterLoss(st *fsm.State, why string, given []spooled) error {
	if err := s.begin(st, true, why, given...); err != nil {
		return err
	}
	for i := range given {
		s.spool.remove(given[i].path)
	}
	s.gaps.Add(1)
	s.cfg.Log.Warn("continuous backup: this node's segments have a gap; its next snapshot has those changes", "cause", why)
	return nil
}

// drain ships the spool, oldest first.
func (s *Shipper) drain(ctx context.Context) error {
	if err := s.draining.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.draining.Release(1)
	for {
		c, waiting := s.spool.state()
		if len(waiting) == 0 {
			s.failure.Store(nil) // the segment may have been given up
			return nil
		}
		f := &waiting[0]
		if c.Gap != 0 && f.header.ClusterID == c.Cluster && f.header.Segment.After >= c.Gap {
			return nil
		}
		if _, err := os.Stat(f.path); errors.Is(err, fs.ErrNotExist) {
			if err := s.vanished(f.path); err != nil {
				return err
			}
			continue
		}
		limit, cancel := context.WithTimeout(ctx, time.Minute+time.Duration(f.size/slowestUpload)*time.Second)
		err := s.cfg.Ship(limit, f.path)
		cancel()
		if err != nil {
			err = fmt.Errorf("%s: %w", f.path, err)
			s.failure.Store(&Failure{err, s.region.Now()})
			return err
		}
		s.failure.Store(nil)
		if covers := f.header.Segment.Covers; covers <= s.region.Now().UnixMilli() {
			s.covered.Store(max(s.covered.Load(), covers))
		}
		s.spool.remove(f.path)
	}
}

// vanished deals with a segment that somebody has removed from the spool. Retrying it would block all others.
func (s *Shipper) vanished(path string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, waiting := s.spool.state(); len(waiting) > 0 && waiting[0].path == path {
		st := s.local()
		if st.Region() == nil {
			return fmt.Errorf("%s is gone", path)
		}
		return s.beginAfterLoss(st, path+" is gone", waiting)
	}
	return nil
}

// Wanted receives when NeedsSnapshot may have another answer, and once after the start.
func (s *Shipper) Wanted() <-chan struct{} { return s.wanted }

// NeedsSnapshot reports whether the chain needs a snapshot of a later index than have.
func (s *Shipper) NeedsSnapshot(have uint64) bool {
	c, _ := s.spool.state()
	return s.current.Load() && c.Base > have
}

// SnapshotShipped says that the target has a snapshot of at least this index.
func (s *Shipper) SnapshotShipped(index uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, _ := s.spool.state()
	if !s.current.Load() || c.Base == 0 || index < c.Base {
		return nil
	}
	c.Base, c.Since, c.Gap = 0, time.Time{}, 0
	defer signal(s.wake)
	return s.spool.store(c)
}

// Status is the condition of a node's continuous backup.
type Status struct {
	// Unshipped is the age of the oldest change that the node has applied and not shipped, or 0.
	Unshipped time.Duration
	// Covered is the time before which every change is shipped, as far as this process has seen. Unlike
	// Unshipped, it shows a node that hears of no changes.
	Covered time.Time
	// Spooled is the size of the waiting segments. Gaps counts chains begun because entries were lost.
	Spooled int64
	Gaps    uint64
	// Failure is that of the last upload of a segment, nil if it succeeded.
	Failure *Failure
}

// Failure is an error and its region time.
type Failure struct {
	Err error
	At  time.Time
}

// Status never waits for a disk or an HSM.
func (s *Shipper) Status() Status {
	queued := s.queue.oldest() // first: entries move from the queue to the spool
	c, waiting := s.spool.state()
	st := Status{Covered: time.UnixMilli(s.covered.Load()), Gaps: s.gaps.Load(), Failure: s.failure.Load()}
	for i := range waiting {
		st.Spooled += waiting[i].size
	}
	oldest := earliest(queued, c.Since, oldestOf(waiting))
	if c.Chain == "" { // nothing of the state is shipped
		oldest = earliest(oldest, s.opened)
	}
	if !oldest.IsZero() {
		st.Unshipped = max(time.Since(oldest), 0)
	}
	return st
}

func oldestOf(segments []spooled) (oldest time.Time) {
	for i := range segments {
		oldest = earliest(oldest, segments[i].oldest)
	}
	return oldest
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
