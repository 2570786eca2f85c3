package audit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// copyOf is a rig on a copy of a log's directory, whose files survive a power cut. It is not open.
func (r *rig) copyOf(change func(*Config)) (*rig, *faultFS) {
	r.t.Helper()
	dir := r.t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(r.dir)); err != nil {
		r.t.Fatal(err)
	}
	ffs := newFaultFS(dir)
	for _, path := range (&rig{t: r.t, dir: dir}).segments() {
		info, err := os.Stat(path)
		if err != nil {
			r.t.Fatal(err)
		}
		ffs.synced[idOf(info).ino] = info.Size()
	}
	c := &rig{t: r.t, dir: dir, signer: r.signer, heads: &heads{}, cfg: r.cfg}
	c.cfg.Dir, c.cfg.fs, c.cfg.OnHead = dir, ffs, c.heads.on
	if change != nil {
		change(&c.cfg)
	}
	return c, ffs
}

// One call of the file system fails, each in its turn, while a log with all that a crash can leave is opened, written and closed. Then the
// power goes. Whatever was acknowledged is there afterwards, once, and the log is sound.
func TestEveryFailureOnce(t *testing.T) { synctest.Test(t, testEveryFailureOnce) }

func testEveryFailureOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	old := newRig(t, func(c *Config) { c.Fsync, c.Interval, c.Signer = FsyncAlways, time.Hour, nil })
	for i := range 4 {
		old.commit(uint64(i+1), numbered(i))
		if i < 3 {
			old.rotate()
		}
	}
	old.crash()
	packSegment(t, old.segments()[1])
	for _, name := range old.files(headSuffix)[:2] {
		if err := os.Remove(name); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(old.dir, segmentPrefix+"x"+tmpSuffix), []byte("half"), 0o640); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(old.segments()[2], os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteString("{\"foreign\":1}\n{\"torn")
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	for n, came := 0, true; came; n++ {
		came = failOnce(t, old, n)
	}
}

func failOnce(t *testing.T, old *rig, n int) bool {
	r, ffs := old.copyOf(nil)
	hit := ffs.failNth(n)
	acknowledged := []int{0, 1, 2, 3}
	log, err := Open(r.cfg)
	if err == nil {
		r.log = log
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
		defer cancel()
		for i := 4; i < 7; i++ {
			if log.Append(t.Context(), numbered(i)) == nil {
				acknowledged = append(acknowledged, i)
			}
			if i == 5 {
				_, _ = log.Rotate(ctx) // its head may have to wait for another try
			}
		}
		if log.AppendCommitted(5, numbered(7)) == nil && log.Sync(t.Context()) == nil {
			acknowledged = append(acknowledged, 7)
		}
		_ = log.Close(ctx)
	} else if !errors.Is(err, errDisk) {
		t.Fatalf("call %d: Open: %v", n, err)
	}
	ffs.set(nil)
	ffs.powerCut(t, r.dir, 0)
	r.open()
	r.commit(5, numbered(7))
	r.append(numbered(8))
	r.close()
	text := strings.Join(r.lines(), "\n")
	for _, i := range append(acknowledged, 8) {
		if c := strings.Count(text, fmt.Sprintf(`"event-%06d"`, i)); c != 1 && i != 1 { // event 1 is in the compressed segment
			t.Errorf("call %d: the acknowledged event %d is there %d times", n, i, c)
		}
	}
	for _, f := range r.verifyWith(VerifyOptions{Heads: r.heads.all()}).Findings {
		t.Errorf("call %d: finding: %s", n, f)
	}
	return hit.Load() && !t.Failed()
}

// packSegment compresses a segment.
func packSegment(t *testing.T, path string) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if err := pack(&b, strings.NewReader(string(data)), func() error { return nil }); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.WriteFile(path+packedSuffix, []byte(b.String()), 0o640), os.Remove(path)); err != nil {
		t.Fatal(err)
	}
}

// One call of the file system fails, each in its turn, while closed segments are looked after. That is an error; no record is lost, what
// is missing was recorded before, and the next attempt ends the work.
func TestEveryFailureOfUpkeepOnce(t *testing.T) { synctest.Test(t, testEveryFailureOfUpkeepOnce) }

func testEveryFailureOfUpkeepOnce(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	old := newRig(t, func(c *Config) { c.Signer = nil })
	for i := range 2 {
		old.append(numbered(2*i), numbered(2*i+1))
		old.rotate()
	}
	old.close()
	size := int64(len(old.readAll(old.segments()[1]))) // just small enough for the second to stay
	for n, came := 0, true; came; n++ {
		r, ffs := old.copyOf(nil)
		r.openWithoutTasks()
		for _, path := range r.files(indexSuffix) {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
		r.log.cfg.Compress, r.log.cfg.KeepSize = true, size
		hit := ffs.failNth(n)
		err := r.log.keepUp(t.Context())
		ffs.set(nil)
		came = hit.Load()
		if (err != nil) != came {
			t.Errorf("call %d failed: %v; keepUp: %v", n, came, err)
		}
		check := func(when string) {
			t.Helper()
			rep := r.verifyWith(VerifyOptions{})
			for _, f := range rep.Findings {
				t.Errorf("call %d, %s: finding: %s", n, when, f)
			}
			if rep.Records < 2 {
				t.Errorf("call %d, %s: %d records", n, when, rep.Records)
			}
		}
		check("after the failure")
		if r.log.failure() != nil {
			r.crash()
			r.openWithoutTasks()
			r.log.cfg.Compress = true
		}
		if err := r.log.keepUp(t.Context()); err != nil {
			t.Errorf("call %d, once more: %v", n, err)
		}
		check("once more")
		if plain, packed, indexes := len(r.segments()), len(r.files(packedSuffix)), len(r.files(indexSuffix)); plain != 1 || packed < 1 || indexes < packed {
			t.Errorf("call %d: %d plain segments, %d compressed ones, %d indexes", n, plain, packed, indexes)
		}
		r.close()
		if t.Failed() {
			return
		}
	}
}

// openWithoutTasks opens a log that only does what it is told.
func (r *rig) openWithoutTasks() {
	r.t.Helper()
	r.open()
	r.log.stop()
	r.log.tasks.Wait()
	if err := r.log.heads.wait(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) readAll(path string) []byte {
	r.t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		r.t.Fatal(err)
	}
	return data
}
