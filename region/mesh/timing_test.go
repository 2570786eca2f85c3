package mesh

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/region/link"
)

// pipes is a network in memory, so that time can be virtual. Dialing "hole:1" takes for ever.
type pipes struct{ ports sync.Map }

type pipePort struct {
	arriving chan net.Conn
	life     context.Context
	end      func()
}

func (*pipePort) Addr() net.Addr { return &net.TCPAddr{} }
func (p *pipePort) Close() error { p.end(); return nil }

func (p *pipePort) Accept() (net.Conn, error) {
	select {
	case c := <-p.arriving:
		return c, nil
	case <-p.life.Done():
		return nil, net.ErrClosed
	}
}

func (n *pipes) Listen(address string) (net.Listener, error) {
	life, end := context.WithCancel(context.Background())
	p := &pipePort{make(chan net.Conn), life, end}
	n.ports.Store(address, p)
	return p, nil
}

func (n *pipes) Dial(ctx context.Context, address string) (net.Conn, error) {
	if address == "hole:1" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if p, ok := n.ports.Load(address); ok {
		near, a := net.Pipe()
		far, b := net.Pipe()
		select {
		case p.(*pipePort).arriving <- far:
			go relay(a, b)
			go relay(b, a)
			return near, nil
		case <-p.(*pipePort).life.Done():
		}
	}
	return nil, errors.New("nobody listens")
}

// relay buffers, as TCP does: both ends of TLS write at the same time.
func relay(from, to net.Conn) {
	queue := make(chan []byte, 256)
	defer close(queue)
	go func() {
		for b := range queue {
			_, _ = to.Write(b)
		}
		_ = to.Close()
	}()
	for {
		b := make([]byte, 2048)
		n, err := from.Read(b)
		if err != nil {
			return
		}
		queue <- b[:n]
	}
}

// port opens a node's port, at its name with port 1.
func (n *pipes) port(r *realm, node string) *transport.Server {
	wire, err := transport.Listen(transport.Config{Listen: node + ":1", Advertise: node + ":1", Network: n})
	if err != nil {
		r.t.Fatal(err)
	}
	wire.SetCredentials(r.issue(node, r.cluster, time.Now()))
	r.t.Cleanup(func() { _ = wire.Close() })
	return wire
}

func (n *pipes) open(r *realm, node string, cfg Config, others ...Region) *Mesh {
	cfg.Region, cfg.ClusterID, cfg.Node, cfg.Wire = r.name, r.cluster, node, n.port(r, node)
	cfg.Leader = func() string { return *r.leader.Load() }
	cfg.Leading = func() (uint64, bool) { return r.term.Load(), *r.leader.Load() == node }
	m := New(cfg)
	r.t.Cleanup(m.Close)
	synctest.Wait()
	m.SetRegions(others)
	synctest.Wait()
	return m
}

// script opens a node that is in no pool and answers requests as the test says.
func (n *pipes) script(r *realm, node string, serve func(context.Context, byte, []byte) (byte, []byte)) {
	n.port(r, node).Extend(transport.Extension{Protocol: protoLink, Configure: anyCertificate, Serve: func(ctx context.Context, c *tls.Conn) {
		_ = transport.ServeRequests(ctx, c, transport.Serving{Most: MaxMessage, Room: maxServed, Serve: serve})
		_ = c.Close()
	}})
}

func inMemory(t *testing.T, test func(t *testing.T, n *pipes, here, there *realm)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // the pool's timers run out
		test(t, &pipes{}, newRealm(t, "here"), newRealm(t, "there"))
	})
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// is compares values as they are printed.
func is(t *testing.T, want string, got ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		t.Errorf("%.300s, want %.300s", text, want)
	}
}

func drained(c chan string) (all []string) {
	for len(c) > 0 {
		all = append(all, <-c)
	}
	return all
}

