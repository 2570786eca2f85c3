package node_test

import (
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// At a cluster's first start the listeners and the cluster port need the authority at the same time.
func TestAuthorityIsMadeOnce(t *testing.T) {
	t.Parallel()
	n, _, _ := nodetest.Region(t, nodetest.Config(t))
	defer n.Close(t.Context())
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			if st, err := n.Members().EnsureAuthority(t.Context()); err != nil || st.Authority().Version != 1 {
				t.Errorf("EnsureAuthority = %v, want the first version", err)
			}
		})
	}
	all.Wait()
}

// A recovery that is killed at its last step leaves the old cluster's certificate.
func TestOldClustersCertificateIsReplaced(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	ln := testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)
	f.Cluster = &config.Cluster{Address: ln.Addr().String(), Timeout: time.Second}
	_ = ln.Close()
	certified := func(n *node.Node) {
		defer n.Close(t.Context())
		n.KeepMembership()
		nodetest.Wait(t, "the node has a certificate of its cluster", func() bool {
			c := n.Port().Credentials()
			return c != nil && c.ClusterID == n.Cluster().Identity().ClusterID
		})
	}
	n, _, _ := nodetest.Region(t, f)
	certified(n)
	path := filepath.Join(f.DataDir, "cluster.json")
	old := testutil.Must(os.ReadFile(path))(t)
	st, _, err := node.LoadStopped(f, false)
	if err != nil {
		t.Fatal(err)
	}
	b := node.Birth{Config: f, Log: slog.New(slog.DiscardHandler), State: st, Event: region.OperatorEvent{Name: "RecoverQuorum"}}
	if err := b.Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, old, 0o600); err != nil {
		t.Fatal(err)
	}
	certified(nodetest.Open(t, f, false))
}
