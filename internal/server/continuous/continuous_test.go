package continuous_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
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
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// These tests run real state machines and shippers in virtual time. The simulator and the drill add Raft and HSMs.

var newRegion struct {
	sync.Once
	snapshot []byte
}

// lab is a region's log, and the target that its nodes ship to.
type lab struct {
	*testing.T
	target string
	down   atomic.Bool
	log    []*raft.Log
	nodes  []*member
	base   *fsm.State
	ahead  atomic.Int64 // of region time, a time.Duration
}

func run(t *testing.T, test func(*lab)) {
	t.Parallel()
	newRegion.Do(func() {
		n, _, _ := nodetest.Region(t, nodetest.Config(t))
		defer n.Close(t.Context())
		var b bytes.Buffer
		if err := fsm.WriteSnapshot(&b, n.Cluster().State()); err != nil {
			t.Fatal(err)
		}
		newRegion.snapshot = b.Bytes()
	})
	synctest.Test(t, func(t *testing.T) {
		l := &lab{T: t, target: t.TempDir()}
		l.base = l.first()
		time.Sleep(time.Until(time.UnixMilli(l.base.Now())) + time.Second)
		defer func() {
			for _, m := range l.nodes {
				m.kill()
			}
		}()
		test(l)
	})
}

func (l *lab) first() *fsm.State {
	return testutil.Must(fsm.ReadSnapshot(bytes.NewReader(newRegion.snapshot)))(l)
}

// member is a node, and its shipper's Region.
type member struct {
	*lab
	name, spool string
	limit       int64
	machine     *fsm.FSM
	shipper     *continuous.Shipper
	stop        context.CancelFunc
	cutOff      atomic.Bool
}

// add starts a node, and ships the snapshot that its chain begins with.
func (l *lab) add(name string) *member {
	m := &member{lab: l, name: name, spool: l.TempDir(), limit: 1 << 30}
	l.nodes = append(l.nodes, m)
	m.start()
	m.shipSnapshot()
	return m
}

// start applies the whole log again, as Raft does after a restart.
func (m *member) start() {
	m.shipper = continuous.Open(continuous.Config{Dir: m.spool, Limit: m.limit, Name: m.name, Ship: m.ship, Log: slog.New(slog.DiscardHandler)})
	m.machine = testutil.Must(fsm.Resume(m.first(), fsm.Options{OnApply: m.shipper.Applied, Fatal: func(err error) { m.Error(err) }}))(m)
	m.machine.ApplyBatch(m.log)
	var ctx context.Context
	ctx, m.stop = context.WithCancel(m.Context())
	m.shipper.Start(ctx, m, m.machine.State)
	synctest.Wait()
}

func (m *member) kill() {
	m.stop()
	dead, cancel := context.WithCancel(m.Context())
	cancel()
	_ = m.shipper.Close(dead)
}

func (m *member) View(context.Context) (*fsm.State, error) {
	if m.cutOff.Load() {
		return nil, errors.New("no quorum")
	}
	return m.machine.State(), nil
}

func (l *lab) Now() time.Time { return time.Now().Add(time.Duration(l.ahead.Load())) }

// fileKey stands for the domain key: it binds a file's key to its header.
func fileKey(binding, key []byte) ([]byte, error) {
	out := sha256.Sum256(binding)
	for i := range key {
		out[i] ^= key[i]
	}
	return out[:], nil
}

func (m *member) SealBackup(_ context.Context, w io.Writer, h *backup.Header, _ *fsm.DomainKey, body func(io.Writer) error) error {
	return backup.Write(w, h, []byte(rand.Text() + "123456")[:backup.KeySize], fileKey, body)
}

func (l *lab) ship(_ context.Context, path string) error {
	if l.down.Load() {
		return errors.New("the target is down")
	}
	return os.Link(path, filepath.Join(l.target, filepath.Base(path)))
}