// TestHowFarACallGoes: a request tries two nodes and follows three redirects, remembers who leads, and says why it gave up.
func TestHowFarACallGoes(t *testing.T) {
	inMemory(t, func(t *testing.T, n *pipes, here, there *realm) {
		asked := make(chan string, 100)
		for node, next := range map[string]string{"ok": "", "busy": "", "lost": "", "r1": "ok", "r2": "r1", "r3": "r2", "r4": "r3", "stale": "off", "astray": "lost"} {
			n.script(there, node, func(context.Context, byte, []byte) (byte, []byte) {
				if asked <- node; next != "" {
					return statusRedirect, redirect{next, next + ":1"}.encode()
				}
				return map[string]byte{"ok": statusOK, "busy": statusBusy, "lost": statusRedirect}[node], redirect{}.encode()
			})
		}
		const off = "off:1: federation: off:1: nobody listens"
		for addresses, want := range map[string]string{ // who is asked, who is known to lead, how long it takes, the error
			"":                  "[] map[] 0s no address of it is known",
			"busy:1 ok:1":       "[busy ok] map[] 0s <nil>",
			"off:1 busy:1 ok:1": "[busy] map[] 0s the node is too busy",
			"busy:1 off:1 ok:1": "[busy] map[] 0s " + off,
			"r3:1":              "[r3 r2 r1 ok] map[there:{ok ok:1}] 0s <nil>",
			"r4:1":              "[r4 r3 r2 r1] map[] 0s no node there knows a leader",
			"astray:1":          "[astray lost] map[] 0s no node there knows a leader",
			"stale:1":           "[stale] map[] 0s " + off,
			"hole:1 ok:1":       "[ok] map[] 2s <nil>",
		} {
			m := n.open(here, "a", Config{}, there.pinned(strings.Fields(addresses)...))
			began := time.Now()
			_, err := m.Call(seconds(t, 4), "there", nil)
			is(t, want, drained(asked), m.leaders, time.Since(began), strings.TrimPrefix(fmt.Sprint(err), link.ErrUnreachable.Error()+" (there): "))
			m.Close()
		}

		n.script(there, "loop", func(context.Context, byte, []byte) (byte, []byte) {
			asked <- "loop"
			return statusRedirect, redirect{"loop", "loop:1"}.encode()
		})
		m := n.open(here, "a", Config{}, there.pinned("loop:1"))
		_, err := m.Call(t.Context(), "there", nil)
		is(t, "[loop loop] true", drained(asked), errors.Is(err, link.ErrUnreachable)) // by its address, and once by its name
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		_, err = m.Call(gone, "there", nil)
		is(t, "[] true", drained(asked), errors.Is(err, context.Canceled))
		pass(reachableFor - 1)
		is(t, "true", m.Peers()[0].Reachable)
		pass(1)
		is(t, "false", m.Peers()[0].Reachable)
		m.SetRegions(nil)
		m.SetRegions([]Region{there.pinned()})
		is(t, "map[] true", m.leaders, m.Peers()[0].LastContact.IsZero())

		// A node is asked last from its failure to its next answer. A caller who has gone is not its failure.
		late := target{"late", "late:1"}
		fails := func(ctx context.Context) bool {
			_, _, _ = m.ask(ctx, "there", late, codeCall, nil)
			return m.outgoing("there", late).failed.Load() != 0
		}
		is(t, "false true", fails(gone), fails(t.Context()))
		n.script(there, "late", func(context.Context, byte, []byte) (byte, []byte) { return statusOK, nil })
		is(t, "false", fails(t.Context()))
	})
}

// TestWhenDigestsGo: from the leader to regions that have consented, at once if there is news and else every second, one at a time.
func TestWhenDigestsGo(t *testing.T) {
	inMemory(t, func(t *testing.T, n *pipes, here, there *realm) {
		got, third := make(chan string, 100), newRealm(t, "third")
		take := func(_ context.Context, _ byte, b []byte) (byte, []byte) {
			if got <- fmt.Sprint(len(b)); len(b) == 2 {
				time.Sleep(150 * time.Millisecond)
			}
			return statusOK, nil
		}
		n.script(there, "b", take)
		n.script(third, "c", take)
		pending := third.pinned("c:1")
		pending.Pending = true
		m := n.open(here, "n1", Config{}, there.pinned("b:1"), pending)
		pass(digestEvery)
		for _, step := range []struct {
			size int
			want string
		}{{1, "[1]"}, {1, "[]"}, {link.MaxDigest + 1, "[]"}, {link.MaxDigest, fmt.Sprint([]int{link.MaxDigest})}, {2, "[2]"}, {3, "[]"}, {3, "[3]"}} {
			m.SetDigest(make([]byte, step.size))
			pass(60 * time.Millisecond)
			is(t, step.want, drained(got))
		}
		pass(2 * digestEvery)
		is(t, "[3 3]", drained(got))
		here.lead("n2")
		pass(2 * digestEvery)
		is(t, "[]", drained(got))
		m.tookDigest("there", link.AppendIncarnation(nil, 7))
		m.tookDigest("there", []byte("short"))
		is(t, "7", m.Peers()[0].Incarnation)
	})
}

