package simulate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/restore"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
)

// ship stands for the command of a process's backup block.
func (m *machine) ship(dying *atomic.Bool) func(context.Context, string) error {
	return func(_ context.Context, path string) error {
		if dying.Load() {
			return errKilled
		}
		to := filepath.Join(m.region.target, filepath.Base(path))
		_ = os.Remove(to)
		return os.Link(path, to)
	}
}

// fromTarget returns the state that the region's backup target leads to, as the first machine's HSM opens it.
func (r *simRegion) fromTarget(ctx context.Context) (*continuous.Replayed, error) {
	open := func(d *backup.DomainKey, f *backup.File) ([]byte, error) {
		binding, sealed := f.SealedKey()
		return region.OpenBackupKey(ctx, r.machines[0].token, d.ID, binding, sealed)
	}
	catalog, err := continuous.ReadCatalog(ctx, target.Directory(r.target))
	if err != nil {
		return nil, err
	}
	newest, err := catalog.NewestSnapshot(r.name, time.Time{})
	if err != nil {
		return nil, err
	}
	h, st, err := node.ReadSnapshot(newest.Path, func(f *backup.File) ([]byte, error) {
		in, err := node.SealedKeyOf(f)
		if err != nil {
			return nil, err
		}
		return open(&backup.DomainKey{ID: in.Domain}, f)
	})
	if err != nil {
		return nil, err
	}
	return continuous.Replay(ctx, catalog, h, st, time.Time{}, open)
}

// replayed checks that the target has all that the region had a minute before it was lost, and returns its state.
func (r *simRegion) replayed(ctx context.Context, had *fsm.State) (*fsm.State, error) {
	got, err := r.fromTarget(ctx)
	if err != nil {
		return nil, err
	}
	if st := got.State; st.Index() < had.Index() || st.Index() == had.Index() && fsm.Hash(st) != fsm.Hash(had) {
		return nil, fmt.Errorf("the segments lead to index %d, and not to the state at %d", st.Index(), had.Index())
	}
	return got.State, nil
}

// TestRecoveryKeyAndTargetSuffice: after each change of the domain key and the recovery keys, the restore command
// reaches the region's state without any of its HSMs.
func TestRecoveryKeyAndTargetSuffice(t *testing.T) {
	first, second := testutil.Must(recovery.Generate())(t), testutil.Must(recovery.Generate())(t)
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, dir, nil)
		r := newRegion(t, w.network, 1, 3, "us-east-1", dir, false)
		w.lives = []*life{{world: w, region: r}}
		defer w.end()
		ctx, n := t.Context(), r.machines[2].up()
		bare := r.machine(w.network, 2, 7).cfg
		snapshots := func() int { return len(testutil.Must(filepath.Glob(filepath.Join(r.target, "*.snapshot")))(t)) }
		try := func(file string, keys ...*recovery.Key) error {
			o := restore.Options{File: file, Segments: r.target, DryRun: true, RecoveryKeys: func() ([]*recovery.Key, error) { return keys, nil }}
			report, err := o.Run(ctx, bare)
			if st := n.Cluster().State(); err == nil && report.Replay.Digest != fmt.Sprintf("%x", fsm.Hash(st)) {
				err = fmt.Errorf("it ends at index %d, not in the state at %d", report.Replay.Index, st.Index())
			}
			return err
		}
		step := func(what string, key *recovery.Key, newChain bool, do func() error) {
			t.Helper()
			time.Sleep(time.Minute)
			before := snapshots()
			if err := do(); err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			time.Sleep(time.Minute)
			if a := call(n, r.root, "CreateKey", map[string]any{}); a.status != 200 {
				t.Fatalf("CreateKey = %d %s", a.status, a.text)
			}
			for was := uint64(0); was != n.Cluster().State().Index(); time.Sleep(15 * time.Second) {
				was = n.Cluster().State().Index() // the nodes commit their audit heads too
			}
			if err := try(r.target, key); err != nil {
				t.Fatalf("restore after %s: %v", what, err)
			}
			if got := snapshots() > before; got != newChain {
				t.Errorf("a snapshot was shipped after %s: %t, want %t", what, got, newChain)
			}
		}
		rotate := func(in membership.RotationRequest) func() error {
			return func() error {
				plan, err := n.Members().RotateDomainKey(ctx, in)
				if err == nil && !plan.Started {
					err = errors.New(strings.Join(plan.Blocked, "; "))
				}
				return err
			}
		}
		step("a new recovery key", first, true, func() error {
			return testutil.ErrOf(n.Members().AddRecoveryKey(ctx, testutil.Must(first.Public())(t)))
		})
		step("a rotation", first, false, rotate(membership.RotationRequest{}))
		step("another rotation", first, false, rotate(membership.RotationRequest{}))
		step("restarts", first, true, func() error {
			r.machines[0].stop()
			r.machines[1].kill()
			r.machines[0].boot()
			r.machines[1].boot()
			return nil
		})
		step("--destroy-old", second, true, rotate(membership.RotationRequest{DestroyOld: true, RecoveryKey: testutil.Must(second.Public())(t)}))
		if err := try(r.target, first); err == nil || !strings.Contains(err.Error(), "not wrapped for this recovery key") {
			t.Errorf("restore with the replaced recovery key = %v, want a refusal", err)
		}
		if err := try(r.target, first, second); err != nil {
			t.Errorf("restore with both recovery keys = %v", err)
		}
	})
}