// shipSnapshot makes the node's state the one that restores begin with.
func (m *member) shipSnapshot() {
	if !m.shipper.NeedsSnapshot(0) {
		m.Fatalf("%s needs no snapshot, want it to", m.name)
	}
	m.base = m.machine.State()
	if err := m.shipper.SnapshotShipped(m.base.Index()); err != nil {
		m.Fatal(err)
	}
	synctest.Wait()
}

// change commits changes, with a pause after each. Every other index is one that Raft keeps to itself.
func (l *lab) change(n int, pause time.Duration) {
	for range n {
		index := l.nodes[0].machine.State().Index() + 2
		data := testutil.Must(fsm.Encode(fsm.Command{
			Attempt: 1, Time: time.Now().UnixMilli(), Body: &fsm.OperatorEvent{Name: "Change"},
			Audit: fmt.Appendf(nil, `{"index":%d,"text":%q}`, index, rand.Text()),
		}))(l)
		entry := &raft.Log{Index: index, Type: raft.LogCommand, Data: data}
		l.log = append(l.log, entry)
		for _, m := range l.nodes {
			m.machine.Apply(entry)
		}
		time.Sleep(pause)
		synctest.Wait()
	}
}

func (l *lab) replay(until time.Time) (*continuous.Replayed, error) {
	var b bytes.Buffer
	if err := fsm.WriteSnapshot(&b, l.base); err != nil {
		l.Fatal(err)
	}
	st := testutil.Must(fsm.ReadSnapshot(&b))(l)
	h := region.BackupHeader(st)
	h.CreatedAt = st.Now()
	return continuous.Replay(l.Context(), catalogOf(l, l.target), h, st, until,
		func(_ *backup.DomainKey, f *backup.File) ([]byte, error) { return fileKey(f.SealedKey()) })
}

// restores checks that the target leads to the first node's state.
func (l *lab) restores() *continuous.Replayed {
	l.Helper()
	got, want := testutil.Must(l.replay(time.Time{}))(l), l.nodes[0].machine.State()
	if fsm.Hash(got.State) != fsm.Hash(want) {
		l.Fatalf("Replay ends at index %d, want the state at %d", got.State.Index(), want.Index())
	}
	return got
}

func (l *lab) refuses(want ...string) error {
	l.Helper()
	_, err := l.replay(time.Time{})
	for _, text := range want {
		if err == nil || !strings.Contains(err.Error(), text) {
			l.Fatalf("Replay = %v, want an error with %q", err, text)
		}
	}
	return err
}

func (l *lab) segments(node string) []string {
	return testutil.Must(filepath.Glob(filepath.Join(l.target, node+"-*.segment")))(l)
}

func (l *lab) ok(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

const settle = continuous.Every + time.Second

func TestChangesLeaveWithinSeconds(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		for range 5 {
			l.change(3, time.Second)
			l.change(1, settle)
			l.restores()
			if got := a.shipper.Status(); got.Unshipped != 0 || got.Spooled != 0 {
				l.Errorf("Status = %+v, want nothing unshipped", got)
			}
		}
	})
}

func TestHeartbeatNeedsAQuorum(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		time.Sleep(10*time.Minute + time.Second)
		if got := l.restores(); time.Since(got.Covered) > time.Minute || got.Segments > 11 || !got.Covered.Equal(a.shipper.Status().Covered) {
			l.Errorf("an idle region has %d segments up to %v ago, want one a minute", got.Segments, time.Since(got.Covered))
		}
		a.cutOff.Store(true)
		cut := time.Now()
		l.change(1, 10*time.Minute)
		if got := l.restores(); got.Covered.After(cut) {
			l.Errorf("a node that was cut off at %v covers %v", cut, got.Covered)
		}
	})
}

