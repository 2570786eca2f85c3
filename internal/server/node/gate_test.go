package node_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestKMIPStaysOpenWhileKeysCanBeRead: neither a drain's delay nor the full disk of the only node
// keeps clients from their keys.
func TestKMIPStaysOpenWhileKeysCanBeRead(t *testing.T) {
	t.Parallel()
	var free atomic.Uint64
	free.Store(1 << 40)
	f := nodetest.Config(t)
	n := testutil.Must(node.OpenWith(f, slog.New(slog.DiscardHandler), true, node.Outside{Cluster: func(c *cluster.Config) {
		c.DiskInterval, c.Ballast = 10*time.Millisecond, -1
		c.FreeSpace = func(string) (uint64, error) { return free.Load(), nil }
	}}))(t)
	id, secret := node.NewCredentials()
	if err := n.Initialize(t.Context(), f.Account, id, secret); err != nil {
		t.Fatal(err)
	}
	nodetest.ServeNode(t, f, n, id, string(secret))
	for trouble, set := range map[string]func(bool){
		"a drain":     n.Drain,
		"a full disk": func(on bool) { free.Store(map[bool]uint64{true: 1 << 20, false: 1 << 40}[on]) },
	} {
		for _, on := range []bool{true, false} {
			set(on)
			nodetest.Wait(t, "/readyz follows "+trouble, func() bool {
				w := httptest.NewRecorder()
				n.OpsHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/readyz", nil))
				return (w.Code != http.StatusOK) == on
			})
			if got := n.CannotServe(t.Context()); got != nil {
				t.Errorf("CannotServe with %s = %q, want nothing", trouble, got)
			}
		}
	}
}
