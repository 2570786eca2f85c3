package continuous_test

import (
	"context"
	"os"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// frozen is a region that stays at one state.
type frozen struct {
	continuous.Region
	state *fsm.State
}

func (f frozen) View(context.Context) (*fsm.State, error) { return f.state, nil }

func (f frozen) Now() time.Time { return time.UnixMilli(f.state.Now()) }

// Release 0.3.0 shipped the files in target: a snapshot, and segments with three keys and a
// rotation of the domain key. It saved last.snapshot, which is not in the target, after those
// changes.
func TestBackupOfRelease(t *testing.T) {
	t.Parallel()
	const dir = "testdata/0.3.0/"
	ctx, cfg := t.Context(), nodetest.Config(t)
	key := testutil.Must(recovery.Parse(testutil.Must(os.ReadFile(dir+"recovery.key"))(t), []byte("a test passphrase")))(t)
	_, last, err := node.ReadSnapshot(dir+"last.snapshot", func(f *backup.File) ([]byte, error) {
		return region.OpenBackupOffline(ctx, f, key)
	})
	if err != nil {
		t.Fatal(err)
	}
	verifier := continuous.NewVerifier(continuous.VerifierConfig{
		Target: target.Directory(dir + "target"), Region: frozen{state: last}, Local: func() *fsm.State { return last },
		Open: func(ctx context.Context, d *backup.DomainKey, f *backup.File) ([]byte, error) {
			domain := testutil.Must(region.OpenBackupDomain(key, d))(t)
			defer domain.Wipe()
			return region.OpenBackupWith(ctx, domain, f)
		},
	})
	if got := verifier.Verify(ctx, 0); got.Err != nil || len(got.Status.Notes) > 0 {
		t.Errorf("Verify = %v with the notes %q, want it to reach the state of last.snapshot", got.Err, got.Status.Notes)
	}

	options := restore.Options{File: dir + "target", AcceptRevival: true}
	options.RecoveryKeys = func() ([]*recovery.Key, error) { return []*recovery.Key{key}, nil }
	got := testutil.Must(options.Run(ctx, cfg))(t).Replay
	if got.Keys != 3 || got.Index < last.Index() {
		t.Errorf("the restore has %d keys at index %d, want 3 at %d or later", got.Keys, got.Index, last.Index())
	}
}
