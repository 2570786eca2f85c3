package operatorcmd

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/cmd/trent/podsecrets"
	"github.com/trentkms/trent/internal/server/pod"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// emptyLeader leads a region that no pod has joined.
type emptyLeader struct{}

func (emptyLeader) Send(_ context.Context, method, _ string, _ []byte) (io.ReadCloser, error) {
	answer := "null"
	if method == http.MethodPost {
		answer = `{"token": "new"}`
	}
	return io.NopCloser(strings.NewReader(answer)), nil
}

// A pod gets a new token when its own is about to end, or was made while the clock was ahead.
func TestAdmissionReplacesTokens(t *testing.T) {
	type secret struct {
		Data map[string][]byte `json:"data"`
	}
	stored := secret{map[string][]byte{}}
	for name, left := range map[string]time.Duration{"good": time.Hour, "ending": time.Minute, "ahead": 720 * time.Hour} {
		stored.Data[name] = []byte("old")
		stored.Data[name+".until"] = []byte(time.Now().Add(left).Format(time.RFC3339))
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var written secret
	kubernetes := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPut {
			_ = json.NewDecoder(r.Body).Decode(&written)
			cancel()
		}
		_ = json.NewEncoder(w).Encode(stored)
	}))
	defer kubernetes.Close()
	host, port, _ := net.SplitHostPort(kubernetes.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", host)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	account := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: kubernetes.Certificate().Raw})
	for name, content := range map[string][]byte{"ca.crt": ca, "namespace": []byte("trent"), "token": []byte("token")} {
		if err := os.WriteFile(filepath.Join(account, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a := pod.Admission{
		Node: emptyLeader{}, Secret: "join", Secrets: testutil.Must(podsecrets.New(account))(t),
		Pods: []string{"good", "ending", "ahead"},
	}
	a.Run(ctx, slog.New(slog.DiscardHandler))
	kubernetes.Close() // waits for the handler
	for name, want := range map[string]string{"good": "old", "ending": "new", "ahead": "new"} {
		if got := string(written.Data[name]); got != want {
			t.Errorf("the token of the pod %q is %q, want %q", name, got, want)
		}
	}
}
