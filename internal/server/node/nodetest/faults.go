package nodetest

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// FaultyRegion opens the first node of a new region, until the test ends, with an HSM that fails
// on demand.
func FaultyRegion(t *testing.T, f *config.File) (*node.Node, *hsmtest.Faulty) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	module := hsmtest.NewFaulty(testutil.Must(node.OpenHSM(f, true, log))(t))
	n := testutil.Must(node.OpenWith(f, log, true, node.Outside{HSM: module}))(t)
	t.Cleanup(func() { n.Close(context.Background()) })
	id, secret := node.NewCredentials()
	if err := n.Initialize(t.Context(), f.Account, id, secret); err != nil {
		t.Fatal(err)
	}
	return n, module
}

// FailEachStepOfSave stops the saving of a snapshot at each use of the domain key, the last of
// which verifies the file. There it lets the HSM fail, or cancels. No new snapshot may have its
// name in dir at that moment, when a crash would leave it, and dir must be unchanged afterwards.
func FailEachStepOfSave(t *testing.T, module *hsmtest.Faulty, dir string, save func(context.Context) error) {
	t.Helper()
	before := testutil.Folder(t, dir)
	for step := 0; ; step++ {
		for _, cancelled := range []bool{false, true} {
			module.Inject(hsmtest.Fault{Method: "DomainPRF", Skip: step, Hang: true})
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error, 1)
			go func() {
				defer cancel()
				ended <- save(ctx)
			}()
			if module.WaitHanging(ctx, 1) != nil {
				module.Heal()
				if err := <-ended; err != nil || step < 2 {
					t.Fatalf("saving = %v after %d steps, want success after sealing and verifying", err, step)
				}
				return
			}
			for name := range testutil.Folder(t, dir) {
				if before[name] == "" && filepath.Ext(name) == ".snapshot" {
					t.Errorf("at step %d there is %s, want no such name before the snapshot is verified", step, name)
				}
			}
			if cancelled {
				cancel()
			} else {
				module.Heal()
			}
			if err := <-ended; err == nil {
				t.Errorf("saving succeeds although step %d fails", step)
			}
			module.Heal()
			// The node's side of a call may end after the caller's. WaitHanging asks before it looks at ctx.
			Wait(t, "no call hangs", func() bool { return module.WaitHanging(ctx, 1) != nil })
			testutil.Unchanged(t, dir, before)
		}
	}
}
