package node

import (
	"net"
	"time"

	"github.com/trentkms/trent/cluster/places"
)

// spacedListener makes connections wait with their first bytes, before a handshake or headers cost
// anything. It lies above the PROXY protocol, so it sees the clients' addresses.
type spacedListener struct {
	net.Listener
	wait func(addr string) time.Duration
	stop <-chan struct{} // ends all waiting
}

// Accept implements net.Listener.
func (l *spacedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &spacedConn{Conn: c, of: l}, nil
}

type spacedConn struct {
	net.Conn
	of    *spacedListener
	begun bool
}

// NetConn is for places.Of.
func (c *spacedConn) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *spacedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 && !c.begun {
		c.begun = true
		if !c.await() {
			return 0, net.ErrClosed // nobody could be answered, so the bytes must cost nothing
		}
	}
	return n, err
}

// await reports whether the connection still has its place after the wait.
func (c *spacedConn) await() bool {
	wait := c.of.wait(c.RemoteAddr().String())
	if wait == 0 {
		return true
	}
	select {
	case <-time.After(wait):
	case <-places.Of(c).Ended():
		return false
	case <-c.of.stop:
	}
	return true
}
