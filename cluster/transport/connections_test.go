package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

var errBroken = errors.New("broken")

// memory is a network for virtual time that knows how many ends of connections are open.
type memory struct {
	t           *testing.T
	ca          *authority
	doors       sync.Map
	ends, dials atomic.Int64
}

func inMemory(t *testing.T, run func(t *testing.T, m *memory)) {
	synctest.Test(t, func(t *testing.T) { run(t, &memory{t: t, ca: newAuthority(t, "c")}) })
}

// port serves as a node, at the address of its name.
func (m *memory) port(node string, cfg Config) *Server {
	cfg.Listen, cfg.Network = node, m
	s, err := Listen(cfg)
	same(m.t, "listen", err, nil)
	m.t.Cleanup(func() { s.Close() })
	c, _ := m.ca.issue(node)
	s.SetCredentials(c)
	return s
}

// other lets a test play node x.
func (m *memory) other(serve func(net.Conn), protocols ...string) raft.Server {
	c, _ := m.ca.issue("x")
	m.doors.Store("x", func(raw net.Conn) {
		conn := tls.Server(raw, &tls.Config{Certificates: []tls.Certificate{c.cert}, NextProtos: protocols})
		defer conn.Close()
		serve(conn)
	})
	return raft.Server{ID: "x", Address: "x"}
}

func (m *memory) open(what string, want int64) {
	m.t.Helper()
	synctest.Wait()
	same(m.t, "open ends "+what, m.ends.Load(), want)
}

func (m *memory) Listen(address string) (net.Listener, error) {
	ln := newStream(&Server{life: context.Background(), advertise: address})
	if _, taken := m.doors.LoadOrStore(address, ln.offer); taken {
		return nil, errBroken
	}
	return ln, nil
}

func (m *memory) Dial(_ context.Context, address string) (net.Conn, error) {
	m.dials.Add(1)
	serve, ok := m.doors.Load(address)
	if !ok {
		return nil, &net.OpError{Op: "dial", Err: errBroken}
	}
	here, there := m.pipe()
	go serve.(func(net.Conn))(there)
	return here, nil
}

func (m *memory) pipe() (a, b *link) {
	m.ends.Add(2)
	a = &link{m: m, in: make(chan []byte, 256), closed: make(chan struct{})}
	a.peer = &link{m: m, in: make(chan []byte, 256), closed: make(chan struct{}), peer: a}
	return a, a.peer
}

// link is one end of a connection. Unlike net.Pipe it has a buffer: both ends of TLS write when they close.
type link struct {
	m                     *memory
	peer                  *link
	in                    chan []byte // nil ends the stream
	rest                  []byte
	closed                chan struct{}
	once                  sync.Once
	late                  <-chan time.Time
	writeErr, deadlineErr error
}

func (l *link) Read(p []byte) (int, error) {
	if len(l.rest) == 0 {
		select {
		case l.rest = <-l.in:
		case <-l.closed:
			return 0, net.ErrClosed
		case <-l.late:
			return 0, os.ErrDeadlineExceeded
		}
	}
	if l.rest == nil {
		return 0, io.EOF
	}
	n := copy(p, l.rest)
	l.rest = l.rest[n:]
	return n, nil
}

func (l *link) Write(p []byte) (int, error) {
	if l.writeErr != nil {
		return 0, l.writeErr
	}
	l.peer.in <- bytes.Clone(p)
	return len(p), nil
}

func (l *link) Close() error {
	l.once.Do(func() { close(l.closed); l.m.ends.Add(-1); l.peer.in <- nil })
	return nil
}

func (*link) LocalAddr() net.Addr                  { return advertised("") }
func (*link) RemoteAddr() net.Addr                 { return advertised("") }
func (l *link) SetDeadline(at time.Time) error     { return l.SetReadDeadline(at) }
func (l *link) SetReadDeadline(at time.Time) error { l.late = time.After(time.Until(at)); return nil }
func (l *link) SetWriteDeadline(time.Time) error   { return l.deadlineErr }

