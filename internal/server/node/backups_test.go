package node_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestSavesSnapshotsByItself: each snapshot is good, and surplus ones are removed.
func TestSavesSnapshotsByItself(t *testing.T) {
	s := nodetest.Serve(t, nodetest.Config(t))
	dir := t.TempDir()
	told := filepath.Join(dir, "told")
	s.File.Backup = &config.Backup{Directory: filepath.Join(dir, "saved"), Keep: 1, Command: []string{"sh", "-c", `echo "$1" >` + told, "sh"}}
	old := s.Node.SnapshotName("20200101T000000Z")
	if err := os.MkdirAll(filepath.Dir(old), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(old, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.Node.SaveSnapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	have, named, metric, err := s.Node.SavedSnapshots()
	if err != nil || len(have) != 1 || have[0] == old {
		t.Fatalf("left are %v, %v", have, err)
	}
	if named != metric {
		t.Errorf("saved at %d by its name, %d by the metric", named, metric)
	}
	if path, err := os.ReadFile(told); err != nil || strings.TrimSpace(string(path)) != have[0] {
		t.Errorf("the command was told %q: %v", path, err)
	}
	from, err := os.Open(have[0])
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = from.Close() }()
	if f, err := backup.Open(from); err != nil || f.Check() != nil || f.Header.Region != s.File.Region {
		t.Errorf("the snapshot: %+v, %v", f, err)
	}
}

// A save that was killed leaves a part, and the next one removes it. One that fails leaves nothing.
func TestUnfinishedSnapshotsAreRemoved(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	f.Backup = &config.Backup{Directory: t.TempDir(), Keep: 1}
	log := slog.New(slog.DiscardHandler)
	module := hsmtest.NewFaulty(testutil.Must(node.OpenHSM(f, true, log))(t))
	n := testutil.Must(node.OpenWith(f, log, true, node.Outside{HSM: module}))(t)
	defer n.Close(t.Context())
	id, secret := node.NewCredentials()
	if err := n.Initialize(t.Context(), f.Account, id, secret); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(n.SnapshotName("20200101T000000Z")+".tmp-1", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	module.Inject(hsmtest.Fault{Method: "DomainPRF"})
	if err := n.SaveSnapshot(t.Context()); !errors.Is(err, hsm.ErrUnavailable) {
		t.Errorf("SaveSnapshot without an HSM = %v, want ErrUnavailable", err)
	}
	module.Heal()
	if left, err := os.ReadDir(f.Backup.Directory); err != nil || len(left) > 0 {
		t.Errorf("the directory has %v (%v), want nothing", left, err)
	}
}

// A snapshot that the command has not taken is no success, also after a restart.
func TestFailedUploadIsNoSuccess(t *testing.T) {
	t.Parallel()
	s := nodetest.Serve(t, nodetest.Config(t))
	s.File.Backup = &config.Backup{Directory: t.TempDir(), Keep: 1, Command: []string{"sh", "-c", "echo no bucket; exit 1"}}
	if err := s.Node.SaveSnapshot(t.Context()); err == nil || !strings.Contains(err.Error(), "no bucket") {
		t.Errorf("SaveSnapshot = %v, want the command's output", err)
	}
	if have, _, metric, err := s.Node.SavedSnapshots(); err != nil || len(have) != 1 || metric != 0 || !s.Node.LastSaved().IsZero() {
		t.Errorf("snapshots %v, last success %d and %v (%v), want one snapshot and no success", have, metric, s.Node.LastSaved(), err)
	}
	if got := risksOf(t, s.Node); !slices.Contains(got, "backup_not_shipped") {
		t.Errorf("risks = %v, want backup_not_shipped", got)
	}
	s.File.Backup.Command = []string{"true"}
	if err := s.Node.SaveSnapshot(t.Context()); err != nil || s.Node.LastSaved().IsZero() {
		t.Errorf("SaveSnapshot = %v with last success %v, want one", err, s.Node.LastSaved())
	}
}

// A snapshot that the recovery key does not open must not pass for a backup until the next is due.
func TestNewRecoveryKeyMakesASnapshotDue(t *testing.T) {
	t.Parallel()
	s := nodetest.Serve(t, nodetest.Config(t))
	s.File.Backup = &config.Backup{Directory: t.TempDir(), Keep: 1}
	save := func() {
		if err := s.Node.SaveSnapshot(t.Context()); err != nil || s.Node.NeedsSnapshot() {
			t.Fatalf("SaveSnapshot = %v, and another is due: %t", err, s.Node.NeedsSnapshot())
		}
	}
	save()
	testutil.Must(s.KMS().CreateKey(t.Context(), nil))(t)
	if s.Node.NeedsSnapshot() {
		t.Error("a new KMS key makes a snapshot due")
	}
	key := testutil.Must(rsa.GenerateKey(rand.Reader, 3072))(t)
	testutil.Must(s.Node.Members().AddRecoveryKey(t.Context(), testutil.Must(x509.MarshalPKIXPublicKey(&key.PublicKey))(t)))(t)
	if !s.Node.NeedsSnapshot() {
		t.Error("no snapshot is due after a recovery key was registered")
	}
	save()
}

// What a clock wrote while it was ahead delays no snapshot, pushes out none, and passes for no
// success.
func TestSnapshotFromTheFuture(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	f.Backup = &config.Backup{Interval: time.Hour, Directory: t.TempDir(), Keep: 1}
	s := nodetest.Serve(t, f)
	future := s.Node.SnapshotName(time.Now().UTC().AddDate(0, 0, 30).Format("20060102T150405Z"))
	if err := os.WriteFile(future, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := s.Node.LastSaved(); !got.IsZero() {
		t.Errorf("the last success is at %v, want none", got)
	}
	s.Node.Work()
	nodetest.Wait(t, "a snapshot of today replaces the one from the future", func() bool {
		have, named, metric, err := s.Node.SavedSnapshots()
		return err == nil && len(have) == 1 && have[0] != future && named == metric
	})
}

// The node cannot see whether its command still leads to the place that has its last snapshot.
func TestCommandGetsASnapshotAtEachStart(t *testing.T) {
	t.Parallel()
	f, bucket := nodetest.Config(t), t.TempDir()
	f.Backup = &config.Backup{Interval: time.Hour, Directory: t.TempDir(), Keep: 1, Command: []string{"true"}}
	s := nodetest.Serve(t, f)
	if err := s.Node.SaveSnapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.Backup.Command = []string{"cp", "-t", bucket}
	s.Node.Work()
	nodetest.Wait(t, "the new bucket has a snapshot", func() bool { return len(testutil.Must(os.ReadDir(bucket))(t)) == 1 })
}
