package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
)

// copyOf is a disk as it is now, to be put back later.
func copyOf(t *testing.T, d simDisk) simDisk {
	t.Helper()
	c := simDisk{raft.NewInmemStore(), newSimSnaps()}
	for _, key := range []string{keyCurrentTerm, keyLastVoteTerm} {
		if v, err := d.store.GetUint64([]byte(key)); err == nil {
			_ = c.store.SetUint64([]byte(key), v)
		}
	}
	if v, err := d.store.Get([]byte("LastVoteCand")); err == nil {
		_ = c.store.Set([]byte("LastVoteCand"), v)
	}
	first, _ := d.store.FirstIndex()
	last, _ := d.store.LastIndex()
	for i := first; i <= last; i++ {
		var l raft.Log
		if err := d.store.GetLog(i, &l); err != nil {
			t.Fatal(err)
		}
		if err := c.store.StoreLog(&l); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// A node whose disk was put back does not elect a node that lacks what it had acknowledged. Two of three nodes have a write; one of them
// forgets it, and the other one is away when the third wants to lead.
func TestDiskThatWasPutBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newSim(t, 3, 3, func(cfg *Config) { cfg.SnapshotThreshold = 1 << 20 })
		c.boot(3)
		lead := c.awaitLeader("")
		mustPropose(t, lead.up(), fsm.Command{Attempt: 1, Body: initBody()})
		time.Sleep(time.Second)
		var back, stale string
		for _, id := range c.ids {
			switch {
			case id == lead.id:
			case back == "":
				back = id
			default:
				stale = id
			}
		}
		old := copyOf(t, c.net.nodes[back].disk)
		c.net.isolate(stale)
		mustPropose(t, lead.up(), account(7))
		c.kill(back)
		c.net.nodes[back].disk = old
		n := c.start(back)
		for n.past.lost.Load() == nil && !n.past.sure.Load() {
			time.Sleep(time.Millisecond)
		}
		if n.State().Account(accountID(7)) != nil {
			t.Fatal("the node has caught up before the test could begin")
		}
		c.net.heal()
		c.net.isolate(lead.id)
		time.Sleep(5 * time.Second)
		for _, id := range []string{back, stale} {
			p := c.net.nodes[id].up()
			if _, leads := p.Leading(); leads && p.State().Account(accountID(7)) == nil {
				t.Errorf("%s leads without a write that was acknowledged", id)
			}
		}
		if err := n.Healthy(); !errors.Is(err, ErrWentBack) {
			t.Errorf("health: %v", err)
		}
		c.net.heal()
		eventually(t, "everybody has the write, and the node votes again", func() bool {
			for _, id := range c.ids {
				if s := c.net.nodes[id].up().State(); s.Account(accountID(7)) == nil {
					return false
				}
			}
			return n.past.err() == nil
		})
		if errs := c.end(); len(errs) > 0 {
			t.Error(errs)
		}
	})
}

// The only node of a region is told by its audit log that its disk has gone back.
func TestOnlyDiskThatWasPutBack(t *testing.T) {
	dir := t.TempDir()
	n := newRegion(t, dir)
	last := n.Status().LastIndex
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	cfg := diskConfig(t, dir)
	cfg.Recorded = last + 1
	if _, err := Open(cfg); !errors.Is(err, ErrWentBack) || !strings.Contains(err.Error(), "recover quorum") {
		t.Errorf("a log that ends before its audit records: %v", err)
	}
	cfg = diskConfig(t, dir)
	cfg.Recorded = last
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	n.Close()
}

