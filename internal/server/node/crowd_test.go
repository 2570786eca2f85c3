package node

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/devtls"
)

// dialFrom connects from an address of the loopback network.
func dialFrom(t *testing.T, address string, from netip.Addr) net.Conn {
	t.Helper()
	c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from.AsSlice()}}).Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// TestCrowdedListener: a host that opens more connections than a listener has places for, and leaves them idle, keeps no other host out and
// ends no request under way. Behind load balancers that name their clients, the clients count as the hosts.
func TestCrowdedListener(t *testing.T) {
	dir := t.TempDir()
	pair, err := devtls.Make(dir, "127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	ca, err := os.ReadFile(pair.CA)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	crowd, guest := netip.MustParseAddr("127.0.0.2"), netip.MustParseAddr("127.0.0.3")
	balanced := func(t *testing.T, address string, from netip.Addr) net.Conn {
		c := dialFrom(t, address, netip.MustParseAddr("127.0.0.1"))
		header := append([]byte("\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c"), from.AsSlice()...)
		if _, err := c.Write(binary.BigEndian.AppendUint32(append(header, 127, 0, 0, 1), 1<<16|1)); err != nil {
			t.Fatal(err)
		}
		return c
	}
	for name, c := range map[string]struct {
		config.Listener
		dial func(t *testing.T, address string, from netip.Addr) net.Conn
	}{
		"plain":    {config.Listener{}, dialFrom},
		"TLS":      {config.Listener{CertFile: pair.Cert, KeyFile: pair.Key}, dialFrom},
		"balanced": {config.Listener{Proxies: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}, ProxyProtocol: config.ProxyRequired}, balanced},
	} {
		t.Run(name, func(t *testing.T) {
			const most = 20
			raw, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			under, finish := make(chan struct{}), make(chan struct{})
			var displaced atomic.Int64
			l, err := newListener(places.Listen(raw, most, func() { displaced.Add(1) }), c.Listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path == "/long" {
					close(under)
					<-finish
				}
				_, _ = io.WriteString(w, "ok")
			}), slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			ended := make(chan error, 1)
			go func() { ended <- l.Serve() }()
			ask := func(from netip.Addr, path string) (*bufio.Reader, net.Conn) {
				t.Helper()
				conn := c.dial(t, raw.Addr().String(), from)
				_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
				if c.CertFile != "" {
					conn = tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"})
				}
				if _, err := io.WriteString(conn, "GET "+path+" HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
					t.Errorf("%s: %v", path, err)
				}
				return bufio.NewReader(conn), conn
			}
			answered := func(what string, r *bufio.Reader) {
				t.Helper()
				if resp, err := http.ReadResponse(r, nil); err != nil || resp.StatusCode != http.StatusOK {
					t.Errorf("%s: %v, %v", what, resp, err)
				}
			}
			long, _ := ask(crowd, "/long")
			<-under
			for range 3 * most {
				c.dial(t, raw.Addr().String(), crowd)
			}
			short, _ := ask(guest, "/")
			answered("another host", short)
			for displaced.Load() < 2*most {
				time.Sleep(time.Millisecond)
			}
			close(finish)
			answered("a request that was under way", long)
			_ = l.server.Close()
			if err := <-ended; err != nil {
				t.Error(err)
			}
		})
	}
}

// TestSlowBodies: requests whose bodies do not arrive do not count as work under way. Otherwise a host that begins very many of them would
// leave one place for all others, which they would take from each other.
func TestSlowBodies(t *testing.T) {
	const most = 20
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	begun := make(chan struct{}, 2*most)
	l, err := newListener(places.Listen(raw, most, nil), config.Listener{}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		begun <- struct{}{}
		if _, err := io.Copy(w, r.Body); err != nil {
			panic(http.ErrAbortHandler)
		}
	}), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- l.Serve() }()
	write := func(c net.Conn, text string) {
		t.Helper()
		if _, err := io.WriteString(c, text); err != nil {
			t.Error(err)
		}
	}
	const head = "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n"
	for range most {
		write(dialFrom(t, raw.Addr().String(), netip.MustParseAddr("127.0.0.2")), head+"o")
	}
	for range most {
		<-begun
	}
	var guests []net.Conn
	for _, from := range []string{"127.0.0.3", "127.0.0.4", "127.0.0.5"} {
		guests = append(guests, dialFrom(t, raw.Addr().String(), netip.MustParseAddr(from)))
	}
	for i := range guests {
		c := guests[len(guests)-1-i] // when the last one is served, all have arrived
		_ = c.SetDeadline(time.Now().Add(5 * time.Second))
		write(c, head+"ok")
		if resp, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || resp.StatusCode != http.StatusOK {
			t.Errorf("%v: %v, %v", c.LocalAddr(), resp, err)
		}
	}
	_ = l.server.Close()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
