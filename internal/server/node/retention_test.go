package node_test

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// guardedTarget is a directory with the rights and the versioning of a bucket.
type guardedTarget struct {
	target.Directory
	mayRead, mayDelete, versioned bool
}

func (g *guardedTarget) List(ctx context.Context) ([]target.Object, error) {
	if !g.mayRead {
		return nil, fs.ErrPermission
	}
	return g.Directory.List(ctx)
}

func (g *guardedTarget) Delete(ctx context.Context, name string) error {
	if !g.mayDelete {
		return fs.ErrPermission
	}
	return g.Directory.Delete(ctx, name)
}

func (g *guardedTarget) Versioning(context.Context) (bool, error) {
	if !g.mayRead {
		return false, fs.ErrPermission
	}
	return g.versioned, nil
}

// logLines collects a log that several goroutines write.
type logLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logLines) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

func TestNodePrunes(t *testing.T) {
	t.Parallel()
	f, ctx := nodetest.Config(t), t.Context()
	dir := t.TempDir()
	f.Backup = &config.Backup{Interval: time.Hour, VerifyEvery: time.Hour, Directory: t.TempDir(), Keep: 1, Target: dir}
	bucket, log := &guardedTarget{Directory: target.Directory(dir)}, &logLines{}
	logger := slog.New(slog.NewTextHandler(log, nil))
	module := hsmtest.NewFaulty(testutil.Must(node.OpenHSM(f, true, logger))(t))
	n := testutil.Must(node.OpenWith(f, logger, true, node.Outside{HSM: module, Target: bucket}))(t)
	defer n.Close(ctx)
	id, secret := node.NewCredentials()
	if err := n.Initialize(ctx, f.Account, id, secret); err != nil {
		t.Fatal(err)
	}
	put := func(name string, content []byte) {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save := func(name string) *backup.Header {
		if err := n.Service().ProposeSetup(ctx, &fsm.OperatorEvent{Name: "Change"}); err != nil {
			t.Fatal(err)
		}
		var file bytes.Buffer
		h := testutil.Must(n.Service().Backup(ctx, &file, "test"))(t)
		put(name, file.Bytes())
		nodetest.Wait(t, "the snapshot is older than the period", func() bool { return n.Service().Now().UnixMilli() > h.RegionTime+1 })
		return h
	}
	leaves := func(when, want string) {
		t.Helper()
		n.MaintainTarget(ctx)
		var names []string
		for _, o := range testutil.Must(bucket.Directory.List(ctx))(t) {
			names = append(names, strings.TrimSuffix(o.Name, ".snapshot"))
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s, the node leaves the snapshots %q, want %q", when, got, want)
		}
	}
	unversioned := func(want bool) {
		t.Helper()
		if got := risksOf(t, n); slices.Contains(got, "backup_not_versioned") != want {
			t.Errorf("the risks with %+v are %v, want backup_not_versioned: %t", bucket, got, want)
		}
	}
	save("1.snapshot")
	save("2.snapshot")
	third := save("3.snapshot")
	f.Backup.Retention, bucket.mayDelete = time.Millisecond, true
	leaves("before a verification", "1 2 3")
	n.VerifyTarget(ctx)
	wantBackup(t, n, operator.BackupUnknown, "")
	unversioned(true)

	bucket.mayRead = true
	leaves("while the state is unknown", "1 2 3")
	unversioned(true)
	n.VerifyTarget(ctx)
	if b := wantBackup(t, n, operator.BackupVerified, ""); b.RestorableUpTo.IsZero() || b.VerifiedAt.IsZero() {
		t.Errorf("the status has the backup %+v, want both times", b)
	}
	f.Backup.Retention, bucket.versioned = 0, true
	leaves("without retention", "1 2 3")
	unversioned(false)

	f.Backup.Retention, bucket.mayDelete = time.Millisecond, false
	for range 2 {
		leaves("without the right to delete", "1 2 3")
		n.AgeRefusedDeletion()
	}
	if got := log.count("may not delete"); got != 1 {
		t.Errorf("the log says %d times that the node may not delete, want once", got)
	}
	wantBackup(t, n, operator.BackupVerified, "")

	// An HSM that is down says nothing about a snapshot.
	bucket.mayDelete = true
	module.Inject(hsmtest.Fault{Method: "DomainPRF"})
	leaves("while the HSM is down", "1 2 3")
	module.Heal()
	if got := log.count(continuous.ErrNoDomainKey.Error()); got != 1 {
		t.Errorf("the log names the HSM %d times as the reason why nothing is pruned, want once", got)
	}

	// Somebody without the HSM replaces the base by a file with the same header and a good digest.
	good := testutil.Must(os.ReadFile(filepath.Join(dir, "3.snapshot")))(t)
	var forged bytes.Buffer
	seal := func(_, key []byte) ([]byte, error) { return key, nil }
	if err := backup.Write(&forged, third, make([]byte, backup.KeySize), seal, func(io.Writer) error { return nil }); err != nil {
		t.Fatal(err)
	}
	put("3.snapshot", forged.Bytes())
	leaves("with a forged base", "2 3")
	n.VerifyTarget(ctx)
	put("3.snapshot", good)
	leaves("while verification fails", "2 3")
	n.VerifyTarget(ctx)
	leaves("in the end", "3")

	checkHolds(t, n.Cluster().State())
}

// checkHolds lets a copy of the state jump ahead by a month, and back.
func checkHolds(t *testing.T, st *fsm.State) {
	var file bytes.Buffer
	if err := fsm.WriteSnapshot(&file, st); err != nil {
		t.Fatal(err)
	}
	machine := testutil.Must(fsm.Resume(testutil.Must(fsm.ReadSnapshot(&file))(t), fsm.Options{Fatal: func(err error) { t.Error(err) }}))(t)
	apply := func(at time.Time, body fsm.Body) {
		data := testutil.Must(fsm.Encode(fsm.Command{Attempt: 1, Time: at.UnixMilli(), Body: body}))(t)
		machine.Apply(&raft.Log{Index: machine.State().Index() + 1, Type: raft.LogCommand, Data: data})
	}
	held := func(when string, now time.Time, ahead time.Duration, want bool) {
		t.Helper()
		if err := node.TimeDoubted(machine.State(), now, ahead); (err != nil) != want {
			t.Errorf("timeDoubted %s = %v, want a hold: %t", when, err, want)
		}
	}
	now := time.UnixMilli(st.Now())
	later := now.AddDate(0, 1, 0)
	held("an hour after a change", now.Add(time.Hour), 0, false)
	held("while region time is ahead of the clocks", now, time.Hour, true)
	held("at a jump", later, 0, true)
	apply(later, &fsm.OperatorEvent{Name: "Change"})
	held("after a jump", later.Add(23*time.Hour), 0, true)
	held("a day after a jump", later.Add(24*time.Hour), 0, false)
	apply(later, &fsm.SetBackTime{To: now.UnixMilli()})
	held("after time was set back", now.Add(time.Hour), 0, true)
}
