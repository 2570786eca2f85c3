package simulate

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// network is an internet in memory, in virtual time: packets take a while, links can be cut in one direction, and what was sent over a cut
// link arrives once it is mended, as with TCP.
type network struct {
	base, jitter time.Duration

	mu        sync.Mutex
	rng       *rand.Rand
	listeners map[string]*listener
	conns     map[*conn]bool
	cut       map[[2]netip.Addr]bool
	away      map[netip.Addr]bool // machines at the second site
	changed   chan struct{}       // closed when a link is cut or mended
	port      uint16
}

func newNetwork(seed uint64) *network {
	return &network{base: 100 * time.Microsecond, jitter: 900 * time.Microsecond, rng: rand.New(rand.NewPCG(seed, 7)), listeners: map[string]*listener{},
		conns: map[*conn]bool{}, cut: map[[2]netip.Addr]bool{}, away: map[netip.Addr]bool{}, changed: make(chan struct{}), port: 20000}
}

// host is the network as one machine sees it. It implements transport.Network.
type host struct {
	*network
	ip netip.Addr
}

// Listen implements transport.Network.
func (h host) Listen(address string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.listeners[address] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: syscall.EADDRINUSE}
	}
	l := &listener{network: h.network, at: at, arriving: make(chan *conn, 64), closed: make(chan struct{})}
	h.listeners[address] = l
	return l, nil
}

// Dial implements transport.Network.
func (h host) Dial(ctx context.Context, address string) (net.Conn, error) {
	failed := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, failed(err)
	}
	for {
		h.mu.Lock()
		whole, changed := !h.cut[[2]netip.Addr{h.ip, to.Addr()}] && !h.cut[[2]netip.Addr{to.Addr(), h.ip}], h.changed
		h.mu.Unlock()
		if whole {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, failed(ctx.Err())
		}
	}
	select {
	case <-time.After(2 * h.delay(h.ip, to.Addr())):
	case <-ctx.Done():
		return nil, failed(ctx.Err())
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	l := h.listeners[address]
	if l == nil {
		return nil, failed(syscall.ECONNREFUSED)
	}
	h.port++
	from := netip.AddrPortFrom(h.ip, h.port)
	there, back := newStream(h.network, h.ip, to.Addr()), newStream(h.network, to.Addr(), h.ip)
	a := &conn{network: h.network, in: back, out: there, local: from, remote: to}
	b := &conn{network: h.network, in: there, out: back, local: to, remote: from}
	select {
	case l.arriving <- b:
	default:
		return nil, failed(syscall.ECONNREFUSED)
	}
	h.conns[a], h.conns[b] = true, true
	return a, nil
}

func (n *network) delay(from, to netip.Addr) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	d := n.base + time.Duration(n.rng.Int64N(int64(n.jitter)))
	if n.away[from] != n.away[to] {
		d += betweenSites / 2
	}
	return d
}

// moveAway puts a machine at the second site.
func (n *network) moveAway(ip netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.away[ip] = true
}

// link cuts the link from one machine to another, or mends it.
func (n *network) link(from, to netip.Addr, whole bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if whole {
		delete(n.cut, [2]netip.Addr{from, to})
	} else {
		n.cut[[2]netip.Addr{from, to}] = true
	}
	close(n.changed)
	n.changed = make(chan struct{})
}

// off ends all listeners and connections of a machine, as a power cut does.
func (n *network) off(ip netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for address, l := range n.listeners {
		if l.at.Addr() == ip {
			delete(n.listeners, address)
			l.end.Do(func() { close(l.closed) })
		}
	}
	for c := range n.conns {
		if c.local.Addr() == ip || c.remote.Addr() == ip {
			delete(n.conns, c)
			c.in.shut(syscall.ECONNRESET)
			c.out.shut(syscall.ECONNRESET)
		}
	}
}

type listener struct {
	network  *network
	at       netip.AddrPort
	arriving chan *conn
	closed   chan struct{}
	end      sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.arriving:
		return c, nil
	case <-l.closed:
		return nil, &net.OpError{Op: "accept", Net: "tcp", Err: net.ErrClosed}
	}
}

