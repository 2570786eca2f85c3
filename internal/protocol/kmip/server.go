// Package kmip serves the secrets of keyrings by KMIP 1.0 to 1.4, and fetches those of another server.
//
// A client is an IAM user with a pinned certificate, and the user's tag [KeyringTag] names its keyring.
// The package guarantees:
//   - each item of a batch is a request of the pipeline: authenticated, authorized and recorded by itself;
//   - no outage and no refusal is answered with Item Not Found or with an empty list;
//   - a message is answered in its own version, and wiped afterwards.
package kmip

import (
	"bufio"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime/debug"
	"sync"
	"time"

	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/base/handshake"
	"github.com/trentkms/trent/internal/protocol/kmip/ttlv"
	"github.com/trentkms/trent/internal/request/authn"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
)

// Time limits of a connection. A known client may be idle for as long as it likes, since many do not
// connect again; when places run out, it gives way like any other.
const (
	handshakeTimeout = 10 * time.Second
	strangerTimeout  = 2 * time.Minute
	readTimeout      = 20 * time.Second
	writeTimeout     = 60 * time.Second
	lingerTimeout    = time.Second
	// watchAfter is how long a message takes before the server looks whether its client is still
	// there.
	watchAfter = 100 * time.Millisecond
)

// Config is what a Server is made of.
type Config struct {
	Service  *region.Service
	Pipeline *pipeline.Pipeline
	Authn    *authn.Authenticator
	// Charge counts a request against the account's quota of symmetric operations.
	Charge func(context.Context, *pipeline.Request) error
	Logger *slog.Logger
	// Certificate is the listener's, MinVersion its lowest version of TLS.
	Certificate func(*tls.ClientHelloInfo) (*tls.Certificate, error)
	MinVersion  uint16
	// Legacy adds the cipher suites of old clients.
	Legacy bool
	// Draining reports whether the node is about to go. Each answer then ends its connection.
	Draining func() bool
	// Refusing, unless it is nil, reports whether the node refuses new connections since it cannot
	// serve. A General Failure then ends its connection, so that the client looks for another node.
	Refusing func() bool
}

// Server serves one listener.
type Server struct {
	cfg    Config
	tls    *handshake.Server
	logged throttle.Sampler
	life   context.Context // ends with Close
	end    context.CancelFunc
	served sync.WaitGroup

	mu       sync.Mutex
	listener net.Listener
	busy     map[net.Conn]bool // all open connections
	closing  bool
}

// NewServer makes a server.
func NewServer(cfg Config) *Server {
	s := &Server{cfg: cfg, busy: map[net.Conn]bool{}}
	s.life, s.end = context.WithCancel(context.Background())
	s.tls = handshake.NewServer(cfg.tls())
	return s
}

