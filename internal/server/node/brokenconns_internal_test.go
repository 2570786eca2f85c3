package node

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestBrokenConnectionsLeaveTheirPlaces breaks a connection at each read and write. Closing it is
// what gives its place back.
func TestBrokenConnectionsLeaveTheirPlaces(t *testing.T) {
	t.Parallel()
	for name, handler := range map[string]http.HandlerFunc{
		"answers": func(w http.ResponseWriter, r *http.Request) { _, _ = w.Write(make([]byte, 16<<10)) },
		"reads":   func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) },
		"panics":  func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	} {
		t.Run(name, func(t *testing.T) {
			raw := &testutil.BreakingListener{Listener: testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)}
			shared := places.Listen(patientListener{raw}, 100, nil)
			l := testutil.Must(newListener(shared, config.Listener{}, handler, slog.New(slog.DiscardHandler)))(t)
			l.Start()
			defer func() { _ = l.server.Close() }()
			request := "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 10000\r\n\r\n" + strings.Repeat("x", 10000)
			for range 20 {
				c := testutil.Must(net.Dial("tcp", raw.Addr().String()))(t)
				// Any of these may meet the break.
				_, _ = io.WriteString(c, request+request)
				_ = c.(*net.TCPConn).CloseWrite()
				_, _ = io.Copy(io.Discard, c)
				_ = c.Close()
			}
			testutil.NothingHeld(t, raw.Held)
		})
	}
}
