package places

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// caller is a connection that comes from somewhere.
type caller struct {
	net.Conn
	from   netip.AddrPort
	closed int
}

func (c *caller) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.from) }
func (c *caller) Close() error         { c.closed++; return nil }

func from(t testing.TB, address string) *caller {
	t.Helper()
	a, err := netip.ParseAddr(address)
	if err != nil {
		t.Fatal(err)
	}
	return &caller{from: netip.AddrPortFrom(a, 1000)}
}

// queued is a listener of connections that are there already.
type queued struct {
	net.Listener
	all []net.Conn
}

func (q *queued) Accept() (net.Conn, error) {
	if len(q.all) == 0 {
		return nil, errors.New("no more")
	}
	c := q.all[0]
	q.all = q.all[1:]
	return c, nil
}

// TestWhoGivesWay: what happens when one more arrives than there are places. Connections are named by their address, and in capitals while
// they have a request under way.
func TestWhoGivesWay(t *testing.T) {
	addresses := map[rune]string{'a': "192.0.2.1", 'b': "192.0.2.2", 'c': "192.0.2.3", 'x': "2001:db8::1", 'y': "2001:db8::2:0:0:1", 'z': "2001:db8:0:1::1"}
	for _, c := range []struct{ name, open, arrives, left string }{
		{"who has most idle ones", "baaabbaa", "c", "baabbaac"},
		{"also if others have more connections", "aaBBBBBB", "c", "aBBBBBBc"},
		{"its own oldest", "bbbaaaaa", "a", "bbbaaaaa"},
		{"not a request, while something is idle", "AAAAAAAb", "c", "AAAAAAAc"},
		{"of equals the oldest", "abABCABC", "x", "bABCABCx"},
		{"the newcomer, if its address has many", "bbbbbbAA", "a", "bbbbbbAA"},
		{"the newcomer's own, if its address has many", "bbbbbaAA", "a", "bbbbbAAa"},
		{"a request, if nothing is idle", "BAAAAAAA", "c", "BAAAAAAc"},
		{"no request for its own address", "AAAAAAAA", "a", "AAAAAAAA"},
		{"no request of who has no more", "ABCXZABC", "z", "ABCXZABC"},
		{"a request of who has more", "ABCXZABA", "z", "BCXZABAz"},
		{"one network in IPv6", "axyxaCCC", "b", "ayxaCCCb"},
		{"two networks in IPv6", "xzaabCCC", "b", "xzabCCCb"},
	} {
		var displaced int
		q := &queued{}
		l := Listen(q, len(c.open), func() { displaced++ })
		var open []*Conn
		for _, name := range c.open {
			address := addresses[name|0x20]
			q.all = append(q.all, from(t, address))
			conn, err := l.Accept()
			if err != nil {
				t.Fatal(err)
			}
			if name < 'a' {
				conn.(*Conn).Busy()
			}
			open = append(open, conn.(*Conn))
		}
		last := from(t, addresses[rune(c.arrives[0])])
		q.all = append(q.all, last)
		names := c.open
		if conn, err := l.Accept(); err == nil {
			open, names = append(open, conn.(*Conn)), names+c.arrives
		} else if last.closed != 1 {
			t.Errorf("%s: the newcomer was not accepted, and closed %d times", c.name, last.closed)
		}
		left := ""
		for i, conn := range open {
			if conn.Conn.(*caller).closed == 0 {
				left += names[i : i+1]
			}
		}
		if left != c.left || displaced != 1 {
			t.Errorf("%s: left are %q, want %q; %d were displaced", c.name, left, c.left, displaced)
		}
	}
}

// TestAgainstScan: whatever happens, the choice is that of a look at all connections.
func TestAgainstScan(t *testing.T) {
	const most = 30
	random := rand.New(rand.NewPCG(1, 2))
	q := &queued{}
	l := Listen(q, most, nil)
	p := &l.places
	var open []*Conn // in any order
	drop := func(c *Conn) { open = slices.DeleteFunc(open, func(o *Conn) bool { return o == c }) }
	network := func() netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(random.ExpFloat64() * 3)}), 1)
	}
	for step := range 5_000 {
		if len(open) > 0 {
			c := open[random.IntN(len(open))]
			switch random.IntN(8) {
			case 0, 1, 2:
				c.Busy()
			case 3, 4:
				c.Idle()
			case 5:
				c.ComesFrom(net.TCPAddrFromAddrPort(network()))
			case 6:
				c.Leave()
				drop(c)
			}
		}
		c := &Conn{Conn: &caller{from: network()}, places: p, ended: make(chan struct{})}
		open = append(open, c)
		want := scan(open, c, most)
		got := p.add(c)
		if got != want {
			t.Fatalf("step %d: the wrong connection gives way", step)
		}
		if got != nil {
			drop(got)
		}
		if len(open) != p.taken[idle]+p.taken[busy] {
			t.Fatalf("step %d: %d connections have %v places", step, len(open), p.taken)
		}
	}
	for _, c := range open {
		if err := errors.Join(c.Close(), c.Close()); err != nil {
			t.Error(err)
		}
	}
	if p.taken != [states]int{} || len(p.from) != 0 || len(p.order[idle].all) != 0 || len(p.order[busy].all) != 0 {
		t.Errorf("without connections %v places are taken, by %d addresses", p.taken, len(p.from))
	}
}

