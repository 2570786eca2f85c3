package continuous_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

const (
	snapshotEvery = time.Hour
	verifyEvery   = 10 * time.Minute
)

// site is a region whose nodes run the schedule, the verifier and the shipper against one bucket.
type site struct {
	*history
	bucket  *bucket
	keepers []*keeper
	named   time.Time // of the last snapshot
}

// keeper is a node that keeps backups, and the target as that node sees it.
type keeper struct {
	*replica
	*bucket
	site       *site
	continuous bool
	snapshots  string
	verifier   *continuous.Verifier
	schedule   *continuous.Schedule

	mu      sync.Mutex
	last    continuous.Saved // outlives a restart, as the file in the data directory does
	saves   atomic.Int32
	results []*continuous.Verification
	// listed is the bucket at the last listing, verified at the last that led to a result.
	listed, verified evidence
}

// evidence is the bucket as a node has listed it, and that with the node's later uploads.
type evidence struct{ then, since *bucket }

func newSite(l *lab, random *rand.Rand) *site {
	h := &history{lab: l, random: random, states: map[uint64]*fsm.State{l.base.Index(): l.base}}
	h.leader = h.resume(l.base, nil)
	return &site{history: h, bucket: newBucket()}
}

// runSite runs a test with one node whose first verification has passed.
func runSite(t *testing.T, withSegments bool, test func(*site, *keeper)) {
	run(t, func(l *lab) {
		s := newSite(l, rand.New(rand.NewPCG(1, 0)))
		defer s.end()
		k := s.join("a", withSegments)
		k.wants(operator.BackupVerified)
		test(s, k)
	})
}

func (s *site) end() {
	for _, k := range s.keepers {
		k.halt()
	}
}

func (s *site) join(name string, withSegments bool) *keeper {
	r := &replica{member: &member{lab: s.lab, name: name, spool: s.TempDir()}, compacted: s.base}
	k := &keeper{replica: r, bucket: s.bucket, site: s, continuous: withSegments, snapshots: s.TempDir()}
	s.replicas, s.keepers = append(s.replicas, r), append(s.keepers, k)
	k.boot()
	return k
}

func openKey(_ context.Context, _ *backup.DomainKey, f *backup.File) ([]byte, error) {
	return fileKey(f.SealedKey())
}

func (k *keeper) boot() {
	log := slog.New(slog.DiscardHandler)
	k.shipper, k.machine = nil, k.site.resume(k.compacted, nil)
	if k.continuous {
		k.shipper = continuous.Open(continuous.Config{Dir: k.spool, Limit: 1 << 30, Name: k.name, Ship: k.upload, Log: log})
		k.machine = k.site.resume(k.compacted, k.shipper.Applied)
	}
	k.up = true
	k.site.catchUp(k.replica)
	k.verifier = continuous.NewVerifier(continuous.VerifierConfig{Target: k, Region: k, Local: k.machine.State, Open: openKey, Shipper: k.shipper})
	k.schedule = continuous.NewSchedule(continuous.ScheduleConfig{
		Every: snapshotEvery, VerifyEvery: verifyEvery, Save: k.save, Ship: k.shipSaved,
		Outdated: func(*backup.Header) bool { return false },
		Shipper:  k.shipper, Verifier: k.verifier, Verified: k.record, Log: log,
	})
	var ctx context.Context
	ctx, k.stop = context.WithCancel(k.Context())
	if k.continuous {
		k.shipper.Start(ctx, k, k.machine.State)
	}
	k.schedule.Start(ctx, k.last)
	synctest.Wait()
}

func (k *keeper) halt() {
	k.stop()
	if k.continuous {
		k.kill()
	}
	k.ok(k.schedule.Wait(k.Context()))
}

