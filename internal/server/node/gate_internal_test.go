package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/trentkms/trent/internal/protocol/kmip"
)

// quietSocket is a listener to which nobody connects.
type quietSocket struct {
	closed chan struct{}
	open   *atomic.Int32
}

func (s quietSocket) Addr() net.Addr { return &net.TCPAddr{Port: 5696} }

func (s quietSocket) Accept() (net.Conn, error) {
	<-s.closed
	return nil, net.ErrClosed
}

func (s quietSocket) Close() error {
	s.open.Add(-1)
	close(s.closed)
	return nil
}

func TestGate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var open atomic.Int32
		var red, slow, taken atomic.Bool
		listen := func(address string) (net.Listener, error) {
			if taken.Load() || address != "host:5696" {
				return nil, errors.New("the address is taken")
			}
			open.Add(1)
			return quietSocket{make(chan struct{}), &open}, nil
		}
		first, _ := listen("host:5696")
		g := newGate(first, "host:0", listen, slog.New(slog.DiscardHandler))
		server, ended := kmipServer{kmip.NewServer(kmip.Config{}), g}, make(chan error, 1)
		go func() { ended <- server.Serve(g) }()
		go g.follow(t.Context(), func(context.Context) []string {
			if slow.Load() {
				time.Sleep(healthTimeout)
			}
			if red.Load() {
				return []string{"red"}
			}
			return nil
		})
		after := func(d time.Duration, what string, want int32) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			if got := open.Load(); got != want || len(ended) > 0 {
				t.Fatalf("%s: %d sockets are open and Serve has ended %d times, want %d and 0", what, got, len(ended), want)
			}
		}
		for range 3 {
			red.Store(true)
			after(refuseAfter, "red for a moment", 1)
			red.Store(false)
			after(gateInterval, "green again", 1)
		}
		red.Store(true)
		slow.Store(true)
		after(refuseAfter+gateInterval, "red, and the check waits for a majority", 0)
		red.Store(false)
		slow.Store(false)
		after(healthTimeout+gateInterval, "the majority is back", 1)
		red.Store(true)
		after(refuseAfter+gateInterval, "red for longer", 0)
		red.Store(false)
		taken.Store(true)
		after(time.Minute, "another program has the port", 0)
		taken.Store(false)
		after(gateInterval, "the port is free", 1)
		server.SetKeepAlivesEnabled(false)
		after(0, "drained for a removal", 0)
		after(time.Minute, "drained, and green", 0)
		server.SetKeepAlivesEnabled(true)
		after(0, "the removal has failed", 1)
		red.Store(true)
		after(time.Minute, "red at the shutdown", 0)
		if err := errors.Join(server.Shutdown(t.Context()), <-ended); err != nil {
			t.Errorf("Shutdown and Serve = %v, want nil", err)
		}
	})
}