// scan returns the connection that gives way, by a literal application of the rules.
func scan(open []*Conn, c *Conn, most int) *Conn {
	if len(open) <= most {
		return nil
	}
	at := func(c *Conn) netip.Prefix {
		if c.at == nil {
			return networkOf(c.RemoteAddr())
		}
		return c.at.network
	}
	since := func(c *Conn) uint64 {
		if c.at == nil {
			return 1 << 63 // it has just arrived
		}
		return c.since
	}
	var total = map[netip.Prefix]int{}
	var of [states]map[netip.Prefix][]*Conn
	for s := range of {
		of[s] = map[netip.Prefix][]*Conn{}
	}
	for _, o := range open {
		total[at(o)]++
		of[o.state][at(o)] = append(of[o.state][at(o)], o)
	}
	first := func(s state) (network netip.Prefix, all []*Conn) {
		for n, conns := range of[s] {
			slices.SortFunc(conns, func(a, b *Conn) int { return cmp.Compare(since(a), since(b)) })
			if all == nil || cmp.Or(cmp.Compare(len(conns), len(all)), cmp.Compare(since(all[0]), since(conns[0]))) > 0 {
				network, all = n, conns
			}
		}
		return network, all
	}
	own := at(c)
	_, all := first(idle)
	if total[own] > most/4 {
		return of[idle][own][0]
	}
	if len(all) > 1 || len(of[idle]) > 1 {
		return all[0]
	}
	if n, all := first(busy); total[n] > total[own] {
		return all[0]
	}
	return c
}

// TestSockets: connections that say nothing, all of one host, keep no other host out; those that have left their places stay.
func TestSockets(t *testing.T) {
	const most = 20
	raw, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := Listen(raw, most, nil)
	defer l.Close()
	dial := func(host string) (client net.Conn, server *Conn) {
		t.Helper()
		client, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}}).Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		return client, c.(*Conn)
	}
	member, there := dial("127.0.0.2")
	there.Leave()
	var silent []net.Conn
	for range 2 * most {
		c, _ := dial("127.0.0.2")
		silent = append(silent, c)
	}
	guest, served := dial("127.0.0.3")
	for range most {
		c, _ := dial("127.0.0.2")
		silent = append(silent, c)
	}
	for _, pair := range []struct{ to, at net.Conn }{{guest, served}, {member, there}} {
		if _, err := pair.to.Write([]byte("x")); err != nil {
			t.Error(err)
		}
		var b [1]byte
		if _, err := pair.at.Read(b[:]); err != nil {
			t.Errorf("a connection was displaced: %v", err)
		}
	}
	ended := 0
	for _, c := range silent {
		_ = c.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
		var late net.Error
		if _, err := c.Read(make([]byte, 1)); !errors.As(err, &late) || !late.Timeout() {
			ended++
		}
	}
	if left := len(silent) - ended; left != most-1 {
		t.Errorf("%d silent connections are left", left)
	}
}

func BenchmarkRequest(b *testing.B) {
	l := Listen(&queued{}, 8192, nil)
	var all []*Conn
	for i := range 8000 {
		c := &Conn{Conn: &caller{from: netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 9), byte(i >> 1)}), 1)}, places: &l.places, ended: make(chan struct{})}
		l.places.add(c)
		all = append(all, c)
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		c := all[i%len(all)]
		c.Busy()
		c.Idle()
	}
}

// wrapped is a connection around another one, as tls.Conn is.
type wrapped struct{ net.Conn }

func (w wrapped) NetConn() net.Conn { return w.Conn }

// TestPlaceOfConnection: the place is found through whatever is around the connection, and one that has none can be treated as if it had.
func TestPlaceOfConnection(t *testing.T) {
	l := Listen(&queued{all: []net.Conn{from(t, "192.0.2.1")}}, 1, nil)
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	c := conn.(*Conn)
	if Of(c) != c || Of(wrapped{wrapped{c}}) != c || Of(from(t, "192.0.2.1")) != nil {
		t.Error("another place was found")
	}
	select {
	case <-c.Ended():
		t.Error("it ended while it is open")
	default:
	}
	if err := errors.Join(c.Close(), c.Close()); err != nil {
		t.Error(err)
	}
	<-c.Ended()
	c.Busy()
	c.ComesFrom(from(t, "192.0.2.2").RemoteAddr())
	if c.at != nil || l.places.taken != [states]int{} {
		t.Error("a connection that is closed has a place")
	}
	var none *Conn
	none.Busy()
	none.Idle()
	none.Leave()
	none.ComesFrom(nil)
	if none.Ended() != nil {
		t.Error("what is no connection can end")
	}
}

// text is an address of another package.
type text string

func (text) Network() string  { return "x" }
func (a text) String() string { return string(a) }

func TestNetworks(t *testing.T) {
	for a, want := range map[net.Addr]string{
		&net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}: "192.0.2.1/32", text("192.0.2.1:1"): "192.0.2.1/32", text("[::ffff:192.0.2.1]:1"): "192.0.2.1/32",
		&net.TCPAddr{IP: net.ParseIP("2001:db8::1")}: "2001:db8::/64", text("[2001:db8::2]:1"): "2001:db8::/64", text("@"): "invalid Prefix",
	} {
		if got := networkOf(a); got.String() != want {
			t.Errorf("%v is of %v, want %s", a, got, want)
		}
	}
}

// TestShed: the address with the most idle connections loses half of them, the oldest first.
func TestShed(t *testing.T) {
	q := new(queued)
	var all []*caller
	for i := range 400 {
		all = append(all, from(t, []string{"192.0.2.1", "192.0.2.2"}[i/300]))
		q.all = append(q.all, all[i])
	}
	l := Listen(q, 1000, nil)
	l.Shed()
	for i := range all {
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			Of(c).Busy()
		}
	}
	l.Shed()
	for i, c := range all {
		if want := i >= 1 && i <= 150; (c.closed > 0) != want {
			t.Errorf("after Shed, connection %d is closed: %v, want %v", i, c.closed > 0, want)
		}
	}
}
