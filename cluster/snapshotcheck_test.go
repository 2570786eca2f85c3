package cluster

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// The log is cut behind the only snapshot, so that neither a join nor a start can do without it.
func TestDamagedSnapshotIsWrittenAnew(t *testing.T) {
	flip := func(file string) func(*testing.T, string) error {
		return func(t *testing.T, dir string) error {
			b := testutil.Must(os.ReadFile(filepath.Join(dir, file)))(t)
			b[len(b)/2] ^= 1
			return os.WriteFile(filepath.Join(dir, file), b, 0o600)
		}
	}
	damages := map[string]func(*testing.T, string) error{
		"state": flip(stateFile), "meta": flip(metaFile), "gone": func(_ *testing.T, dir string) error { return os.RemoveAll(dir) },
	}
	send := func(n *Node) error { // as the library does for a node that joins
		all, err := n.snaps.List()
		if err != nil || len(all) == 0 {
			return os.ErrNotExist
		}
		_, r, err := n.snaps.Open(all[0].ID)
		if err != nil {
			return err
		}
		return r.Close()
	}
	finders := map[string]func(*Node){
		"a join":  func(n *Node) { _ = send(n); time.Sleep(2 * checkPause) },
		"an hour": func(*Node) { time.Sleep(checkEvery + 2*checkPause) },
		"the end": nil,
	}
	for what, damage := range damages {
		for by, find := range finders {
			t.Run(what+" found by "+by, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					dir := t.TempDir()
					idle := func(c *Config) {
						c.HeartbeatTimeout, c.ElectionTimeout, c.LeaseTimeout, c.MinFree = 5*time.Second, 5*time.Second, 5*time.Second, -1
					}
					n := newRegion(t, dir, trailing(1), idle)
					for i := range 5 {
						mustPropose(t, n, account(i))
					}
					info := testutil.Must(n.Snapshot(t.Context()))(t)
					time.Sleep(time.Minute)
					if err := damage(t, filepath.Join(dir, snapshotDir, info.ID)); err != nil {
						t.Fatal(err)
					}
					if find != nil {
						find(n)
						if err, found := send(n), n.Status().SnapshotsDamaged; err != nil || found != 1 {
							t.Errorf("sending the snapshot = %v after %d findings, want nil after 1", err, found)
						}
					}
					if err := n.Close(); err != nil {
						t.Fatal(err)
					}
					if n = openNode(t, dir, idle); n.State().Account(accountID(4)) == nil {
						t.Error("the node has started without its last account")
					}
				})
			})
		}
	}
}
