package continuous_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// writeHeader stores a file that has nothing but its header.
func writeHeader(t testing.TB, path string, h *backup.Header) {
	t.Helper()
	var b bytes.Buffer
	err := backup.Write(&b, h, make([]byte, backup.KeySize), fileKey, func(io.Writer) error { return nil })
	if err := errors.Join(err, os.WriteFile(path, b.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// A rehearsal's snapshot has a higher index than any of the region's, however old it is.
func TestChooseNeverGuesses(t *testing.T) {
	t.Parallel()
	const asks = "--cluster"
	for name, c := range map[string]struct {
		// snapshots are "CLUSTER INCARNATION SECOND".
		snapshots []string
		until     int64
		want      string
	}{
		"one cluster":                     {[]string{"a 0 1", "a 0 2"}, 0, "a 0 2"},
		"a succession":                    {[]string{"a 0 1", "b 1 2", "c 2 3"}, 0, "c 2 3"},
		"back before the succession":      {[]string{"a 0 1", "b 1 3"}, 2, "a 0 1"},
		"a rehearsal":                     {[]string{"a 0 1", "b 1 2", "a 0 3"}, 0, asks},
		"a rehearsal that outlives":       {[]string{"a 0 1", "b 1 2", "a 0 3", "b 1 4"}, 0, asks},
		"back before the rehearsal":       {[]string{"a 0 1", "b 1 3", "a 0 4"}, 2, "a 0 1"},
		"only the rehearsal reaches back": {[]string{"b 1 1", "a 0 3"}, 2, asks},
		"restored after a rehearsal":      {[]string{"a 0 1", "b 1 2", "a 0 3", "c 2 4"}, 0, "c 2 4"},
		"a rehearsal with a clock ahead":  {[]string{"a 0 1", "b 1 9000000000", "a 0 3"}, 0, asks},
		"two regions of one name":         {[]string{"a 0 1", "b 0 2"}, 0, asks},
		"a marked rehearsal":              {[]string{"a 0 1", region.RehearsalID("x-y") + " 1 2"}, 0, asks},
		"nothing so old":                  {[]string{"a 0 3"}, 2, "has no snapshot of region r from before"},
	} {
		dir := t.TempDir()
		for _, text := range c.snapshots {
			h := &backup.Header{Region: "r"}
			var second int64
			testutil.Must(fmt.Sscan(text, &h.ClusterID, &h.Index, &second))(t)
			h.Index = h.Index<<32 + uint64(second)
			h.RegionTime, h.CreatedAt = second*1000, second*1000
			writeHeader(t, filepath.Join(dir, text+".snapshot"), h)
		}
		var until time.Time
		if c.until != 0 {
			until = time.Unix(c.until, 0)
		}
		f, err := catalogOf(t, dir).NewestSnapshot("r", until)
		got := fmt.Sprint(err)
		if err == nil {
			got = f.Name
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: NewestSnapshot = %s, want %s", name, got, c.want)
		}
	}
}

func TestOnlyANewerDamagedSnapshotMatters(t *testing.T) {
	t.Parallel()
	for saved, matters := range map[string]bool{"20260101T000000Z": false, "20260103T000000Z": true, "by-hand": true} {
		dir := t.TempDir()
		writeHeader(t, filepath.Join(dir, "r-n-20260102T000000Z.snapshot"), &backup.Header{Region: "r", ClusterID: "a"})
		if err := os.WriteFile(filepath.Join(dir, "r-n-"+saved+".snapshot"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := catalogOf(t, dir).NewestSnapshot("r", time.Time{}); (err != nil) != matters {
			t.Errorf("NewestSnapshot(damaged snapshot %s) = %v, want an error: %t", saved, err, matters)
		}
	}
}

// The periods agree with what a replay reaches.
func TestPeriods(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		save := func(name string) {
			writeHeader(l, filepath.Join(l.target, name+".snapshot"), region.BackupHeader(a.machine.State()))
		}
		periods := func(want string) []continuous.Period {
			l.Helper()
			c := catalogOf(l, l.target)
			all := testutil.Must(c.Periods(l.Context(), c.Clusters[0]))(l)
			got := ""
			for _, p := range all {
				got += map[bool]string{false: "=", true: "_"}[p.Hole]
			}
			if got != want {
				l.Fatalf("Periods = %v, want %s, where _ is a hole", all, want)
			}
			return all
		}
		save("first")
		l.change(5, settle)
		if got, want := periods("=")[0].To, l.restores().Covered; !got.Equal(want) {
			l.Errorf("the period ends at %v, want %v", got, want)
		}
		all := l.segments("a")
		l.ok(errors.Join(os.Remove(all[2]), os.WriteFile(all[1], []byte("damaged"), 0o600)))
		end := periods("=_")[0].To
		l.ok(os.Remove(all[1]))
		if got := testutil.Must(l.replay(end))(l); got.Entries != 1 {
			l.Errorf("Replay(until the period's end) has %d entries, want the one before the hole", got.Entries)
		}
		save("second")
		l.change(2, settle)
		save("third")
		periods("=_=")
	})
}

// distant takes a second for each file.
type distant struct{ target.Directory }

func (d distant) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	time.Sleep(time.Second)
	return d.Directory.Get(ctx, name)
}

func TestSegmentsAreFetchedSideBySide(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		l.change(64, settle)
		a.kill()
		c := testutil.Must(continuous.ReadCatalog(l.Context(), distant{target.Directory(l.target)}))(l)
		began := time.Now()
		got, err := continuous.Replay(l.Context(), c, region.BackupHeader(l.base), l.first(), time.Time{},
			func(_ *backup.DomainKey, f *backup.File) ([]byte, error) { return fileKey(f.SealedKey()) })
		l.ok(err)
		if trips := int(time.Since(began).Seconds()); got.Entries != 64 || trips > 10 {
			l.Errorf("Replay has %d entries after %d round trips in virtual time, want 64 after 10 at most", got.Entries, trips)
		}
	})
}

// down answers a segment's first request, which is for its header, and later ones with a timeout.
type down struct {
	target.Directory
	asked sync.Map
}

func (d *down) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if _, again := d.asked.LoadOrStore(name, true); !again {
		return d.Directory.Get(ctx, name)
	}
	time.Sleep(time.Minute)
	return nil, os.ErrDeadlineExceeded
}

func TestReadingAheadEndsAtAFailure(t *testing.T) {
	run(t, func(l *lab) {
		a := l.add("a")
		l.change(64, settle)
		a.kill()
		from := &down{Directory: target.Directory(l.target)}
		c := testutil.Must(continuous.ReadCatalog(l.Context(), from))(l)
		began := time.Now()
		_, err := continuous.Replay(l.Context(), c, region.BackupHeader(l.base), l.first(), time.Time{}, nil)
		if waited := time.Since(began); !errors.Is(err, continuous.ErrTarget) || waited > 3*time.Minute {
			l.Errorf("Replay = %v after %v of virtual time, want ErrTarget after three timeouts at most", err, waited)
		}
	})
}
