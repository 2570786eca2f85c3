package node_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// A save that fails must not push out the last good snapshot either.
func TestFailedSnapshotLeavesTheFolder(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	f.Backup = &config.Backup{Directory: t.TempDir(), Keep: 1}
	n, module := nodetest.FaultyRegion(t, f)
	if err := os.WriteFile(n.SnapshotName("20200101T000000Z"), []byte("the last good one"), 0o600); err != nil {
		t.Fatal(err)
	}
	nodetest.FailEachStepOfSave(t, module, f.Backup.Directory, n.SaveSnapshot)
}

// TestFailedBirthLeavesTheState fails each step with which a restore and a recovery end.
func TestFailedBirthLeavesTheState(t *testing.T) {
	t.Parallel()
	f, log := nodetest.Config(t), slog.New(slog.DiscardHandler)
	n, _, _ := nodetest.Region(t, f)
	n.Close(t.Context())
	st, _, err := node.LoadStopped(f, false)
	if err != nil {
		t.Fatal(err)
	}
	// The audit log and the usage counts of the brief start stay.
	states := func() map[string]string {
		all := testutil.Folder(t, f.DataDir)
		maps.DeleteFunc(all, func(name, _ string) bool { return !strings.HasPrefix(name, "raft") })
		return all
	}
	for _, c := range []struct {
		name  string
		spoil func(b *node.Birth, cancel func())
	}{
		{"is cancelled at the start", func(_ *node.Birth, cancel func()) { cancel() }},
		{"cannot use the domain key", func(b *node.Birth, _ func()) {
			module := hsmtest.NewFaulty(testutil.Must(node.OpenHSM(f, false, log))(t))
			module.Inject(hsmtest.Fault{Method: "DomainPRF", Times: 1})
			b.Outside.HSM = module
		}},
		{"is not confirmed", func(b *node.Birth, _ func()) {
			b.Confirmed = func(context.Context, *region.Service) (string, error) { return "", errors.New("no") }
		}},
		{"is cancelled before its record", func(b *node.Birth, cancel func()) {
			b.Confirmed = func(context.Context, *region.Service) (string, error) {
				cancel()
				return "ann", nil
			}
		}},
		{"cannot take the old state's place", func(*node.Birth, func()) { // a link to a volume that is gone
			place := filepath.Join(f.DataDir, "raft")
			if err := errors.Join(os.RemoveAll(place), os.Symlink("gone", place)); err != nil {
				t.Fatal(err)
			}
		}},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		b := &node.Birth{Config: f, Log: log, State: st, Event: region.OperatorEvent{Name: "RestoreSnapshot"}}
		c.spoil(b, cancel)
		before := states()
		err := b.Run(ctx)
		cancel()
		if after := states(); err == nil || !maps.Equal(after, before) {
			t.Fatalf("a birth that %s = %v and leaves %v, want an error and %v", c.name, err, after, before)
		}
	}
}
