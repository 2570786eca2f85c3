package operatorcmd

import (
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// These tests do what messages and runbooks say, and then read every key. TestAdviceIsFollowed, at
// the top of the repository, says which test follows which advice.

func TestAdviceOnTheFilesOfASoleNode(t *testing.T) {
	f := nodetest.Config(t)
	r := newKeyedRegion(t, f)
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	r.must("snapshot", "save", snapshot)
	r.Stop()

	r.ok(os.Remove(filepath.Join(f.DataDir, "usage.db")))
	r.readsEveryKey(r.start(f))

	moved := nodetest.Config(t)
	r.ok(errors.Join(os.RemoveAll(moved.DataDir), os.Rename(f.DataDir, moved.DataDir)))
	r.readsEveryKey(r.start(moved))

	tokens := testutil.Must(filepath.Glob(filepath.Join(moved.DataDir, "hsm", "*")))(t)
	token := slices.MaxFunc(tokens, func(a, b string) int {
		return int(testutil.Must(os.Stat(a))(t).Size() - testutil.Must(os.Stat(b))(t).Size())
	})
	r.ok(os.Truncate(token, 10))
	if _, err := node.Open(moved, slog.New(slog.DiscardHandler), false); !errors.Is(err, soft.ErrCorrupt) {
		t.Fatalf("Open(damaged token file) = %v, want ErrCorrupt", err)
	}
	r.ok(os.Rename(token, filepath.Join(t.TempDir(), "token")))
	conf := filepath.Join(t.TempDir(), "node.hcl")
	writeNodeConfig(t, conf, moved)
	r.must(append([]string{"snapshot", "restore", snapshot, "--replace", "--config", conf, "--audit-log", moved.Audit.Dir}, r.recovery...)...)
	r.readsEveryKey(r.start(moved))
}

func withClusterPort(t *testing.T) *config.File {
	ln := testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)
	defer func() { _ = ln.Close() }()
	f := nodetest.Config(t)
	f.Cluster = &config.Cluster{Address: ln.Addr().String(), Timeout: time.Second}
	return f
}

// join adds a machine to the region as a new node.
func (r *keyedRegion) join(f *config.File) *nodetest.Served {
	t, ctx := r.T, r.T.Context()
	log := slog.New(slog.DiscardHandler)
	nodetest.Wait(t, "a certificate", func() bool { return r.Node.Port().Credentials() != nil })
	text, _, err := r.Node.Members().NewToken(ctx, 0)
	r.ok(err)
	outside := node.Outside{HSM: testutil.Must(node.OpenHSM(f, true, log))(t)}
	r.ok(node.Join(ctx, f, outside, testutil.Must(transport.ParseJoinToken(text))(t), r.File.Cluster.Address, false))
	n := testutil.Must(node.OpenWith(f, log, false, outside))(t)
	n.KeepMembership()
	s := nodetest.ServeNode(t, f, n, r.ID, r.Secret)
	nodetest.Wait(t, "two voters", func() bool { return r.Node.Cluster().Status().Voters == 2 })
	return s
}

func TestAdviceOnReplacingNodes(t *testing.T) {
	first := withClusterPort(t)
	r := newKeyedRegion(t, first)
	r.Node.KeepMembership()
	// setAside leaves a machine with its PIN and nothing else, and returns where its files are.
	setAside := func(f *config.File) string {
		aside := filepath.Join(t.TempDir(), "old")
		r.ok(errors.Join(os.Rename(f.DataDir, aside), os.Mkdir(f.DataDir, 0o700), os.Link(filepath.Join(aside, "pin"), f.HSM.PINFile)))
		return aside
	}
	old := r.Served.Served
	r.Served.Served = r.join(withClusterPort(t))
	r.addKey()

	// The node that made the domain key leaves, and its machine joins again.
	r.must("remove", old.Node.Cluster().Identity().NodeID)
	old.Stop()
	aside := setAside(first)
	second := r.Served.Served
	r.Served.Served = r.join(first)
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	r.must("snapshot", "save", snapshot)
	r.ok(os.RemoveAll(aside)) // with its HSM
	r.readsEveryKey(r.start(testutil.Must(r.restore(snapshot))(t)))
	r.addKey()
	r.readsEveryKey(r.Served.Served)

	// After a loss of quorum, the other machine joins the new cluster.
	second.Stop()
	conf := filepath.Join(t.TempDir(), "node.hcl")
	writeNodeConfig(t, conf, first)
	r.must("recover", "quorum", "--yes", "--config", conf)
	r.Served.Served = r.start(first)
	r.Node.KeepMembership()
	setAside(second.File)
	r.readsEveryKey(r.join(second.File))
}

func TestAdviceOnDestroyingOldKeys(t *testing.T) {
	r := newKeyedRegion(t, nodetest.Config(t))
	r.Node.Work()
	oldBackup, oldKey := filepath.Join(t.TempDir(), "snapshot"), r.recovery[1]
	r.must("snapshot", "save", oldBackup)
	r.addKey()

	r.recovery = r.newRecoveryKey()
	r.must("recovery-key", "replace", r.recovery[1]+".pub", "--yes") // rotate-domain-key --destroy-old
	snapshot := filepath.Join(t.TempDir(), "snapshot")
	r.must("snapshot", "save", snapshot)
	r.must(append([]string{"snapshot", "verify", snapshot}, r.recovery...)...)
	r.ok(errors.Join(os.Remove(oldKey), os.Remove(oldBackup)))
	r.readsEveryKey(r.Served.Served)

	r.ok(os.RemoveAll(r.File.DataDir))
	r.readsEveryKey(r.start(testutil.Must(r.restore(snapshot))(t)))
}