func (k *keeper) save(ctx context.Context) (continuous.Saved, error) {
	k.site.commit(&fsm.OperatorEvent{Name: "SaveSnapshot"})
	st := k.machine.State()
	h := region.BackupHeader(st)
	h.CreatedAt = k.Now().UnixMilli()
	var file bytes.Buffer
	err := k.SealBackup(ctx, &file, h, nil, func(w io.Writer) error { return fsm.WriteSnapshot(w, st) })
	saved := continuous.Saved{Path: filepath.Join(k.snapshots, k.site.snapshotName(k.name)), Taken: time.Now(), Header: h}
	k.saves.Add(1)
	return saved, errors.Join(err, os.WriteFile(saved.Path, file.Bytes(), 0o600))
}

// snapshotName returns a name as a node makes it. Saving takes no virtual time, so each name counts
// as a second.
func (s *site) snapshotName(node string) string {
	s.committing.Lock()
	defer s.committing.Unlock()
	s.named = s.named.Add(time.Second)
	if s.named.Before(time.Now()) {
		s.named = time.Now()
	}
	return node + "-" + s.named.UTC().Format("20060102T150405Z") + ".snapshot"
}

func (k *keeper) shipSaved(ctx context.Context, saved continuous.Saved) error {
	err := k.upload(ctx, saved.Path)
	if err == nil {
		k.last = saved
	}
	return err
}

func (k *keeper) upload(ctx context.Context, file string) error {
	return k.verifier.Upload(ctx, file, func(ctx context.Context, file string) error {
		content, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		k.mu.Lock()
		defer k.mu.Unlock()
		name := filepath.Base(file)
		err = k.Put(ctx, name, bytes.NewReader(content))
		for _, e := range []evidence{k.listed, k.verified} {
			if e.since != nil && bytes.Equal(k.file(name), content) {
				e.since.store(name, content)
			}
		}
		return err
	})
}

// List makes a keeper its verifier's target.
func (k *keeper) List(ctx context.Context) ([]target.Object, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	all, err := k.bucket.List(ctx)
	then := newBucket()
	for _, o := range all {
		then.store(o.Name, k.file(o.Name))
	}
	k.listed = evidence{then, then.clone()}
	return all, err
}

// Get notes a file that another node has repaired between the listing and its verification.
func (k *keeper) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	from, err := k.bucket.Get(ctx, name)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(from)
	f, damage := backup.Open(bytes.NewReader(content))
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.listed != k.verified && k.listed.then.file(name) != nil && damage == nil && f.Check() == nil {
		k.listed.then.store(name, content)
		k.listed.since.store(name, content)
	}
	return io.NopCloser(bytes.NewReader(content)), err
}

func (k *keeper) record(_ context.Context, v *continuous.Verification) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.site.note("%s has verified: %v", k.name, v.Err)
	k.results = append(k.results, v)
	if !errors.Is(v.Err, continuous.ErrTarget) {
		k.verified = k.listed
	}
}

func (k *keeper) verifications() []*continuous.Verification {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.results
}

func (k *keeper) forgetResults() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.results = nil
}

// verify is the command.
func (k *keeper) verify() error {
	defer synctest.Wait()
	return testutil.Must(k.schedule.Verify(k.Context()))(k).Err
}

func (k *keeper) wants(state operator.BackupState) operator.BackupStatus {
	k.Helper()
	got := k.verifier.Status()
	if got.State != state {
		k.Fatalf("Status of %s = %+v, want %s", k.name, got, state)
	}
	return got
}

// restore returns the state that a restore makes of a target. The operator names the region's
// cluster only if the restore asks.
func (s *site) restore(from target.Target, until time.Time) (*continuous.Replayed, error) {
	c, err := continuous.ReadCatalog(s.Context(), from)
	if err != nil {
		return nil, err
	}
	own, err := c.Choose(s.base.Region().Name, until)
	if _, asks := errors.AsType[*continuous.WhichClusterError](err); asks {
		own, err = c.Cluster(s.base.Region().ClusterID)
	}
	if err != nil {
		return nil, err
	}
	f, err := c.SnapshotOf(own, until)
	if err != nil {
		return nil, err
	}
	h, st, err := continuous.ReadSnapshot(testutil.Must(from.Get(s.Context(), f.Name))(s), f.Path,
		func(f *backup.File) ([]byte, error) { return fileKey(f.SealedKey()) })
	if err != nil {
		return nil, err
	}
	return continuous.Replay(s.Context(), c, h, st, until,
		func(_ *backup.DomainKey, f *backup.File) ([]byte, error) { return fileKey(f.SealedKey()) })
}

