package audit

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// logrotate's copytruncate cuts the file to nothing while the node writes: the next record brings the size back.
func TestSegmentCutUnderLoad(t *testing.T) {
	r := newRig(t, func(c *Config) { c.SegmentSize, c.Reserve = 16<<20, 1<<20 })
	var stop atomic.Bool
	written := make(chan int)
	go func() {
		n := 0
		for ; !stop.Load(); n++ {
			if err := r.log.Append(context.Background(), numbered(n)); err != nil {
				t.Error(err)
				break
			}
		}
		written <- n
	}()
	eventually(t, "there are records", func() bool { return r.log.Status().Records > 100 })
	if err := os.Truncate(r.segments()[0], 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the log goes on in a new segment", func() bool { return r.log.Status().Segment == 2 })
	before := r.log.Status().Records
	eventually(t, "records are written there", func() bool { return r.log.Status().Records > before+10 })
	stop.Store(true)
	<-written
	st := r.log.Status()
	if st.Level != Red || !strings.Contains(strings.Join(st.Reasons, "\n"), "was cut") {
		t.Errorf("status %v: %q", st.Level, st.Reasons)
	}
	r.close()
	rep := r.verify()
	if rep.OK() {
		t.Error("the lost records are no finding")
	}
	for _, f := range rep.Findings {
		if f.Segment != 1 {
			t.Errorf("finding in another segment: %s", f)
		}
	}
}

func TestRetentionBySize(t *testing.T) {
	r := newRig(t, func(c *Config) { c.SegmentSize, c.KeepSize = 8<<10, 20<<10 })
	for i := range 100 {
		r.append(numbered(i))
	}
	r.rotate()
	small := func() bool {
		size := int64(0)
		for _, path := range r.segments()[:len(r.segments())-1] {
			if info, err := os.Stat(path); err == nil {
				size += info.Size()
			}
		}
		return size <= 20<<10
	}
	eventually(t, "old segments are gone", small)
	p, err := Search(context.Background(), r.dir, Filter{EventName: EventRemoveSegments, Limit: 100})
	if err != nil || len(p.Entries) == 0 {
		t.Fatalf("no record of what was removed: %v", err)
	}
	// Neither a verification with committed heads of the segments that are left nor a start afterwards misses them.
	r.close()
	for range 2 {
		rep := r.verifyWith(VerifyOptions{VerifyHead: r.signer.verify})
		if !rep.OK() || rep.Records == 0 {
			t.Errorf("%d records, findings %v", rep.Records, rep.Findings)
		}
		r.open()
		r.append(numbered(200))
		r.close()
	}
	// What is removed by hand is missed all the same. Close may have come between the last record of a removal and the removal.
	through, err := removedThrough(t.Context(), r.dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range r.segments() {
		if n, _ := parseName(filepath.Base(path), segmentSuffix); n == through+1 {
			err = os.Remove(path)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	if rep := r.verifyWith(VerifyOptions{}); rep.OK() {
		t.Error("a segment that retention did not remove is not missed")
	}
}

func TestRetentionByAge(t *testing.T) {
	var hold atomic.Uint64
	hold.Store(1)
	r := newRig(t, func(c *Config) {
		c.KeepFor, c.Hold = 24*time.Hour, hold.Load
		c.Now = func() time.Time { return testTime.Add(24*time.Hour + 30*time.Second) }
	})
	r.append(numbered(0), numbered(29))
	r.rotate()
	r.append(numbered(29), numbered(30)) // just young enough
	r.rotate()
	r.indexed()
	if n := len(r.segments()); n != 3 {
		t.Fatalf("%d segments although one is still read", n)
	}
	hold.Store(100)
	r.log.upkeep.signal()
	eventually(t, "the first segment is gone", func() bool { return len(r.segments()) == 2 })
	if !strings.Contains(r.segments()[0], "-000000000002-") && !strings.Contains(r.segments()[0], "000002") {
		t.Errorf("left are %v", r.segments())
	}
}

// Compressed segments are ordinary gzip files.
func TestCompressedSegmentIsGzip(t *testing.T) {
	r := newRig(t, func(c *Config) { c.SegmentSize, c.Reserve, c.Compress = 1<<20, 1<<18, true })
	for i := range 300 {
		r.append(numbered(i))
	}
	want, err := os.ReadFile(r.segments()[0])
	if err != nil {
		t.Fatal(err)
	}
	r.rotate()
	eventually(t, "the segment is compressed", func() bool { return len(r.files(packedSuffix)) == 1 && len(r.segments()) == 1 })
	f, err := os.Open(r.files(packedSuffix)[0])
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(z)
	if err != nil || string(got) != string(want) {
		t.Errorf("%d bytes, want %d; %v", len(got), len(want), err)
	}
	info, err := f.Stat()
	if err != nil || info.Size() > int64(len(want))/3 {
		t.Errorf("%d bytes became %d, %v", len(want), info.Size(), err)
	}
	r.sound(300)
	// Without its head a compressed segment is still the log's past.
	r.close()
	if err := os.Remove(r.files(headSuffix)[0]); err != nil {
		t.Fatal(err)
	}
	r.open()
	r.append(numbered(300))
	eventually(t, "the head is there again", func() bool { return len(r.files(headSuffix)) == 1 })
	r.sound(301)
}

// A segment stays as it is while its compressed copy is not the same: the copy is read from the disk and compared.
func TestDamagedCopyReplacesNothing(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	r, ffs := faultRig(t, func(c *Config) { c.SegmentSize = 256 << 10 })
	for i := range 100 { // two members
		r.append(numbered(i))
	}
	path := r.segments()[0]
	r.rotate()
	r.indexed()
	r.log.stop()
	r.log.tasks.Wait()
	r.log.cfg.Compress = true
	for _, damage := range []func(f *os.File, size int64) error{
		func(f *os.File, size int64) error { _, err := f.WriteAt([]byte{0}, 0); return err },
		func(f *os.File, size int64) error { _, err := f.WriteAt([]byte("damaged"), size/2); return err },
		func(f *os.File, size int64) error { return f.Truncate(size / 2) },
		func(f *os.File, size int64) error { return f.Truncate(0) },
		func(f *os.File, size int64) error { // another text of the same length
			var b strings.Builder
			if err := pack(&b, strings.NewReader(strings.ReplaceAll(string(r.readAll(path)), "Alice", "Alicf")), func() error { return nil }); err != nil {
				return err
			}
			_, err := f.WriteAt([]byte(b.String()), 0)
			return errors.Join(err, f.Truncate(int64(b.Len())))
		},
	} {
		ffs.set(func(op, name string, after bool) error {
			if op != "sync" || !after || !strings.HasSuffix(name, packedSuffix+tmpSuffix) {
				return nil
			}
			f, err := os.OpenFile(r.dir+"/"+name, os.O_RDWR, 0)
			if err != nil {
				return err
			}
			defer f.Close()
			info, err := f.Stat()
			return errors.Join(err, damage(f, info.Size()))
		})
		if err := r.log.keepUp(t.Context()); err == nil || errors.Is(err, errDisk) {
			t.Errorf("a damaged copy: %v", err)
		}
		if len(r.files(packedSuffix)) > 0 || len(r.segments()) != 2 {
			t.Fatalf("left are %v and %v", r.segments(), r.files(packedSuffix))
		}
	}
	r.sound(100)
}

// A start after a crash at a good moment, after a Close and with an empty segment has nothing to report, nor has what follows.
func TestNothingToReport(t *testing.T) {
	var log strings.Builder
	r := newRig(t, func(c *Config) {
		c.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	})
	for i := range 3 {
		r.commit(uint64(i+1), numbered(i))
		if i == 1 {
			r.rotate()
		}
		r.crash()
		r.open()
		if st := r.log.Status(); st.Level != Green || st.LastError != "" || st.SyncLag != 0 || !st.SpareReady || st.LastSeq != uint64(i+1) {
			t.Errorf("status %+v", st)
		}
	}
	r.close()
	r.open()
	r.close()
	if log.Len() > 0 {
		t.Errorf("the log says %s", log.String())
	}
}

// A finished segment that cannot be cut and closed is told to the operator.
func TestUnsettledSegmentIsTold(t *testing.T) {
	r, ffs := faultRig(t, nil)
	r.append(numbered(1))
	ffs.set(func(op, name string, after bool) error {
		if op == "truncate" {
			return errDisk
		}
		return nil
	})
	r.rotate()
	if st := r.log.Status(); !strings.Contains(st.LastError, errDisk.Error()) || st.LastErrorTime.IsZero() {
		t.Errorf("status %+v", st)
	}
}

// A clock that is ahead must not remove records early.
func TestRetentionGoesByAgeAt(t *testing.T) {
	var at atomic.Pointer[time.Time]
	at.Store(&time.Time{})
	r := newRig(t, func(c *Config) {
		c.KeepFor, c.AgeAt = 24*time.Hour, func() time.Time { return *at.Load() }
		c.Now = func() time.Time { return testTime.Add(30 * 24 * time.Hour) }
	})
	r.append(numbered(0))
	r.rotate()
	r.indexed()
	if n := len(r.segments()); n != 2 {
		t.Fatalf("%d segments during a hold, want 2", n)
	}
	at.Store(new(testTime.Add(25 * time.Hour)))
	r.log.upkeep.signal()
	eventually(t, "the first segment is gone", func() bool { return len(r.segments()) == 1 })
}
