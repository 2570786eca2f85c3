package kmip_test

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestBrokenConnectionsHoldNothing breaks a connection at each read and write, from the handshake
// to the last answer. Closing it is what gives its place back.
func TestBrokenConnectionsHoldNothing(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	_, _, dir := l.enrol("nas")
	client := l.tls(dir)
	client.InsecureSkipVerify = true // the server shows the client's certificate
	request := (&session{lab: l, minor: 4}).encode("Locate | Locate")
	for name, spoil := range map[string]func(*kmip.Config){
		"nothing else fails": func(*kmip.Config) {},
		"an item fails": func(c *kmip.Config) {
			c.Charge = func(context.Context, *pipeline.Request) error { return errors.New("a failure") }
		},
		"the connection panics": func(c *kmip.Config) { c.Draining = func() bool { panic("a bug") } },
	} {
		t.Run(name, func(t *testing.T) {
			api := l.node.Server()
			cfg := kmip.Config{
				Service: l.node.Service(), Pipeline: api.Pipeline(), Authn: api.Authenticator(), Charge: api.Charge,
				Logger: slog.New(slog.DiscardHandler), Draining: func() bool { return false },
				Certificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &client.Certificates[0], nil },
			}
			spoil(&cfg)
			raw := &testutil.BreakingListener{Listener: testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)}
			server := kmip.NewServer(cfg)
			go func() { _ = server.Serve(places.Listen(raw, 100, nil)) }()
			defer func() { _ = server.Close() }()
			var answered int64
			for range 20 {
				tcp := testutil.Must(net.Dial("tcp", raw.Addr().String()))(t)
				c := tls.Client(tcp, client)
				// Any of these may meet the break.
				_, _ = c.Write(request)
				_ = c.CloseWrite()
				n, _ := io.Copy(io.Discard, c)
				answered += n
				_ = c.Close()
			}
			if answered == 0 {
				t.Error("no connection has lasted until its answer, want the breaks to reach that far")
			}
			testutil.NothingHeld(t, raw.Held)
			testutil.NothingHeld(t, api.Pipeline().Held)
		})
	}
}