func (l *listener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.network.listeners[l.at.String()] == l {
		delete(l.network.listeners, l.at.String())
	}
	l.end.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

// packet is the data of one write.
type packet struct {
	at   time.Time
	data []byte
}

// stream is one direction of a connection.
type stream struct {
	network  *network
	from, to netip.Addr

	mu      sync.Mutex
	packets []packet
	last    time.Time // packets do not overtake each other
	err     error     // returned after the last packet
	news    chan struct{}
}

func newStream(n *network, from, to netip.Addr) *stream {
	return &stream{network: n, from: from, to: to, news: make(chan struct{}, 1)}
}

func (s *stream) tell() {
	select {
	case s.news <- struct{}{}:
	default:
	}
}

func (s *stream) shut(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.err = err
	}
	if !errors.Is(err, io.EOF) {
		s.packets, s.err = nil, err
	}
	s.tell()
}

func (s *stream) write(b []byte) (int, error) {
	at := time.Now().Add(s.network.delay(s.from, s.to))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		return 0, syscall.EPIPE
	}
	if at.Before(s.last) {
		at = s.last
	}
	s.last = at
	s.packets = append(s.packets, packet{at, append([]byte(nil), b...)})
	s.tell()
	return len(b), nil
}

// read waits for data, or for the deadline, which it reads again when the channel is closed.
func (s *stream) read(b []byte, deadline func() (time.Time, <-chan struct{})) (int, error) {
	for {
		s.network.mu.Lock()
		whole, changed := !s.network.cut[[2]netip.Addr{s.from, s.to}], s.network.changed
		s.network.mu.Unlock()
		now := time.Now()
		s.mu.Lock()
		var next time.Time
		if whole && len(s.packets) > 0 {
			if p := &s.packets[0]; !p.at.After(now) {
				n := copy(b, p.data)
				if p.data = p.data[n:]; len(p.data) == 0 {
					s.packets = s.packets[1:]
				}
				s.mu.Unlock()
				return n, nil
			}
			next = s.packets[0].at
		}
		err := s.err
		empty := len(s.packets) == 0
		s.mu.Unlock()
		if err != nil && empty {
			return 0, err
		}
		until, moved := deadline()
		if !until.IsZero() && !until.After(now) {
			return 0, os.ErrDeadlineExceeded
		}
		var arrives, late <-chan time.Time
		if !next.IsZero() {
			arrives = time.After(next.Sub(now))
		} else if !until.IsZero() {
			late = time.After(until.Sub(now))
		}
		select {
		case <-s.news:
		case <-arrives:
		case <-late:
		case <-changed:
		case <-moved:
		}
	}
}

// conn is one end of a connection.
type conn struct {
	network       *network
	in, out       *stream
	local, remote netip.AddrPort

	mu       sync.Mutex
	deadline time.Time
	moved    chan struct{} // closed when the deadline changes
}

func (c *conn) until() (time.Time, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.moved == nil {
		c.moved = make(chan struct{})
	}
	return c.deadline, c.moved
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.read(b, c.until)
	if err != nil && !errors.Is(err, io.EOF) {
		err = &net.OpError{Op: "read", Net: "tcp", Err: err}
	}
	return n, err
}

func (c *conn) Write(b []byte) (int, error) {
	n, err := c.out.write(b)
	if err != nil {
		err = &net.OpError{Op: "write", Net: "tcp", Err: err}
	}
	return n, err
}

func (c *conn) Close() error {
	c.network.mu.Lock()
	delete(c.network.conns, c)
	c.network.mu.Unlock()
	c.out.shut(io.EOF)
	c.in.shut(net.ErrClosed)
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.local) }
func (c *conn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.remote) }

func (c *conn) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	if c.moved != nil {
		close(c.moved)
		c.moved = nil
	}
	return nil
}

// SetWriteDeadline has nothing to do: a write never waits.
func (c *conn) SetWriteDeadline(time.Time) error { return nil }

func (c *conn) SetDeadline(t time.Time) error { return c.SetReadDeadline(t) }
