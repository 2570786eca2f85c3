package operatorcmd

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// serveWithTarget serves a region that ships to a directory. The first verification has passed.
func serveWithTarget(t *testing.T) (s *clitest.Served, verify func() (string, error)) {
	f := nodetest.Config(t)
	f.Backup = &config.Backup{
		Interval: 6 * time.Hour, VerifyEvery: time.Hour, Directory: t.TempDir(), Keep: 2,
		Continuous: true, SpoolSize: 1 << 30, Target: t.TempDir(),
	}
	s = &clitest.Served{Served: nodetest.Serve(t, f), Commands: []func() *cobra.Command{Command}}
	s.Node.Work()
	id, secret := s.Operator("ann")
	verify = func() (string, error) { return s.Trent(id, secret, "operator", "backup", "verify") }
	if out, err := verify(); err != nil || !strings.Contains(out, f.Backup.Target+": restorable up to 20") {
		t.Fatalf("backup verify = %q, %v, want the target and its time", out, err)
	}
	return s, verify
}

func noRecoveryKeys() ([]*recovery.Key, error) { return nil, nil }

func TestBackupVerifyHealsAGap(t *testing.T) {
	s, verify := serveWithTarget(t)
	testutil.Must(s.KMS().CreateKey(t.Context(), nil))(t)
	testutil.Must(verify())(t)
	for _, path := range testutil.Must(filepath.Glob(filepath.Join(s.File.Backup.Target, "*.segment")))(t) {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := verify(); err == nil || !strings.Contains(err.Error(), "will ship a new snapshot") {
		t.Fatalf("backup verify without the segments = %v, want a failure that heals", err)
	}
	if out, err := verify(); err != nil {
		t.Fatalf("backup verify after the new snapshot = %q, %v, want it to pass", out, err)
	}
	s.Stop()
	options := restore.Options{File: s.File.Backup.Target, Replace: true, DryRun: true, RecoveryKeys: noRecoveryKeys}
	if got := testutil.Must(options.Run(t.Context(), s.File))(t).Replay.Keys; got != 1 {
		t.Errorf("a restore has %d keys, want the one whose segment was lost", got)
	}
}

// liveHeap returns the bytes that a collection leaves.
func liveHeap() int64 {
	runtime.GC()
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return int64(sample[0].Value.Uint64()) //nolint:gosec // far below 2^63
}

// cost runs work twice. The first run gives the time, and the second the most that the live heap
// grows. That needs GODEBUG=gcstoptheworld=1: a concurrent collection counts as live all garbage
// that is made while it runs.
func cost(t *testing.T, what string, work func()) {
	began := time.Now()
	work()
	took := time.Since(began)
	liveHeap() // pools are emptied by the second collection
	before, peak := liveHeap(), int64(0)
	ctx, stop := context.WithCancel(t.Context())
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for ctx.Err() == nil {
			peak = max(peak, liveHeap()-before)
			time.Sleep(50 * time.Millisecond) // the work goes on only between collections
		}
	})
	work()
	stop()
	sampling.Wait()
	t.Logf("%s: %v, at most %.1f MB", what, took.Round(time.Millisecond), float64(peak)/1e6)
}

// TestVerificationCost prints the time and memory of a verification and of a restore. It is for
// make verify-drill.
func TestVerificationCost(t *testing.T) {
	keys := testutil.Must(strconv.Atoi(cmp.Or(os.Getenv("TRENT_DRILL_KEYS"), "0")))(t)
	if keys == 0 {
		t.Skip("TRENT_DRILL_KEYS is not set")
	}
	s, _ := serveWithTarget(t)
	var creating errgroup.Group
	creating.SetLimit(32)
	client := s.KMS()
	for range keys {
		creating.Go(func() error { return testutil.ErrOf(client.CreateKey(t.Context(), nil)) })
	}
	if err := creating.Wait(); err != nil {
		t.Fatal(err)
	}
	logStateSize(t, s.Node.Cluster().State(), keys)
	verify := func() { // without the time limit of Trent
		cmd := &cobra.Command{}
		cmd.SetContext(t.Context())
		if got := testutil.Must(verifyBackup(cmd, &admin.Flags{}))(t); !got.Passed {
			t.Fatalf("backup verify = %+v, want it to pass", got)
		}
	}
	verify() // ships the last segment
	cost(t, "verification, all keys in segments", verify)
	segments := filepath.Join(t.TempDir(), "target")
	if err := os.CopyFS(segments, os.DirFS(s.File.Backup.Target)); err != nil {
		t.Fatal(err)
	}
	saveInto(t, s)
	cost(t, "verification, all keys in the snapshot, and the older generation", verify)
	s.Stop()
	for what, from := range map[string]string{"segments": segments, "the snapshot": s.File.Backup.Target} {
		cost(t, "restore, all keys in "+what, func() {
			options := restore.Options{File: from, Replace: true, AcceptRevival: true, RecoveryKeys: noRecoveryKeys}
			if got := testutil.Must(options.Run(t.Context(), s.File))(t).Replay.Keys; got != keys {
				t.Fatalf("the restore has %d keys, want %d", got, keys)
			}
		})
	}
}

func logStateSize(t *testing.T, st *fsm.State, keys int) {
	var file bytes.Buffer
	if err := fsm.WriteSnapshot(&file, st); err != nil {
		t.Fatal(err)
	}
	liveHeap()
	before := liveHeap()
	second := testutil.Must(fsm.ReadSnapshot(bytes.NewReader(file.Bytes())))(t)
	t.Logf("a copy of the state with %d keys: %.1f MB", keys, float64(liveHeap()-before)/1e6)
	runtime.KeepAlive(second)
	runtime.KeepAlive(&file)
}

// saveInto saves a snapshot into the node's target.
func saveInto(t *testing.T, s *clitest.Served) {
	from := testutil.Must(operator.SaveSnapshot.Open(t.Context(), &admin.Flags{}, operator.None{}))(t)
	defer func() { _ = from.Close() }()
	err := durable.Create(filepath.Join(s.File.Backup.Target, "full.snapshot"), func(to *os.File) error {
		return testutil.ErrOf(io.Copy(to, from))
	})
	if err != nil {
		t.Fatal(err)
	}
}