// Serve accepts connections until Shutdown or Close, and then returns nil.
func (s *Server) Serve(ln net.Listener) error {
	s.mu.Lock()
	s.listener = ln
	if s.closing {
		_ = ln.Close()
	}
	s.mu.Unlock()
	for {
		raw, err := ln.Accept()
		s.mu.Lock()
		closing := s.closing
		if err == nil && !closing {
			s.busy[raw] = false
			s.served.Go(func() { s.serve(raw) })
		}
		s.mu.Unlock()
		switch {
		case closing && err == nil:
			_ = raw.Close()
		case closing:
			return nil
		case errors.Is(err, net.ErrClosed):
			return err
		case err != nil: // such as a lack of file descriptors, which passes
			s.warn("accept", "KMIP: cannot accept a connection", "error", err)
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// stop closes the listener and the idle connections, or all.
func (s *Server) stop(all bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closing = true; s.listener != nil {
		_ = s.listener.Close()
	}
	s.closeConnections(all)
}

// closeConnections needs mu.
func (s *Server) closeConnections(all bool) {
	for c, busy := range s.busy {
		if all || !busy {
			_ = c.Close()
		}
	}
}

// SetKeepAlivesEnabled closes the idle connections if it is given false, as in net/http. Config.Draining
// ends the others.
func (s *Server) SetKeepAlivesEnabled(on bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !on {
		s.closeConnections(false)
	}
}

// Shutdown takes no new messages, and waits for the answers to those under way until ctx ends.
func (s *Server) Shutdown(ctx context.Context) error {
	s.stop(false)
	defer context.AfterFunc(ctx, func() { _ = s.Close() })()
	s.served.Wait()
	s.end()
	return ctx.Err()
}

// Close ends all connections at once.
func (s *Server) Close() error {
	s.end()
	s.stop(true)
	return nil
}

// mark says whether a message is under way on a connection, and reports whether the server goes on.
func (s *Server) mark(raw net.Conn, busy bool) bool {
	if busy {
		places.Of(raw).Busy()
	} else {
		places.Of(raw).Idle()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busy[raw] = busy
	return !s.closing
}

// warn logs what anybody can cause, once a second for each kind.
func (s *Server) warn(kind, text string, attrs ...any) {
	if told, left := s.logged.Tell(time.Now(), throttle.Key{Quota: kind}); told {
		s.cfg.Logger.Warn(text, append(attrs, "notShown", left)...)
	}
}

// conn is a connection after its handshake.
type conn struct {
	*Server
	wire   *tls.Conn
	client pipeline.Client
	digest [sha256.Size]byte // of the client's certificate
	known  bool              // the last request had a caller
	broken bool              // an answer could not be sent
	probed int               // how many bytes of the next response are sent already
}

// renewing reads within the limit of package handshake.
type renewing struct{ wire *tls.Conn }

// Read implements io.Reader.
func (r renewing) Read(p []byte) (int, error) {
	handshake.Renew(r.wire)
	return r.wire.Read(p)
}

func (s *Server) serve(raw net.Conn) {
	c := &conn{Server: s, wire: s.tls.Conn(raw)}
	defer func() {
		if p := recover(); p != nil { // as in net/http, it ends only the connection
			s.cfg.Logger.Error("KMIP: panic", "panic", p, "stack", string(debug.Stack()))
		}
		_ = c.wire.Close()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.busy, raw)
	}()
	if !c.handshake() {
		return
	}
	for in := bufio.NewReaderSize(renewing{c.wire}, 16); ; { // only to wait for a message without a deadline
		idle := time.Time{}
		if !c.known {
			idle = time.Now().Add(strangerTimeout)
		}
		_ = c.wire.SetReadDeadline(idle) // a failure shows in the read
		if _, err := in.Peek(1); err != nil || !c.exchange(raw, in) {
			return
		}
	}
}

// exchange reads and answers one message, and reports whether another may follow.
func (c *conn) exchange(raw net.Conn, in *bufio.Reader) bool {
	var request ttlv.Writer
	defer request.Wipe()
	_ = c.wire.SetReadDeadline(time.Now().Add(readTimeout))
	err := request.Read(in, tagRequestMessage, maxRequest)
	if err != nil && !errors.Is(err, ttlv.ErrFraming) || !c.mark(raw, true) {
		return false
	}
	m := &message{conn: c, minor: newestMinor, room: maxBatchResponse}
	defer m.answered.Wipe()
	if err == nil {
		err = m.open(request.B)
	}
	m.wanted, m.unwatch = c.watch(in)
	m.serve(err)
	m.unwatch()
	if !c.mark(raw, false) || c.broken || c.cfg.Draining() {
		return false
	}
	outage := m.reason == generalFailure && c.cfg.Refusing != nil && c.cfg.Refusing()
	if err != nil || outage || m.reason == authenticationNotSuccessful {
		// Closing over unread bytes resets the connection, and the client could lose the answer.
		_ = c.wire.CloseWrite()
		_ = c.wire.SetReadDeadline(time.Now().Add(lingerTimeout))
		_, _ = io.CopyN(io.Discard, in, maxResponse)
		return false
	}
	return true
}

// watch returns a context that ends when the client has gone. stop must be called before the
// connection is used again, and may be called twice.
func (c *conn) watch(in *bufio.Reader) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(c.life)
	_ = c.wire.SetReadDeadline(time.Time{}) // a failure shows in the read
	watched := make(chan struct{})
	timer := time.AfterFunc(watchAfter, func() {
		defer close(watched)
		_, err := in.Peek(1)
		if errors.Is(err, io.EOF) {
			err = c.probe(ctx)
		}
		if err != nil {
			cancel()
		}
	})
	return ctx, sync.OnceFunc(func() {
		cancel()
		if !timer.Stop() {
			_ = c.wire.SetReadDeadline(time.Unix(1, 0)) // ends the read, and leaves the connection whole
			<-watched
		}
	})
}

// responseStart is how every response begins: its tag and its type.
const responseStart = "\x42\x00\x7B\x01"

// probe fails if a client that sends no more does not wait for its answer either. Only writes show
// that: the first one has the connection reset, and a later one fails. The answer of such a client
// is split into records, but no other client's is.
func (c *conn) probe(ctx context.Context) error {
	_ = c.wire.SetWriteDeadline(time.Now().Add(writeTimeout)) // a failure shows in the write
	for wait := watchAfter; c.probed < len(responseStart) && ctx.Err() == nil; wait *= 2 {
		if _, err := c.wire.Write([]byte{responseStart[c.probed]}); err != nil {
			return err
		}
		c.probed++
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
	}
	return nil
}

// refused tells the operator of a certificate that is nobody's, since no audit log has it.
func (c *conn) refused() {
	cert := c.client.TLS.PeerCertificates[0]
	c.warn("certificate", "KMIP: no user has this certificate, or it awaits approval; see 'trent kmip enrol'",
		"client", c.client.Addr, "subject", fmt.Sprintf("%.200s", cert.Subject), "sha256", clientcert.Fingerprint(cert.Raw))
}