// has is nil if a restore from a bucket has every change before a time.
func (s *site) has(from *bucket, upTo time.Time) error {
	got, err := s.restore(from, time.Time{})
	if err != nil {
		return err
	}
	s.committing.Lock()
	defer s.committing.Unlock()
	reached := got.State.Index()
	if want := s.states[reached]; want == nil || fsm.Hash(want) != fsm.Hash(got.State) {
		return fmt.Errorf("it ends at index %d in a state that the region never had", reached)
	}
	for index, st := range s.states {
		if at := time.UnixMilli(st.Now()); index > reached && at.Before(upTo) {
			return fmt.Errorf("it ends at index %d, before the change %d of %v", reached, index, at)
		}
	}
	return nil
}

// checkClaims compares each node's claim with a restore.
func (s *site) checkClaims() {
	s.Helper()
	for _, k := range s.keepers {
		status := k.verifier.Status()
		if status.RestorableUpTo.After(s.Now()) || status.VerifiedAt.After(s.Now()) {
			s.Fatalf("Status of %s = %+v at %v, want no time in the future", k.name, status, s.Now())
		}
		if status.RestorableUpTo.IsZero() {
			continue
		}
		if err := s.has(k.verified.since, status.RestorableUpTo); err != nil && s.has(k.verified.then, status.RestorableUpTo) != nil {
			s.Fatalf("Status of %s = %+v, but a restore from what it has verified: %v", k.name, status, err)
		}
	}
}

func (s *site) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (s *site) changes(n int) {
	for range n {
		s.commit(&fsm.OperatorEvent{Name: "Change"})
		s.sleep(settle)
	}
}

// filesOf returns the names that end in a suffix.
func (s *site) filesOf(suffix string) []string {
	return slices.DeleteFunc(s.bucket.names(), func(name string) bool { return !strings.HasSuffix(name, suffix) })
}

// jump lets region time run 30 days ahead, or sets it back.
func (s *site) jump() {
	if s.ahead.Load() == 0 {
		s.note("the clocks jump ahead")
		s.ahead.Store(int64(30 * 24 * time.Hour))
		return
	}
	s.commit(&fsm.SetBackTime{To: time.Now().UnixMilli()})
	s.ahead.Store(0)
}

// addForeign stores a snapshot and a segment of another cluster: a rehearsal, or another region.
func (s *site) addForeign() {
	h := region.BackupHeader(s.leader.State())
	h.ClusterID, h.CreatedAt = fmt.Sprint("other-", h.Index), s.Now().UnixMilli()
	h.Index += s.random.Uint64N(2) << 32
	h.Region = testutil.OneOf(s.random, h.Region, "eu-west-9")
	write := func(name string) {
		var file bytes.Buffer
		s.ok(backup.Write(&file, h, make([]byte, backup.KeySize), fileKey, func(io.Writer) error { return nil }))
		s.bucket.store(name, file.Bytes())
	}
	write(h.ClusterID + ".snapshot")
	h.Segment = &backup.Segment{Chain: h.ClusterID, Number: 1, After: h.Index, Covers: h.CreatedAt}
	write(fmt.Sprintf("%s.00000001.%d.segment", h.ClusterID, h.Index))
	s.note("the bucket gets files of cluster %s", h.ClusterID)
}