func TestTargetIsDownForADay(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		l.down.Store(true)
		l.change(144, 5*time.Minute)
		a.kill()
		a.start()
		l.change(144, 5*time.Minute)
		if got := a.shipper.Status(); got.Unshipped < 24*time.Hour || got.Unshipped > 24*time.Hour+time.Second {
			l.Errorf("Unshipped = %v, want a day", got.Unshipped)
		}
		l.down.Store(false)
		time.Sleep(2 * settle)
		if got, status := l.restores(), a.shipper.Status(); got.Segments > 150 || status.Gaps != 0 || status.Unshipped != 0 || a.shipper.NeedsSnapshot(0) {
			l.Errorf("%d segments and %+v, want at most 150 in one chain", got.Segments, status)
		}
	})
}

func TestRestartsKeepTheChain(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		l.change(2, time.Second)
		a.stop()
		l.ok(a.shipper.Close(l.Context()))
		l.restores() // a node that stops ships its last changes

		a.start()
		l.down.Store(true)
		l.change(1, settle)
		l.change(1, 0)
		a.kill()
		// It was killed between storing the cursor and naming the segment, and left a part of another.
		waiting := testutil.Must(filepath.Glob(filepath.Join(a.spool, "*.segment")))(l)
		last := waiting[len(waiting)-1]
		l.ok(errors.Join(os.Rename(last, last+".staged"), os.WriteFile(filepath.Join(a.spool, "x.segment.staged"), nil, 0o600)))
		l.down.Store(false)
		a.start()
		l.change(1, 2*settle)
		if got := l.restores(); len(got.Notes) > 0 || a.shipper.NeedsSnapshot(0) {
			l.Errorf("Replay notes %q, want one whole chain", got.Notes)
		}
		if left := testutil.Must(os.ReadDir(a.spool))(l); len(left) != 1 {
			l.Errorf("the spool has %v, want the cursor only", left)
		}
	})
}

// After entries were lost the target stays restorable, and the chain goes on from a new snapshot.
func TestGaps(t *testing.T) {
	for name, lose := range map[string]func(*lab, *member){
		"the spool is full": func(l *lab, a *member) {
			a.kill()
			a.limit = 2000
			a.start()
			l.change(10, 5*time.Minute)
			if got := a.shipper.Status(); got.Spooled > 2*a.limit || got.Unshipped < 50*time.Minute {
				l.Errorf("Status = %+v, want a bounded spool and the age of the first change", got)
			}
		},
		"the node was sent a snapshot": func(l *lab, a *member) {
			b := l.add("b")
			b.kill()
			l.nodes = []*member{b}
			l.change(2, 0)
			l.nodes = []*member{a}
			var state bytes.Buffer
			l.ok(fsm.WriteSnapshot(&state, b.machine.State()))
			l.ok(a.machine.Restore(io.NopCloser(&state)))
		},
		"the spool was emptied": func(l *lab, a *member) {
			l.change(1, settle)
			l.ok(os.RemoveAll(a.spool))
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(l *lab) {
				a := l.add("a")
				l.down.Store(true)
				lose(l, a)
				time.Sleep(settle)
				l.down.Store(false)
				l.change(1, 2*settle)
				if _, err := l.replay(time.Time{}); err != nil {
					l.Errorf("Replay before the new snapshot = %v", err)
				}
				if got := a.shipper.Status(); got.Gaps == 0 || got.Unshipped == 0 {
					l.Errorf("Status = %+v, want a gap and unshipped changes", got)
				}
				old := l.base
				a.shipSnapshot()
				l.change(1, settle)
				l.restores()
				l.base = old
				_ = l.refuses("the snapshot that began chain a-", "no segment has the entries")
			})
		})
	}
}

func TestNodesCoverForEachOther(t *testing.T) {
	run(t, func(l *lab) {
		l.add("a")
		time.Sleep(4 * time.Second)
		l.add("b")
		l.change(60, time.Second)
		l.base = l.nodes[0].machine.State() // in the middle of both nodes' segments
		l.change(60, time.Second)
		time.Sleep(settle)
		a := l.segments("a")
		l.ok(os.Remove(a[len(a)-3]))
		if got := l.restores(); len(got.Notes) != 1 || !strings.Contains(got.Notes[0], fmt.Sprintf(".%08d.*.segment is missing", len(a)-2)) {
			l.Errorf("Replay notes %q, want the missing segment", got.Notes)
		}
	})
}

