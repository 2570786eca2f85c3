package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
)

func newMachine(t *testing.T) *fsm.FSM {
	t.Helper()
	m, err := fsm.New(fsm.Options{Fatal: func(err error) { t.Error(err) }})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// openSolo opens the one node of a group on a real disk.
func openSolo(t *testing.T, c Config) *Node {
	t.Helper()
	c.FSM, c.Fatal, c.MinFree, c.Ballast = newMachine(t), func(err error) { t.Error(err) }, -1, -1
	n, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	return n
}

// A group is stopped, its state begins another group under another id, and that one goes on, with a restart and snapshots.
func TestLoadAndSeed(t *testing.T) {
	dir, next := filepath.Join(t.TempDir(), "old"), filepath.Join(t.TempDir(), "new")
	n := openSolo(t, Config{Dir: dir, Bootstrap: true, ClusterID: "cluster-1", NodeID: "n1"})
	init := &fsm.InitRegion{
		Region: fsm.Region{ClusterID: "cluster-1", Name: "us-east-1", Partition: "aws"}, Quotas: fsm.DefaultQuotas(),
		Account:   fsm.Account{ID: "111122223333"},
		AccessKey: fsm.AccessKey{ID: "AKIA1", Account: "111122223333", Principal: "root", Domain: 1, Secret: []byte("s"), Active: true},
		DomainKey: fsm.DomainKey{Version: 1, ID: "d", Probe: []byte("p")},
	}
	propose := func(n *Node, body fsm.Body) {
		t.Helper()
		if res, err := n.Propose(t.Context(), fsm.Command{Attempt: 1, Body: body}); err != nil || res.Code != fsm.OK {
			t.Fatalf("%+v, %v", res, err)
		}
	}
	propose(n, init)
	if _, err := n.Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	propose(n, &fsm.PutAccount{Account: fsm.Account{ID: "444455556666"}})
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	machine := newMachine(t)
	st, err := Load(dir, machine)
	if err != nil || st.Identity != (Identity{"n1", "cluster-1"}) || st.Term == 0 || machine.State().Account("444455556666") == nil {
		t.Fatalf("%+v, %v", st, err)
	}
	server := raft.Server{Suffrage: raft.Voter, ID: "n1", Address: "n1"}
	state, err := fsm.Reincarnate(machine.State(), fsm.Reincarnation{ClusterID: "cluster-2", Server: server})
	if err != nil {
		t.Fatal(err)
	}
	if err := Seed(next, Identity{"n2", "cluster-2"}, state); err == nil {
		t.Error("seeded for another node than the state names")
	}
	if err := Seed(next, Identity{"n1", "cluster-2"}, state); err != nil {
		t.Fatal(err)
	}
	if err := Seed(next, Identity{"n1", "cluster-2"}, state); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("seeded twice: %v", err)
	}
	for range 2 {
		n := openSolo(t, Config{Dir: next, ClusterID: "cluster-2", NodeID: "n1"})
		propose(n, &fsm.PutAccount{Account: fsm.Account{ID: "777788889999"}})
		got, err := n.View(t.Context())
		if err != nil || got.Index() <= state.Index() || got.Region().ClusterID != "cluster-2" || got.Account("444455556666") == nil || got.AccessKey("AKIA1") == nil {
			t.Errorf("%v", err)
		}
		if _, err := n.Snapshot(t.Context()); err != nil {
			t.Error(err)
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := Load(t.TempDir(), newMachine(t)); !errors.Is(err, ErrNotInitialized) {
		t.Errorf("an empty directory: %v", err)
	}
}

// recorder is a state machine that notes what it applies.
type recorder struct {
	raft.FSM
	from    string // what it was restored from
	applied []uint64
	refuses uint64
}

func (r *recorder) Apply(l *raft.Log) any {
	if l.Index == r.refuses {
		return errNth
	}
	r.applied = append(r.applied, l.Index)
	return nil
}

func (r *recorder) Restore(c io.ReadCloser) error {
	b, err := io.ReadAll(c)
	r.from = string(b)
	return err
}

// TestLoad: a stopped node's state is its newest good snapshot and the log after it, or there is an error.
func TestLoad(t *testing.T) {
	for _, tt := range []struct {
		name      string
		snapshots []uint64
		damaged   bool // the newest one
		from, to  uint64
		refuses   uint64
		restored  string
		applied   []uint64
		want      error
	}{
		{name: "a log alone", from: 1, to: 4, applied: []uint64{1, 2, 4}},
		{name: "a log that begins late", from: 2, to: 4, want: ErrDiskLost},
		{name: "a snapshot before the log", snapshots: []uint64{4}, from: 5, to: 6, restored: "4", applied: []uint64{5, 6}},
		{name: "a gap between them", snapshots: []uint64{4}, from: 6, to: 7, want: ErrDiskLost},
		{name: "a snapshot in the log", snapshots: []uint64{2, 4}, from: 2, to: 6, restored: "4", applied: []uint64{5, 6}},
		{name: "a snapshot beyond the log", snapshots: []uint64{9}, from: 2, to: 6, restored: "9"},
		{name: "a damaged one in the log", snapshots: []uint64{2, 4}, damaged: true, from: 2, to: 4, restored: "2", applied: []uint64{4}},
		{name: "a damaged one beyond the log", snapshots: []uint64{2, 5}, damaged: true, from: 2, to: 4, want: ErrDamaged},
		{name: "an entry that cannot be applied", from: 1, to: 4, refuses: 4, want: errNth},
	} {
		dir := t.TempDir()
		id := Identity{"n", "c"}
		if err := Create(dir, id); err != nil {
			t.Fatal(err)
		}
		log := openStore(t, filepath.Join(dir, logFile))
		var entries []*raft.Log
		for i := tt.from; i <= tt.to; i++ {
			l := someEntry(i)
			l.Type = map[uint64]raft.LogType{1: raft.LogConfiguration, 3: raft.LogNoop}[i]
			entries = append(entries, l)
		}
		if err := errors.Join(log.StoreLogs(entries), log.SetUint64([]byte(keyCurrentTerm), 7), log.Close()); err != nil {
			t.Fatal(err)
		}
		snaps, err := openSnapshots(dir, 2, hclog.NewNullLogger(), new(pace))
		if err != nil {
			t.Fatal(err)
		}
		for i, index := range tt.snapshots {
			name := closedSnapshot(t, snaps, index, fmt.Append(nil, index))
			if tt.damaged && i == len(tt.snapshots)-1 {
				flipIn(stateFile)(t, filepath.Join(dir, snapshotDir, name))
			}
		}
		r := &recorder{refuses: tt.refuses}
		st, err := Load(dir, r)
		if !errors.Is(err, tt.want) {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.want)
		}
		if tt.want != nil {
			continue
		}
		end := tt.to
		if n := len(tt.snapshots); n > 0 {
			end = max(end, tt.snapshots[n-1])
		}
		if want := (Stopped{id, 7, end}); st != want || r.from != tt.restored || !slices.Equal(r.applied, tt.applied) {
			t.Errorf("%s: %+v, restored from %q, applied %v", tt.name, st, r.from, r.applied)
		}
	}
	for _, id := range []Identity{{}, {NodeID: "n"}, {ClusterID: "c"}} {
		if err := Seed(t.TempDir(), id, newMachine(t).State()); err == nil {
			t.Errorf("seeded as %+v", id)
		}
	}
}

// TestLoadCreatesNothing: root may look at a node that has joined and has not started yet.
func TestLoadCreatesNothing(t *testing.T) {
	dir := t.TempDir()
	if err := Create(dir, Identity{NodeID: NewID(), ClusterID: NewID()}); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(dir, new(recorder)); err != nil {
		t.Fatalf("Load(a node that has joined) = %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, snapshotDir)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("after Load, Stat(%s) = %v, want that it does not exist", snapshotDir, err)
	}
}
