package node

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/testing/memorytest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestWhatStrangersSend: lines of a header and certificates are bounded, and lines of a body are
// not.
func TestWhatStrangersSend(t *testing.T) {
	t.Parallel()
	own := memorytest.Certificate(t, "node", 1)
	for _, secure := range []bool{false, true} {
		handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, err := io.Copy(io.Discard, r.Body); err != nil || (r.TLS != nil && r.TLS.HandshakeComplete) != secure {
				w.WriteHeader(http.StatusInternalServerError)
			}
		})
		ln := testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)
		l := testutil.Must(newListener(ln, config.Listener{}, handler, slog.New(slog.DiscardHandler)))(t)
		if secure {
			l.server.(httpServer).TLSConfig = &tls.Config{
				MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{own}, ClientAuth: tls.RequireAnyClientCert,
			}
		}
		l.Start()
		defer func() { _ = l.server.Close() }()
		// connect returns a function that sends a request of so many lines, and returns the status or 0.
		connect := func(names int) func(lines int) int {
			c := testutil.Must(net.Dial("tcp", ln.Addr().String()))(t)
			t.Cleanup(func() { _ = c.Close() })
			if names > 0 {
				certificate := []tls.Certificate{memorytest.Certificate(t, "a", names)}
				c = tls.Client(c, &tls.Config{InsecureSkipVerify: true, Certificates: certificate}) //nolint:gosec // the test's own server
			}
			in := bufio.NewReader(c)
			return func(lines int) int {
				body := strings.Repeat("\n", 20_000)
				_, _ = fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: node\r\n%sContent-Length: %d\r\n\r\n%s", strings.Repeat("A: b\r\n", lines), len(body), body)
				resp, err := http.ReadResponse(in, nil)
				if err != nil {
					return 0
				}
				_ = resp.Body.Close()
				return resp.StatusCode
			}
		}
		send := connect(map[bool]int{true: 1}[secure])
		for _, lines := range []int{0, maxHeaderLines - 4, maxHeaderLines - 4, 5000} {
			if status := send(lines); (status == http.StatusOK) != (lines < maxHeaderLines) {
				t.Errorf("a header of %d lines gets %d (TLS: %t), want success only up to %d", lines, status, secure, maxHeaderLines)
			}
		}
		if status := connect(map[bool]int{true: 1}[secure])(5000); status != http.StatusRequestHeaderFieldsTooLarge && status != 0 {
			t.Errorf("a header of 5,000 lines gets %d, want 431 unless a reset overtakes it", status)
		}
		if secure && connect(60_000)(0) != 0 {
			t.Error("a client whose certificate has 60,000 names gets an answer, want none")
		}
		if status := connect(0)(0); secure && status != http.StatusBadRequest && status != 0 { // a reset can overtake the answer
			t.Errorf("plain HTTP to a listener with TLS gets %d, want 400", status)
		}
	}
}