func TestBadSegmentsAreNamed(t *testing.T) {
	edit := func(l *lab, path string, change func([]byte) []byte) {
		l.ok(os.WriteFile(path, change(testutil.Must(os.ReadFile(path))(l)), 0o600))
	}
	// forge changes a file as somebody would who corrects its digest.
	forge := func(l *lab, path string, change func([]byte)) {
		edit(l, path, func(b []byte) []byte {
			b = b[:len(b)-sha256.Size]
			change(b)
			sum := sha256.Sum256(b)
			return append(b, sum[:]...)
		})
	}
	inHeader := func(old, now string) func([]byte) {
		return func(b []byte) { copy(b[bytes.Index(b, []byte(old)):], now) }
	}
	for want, spoil := range map[string]func(l *lab, path, next string){
		"digest does not match": func(l *lab, path, _ string) {
			edit(l, path, func(b []byte) []byte { b[len(b)-1] ^= 1; return b })
		},
		"cut off":          func(l *lab, path, _ string) { edit(l, path, func(b []byte) []byte { return b[:40] }) },
		"does not decrypt": func(l *lab, path, _ string) { forge(l, path, func(b []byte) { b[len(b)-30] ^= 1 }) },
		"foreign: it is from cluster another": func(l *lab, path, _ string) {
			forge(l, path, inHeader(l.base.Region().ClusterID, "another"))
		},
		"of region eu-east-1": func(l *lab, path, _ string) { forge(l, path, inHeader("us-east-1", "eu")) },
		"reordered": func(l *lab, path, next string) {
			l.ok(errors.Join(os.Rename(path, path+"~"), os.Rename(next, path), os.Rename(path+"~", next)))
		},
	} {
		t.Run(want, func(t *testing.T) {
			run(t, func(l *lab) {
				l.add("a")
				l.change(4, settle)
				all := l.segments("a")
				spoil(l, all[1], all[2])
				_ = l.refuses(want, all[1])
			})
		})
	}
}

// The error for a hole says how to restore what comes before it.
func TestMissingSegment(t *testing.T) {
	run(t, func(l *lab) {
		l.add("a")
		l.change(4, settle)
		all := l.segments("a")
		l.ok(os.Remove(all[2]))
		_, text, _ := strings.Cut(l.refuses(".00000003.*.segment is missing", all[3]).Error(), "--until ")
		until := testutil.Must(time.Parse(time.RFC3339, text))(l)
		if got := testutil.Must(l.replay(until))(l); got.Entries != 2 || len(got.Notes) != 1 {
			l.Errorf("Replay(until %v) has %d entries and notes %q, want 2 and the hole", until, got.Entries, got.Notes)
		}
		if _, err := l.replay(until.Add(time.Second)); err == nil {
			l.Error("Replay(until a time in the hole) succeeds")
		}
	})
}

func TestHistoriesMustAgree(t *testing.T) {
	// apart lets two nodes apply different changes at the same indexes.
	apart := func(l *lab, a, b *member) {
		for _, m := range []*member{a, b} {
			l.nodes = []*member{m}
			l.change(2, settle)
		}
		l.nodes = []*member{a, b}
	}
	t.Run("two nodes", func(t *testing.T) {
		run(t, func(l *lab) {
			apart(l, l.add("a"), l.add("b"))
			_ = l.refuses("disagrees with", l.segments("a")[0])
		})
	})
	t.Run("one chain", func(t *testing.T) {
		run(t, func(l *lab) {
			a := l.add("a")
			a.kill()
			b := &member{lab: l, name: "a", spool: filepath.Join(l.TempDir(), "copy"), limit: a.limit}
			l.ok(os.CopyFS(b.spool, os.DirFS(a.spool)))
			a.start()
			l.change(2, settle)
			a.kill()
			l.ok(os.Remove(l.segments("a")[len(l.segments("a"))-1]))
			first := l.segments("a")[len(l.segments("a"))-1]
			kept := testutil.Must(os.ReadFile(first))(l)
			for _, path := range l.segments("a") {
				l.ok(os.Remove(path))
			}
			// The copy of the disk runs on with other changes. The target has the first of one and the rest of the other.
			l.log, l.nodes = nil, []*member{b}
			b.start()
			l.change(2, settle)
			l.ok(errors.Join(os.Remove(first), os.WriteFile(first, kept, 0o600)))
			_ = l.refuses("does not follow from", first)
		})
	})
}

