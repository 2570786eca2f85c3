package node_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// TestReadyWhileNobodyIsBetter: trouble that a node can serve with does not remove the last node from the load balancer. A node that is
// stopping tells HAProxy to leave it its existing connections.
func TestReadyWhileNobodyIsBetter(t *testing.T) {
	s := nodetest.Serve(t, nodetest.Config(t))
	n := s.Node
	ask := func(path string) (int, string) {
		t.Helper()
		w := httptest.NewRecorder()
		n.OpsHandler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		return w.Code, w.Body.String()
	}
	if code, text := ask("/readyz"); code != http.StatusOK {
		t.Fatal(code, text)
	}
	segments, err := filepath.Glob(filepath.Join(n.Config().Audit.Dir, "*.jsonl"))
	if err != nil || len(segments) == 0 {
		t.Fatal(segments, err)
	}
	for _, path := range segments { // as somebody's clean-up job does
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
	}
	for deadline := time.Now().Add(20 * time.Second); n.Audit().Status().Level != audit.Red; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("nobody notices that the segments are gone: %+v", n.Audit().Status())
		}
		_, _ = s.KMS().ListKeys(t.Context(), &kms.ListKeysInput{})
	}
	if code, text := ask("/readyz"); code != http.StatusOK {
		t.Errorf("the only node is taken out: %d %s", code, text)
	}
	if _, text := ask("/healthz?verbose"); !strings.Contains(text, "audit: ") || strings.Contains(text, "audit: ok") {
		t.Errorf("the trouble does not show: %s", text)
	}
	n.Drain(true)
	defer n.Drain(false)
	for path, want := range map[string]int{"/readyz": http.StatusServiceUnavailable, "/readyz?draining=404": http.StatusNotFound} {
		if code, _ := ask(path); code != want {
			t.Errorf("%s of a node that stops: %d, want %d", path, code, want)
		}
	}
}
