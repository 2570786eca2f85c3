// Package places shares a listener's places for connections among the addresses that these come from.
//
// What it guarantees: no listener has more connections than places, and an address that opens many of them only shuts out itself. When a
// connection arrives and every place is taken, an idle connection is closed: the oldest one of the address that has the most idle ones. A
// connection with a request under way ends only when nothing else is idle, and only for an address that has fewer. An address that has
// more than a quarter of the places takes none from others. A network of 64 bits counts as one address in IPv6, since one host can have
// all addresses in it.
package places

import (
	"container/heap"
	"net"
	"net/netip"
	"sync"
)

// state says what a connection is doing. A new one is idle: in a handshake, before its PROXY protocol header, before the end of its
// request.
type state int

const (
	idle state = iota
	busy
	states
)

// Listener gives each connection that it accepts a place.
type Listener struct {
	net.Listener
	places places
}

// Listen gives the connections of a listener most places. displaced, if not nil, is called for each connection that is closed for lack of
// a place, which can be the one that has just arrived.
func Listen(ln net.Listener, most int, displaced func()) *Listener {
	if displaced == nil {
		displaced = func() {}
	}
	return &Listener{ln, places{
		most: most, displaced: displaced, from: map[netip.Prefix]*address{}, order: [states]ranking{{by: idle}, {by: busy}},
	}}
}

// Accept returns the next connection that has a place, a *Conn.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &Conn{Conn: raw, places: &l.places, ended: make(chan struct{})}
		last := l.places.add(c)
		if last != nil {
			_ = last.Close()
			l.places.displaced()
		}
		if last != c {
			return c, nil
		}
	}
}

// keptIdle is how many idle connections of an address Shed leaves.
const keptIdle = 64

// Shed closes half of the idle connections of the address that has the most, the oldest first. It is for a
// process that runs out of memory, of which a request that is still arriving can take much.
func (l *Listener) Shed() {
	p := &l.places
	var closed []*Conn
	p.mu.Lock()
	if len(p.order[idle].all) > 0 {
		queue := &p.order[idle].all[0].conns[idle]
		for keep := max(queue.n/2, keptIdle); queue.n > keep; {
			closed = append(closed, queue.first)
			p.move(queue.first, nil, idle)
		}
	}
	p.mu.Unlock()
	for _, c := range closed {
		_ = c.Close()
		p.displaced()
	}
}

// Conn is a connection with a place. All methods are safe for concurrent use; on a nil one those of the place do nothing.
type Conn struct {
	net.Conn
	places *places
	ended  chan struct{} // closed when the connection is
	end    sync.Once

	// Guarded by places.mu.
	at         *address // nil without a place
	state      state
	since      uint64 // since when it is in its state, by places.clock
	prev, next *Conn  // in the queue of its state
}

// Of finds the Conn beneath a connection that wraps it, such as a tls.Conn; nil if there is none.
func Of(c net.Conn) *Conn {
	for {
		switch of := c.(type) {
		case *Conn:
			return of
		case interface{ NetConn() net.Conn }:
			c = of.NetConn()
		default:
			return nil
		}
	}
}

// Busy says that a request is under way.
func (c *Conn) Busy() { c.enter(busy) }

// Idle says that no request is under way.
func (c *Conn) Idle() { c.enter(idle) }

func (c *Conn) enter(s state) {
	if c == nil {
		return
	}
	p := c.places
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.at != nil && c.state != s {
		p.move(c, c.at, s)
	}
}

// ComesFrom gives the address of the client if a proxy made the connection.
func (c *Conn) ComesFrom(client net.Addr) {
	if c == nil {
		return
	}
	p := c.places
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.at != nil {
		p.move(c, p.address(networkOf(client)), c.state)
	}
}

// Leave gives the place back while the connection stays open: its other end is known to belong here, and strangers must not displace it.
func (c *Conn) Leave() {
	if c == nil {
		return
	}
	c.places.mu.Lock()
	defer c.places.mu.Unlock()
	c.places.move(c, nil, idle)
}

// Ended is closed when this side closes the connection, for example because it lost its place. Code that waits on behalf of the connection
// should watch it.
func (c *Conn) Ended() <-chan struct{} {
	if c == nil {
		return nil
	}
	return c.ended
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.Leave()
	c.end.Do(func() { close(c.ended) })
	return c.Conn.Close()
}

// places are those of one listener.
type places struct {
	most      int
	displaced func()

	mu    sync.Mutex
	taken [states]int
	clock uint64 // counts the changes of connections
	from  map[netip.Prefix]*address
	order [states]ranking // of all addresses
}

// add gives a connection a place, and returns the connection that lost its place for it, nil if there was room.
func (p *places) add(c *Conn) *Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.move(c, p.address(networkOf(c.RemoteAddr())), idle)
	if p.taken[idle]+p.taken[busy] <= p.most {
		return nil
	}
	last := p.givesWay(c)
	p.move(last, nil, idle)
	return last
}

// givesWay chooses the connection to close when one more has arrived. It can be the new one itself.
func (p *places) givesWay(c *Conn) *Conn {
	switch own, a := c.at, p.order[busy].all[0]; {
	case own.total() > p.most/4:
		return own.conns[idle].first
	case p.taken[idle] > 1:
		return p.order[idle].all[0].conns[idle].first
	case a.total() > own.total():
		return a.conns[busy].first
	}
	return c
}

// address finds or makes the address of a network.
func (p *places) address(network netip.Prefix) *address {
	a := p.from[network]
	if a == nil {
		a = &address{network: network}
		p.from[network] = a
		for s := range p.order {
			heap.Push(&p.order[s], a)
		}
	}
	return a
}

// move brings a connection to an address and into a state; to nil it gives its place back.
func (p *places) move(c *Conn, to *address, s state) {
	if from := c.at; from != nil {
		from.conns[c.state].remove(c)
		p.taken[c.state]--
		if from != to { // else its rank follows below, for both changes at once
			p.rank(from)
		}
	}
	if c.at = to; to == nil {
		return
	}
	p.clock++
	c.state, c.since = s, p.clock
	to.conns[s].push(c)
	p.taken[s]++
	p.rank(to)
}

// rank puts an address where it belongs after a change; one without connections is forgotten.
func (p *places) rank(a *address) {
	gone := a.total() == 0
	for s := range p.order {
		if gone {
			heap.Remove(&p.order[s], a.rank[s])
		} else {
			heap.Fix(&p.order[s], a.rank[s])
		}
	}
	if gone {
		delete(p.from, a.network)
	}
}

// networkOf is an IPv4 address, or the 64 bits before an IPv6 address; zero for what has no address.
func networkOf(a net.Addr) netip.Prefix {
	var ip netip.Addr
	if tcp, ok := a.(*net.TCPAddr); ok {
		ip = tcp.AddrPort().Addr()
	} else if at, err := netip.ParseAddrPort(a.String()); err == nil {
		ip = at.Addr()
	}
	ip = ip.Unmap()
	p, _ := ip.Prefix(min(ip.BitLen(), 64)) // it has that many bits
	return p
}
