package continuous

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/cluster/backup"
)

const (
	// again is the pause after a failure, and the longest that the schedule sleeps.
	again = time.Minute
	// slowestRetry bounds the pause between uploads of a snapshot that the target does not return.
	slowestRetry = 10 * time.Minute
	// verifyTimeout bounds a verification.
	verifyTimeout = 30 * time.Minute
)

// Saved is a good snapshot on this machine.
type Saved struct {
	Path   string
	Taken  time.Time // by this machine's clock
	Header *backup.Header
}

func (s Saved) index() uint64 {
	if s.Header == nil {
		return 0
	}
	return s.Header.Index
}

// InFuture reports whether a time was taken by a clock that has been set back since.
func InFuture(t time.Time) bool { return time.Until(t) > time.Minute }

// ScheduleConfig configures a Schedule.
type ScheduleConfig struct {
	// Every is the time between snapshots, VerifyEvery that between verifications.
	Every, VerifyEvery time.Duration
	Save               func(context.Context) (Saved, error)
	Ship               func(context.Context, Saved) error
	// Outdated reports whether a snapshot will no longer do. A Shipper knows that better.
	Outdated func(*backup.Header) bool
	// Shipper is nil without continuous backup, Verifier without a target that Trent can read.
	Shipper  *Shipper
	Verifier *Verifier
	// Turn is held during each verification.
	Turn Turn
	// Verified is called after each verification.
	Verified func(context.Context, *Verification)
	Log      *slog.Logger
}

// Schedule saves and ships a node's snapshots, verifies the target, and heals it with a new
// snapshot. It does one thing at a time, so that a node holds one copy of its state besides its own
// at most.
type Schedule struct {
	cfg      ScheduleConfig
	requests chan chan<- *Verification
	started  atomic.Bool
	ended    chan struct{}

	// The rest belongs to the goroutine of Start.
	saved, shipped Saved // they differ while a snapshot waits for its upload
	fresh          bool  // this process has shipped a snapshot
	broken         bool  // a verification has asked for a snapshot, and none was saved since
	healed         time.Time
	// Each kind of attempt has its next time, which a failure puts off further and further.
	save, ship, heal, verify retry
}

// retry is the time of the next attempt, by the monotonic clock. The zero value is due.
type retry struct {
	at    time.Time
	pause time.Duration
}

func (r *retry) due() bool { return !time.Now().Before(r.at) }

// later puts the next attempt off by four times the last pause, within bounds.
func (r *retry) later(least, most time.Duration) {
	r.pause = min(max(4*r.pause, least), most)
	r.at = time.Now().Add(r.pause)
}

// NewSchedule returns a schedule that waits for Start.
func NewSchedule(cfg ScheduleConfig) *Schedule {
	return &Schedule{cfg: cfg, requests: make(chan chan<- *Verification), ended: make(chan struct{})}
}

// Start works until ctx ends. last is the snapshot that an earlier process shipped last; without
// its header, a new one is due at once.
func (s *Schedule) Start(ctx context.Context, last Saved) {
	if s.started.Swap(true) {
		return
	}
	s.saved, s.shipped = last, last
	go s.run(ctx)
}