// A replay reads the snapshot's cluster, and names the others.
func TestOtherClustersOfTheRegion(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		old := l.base
		l.change(2, settle)
		last := a.machine.State()
		next := fsm.Reincarnation{ClusterID: "next", Server: raft.Server{ID: "n"}}
		l.base = testutil.Must(fsm.Reincarnate(last, next))(l)
		if got := testutil.Must(l.replay(time.Time{}))(l); got.Segments != 0 || !strings.Contains(fmt.Sprint(got.Notes), old.Region().ClusterID) {
			l.Errorf("Replay reads %d segments and notes %q, want the earlier cluster named only", got.Segments, got.Notes)
		}

		var state bytes.Buffer
		l.ok(errors.Join(fsm.WriteSnapshot(&state, l.base), a.machine.Restore(io.NopCloser(&state))))
		time.Sleep(settle)
		a.shipSnapshot()
		l.change(1, settle)
		l.base = old
		got := testutil.Must(l.replay(time.Time{}))(l)
		if got.State.Index() != last.Index() || !strings.Contains(fmt.Sprint(got.Notes), "cluster next") {
			l.Errorf("Replay ends at %d and notes %q, want %d and the later cluster named", got.State.Index(), got.Notes, last.Index())
		}
		if got.Highest != a.machine.State().Index() {
			l.Errorf("Replay knows of index %d, want the later cluster's %d", got.Highest, a.machine.State().Index())
		}
	})
}

func TestUntil(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		l.change(13, time.Second)
		want, until := a.machine.State(), time.Now()
		l.change(20, time.Second)
		time.Sleep(settle)
		got := testutil.Must(l.replay(until))(l)
		if fsm.Hash(got.State) != fsm.Hash(want) || got.Entries != 13 || got.Latest.Index() != a.machine.State().Index() {
			l.Errorf("Replay(until) stops at index %d of %d, want %d", got.State.Index(), got.Latest.Index(), want.Index())
		}
		if len(got.Later) != 20 || got.Later[0].Index != want.Index()+2 {
			l.Errorf("Replay(until) has %d later records, want the 20 after index %d", len(got.Later), want.Index())
		}
		if _, err := l.replay(time.UnixMilli(l.base.Now())); err == nil || !strings.Contains(err.Error(), "restore an older one") {
			l.Errorf("Replay(until the snapshot's last change) = %v, want a refusal", err)
		}
	})
}

// A segment that cannot be opened for want of a key is no bad segment: without it keys would be lost.
func TestMissingKeyIsNotTheSegmentsFault(t *testing.T) {
	run(t, func(l *lab) {
		l.add("a")
		l.change(1, settle)
		_, err := continuous.Replay(l.Context(), catalogOf(l, l.target), region.BackupHeader(l.base), l.first(), time.Time{},
			func(*backup.DomainKey, *backup.File) ([]byte, error) { return nil, continuous.ErrNoDomainKey })
		if err == nil || !strings.Contains(err.Error(), "give both") || strings.Contains(err.Error(), "--skip") {
			l.Errorf("Replay = %v, want to be asked for the other recovery key", err)
		}
	})
}
