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
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// history is a region whose nodes and target fail at random. The lab's base is the newest snapshot
// in the target, nil before the first.
type history struct {
	*lab
	random     *rand.Rand
	leader     *fsm.FSM
	states     map[uint64]*fsm.State // after each entry
	replicas   []*replica
	outage     atomic.Int64
	destroyed  bool
	committing sync.Mutex // nodes commit too
}

// The conditions of the target.
const (
	targetWorks int64 = iota
	targetRefuses
	targetHangs
	targetLosesAnswers
)

// replica is a node that can lag, and take its time to ship a snapshot.
type replica struct {
	*member
	up        bool
	hsmAway   atomic.Bool
	compacted *fsm.State // where its Raft log begins
	unshipped *fsm.State // a snapshot
	mendSpool func()     // nil while the spool works
	// mayLose says that something has happened that excuses a gap. settled is when Status knows of
	// that.
	mayLose bool
	settled time.Time
}

func (r *replica) SealBackup(ctx context.Context, w io.Writer, h *backup.Header, d *fsm.DomainKey, body func(io.Writer) error) error {
	if r.hsmAway.Load() {
		return errors.New("the HSM is away")
	}
	return r.member.SealBackup(ctx, w, h, d, body)
}

func (h *history) ship(ctx context.Context, path string) error {
	outage := h.outage.Load()
	switch outage {
	case targetRefuses:
		return errors.New("the target is down")
	case targetHangs:
		<-ctx.Done()
		return ctx.Err()
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	to := filepath.Join(h.target, filepath.Base(path))
	if had, err := os.ReadFile(to); err == nil && !bytes.Equal(had, content) {
		h.Errorf("%s is shipped again with another content, want the same", path)
	}
	if err := os.WriteFile(to, content, 0o600); err != nil || outage == targetWorks {
		return err
	}
	return errors.New("the answer is lost")
}

func (h *history) note(format string, args ...any) {
	h.Logf("%s at index %d: %s", time.Now().Format(time.TimeOnly), h.leader.State().Index(), fmt.Sprintf(format, args...))
}

func (h *history) encoded(st *fsm.State) *bytes.Buffer {
	var b bytes.Buffer
	h.ok(fsm.WriteSnapshot(&b, st))
	return &b
}

func (h *history) resume(st *fsm.State, applied func(uint64, *raft.Log)) *fsm.FSM {
	own := testutil.Must(fsm.ReadSnapshot(h.encoded(st)))(h)
	return testutil.Must(fsm.Resume(own, fsm.Options{OnApply: applied, Fatal: func(err error) { h.Error(err) }}))(h)
}

// commit appends changes. The indexes between them are those of elections, which Raft keeps to
// itself.
func (h *history) commit(bodies ...fsm.Body) {
	h.committing.Lock()
	defer h.committing.Unlock()
	for _, body := range bodies {
		st := h.leader.State()
		// Raft keeps some indexes to itself. Nodes commit too, so this must not draw from h.random.
		skipped := st.Index() * 0x9e3779b97f4a7c15 >> 63
		entry := &raft.Log{Index: st.Index() + 1 + skipped, Type: raft.LogCommand, AppendedAt: time.Now()}
		entry.Data = testutil.Must(fsm.Encode(fsm.Command{Attempt: 1, Time: h.Now().UnixMilli(), Era: st.Era(), Body: body}))(h)
		if got, _ := h.leader.Apply(entry).(fsm.Result); got.Code != fsm.OK {
			h.Fatalf("Apply(%T) = %+v, want OK", body, got)
		}
		h.log = append(h.log, entry)
		h.states[entry.Index] = h.leader.State()
		h.note("%T", body)
		for _, r := range h.replicas {
			h.catchUp(r)
		}
	}
}

func (h *history) catchUp(r *replica) {
	for _, entry := range h.log {
		if r.up && !r.cutOff.Load() && entry.Index > r.machine.State().Index() {
			r.machine.Apply(entry)
		}
	}
}

// rotate makes a new version of the domain key active, and once in a history destroys the older
// ones.
func (h *history) rotate() {
	st := h.leader.State()
	next := *st.ActiveDomainKey()
	next.Version++
	next.ID = fmt.Sprint("domain-", next.Version)
	if h.destroyed || h.random.IntN(2) == 0 {
		h.commit(&fsm.PutDomainKey{DomainKey: next})
		return
	}
	h.destroyed, next.Active = true, false
	h.commit(&fsm.BeginRotation{DomainKey: next, Destroy: true},
		&fsm.AdvanceRotation{To: next.Version, Phase: fsm.RotationRewrapping},
		&fsm.Rewrap{To: next.Version, Items: slices.Collect(st.UnderOlder(next.Version, fsm.KeyRef{}))},
		&fsm.AdvanceRotation{To: next.Version, Phase: fsm.RotationDestroying})
}

func (h *history) changeRecoveryKey() {
	st := h.leader.State()
	for k := range st.RecoveryKeys() {
		h.commit(&fsm.RemoveRecoveryKey{Name: k.Name})
		return
	}
	synctest.Wait()
	time.Sleep(time.Millisecond) // no two registrations have the same time
	put := &fsm.PutRecoveryKey{RecoveryKey: fsm.RecoveryKey{Name: "recovery-a", Public: []byte{1}, From: 1}}
	for d := range st.DomainKeys() {
		put.Wrapped = append(put.Wrapped, fsm.WrappedVersion{Version: d.Version, Blob: []byte{1}})
	}
	h.commit(put)
}

func (h *history) start(r *replica) {
	h.note("%s starts from index %d", r.name, r.compacted.Index())
	h.mend(r)
	r.shipper = continuous.Open(continuous.Config{Dir: r.spool, Limit: r.limit, Name: r.name, Ship: h.ship, Log: slog.New(slog.DiscardHandler)})
	r.machine = h.resume(r.compacted, r.shipper.Applied)
	r.up, r.unshipped = true, nil
	r.settled = time.Now().Add(settle)
	h.catchUp(r)
	var ctx context.Context
	ctx, r.stop = context.WithCancel(h.Context())
	r.shipper.Start(ctx, r, r.machine.State)
}

// breakSpool makes every write of the spool fail, or only that of the cursor, which comes second.
func (h *history) breakSpool(r *replica) {
	path := testutil.OneOf(h.random, r.spool, filepath.Join(r.spool, "cursor.json"))
	aside := filepath.Join(h.TempDir(), "aside")
	if r.mendSpool != nil || os.Rename(path, aside) != nil {
		return
	}
	h.note("%s cannot write %s", r.name, filepath.Base(path))
	if path == r.spool {
		h.ok(os.WriteFile(path, nil, 0o600))
	} else {
		h.ok(os.Mkdir(path, 0o700))
	}
	r.mendSpool = func() { h.ok(errors.Join(os.Remove(path), os.Rename(aside, path))) }
}

func (h *history) mend(r *replica) {
	if r.mendSpool != nil {
		r.mendSpool()
		r.mendSpool, r.settled = nil, time.Now().Add(settle)
	}
	r.hsmAway.Store(false)
}

// save does what a node does: it saves a snapshot if one is wanted or due. Much can happen before
// upload.
func (h *history) save(r *replica, due bool) {
	have := uint64(0)
	if r.unshipped != nil {
		have = r.unshipped.Index()
	}
	if (due || r.shipper.NeedsSnapshot(have)) && !r.cutOff.Load() && !r.hsmAway.Load() {
		h.note("%s saves a snapshot", r.name)
		r.unshipped = r.machine.State()
	}
}

func (h *history) upload(r *replica) {
	if r.unshipped == nil || h.outage.Load() != targetWorks {
		return
	}
	h.note("%s ships the snapshot of index %d", r.name, r.unshipped.Index())
	if h.base == nil || r.unshipped.Index() > h.base.Index() {
		h.base = r.unshipped
	}
	if r.shipper.SnapshotShipped(r.unshipped.Index()) == nil {
		r.unshipped = nil
	}
}

// install is what a leader does for a node that lacks entries which the leader has truncated.
func (h *history) install(r *replica) {
	h.note("%s is sent a snapshot", r.name)
	h.ok(r.machine.Restore(io.NopCloser(h.encoded(h.leader.State()))))
	r.compacted, r.mayLose = r.machine.State(), true
	r.settled = time.Now().Add(settle)
}

// befall lets something happen to a node that runs.
func (h *history) befall(r *replica) {
	switch h.random.IntN(16) {
	case 0:
		h.note("%s is killed", r.name)
		r.kill()
		r.up = false
	case 1:
		h.note("%s stops", r.name)
		r.stop()
		_ = r.shipper.Close(h.Context()) // what is not shipped stays in the spool
		r.up = false
	case 2:
		h.note("%s truncates its log", r.name)
		r.compacted, r.mayLose = r.machine.State(), true
	case 3:
		h.note("%s has no leader", r.name)
		r.cutOff.Store(true)
	case 4, 5:
		h.note("%s is mended", r.name)
		h.mend(r)
		r.cutOff.Store(false)
		h.catchUp(r)
	case 6:
		h.note("%s has no HSM", r.name)
		r.hsmAway.Store(true)
	case 7:
		h.breakSpool(r)
	case 8, 9:
		r.cutOff.Store(true)
		h.commit(&fsm.OperatorEvent{Name: "Missed"})
		h.install(r)
		r.cutOff.Store(false)
	case 10, 11, 12:
		h.save(r, h.random.IntN(2) == 0)
	default:
		h.upload(r)
	}
}

func (h *history) step() {
	r := testutil.OneOf(h.random, h.replicas...)
	switch event := h.random.IntN(20); {
	case event < 4:
		h.commit(&fsm.OperatorEvent{Name: "Change"})
	case event == 4:
		testutil.OneOf(h.random, h.rotate, h.changeRecoveryKey)()
	case event < 7:
		h.outage.Store(max(targetWorks, h.random.Int64N(7)-3))
		h.note("the target's condition is %d", h.outage.Load())
	case event < 11:
		time.Sleep(testutil.OneOf(h.random, time.Second, settle, settle, time.Minute))
	case r.up:
		h.befall(r)
	default:
		h.start(r)
	}
	synctest.Wait()
}

// check restores from the target, compares that with what the nodes say, and returns the index
// reached.
func (h *history) check() (reached uint64) {
	h.Helper()
	if h.base != nil {
		got, err := h.replay(time.Time{})
		if err != nil {
			h.Fatalf("Replay from index %d = %v, want no hole", h.base.Index(), err)
		}
		reached = got.State.Index()
		if want := h.states[reached]; want == nil || fsm.Hash(got.State) != fsm.Hash(want) {
			h.Fatalf("Replay ends at index %d with a state that the region never had", reached)
		}
		h.checkCovered("Replay", got.Covered, reached)
	}
	for _, r := range h.replicas {
		if !r.up {
			continue
		}
		status, applied := r.shipper.Status(), r.machine.State().Index()
		h.checkCovered(r.name, status.Covered, reached)
		// A change of this very instant has the age 0.
		old := time.UnixMilli(r.machine.State().Now()).Before(time.Now().Truncate(time.Millisecond))
		if old && reached < applied && status.Unshipped == 0 && r.mendSpool == nil && time.Now().After(r.settled) {
			h.Fatalf("%s has applied index %d and the target ends at %d, but Status = %+v", r.name, applied, reached, status)
		}
		if status.Gaps > 0 && !r.mayLose {
			h.Fatalf("%s has lost nothing, but Status = %+v", r.name, status)
		}
		files, _ := os.ReadDir(r.spool) // it may be broken
		for _, f := range files {
			if f.Name() != "cursor.json" && !strings.HasSuffix(f.Name(), ".segment") {
				h.Fatalf("the spool of %s has %s, want nothing unfinished", r.name, f.Name())
			}
		}
	}
	return reached
}

func (h *history) checkCovered(who string, covered time.Time, reached uint64) {
	h.Helper()
	for _, entry := range h.log {
		if entry.Index > reached && entry.AppendedAt.Before(covered) {
			h.Fatalf("%s covers %v, but the target lacks index %d of %v", who, covered, entry.Index, entry.AppendedAt)
		}
	}
}

// opens reports whether a snapshot opens with the oldest domain key version and all recovery keys
// of a state.
func opens(snapshot, with *fsm.State) bool {
	for k := range with.RecoveryKeys() {
		if snapshot.RecoveryKey(k.Name) == nil {
			return false
		}
	}
	return with.DomainKey(slices.Collect(snapshot.DomainKeys())[0].Version) != nil
}

// heal ends all failures. Everything must then reach the target without anybody's help.
func (h *history) heal() {
	h.note("all is mended")
	h.outage.Store(targetWorks)
	for _, r := range h.replicas {
		h.mend(r)
		r.cutOff.Store(false)
		h.catchUp(r)
		if !r.up {
			h.start(r)
		}
	}
	for range 3 {
		time.Sleep(41 * time.Second) // together longer than a hanging upload
		synctest.Wait()
		for _, r := range h.replicas {
			h.save(r, false)
			h.upload(r)
			synctest.Wait()
		}
	}
	want := h.leader.State()
	if got := h.check(); got != want.Index() {
		h.Errorf("the target ends at index %d, want %d", got, want.Index())
	}
	if !opens(h.base, want) {
		h.Errorf("the newest snapshot, of index %d, does not open with the region's keys, want a later one", h.base.Index())
	}
	for _, r := range h.replicas {
		status, files := r.shipper.Status(), testutil.Folder(h, r.spool)
		if status.Unshipped != 0 || len(files) != 1 || time.Since(status.Covered) > 2*time.Minute {
			h.Errorf("%s has %v and Status = %+v, want the cursor alone and all shipped", r.name, files, status)
		}
	}
}

// A scheduled snapshot can fall between the removal of a recovery key and its return, and both
// between two segments.
func TestReturnOfARecoveryKeyNeedsASnapshot(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		h := &history{lab: l, random: rand.New(rand.NewPCG(1, 0)), leader: a.machine, states: map[uint64]*fsm.State{}}
		h.changeRecoveryKey()
		time.Sleep(settle)
		a.shipSnapshot()

		h.changeRecoveryKey()
		without := a.machine.State().Index()
		h.changeRecoveryKey()
		time.Sleep(settle)
		if !a.shipper.NeedsSnapshot(without) {
			l.Errorf("NeedsSnapshot(%d) = false, want a snapshot that opens with the recovery key", without)
		}
	})
}

// TestHistories: in whatever order things fail, the target restores to a state that the region
// had, and no node claims more than the target has.
func TestHistories(t *testing.T) {
	t.Parallel()
	testutil.Seeds(t, 24, func(t *testing.T, random *rand.Rand) {
		run(t, func(l *lab) {
			first := l.base
			h := &history{lab: l, random: random, states: map[uint64]*fsm.State{first.Index(): first}}
			h.leader, h.base = h.resume(first, nil), nil
			for _, name := range []string{"a", "b"}[:1+random.IntN(2)] {
				m := &member{lab: l, name: name, spool: l.TempDir(), limit: testutil.OneOf[int64](random, 1000, 1<<30, 1<<30)}
				r := &replica{member: m, compacted: first, mayLose: m.limit < 1<<30}
				l.nodes, h.replicas = append(l.nodes, m), append(h.replicas, r)
				h.start(r)
				synctest.Wait()
			}
			for range 80 {
				h.step()
				h.check()
			}
			h.heal()
		})
	})
}