// Wait waits for the work to end. The context of Start must have ended.
func (s *Schedule) Wait(ctx context.Context) error {
	if !s.started.Load() {
		return nil
	}
	select {
	case <-s.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Schedule) run(ctx context.Context) {
	defer close(s.ended)
	var wanted <-chan struct{}
	var pause time.Duration
	if s.cfg.Shipper != nil { // the first wait lets one snapshot serve the schedule and a new chain
		wanted, pause = s.cfg.Shipper.Wanted(), again
	}
	for {
		var asked chan<- *Verification
		select {
		case <-time.After(pause):
		case <-wanted:
		case asked = <-s.requests:
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return
		}
		s.step(ctx, asked)
		pause = s.pause()
	}
}

// Verify has the schedule verify the target as soon as it can, and waits for the result.
func (s *Schedule) Verify(ctx context.Context) (*Verification, error) {
	result := make(chan *Verification, 1)
	select {
	case s.requests <- result:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case v := <-result:
		return v, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *Schedule) waiting() bool { return s.saved.Path != s.shipped.Path }

// step does what is due. asked, if not nil, gets the result of a verification.
func (s *Schedule) step(ctx context.Context, asked chan<- *Verification) {
	verifier := s.cfg.Verifier
	verify := verifier != nil && (asked != nil || s.verify.due() || verifier.outdated())
	if verify && s.cfg.Shipper != nil {
		// A snapshot that the chain needs comes first. The verification's flush reports the error.
		_ = s.cfg.Shipper.cutNow(ctx, false)
	}
	if asked != nil && time.Since(s.healed) >= again { // somebody may have repaired the target
		s.heal.at = time.Time{}
	}
	if verify {
		s.ship.at = time.Time{}
	}
	for range 2 { // a snapshot that has waited may be older than the damage, and another follows it
		if s.save.due() && s.snapshotDue() {
			s.saveSnapshot(ctx)
		}
		if s.waiting() && s.ship.due() && s.shipSnapshot(ctx) {
			verify = verify || verifier != nil && !s.broken
		}
	}
	if verify && ctx.Err() == nil {
		s.verifyTarget(ctx, asked)
	}
}

// snapshotDue reports whether the last snapshot is old enough, or will no longer do.
func (s *Schedule) snapshotDue() bool {
	switch {
	case s.saved.Header == nil, time.Since(s.saved.Taken) >= s.cfg.Every, InFuture(s.saved.Taken):
		return true
	case s.broken && s.heal.due() && !s.waiting(): // a target that takes no snapshot needs no second
		return true
	case s.cfg.Shipper == nil:
		return s.cfg.Outdated(s.saved.Header)
	case s.waiting():
		return s.cfg.Shipper.NeedsSnapshot(s.saved.index())
	}
	return s.cfg.Shipper.NeedsSnapshot(0)
}

// pause returns the time until something is due.
func (s *Schedule) pause() time.Duration {
	var next time.Time
	if s.saved.Header != nil {
		next = s.saved.Taken.Add(s.cfg.Every)
	}
	if s.broken && !s.waiting() && s.heal.at.Before(next) {
		next = s.heal.at
	}
	pause := min(again, max(time.Until(next), time.Until(s.save.at)))
	if s.waiting() {
		pause = min(pause, time.Until(s.ship.at))
	}
	if s.cfg.Verifier != nil {
		pause = min(pause, time.Until(s.verify.at))
	}
	return pause
}

func (s *Schedule) saveSnapshot(ctx context.Context) {
	saved, err := s.cfg.Save(ctx)
	if err != nil {
		s.save.later(again, again)
		if ctx.Err() == nil {
			s.cfg.Log.Error("no snapshot was saved", "error", err, "again in", again)
		}
		return
	}
	if s.broken {
		s.broken, s.healed = false, time.Now()
		s.heal.later(again, s.cfg.VerifyEvery)
	}
	s.saved, s.ship.at = saved, time.Time{}
}

func (s *Schedule) shipSnapshot(ctx context.Context) bool {
	err := s.cfg.Ship(ctx, s.saved)
	if err == nil && s.cfg.Shipper != nil {
		err = s.cfg.Shipper.SnapshotShipped(s.saved.index())
	}
	if err == nil {
		s.shipped, s.fresh = s.saved, true
		s.ship = retry{}
		return true
	}
	switch {
	case errors.Is(err, errReadBack): // each attempt may leave a version in the bucket
		s.ship.later(Every, slowestRetry)
	case s.cfg.Shipper != nil: // segments may wait for the snapshot
		s.ship.later(Every, Every)
	default:
		s.ship.later(again, again)
	}
	if ctx.Err() == nil {
		s.cfg.Log.Error("the upload failed: the snapshot is on this machine only", "file", s.saved.Path, "error", err, "again in", s.ship.pause)
	}
	if _, err := os.Stat(s.saved.Path); errors.Is(err, fs.ErrNotExist) { // somebody has removed it
		s.saved = Saved{Path: s.shipped.Path}
		s.save.later(Every, Every)
	}
	return false
}

func (s *Schedule) verifyTarget(ctx context.Context, asked chan<- *Verification) {
	release, err := s.cfg.Turn.Take(ctx)
	if err != nil {
		return
	}
	defer release()
	limit, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()
	began := time.Now()
	v := s.cfg.Verifier.Verify(limit, s.shipped.index())
	if asked != nil {
		asked <- v
	}
	if ctx.Err() != nil {
		return
	}
	// A node that may only write cannot see whether this target has a snapshot.
	blind := v.cause == denied && !s.fresh
	s.broken = s.broken && v.cause != passed || v.Heals || blind
	switch {
	case v.cause == notBegun:
		s.verify.later(Every, again)
		s.cfg.Log.Warn("the backup was not verified", "error", v.Err, "again in", s.verify.pause)
		return
	case v.cause == denied:
		s.verify = retry{at: time.Now().Add(s.cfg.VerifyEvery)}
		s.cfg.Log.Info("the backup cannot be verified: this node may not read the target", "error", v.Err)
	case v.cause == passed:
		s.verify = retry{at: time.Now().Add(s.cfg.VerifyEvery)}
		s.cfg.Log.Info("the backup was verified", "snapshot", v.Snapshot, "index", v.reached, "took", time.Since(began))
		if !s.broken {
			s.heal = retry{}
		}
	case s.broken: // the next verification follows the new snapshot
		s.verify = retry{at: time.Now().Add(s.cfg.VerifyEvery)}
		s.cfg.Log.Error("the backup failed its verification; a new snapshot will follow", "error", v.Err)
	default:
		s.verify.later(again, s.cfg.VerifyEvery)
		s.cfg.Log.Error("the backup failed its verification", "error", v.Err, "again in", s.verify.pause)
	}
	s.cfg.Verified(ctx, v)
}
