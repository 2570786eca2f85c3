package node

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"golang.org/x/net/nettest"
)

func socketPair() (accepted, dialed net.Conn, stop func(), err error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, nil, err
	}
	defer func() { _ = ln.Close() }()
	if dialed, err = net.Dial("tcp", ln.Addr().String()); err != nil {
		return nil, nil, nil, err
	}
	if accepted, err = ln.Accept(); err != nil {
		return nil, nil, nil, errors.Join(err, dialed.Close())
	}
	return asSocket(accepted), asSocket(dialed), func() { _, _ = accepted.Close(), dialed.Close() }, nil
}

// TestSocket runs Go's own tests of a net.Conn: data, deadlines, closing, concurrent use.
func TestSocket(t *testing.T) { nettest.TestConn(t, socketPair) }

func TestSocketErrorsAreThoseOfNet(t *testing.T) {
	c, peer, stop, err := socketPair()
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	want := func(op string, transfer func([]byte) (int, error), cause error) {
		t.Helper()
		n, err := transfer(make([]byte, 1))
		if failed, ok := err.(*net.OpError); n != 0 || !ok || failed.Op != op || !errors.Is(err, cause) {
			t.Errorf("got %d, %v; want %s: %v", n, err, op, cause)
		}
	}
	if n, err := c.Read(nil); n != 0 || err != nil {
		t.Errorf("a read of nothing: %d, %v", n, err)
	}
	if err := errors.Join(peer.(interface{ SetLinger(int) error }).SetLinger(0), peer.Close()); err != nil {
		t.Fatal(err)
	}
	want("read", c.Read, syscall.ECONNRESET)
	want("write", c.Write, syscall.EPIPE)
	stop()
	want("read", c.Read, net.ErrClosed)
	want("write", c.Write, net.ErrClosed)
}
