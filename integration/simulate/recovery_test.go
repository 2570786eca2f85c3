package simulate

import (
	"bytes"
	"context"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// Through restores and a rotation that destroys the old domain key, clients keep their certificate
// authority. The nodes get a new one each time, and no longer trust the one before.
func TestClientsKeepTheirAuthority(t *testing.T) {
	t.Parallel()
	inWorld(t, func(w *world) {
		l := &life{world: w, region: newRegion(w.t, w.network, 1, 3, "us-east-1", w.dir, false)}
		w.lives = []*life{l}
		trusted := l.region.machines[0].up().Members().Authorities()
		roots := x509.NewCertPool()
		roots.AddCert(testutil.Must(x509.ParseCertificate(trusted[0]))(w.t))
		earlier := [][]byte{trusted[0]}
		for range 2 {
			l.restore()
			(&history{life: l, t: w.t.(*testing.T), desk: l.region.machines[0]}).rotateDomainKey(true)
			for _, m := range l.region.machines {
				n := m.up()
				listener := testutil.Must(n.Members().ListenerCertificate(context.Background(), nil))(w.t)
				if _, err := listener.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: "localhost"}); err != nil {
					t.Errorf("a client of the first cluster verifies a listener of %s: %v", m.name, err)
				}
				for _, old := range earlier {
					if of := n.Port().Credentials().Authorities(); len(of) != 1 || bytes.Equal(of[0], old) {
						t.Errorf("%s trusts %d authorities for nodes, want only a new one", m.name, len(of))
					}
				}
			}
			earlier = append(earlier, l.region.machines[0].up().Port().Credentials().Authorities()[0])
		}
	})
}

// A load balancer looks at /readyz once a second. No call fails while a node is removed.
func TestRemovalDrainsTheNode(t *testing.T) {
	t.Parallel()
	for _, leaving := range []int{0, 2} { // the leader, and a follower
		inWorld(t, func(w *world) {
			l := &life{world: w, region: newRegion(w.t, w.network, 1, 3, "us-east-1", w.dir, false)}
			w.lives = []*life{l}
			n := l.region.machines[leaving].up()
			ready := func() bool {
				got := httptest.NewRecorder()
				n.OpsHandler().ServeHTTP(got, httptest.NewRequest(http.MethodGet, "/readyz", nil))
				return got.Code == http.StatusOK
			}
			l.region.until("the node is ready", ready)
			var balancer sync.WaitGroup
			balancer.Go(func() {
				for ready() {
					for range 20 {
						if a := call(n, l.region.root, "ListKeys", object{}); a.status != http.StatusOK {
							t.Errorf("ListKeys at a node that was ready a second ago = %d %s, want 200", a.status, a.code)
							return
						}
						time.Sleep(50 * time.Millisecond)
					}
				}
			})
			time.Sleep(100 * time.Millisecond)
			if err := l.region.machines[1].up().Members().Remove(context.Background(), n.Cluster().Identity().NodeID); err != nil {
				t.Errorf("Remove: %v", err)
			}
			balancer.Wait()
		})
	}
}
