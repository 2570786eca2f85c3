package node

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestAuditCapacity(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct{ keep, free, want int64 }{
		{0, 100 << 30, 0}, {1024 * mib, 100 << 30, 960 * mib}, {64 * mib, 100 << 30, 32 * mib},
		{0, 500 * mib, 500 * mib}, {1024 * mib, 500 * mib, 500 * mib}, {0, 0, minAuditSpace},
	} {
		got := auditCapacity(&config.Audit{KeepSize: c.keep, SegmentSize: 64 * mib}, &audit.Status{Free: c.free, Total: 1 << 40})
		if got != c.want {
			t.Errorf("auditCapacity(keep %d, free %d) = %d, want %d", c.keep, c.free, got, c.want)
		}
	}
}

func TestCacheMemory(t *testing.T) {
	for _, c := range []struct{ limit, stored, want int64 }{ // MiB
		{800, 0, 200}, {800, 30, 170}, {800, 150, 100}, {16384, 512, 1024},
	} {
		if got := cacheMemory(c.limit<<20, c.stored<<20) >> 20; got != c.want {
			t.Errorf("cacheMemory(%d MiB, %d MiB) = %d MiB, want %d", c.limit, c.stored, got, c.want)
		}
	}
}

// A connection waits once, and not beyond the node's end.
func TestSpacedConnection(t *testing.T) {
	for stopAfter, want := range map[time.Duration]time.Duration{time.Hour: 3 * time.Second, time.Second: time.Second} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			stop, start := make(chan struct{}), time.Now()
			defer time.AfterFunc(stopAfter, func() { close(stop) }).Stop()
			go func() {
				_, _ = io.WriteString(client, "a")
				_, _ = io.WriteString(client, "b")
				_ = client.Close()
			}()
			l := &spacedListener{wait: func(string) time.Duration { return 3 * time.Second }, stop: stop}
			got := testutil.Must(io.ReadAll(&spacedConn{Conn: server, of: l}))(t)
			if string(got) != "ab" || time.Since(start) != want {
				t.Errorf("ReadAll = %q after %v, want ab after %v", got, time.Since(start), want)
			}
		})
	}
}

// A connection that loses its place while it waits is not worked on.
func TestDisplacedWhileSpaced(t *testing.T) {
	t.Parallel()
	ln := places.Listen(testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t), 1, nil)
	defer func() { _ = ln.Close() }()
	client := testutil.Must(net.Dial("tcp", ln.Addr().String()))(t)
	defer func() { _ = client.Close() }()
	testutil.Must(io.WriteString(client, "a"))(t)
	place := testutil.Must(ln.Accept())(t)
	displace := func(string) time.Duration {
		_ = place.Close()
		return time.Hour
	}
	c := &spacedConn{Conn: place, of: &spacedListener{wait: displace}}
	if n, err := c.Read(make([]byte, 1)); n != 0 || !errors.Is(err, net.ErrClosed) {
		t.Errorf("Read = %d, %v, want 0 and net.ErrClosed", n, err)
	}
}

// A connection whose client does not read gives its slot to a new one, even from the same address.
func TestStalledConnectionGivesWay(t *testing.T) {
	t.Parallel()
	raw := testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)
	writing := make(chan struct{})
	l := testutil.Must(newListener(places.Listen(patientListener{raw}, 1, nil), config.Listener{}, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/large" {
			close(writing)
			for chunk, err := make([]byte, 1<<20), error(nil); err == nil; {
				_, err = w.Write(chunk)
			}
		}
	}), slog.New(slog.DiscardHandler)))(t)
	l.Start()
	defer func() { _ = l.server.Close() }()
	deaf := dialFrom(t, raw.Addr().String(), netip.MustParseAddr("127.0.0.1"))
	testutil.Must(io.WriteString(deaf, "GET /large HTTP/1.1\r\nHost: a\r\n\r\n"))(t)
	<-writing
	for end := time.Now().Add(writeTimeout / 2); ; time.Sleep(stallAfter / 4) {
		resp, err := http.Get("http://" + raw.Addr().String())
		if err == nil {
			_ = resp.Body.Close()
			return
		}
		if time.Now().After(end) {
			t.Fatalf("Get beside a client that does not read = %v, want an answer", err)
		}
	}
}