func same[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

// failsWith checks an error against other errors, which it must wrap, and texts, which it must contain.
func failsWith(t *testing.T, err error, wants ...any) {
	t.Helper()
	for _, want := range wants {
		if target, ok := want.(error); err == nil || ok && !errors.Is(err, target) || !ok && !strings.Contains(err.Error(), want.(string)) {
			t.Errorf("%v, want %v", err, want)
		}
	}
}

func TestNoConnectionIsLeftBehind(t *testing.T) {
	inMemory(t, func(t *testing.T, m *memory) {
		gone, ctx := &removed{ids: map[string]bool{}}, t.Context()
		a, b := m.port("a", Config{}), m.port("b", Config{Refused: gone.refuse})
		failsWith(t, testutil.ErrOf(Listen(Config{Listen: "a", Network: m})), errBroken)
		failsWith(t, testutil.ErrOf(a.dialAt(ctx, "z", "b", protoRPC)), "node b answered for node z")
		m.other(func(c net.Conn) { _, _ = io.Copy(io.Discard, c) })
		failsWith(t, testutil.ErrOf(a.dialAt(ctx, "x", "x", protoRPC)), errNoProtocol)
		a.book.learn("z", "there", true)
		failsWith(t, testutil.ErrOf(a.dial(ctx, "z", "here", protoRPC)), "at here", "at there")
		failsWith(t, testutil.ErrOf(a.raft.Dial("b", time.Second)), "without node id")
		m.open("after failures", 0)

		door, _ := m.doors.Load("b")
		m.doors.Store("also", door)
		a.book.learn("b", "also", true)
		conn, err := a.dial(ctx, "b", "b", protoRPC)
		same(t, "dial", err, nil)
		m.open("to a node with two addresses", 2)
		conn.Close()
		m.open("after Close", 0)
		same(t, "connections remembered", len(a.open)+len(b.open), 0)

		dial := func(proto string) { t.Helper(); same(t, proto, testutil.ErrOf(a.dialAt(ctx, "b", "b", proto)), nil) }
		dial(protoRaft)
		m.open("until Raft accepts", 2)
		b.raft.Close()
		m.open("after Raft has stopped", 1)
		gone.add("a")
		failsWith(t, testutil.ErrOf(b.dialAt(ctx, "a", "nowhere", protoRPC)), cluster.ErrRemoved)
		dial(protoRPC)
		m.open("while a removed node may read why", 3)
		time.Sleep(dismissTimeout)
		m.open("when it has had its time", 2)
		failsWith(t, a.peer("b").farewell(frame{code: 21}), cluster.ErrRemoved)
		dial(protoRPC)
		same(t, "join", testutil.ErrOf(a.DialTLS(ctx, "b", &tls.Config{RootCAs: a.Credentials().pool, ServerName: "b.c", NextProtos: []string{protoJoin}})), nil)
		synctest.Wait()
		start := time.Now()
		same(t, "close", errors.Join(b.Close(), a.Close()), nil)
		same(t, "time to close", time.Since(start), 0)
		m.open("but for that of who wanted to join", 1)
		failsWith(t, testutil.ErrOf(a.Recall(ctx, b.asServer("b"))), errNotSent, net.ErrClosed)
	})
}

func TestAnswersThatCannotBeUsed(t *testing.T) {
	inMemory(t, func(t *testing.T, m *memory) {
		a, b, ctx := m.port("a", Config{}), m.port("b", Config{}), t.Context()
		failsWith(t, testutil.ErrOf(a.Call(ctx, b.asServer("b"), "m", nil)), cluster.ErrNoLeader, "node b")
		b.Handle(handlers("b", "c"))
		failsWith(t, testutil.ErrOf(a.request(ctx, b.asServer("b"), methodLastIndex, nil)), "malformed request")
		failsWith(t, testutil.ErrOf(a.request(ctx, b.asServer("b"), methodProposeOn, []byte{0xff})), "break")
		x := m.other(func(c net.Conn) {
			_ = ServeRequests(ctx, c, Serving{Most: maxFrame, Room: 1, Serve: func(context.Context, byte, []byte) (byte, []byte) { return statusOK, []byte{0xff} }})
		}, protoRPC)
		failsWith(t, testutil.ErrOf(a.Forward(ctx, x, cluster.Gate{}, fsm.Command{})), fsm.ErrInvalid)
		failsWith(t, testutil.ErrOf(a.Forward(ctx, x, cluster.Gate{}, command())), cluster.ErrUnknown, "result")
		failsWith(t, testutil.ErrOf(a.LastIndex(ctx, x, "c")), "malformed answer")
		failsWith(t, testutil.ErrOf(a.greetAt(ctx, "x", "x", "a")), "cbor")
		failsWith(t, testutil.ErrOf(a.Recall(ctx, raft.Server{ID: "z", Address: "z"})), errBroken)

		pin, _ := Pin(m.ca.cert)
		join := func(address string, size int) error {
			return testutil.ErrOf(RequestJoin(seconds(t, 1), m, address, pin, make([]byte, size)))
		}
		same(t, "nobody there", join("z", 1).Error(), "transport: join by way of z: dial: broken")
		failsWith(t, join("b", maxJoin+1), "too long")
		failsWith(t, join("b", 0), io.EOF)
		m.other(func(c net.Conn) { _, _ = io.Copy(io.Discard, c) }, protoJoin)
		failsWith(t, join("x", 1), context.DeadlineExceeded)
		m.doors.Store("x", func(net.Conn) {})
		same(t, "no handshake", join("x", 1).Error(), "transport: join by way of x: context deadline exceeded")
		for range maxJoining + 1 {
			same(t, "one join after the other", join("b", 1), nil)
		}
	})
}

func TestGreetingDialsNoMoreThanItMust(t *testing.T) {
	inMemory(t, func(t *testing.T, m *memory) {
		a, b := m.port("a", Config{}), m.port("b", Config{})
		b.book.learn("z", "z", true)
		g, err := a.greetAt(t.Context(), "b", "b", "")
		same(t, "asking who is there", err, nil)
		same(t, "addresses learnt by that", len(g.Others)+len(a.book.others(""))+len(a.book.known("b")), 0)
		for range 2 {
			same(t, "greeting", a.Greet(t.Context(), nil, []string{"a", "b"}), nil)
		}
		same(t, "connections", m.dials.Load(), 3)
		same(t, "what a node is told of itself", len(b.book.known("b")), 0)
	})
}

func TestRequestsOnAConnectionThatFails(t *testing.T) {
	inMemory(t, func(t *testing.T, m *memory) {
		var a *Asker
		waiting := func() int {
			a.mu.Lock()
			defer a.mu.Unlock()
			return len(a.wait)
		}
		connect := func(spoil func(here, there *link)) {
			here, there := m.pipe()
			spoil(here, there)
			a = NewAsker(here, 100)
			go ServeRequests(t.Context(), there, Serving{Most: 100, Room: 2, atOnce: func(code byte) bool { return code == 0 },
				Serve: func(_ context.Context, code byte, p []byte) (byte, []byte) {
					time.Sleep(time.Duration(code) * time.Second)
					return 0, bytes.Repeat(p, 2)
				}})
		}
		ask := func(takes byte, size int) error {
			_, _, err := a.Ask(seconds(t, silence.Seconds()), takes, make([]byte, size))
			return err
		}
		for _, tt := range []struct {
			spoil func(here, there *link)
			size  int
			want  error
		}{
			{func(l, _ *link) { l.writeErr = errBroken }, 0, errBroken}, {func(l, _ *link) { l.deadlineErr = errBroken }, 0, errBroken},
			{func(_, l *link) { l.writeErr = errBroken }, 0, io.EOF}, {func(_, _ *link) {}, 50, io.EOF},
		} {
			connect(tt.spoil)
			err := ask(0, tt.size)
			failsWith(t, err, tt.want)
			same(t, "known not to have been sent", errors.Is(err, errNotSent), false)
			m.open("after the failure", 0)
			failsWith(t, ask(0, 0), errNotSent, tt.want)
			same(t, "waiting", waiting(), 0)
		}
		connect(func(_, _ *link) {})
		failsWith(t, ask(0, 100), errNotSent)
		for range 2 { // the connection was just made, or has just answered: it is not silent
			failsWith(t, ask(9, 0), context.DeadlineExceeded)
			same(t, "a request that needs no room", ask(0, 0), nil)
		}
		same(t, "waiting", waiting(), 0)
		time.Sleep(time.Minute)
		same(t, "after late answers", a.Failed(), nil)
		failsWith(t, ask(9, 0), context.DeadlineExceeded)
		failsWith(t, a.Failed(), "no answer for 1s")
		time.Sleep(time.Minute)
	})
}

func TestWhyAPeerIsNotTaken(t *testing.T) {
	inMemory(t, func(t *testing.T, m *memory) {
		s := m.port("a", Config{})
		of := func(ca authority, cluster string, issued time.Duration) []*x509.Certificate {
			ca.cluster, ca.now = cluster, ca.now.Add(issued)
			c, _ := ca.issue("b")
			return []*x509.Certificate{c.Leaf()}
		}
		for want, chain := range map[string][]*x509.Certificate{
			"has no certificate": nil, "does not name one node": s.Credentials().authorities, "not from the cluster's CA": of(*newAuthority(t, "c"), "c", 0),
			"belongs to cluster d": of(*m.ca, "d", 0), "it is not known whether": of(*m.ca, "c", certSlack+time.Second),
		} {
			failsWith(t, testutil.ErrOf(s.peerOf(s.Credentials(), tls.ConnectionState{PeerCertificates: chain})), want)
		}
		s.Extend(Extension{Protocol: "e", Configure: func(c *tls.Config) { c.ClientAuth = tls.RequestClientCert }})
		for protocol, want := range map[string]tls.ClientAuthType{"e": tls.RequestClientCert, protoJoin: tls.NoClientCert, protoRaft: tls.RequireAnyClientCert} {
			cfg, err := s.serverConfig(&tls.ClientHelloInfo{SupportedProtos: []string{protocol}})
			same(t, protocol, err, nil)
			same(t, protocol, cfg.ClientAuth, want)
			same(t, "the handshake checks the node", cfg.VerifyConnection != nil, protocol == protoRaft)
		}
		s.SetCredentials(nil)
		failsWith(t, testutil.ErrOf(s.serverConfig(new(tls.ClientHelloInfo))), errNoCredentials)
		failsWith(t, testutil.ErrOf(IssueListener(m.ca.cert, nil, nil, nil, m.ca.now)), "CA key")
		failsWith(t, testutil.ErrOf(ParseJoinToken(strings.TrimPrefix(JoinToken{}.Reveal(), tokenPrefix))), "no join token")
	})
}