// TestPoolFollowsTheNodes: it knows who is there and who leads, finds neighbours and seeds at once, and ends with the last other region.
func TestPoolFollowsTheNodes(t *testing.T) {
	inMemory(t, func(t *testing.T, n *pipes, here, there *realm) {
		b := n.open(there, "b", Config{}, here.pinned())
		first := n.open(here, "n1", Config{Advertise: "outside:1"}, there.pinned())
		inside, _ := n.ports.Load("n1:1")
		n.ports.Store("outside:1", inside)
		a := n.open(here, "a", Config{Neighbours: func() map[string]string { return map[string]string{"n1": "n1:1"} }}, there.pinned())
		g := a.gossip.Load()
		is(t, "map[a:a:1 n1:outside:1] {n1 outside:1} [there]", a.OwnAddresses(), a.whoLeads(), a.missing(g))
		a.AddSeeds("b:1")
		pass(0)
		is(t, "map[here:2 there:1] [] true", a.Members(), a.missing(g), b.Peers()[0].LastContact.Equal(time.Now()))
		at := func(kind, name string) string { return net.JoinHostPort(place(kind, name).String(), "1") }
		for addr, want := range map[string]string{
			at("member", "here.n1"): "n1:1 {here n1} true", at("member", "there.b"): "b:1 {there b} true", at("seed", "b:1"): "{ } false", "portless": "{ } false",
		} {
			address, w, err := g.resolve(memberlist.Address{Addr: addr})
			is(t, want, address, w, err == nil)
		}
		_, err := g.DialAddressTimeout(memberlist.Address{Addr: "x:1", Name: "there.x"}, time.Second)
		is(t, "federation: the address of there.x (x:1) is unknown", err)
		for size, good := range map[int]bool{0: false, 1: true, maxPacket: true, maxPacket + 1: false} {
			_, err := g.WriteTo(make([]byte, size), "x:1")
			is(t, fmt.Sprint(size, good), size, err == nil)
		}
		sends := func() bool { g.mu.Lock(); defer g.mu.Unlock(); return g.senders["x:1"] != nil }
		here.lead("a")
		pass(time.Minute)
		is(t, "map[a:{a:1 2} n1:{outside:1 0}]", b.gossip.Load().live("here"))
		_, _ = g.WriteTo([]byte{1}, "x:1")
		pass(senderIdle - 1)
		is(t, "true", sends())
		pass(1)
		is(t, "false", sends())

		first.Close()
		pass(time.Second)
		is(t, "map[here:1 there:1] [here]", a.Members(), a.missing(g))
		a.SetRegions(nil)
		pass(time.Second)
		_, err = g.WriteTo([]byte{1}, "x:1")
		is(t, "map[here:0] true true false", a.Members(), a.gossip.Load() == nil, errors.Is(err, net.ErrClosed), first.run(func() {}))
	})
}

// TestWhichConnectionsStay: a node has a bounded number for each protocol, none to the pool without consent, and none once it is removed.
func TestWhichConnectionsStay(t *testing.T) {
	inMemory(t, func(t *testing.T, n *pipes, here, there *realm) {
		pending, removal := there.pinned(), time.Now().Add(time.Minute)
		pending.Pending = true
		a := n.open(here, "a", Config{Refused: func(string) error {
			if time.Now().Before(removal) {
				return nil
			}
			return ErrRefused
		}}, pending)
		b, c, far := n.open(here, "b", Config{}), n.open(here, "c", Config{}), n.open(there, "b", Config{}, here.pinned())
		dial := func(from *Mesh, proto string) *conn {
			c, err := from.dial(t.Context(), "a:1", proto, want{"here", "a"})
			if err != nil {
				t.Fatal(err)
			}
			return c
		}
		stays := func(c *conn) bool {
			_ = c.SetReadDeadline(time.Now().Add(time.Millisecond))
			_, err := io.Copy(io.Discard, c)
			e, ok := errors.AsType[net.Error](err)
			return ok && e.Timeout()
		}
		var last *conn
		for range 2 * maxConns {
			last = dial(b, protoLink)
		}
		is(t, "true false", stays(last), stays(dial(b, protoLink)))
		kept, described := dial(b, protoPacket), dial(far, protoLink)
		is(t, "true true true", stays(kept), stays(dial(c, protoLink)), stays(described))
		_ = last.Close()
		pass(0)
		is(t, "true false false", stays(dial(b, protoLink)), stays(dial(far, protoPacket)), stays(dial(far, protoStream)))
		a.SetRegions([]Region{there.pinned()})
		is(t, "false true", stays(described), stays(kept))
		pass(time.Minute + sweepEvery)
		is(t, "false", stays(kept))
		last = dial(far, protoPacket)
		pass(time.Second)
		_ = writePacket(last, []byte{99})
		pass(0)
		is(t, "0s", time.Since(a.Peers()[0].LastContact))
		a.Close()
		is(t, "false false", stays(last), stays(dial(far, protoPacket)))
	})
}