// spoil damages a file, most often a new one.
func (s *site) spoil() {
	names := s.filesOf(testutil.OneOf(s.random, ".snapshot", ".segment", ".segment"))
	prefix := testutil.OneOf(s.random, s.keepers...).name
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
	if len(names) == 0 {
		return
	}
	name := names[len(names)-1-s.random.IntN(1+s.random.IntN(min(len(names), 8)))]
	content := s.bucket.file(name)
	how := testutil.OneOf(s.random, "dropped", "dropped", "truncated", "cut in its header", "changed", "copied", "copied and renamed")
	s.note("%s is %s", name, how)
	switch how {
	case "dropped":
		s.bucket.store(name, nil)
	case "truncated":
		s.bucket.store(name, content[:len(content)-1])
	case "cut in its header":
		s.bucket.store(name, content[:min(len(content), 20)])
	case "changed":
		content = bytes.Clone(content)
		content[max(0, len(content)-45)] ^= 1
		s.bucket.store(name, content)
	case "copied":
		s.bucket.store("copy/"+name, content)
	default:
		if len(content) <= 20 { // with neither a name nor a header, only an operator can tell what it is
			return
		}
		s.bucket.store("copy of "+strings.TrimSuffix(name, path.Ext(name))+" (1)"+path.Ext(name), content)
	}
}

func (s *site) happen() {
	k := testutil.OneOf(s.random, s.keepers...)
	switch event := s.random.IntN(24); {
	case event < 5:
		s.changes(1)
	case event < 10:
		s.spoil()
	case event < 13:
		c := testutil.OneOf(s.random, works, works, works, works, full, readOnly, writeOnly, unreachable, drops, truncates)
		s.note("the bucket now %q", c)
		s.bucket.set(c)
	case event < 16:
		s.sleep(testutil.OneOf(s.random, settle, time.Minute, verifyEvery))
	case event < 19:
		_ = k.verify() // the claim is what counts
	case event == 19:
		s.jump()
	case event == 20:
		s.addForeign()
	case event == 21:
		s.note("%s restarts", k.name)
		k.halt()
		k.boot()
	case event == 22:
		testutil.OneOf(s.random, s.rotate, s.changeRecoveryKey)()
	case s.random.IntN(2) == 0:
		s.note("the bucket is a new one")
		for _, name := range s.bucket.names() {
			s.bucket.store(name, nil)
		}
	}
	synctest.Wait()
}

// recovers ends the damage, and waits for two verifications of each node.
func (s *site) recovers() {
	s.note("the damage stops")
	s.bucket.set(works)
	if s.ahead.Load() != 0 {
		s.jump()
	}
	stopped := s.Now().Truncate(time.Millisecond)
	for _, k := range s.keepers {
		k.forgetResults()
	}
	for waiting := slices.Clone(s.keepers); len(waiting) > 0; {
		s.sleep(time.Minute)
		if time.Since(stopped) > 2*verifyEvery+time.Minute {
			s.Fatalf("%s has verified %d times in two periods, want twice", waiting[0].name, len(waiting[0].verifications()))
		}
		waiting = slices.DeleteFunc(waiting, func(k *keeper) bool {
			if len(k.verifications()) < 2 {
				return false
			}
			if err := k.verifications()[1].Err; err != nil {
				s.Fatalf("the second verification of %s after the damage = %v, want it to pass", k.name, err)
			}
			got := k.wants(operator.BackupVerified)
			if k.continuous && (got.RestorableUpTo.Before(stopped) || time.Since(got.RestorableUpTo) > 2*time.Minute) {
				s.Fatalf("Status of %s = %+v at %v, want it restorable up to the present", k.name, got, time.Now())
			}
			s.ok(s.has(s.bucket, got.RestorableUpTo))
			return true
		})
	}
}

// TestDamagedTarget: however the target is damaged, a node claims no more than a restore from what
// it has verified gives. Once the damage stops, the second verification finds all changes there.
func TestDamagedTarget(t *testing.T) {
	t.Parallel()
	testutil.Seeds(t, 16, func(t *testing.T, random *rand.Rand) {
		run(t, func(l *lab) {
			s := newSite(l, random)
			defer s.end()
			for _, name := range []string{"a", "b"}[:1+random.IntN(2)] {
				s.join(name, random.IntN(5) > 0)
			}
			for range 50 {
				s.happen()
				s.checkClaims()
			}
			s.recovers()
			s.checkClaims()
		})
	})
}