// What a node remembers of the others outlives it, and a file that was damaged counts as none.
func TestWitnessesAreKept(t *testing.T) {
	dir := t.TempDir()
	w, err := loadWitnesses(dir)
	if err != nil {
		t.Fatal(err)
	}
	w.note("b", 3, 70)
	w.note("b", 3, 60)
	w.note("b", 2, 90)
	w.note("b", 4, 0)
	w.noteVote("b", 2)
	if err := w.save(true); err != nil {
		t.Fatal(err)
	}
	if w, err = loadWitnesses(dir); err != nil || w.of("b") != (Mark{3, 70, 2}) || w.of("c") != (Mark{}) {
		t.Errorf("%+v, %v", w.of("b"), err)
	}
	for _, text := range []string{"null", "{"} {
		if err := os.WriteFile(filepath.Join(dir, witnessFile), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		w, _ = loadWitnesses(dir)
		w.note("b", 1, 1)
	}
}

// TestWhatOthersRemember: which marks mean that the disk has gone back, and in which terms a node does not vote then.
func TestWhatOthersRemember(t *testing.T) {
	never := func(Mark) bool { return false }
	for _, tt := range []struct {
		mark   Mark
		lost   bool
		noVote uint64
	}{
		{Mark{Term: 5, Index: 50, Vote: 4}, false, 0},
		{Mark{Term: 5, Index: 51}, true, 0},
		{Mark{Term: 4, Index: 99}, false, 0},
		{Mark{Term: 6, Index: 1}, true, 0},
		{Mark{Term: 6}, false, 0},
		{Mark{Term: 5, Index: 50, Vote: 5}, false, 5},
	} {
		p := &past{term: 5, last: 50, vote: 4}
		if lost := p.learn(tt.mark, never); lost != tt.lost || lost != (p.lost.Load() != nil) || p.noVote.Load() != tt.noVote {
			t.Errorf("%+v: lost %v, %v, no vote up to %d", tt.mark, lost, p.lost.Load(), p.noVote.Load())
		}
		if p.learn(tt.mark, func(Mark) bool { return true }) {
			t.Errorf("%+v was reached and counts as lost", tt.mark)
		}
	}
	p := &past{term: 5, last: 50}
	for i, step := range []struct{ learn, lost Mark }{
		{Mark{Term: 5, Index: 60}, Mark{Term: 5, Index: 60}},
		{Mark{Term: 5, Index: 55}, Mark{Term: 5, Index: 60}},
		{Mark{Term: 5, Index: 61}, Mark{Term: 5, Index: 61}},
		{Mark{Term: 6, Index: 7}, Mark{Term: 6, Index: 7}},
		{Mark{Term: 5, Index: 99}, Mark{Term: 6, Index: 7}},
	} {
		if p.learn(step.learn, never); *p.lost.Load() != step.lost {
			t.Errorf("step %d: %+v", i, *p.lost.Load())
		}
	}
	if err := p.mayVote(99); !errors.Is(err, ErrWentBack) {
		t.Errorf("a vote before the log is back: %v", err)
	}
	p.lost.Store(nil)
	if err := p.mayVote(99); err == nil || errors.Is(err, ErrWentBack) {
		t.Errorf("a vote before the others were asked: %v", err)
	}
	p.sure.Store(true)
	p.noVote.Store(7)
	if at, above := p.mayVote(7), p.mayVote(8); !errors.Is(at, ErrWentBack) || above != nil {
		t.Errorf("the term of the last vote: %v; the next: %v", at, above)
	}
}

// TestWitnessesAreSavedNowAndThen: what is new is written, at most every ten seconds, and again after a failure.
func TestWitnessesAreSavedNowAndThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "data")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		w, err := loadWitnesses(dir)
		if err != nil {
			t.Fatal(err)
		}
		stored := func() Mark {
			t.Helper()
			again, err := loadWitnesses(dir)
			if err != nil {
				t.Fatal(err)
			}
			return again.of("b")
		}
		save := func(want error) {
			t.Helper()
			if err := w.save(false); !errors.Is(err, want) {
				t.Errorf("saved with %v, want %v", err, want)
			}
		}
		if save(nil); stored() != (Mark{}) {
			t.Error("nothing was new")
		}
		w.note("b", 1, 10)
		if save(nil); stored().Index != 10 {
			t.Error("the first mark was not saved")
		}
		w.note("b", 1, 20)
		time.Sleep(witnessEvery - 1)
		if save(nil); stored().Index != 10 {
			t.Error("saved too soon")
		}
		time.Sleep(time.Nanosecond)
		if save(nil); stored().Index != 20 {
			t.Error("not saved after ten seconds")
		}
		w.noteVote("b", 3)
		time.Sleep(witnessEvery)
		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		save(os.ErrNotExist)
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		time.Sleep(witnessEvery)
		if save(nil); stored() != (Mark{1, 20, 3}) {
			t.Errorf("after a failure %+v is stored", stored())
		}
		if err := errors.Join(os.Remove(filepath.Join(dir, witnessFile)), w.save(true)); err != nil || stored() != (Mark{}) {
			t.Errorf("nothing was new, and it was saved: %v", err)
		}
	})
}

// A standby node's disk is put back to before a switchover. The voters that it knows are gone, and
// only its neighbour remembers what it has acknowledged since.
func TestDiskFromBeforeASwitchover(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newSim(t, 3, 3, func(cfg *Config) { cfg.SnapshotThreshold = 1 << 20 })
		c.boot(1)
		first, ctx := c.awaitLeader("").up(), seconds(t, 10)
		c.must("AddNonvoter", errors.Join(first.AddNonvoter(ctx, "n1", "n1"), first.AddNonvoter(ctx, "n2", "n2")))
		time.Sleep(time.Second)
		old := copyOf(t, c.net.nodes["n2"].disk)
		c.must("Promote", errors.Join(first.Promote(ctx, "n1"), first.Promote(ctx, "n2")))
		if err := first.Demote(ctx, "n0"); err == nil {
			t.Error("the leader has demoted itself")
		}
		c.must("StepDownFor", first.StepDownFor(ctx, []string{"n1"}))
		second := c.awaitLeader("n0").up()
		c.kill("n2")
		if err := second.Demote(ctx, "n0"); !errors.Is(err, ErrQuorum) {
			t.Errorf("Demote with one of the two other voters down = %v, want ErrQuorum", err)
		}
		c.start("n2")
		time.Sleep(2 * time.Second)
		c.must("Demote", second.Demote(ctx, "n0"))
		c.kill("n0")
		c.kill("n2")
		time.Sleep(time.Second) // without a leader nobody can repair the log
		c.net.nodes["n2"].disk = old
		n := c.start("n2")
		time.Sleep(3 * time.Second)
		if err := n.past.err(); !errors.Is(err, ErrWentBack) {
			t.Errorf("a node whose disk has forgotten a switchover may promise: %v, want ErrWentBack", err)
		}
		c.end()
	})
}
