package node

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/api/proxyproto"
	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/base/handshake"
)

// Time limits of connections. A client that sends its headers or its body slowly, or keeps an idle connection, gives the
// place to another.
const (
	headerTimeout = 10 * time.Second
	readTimeout   = 20 * time.Second
	writeTimeout  = 60 * time.Second
	idleTimeout   = 120 * time.Second
	maxHeader     = 64 << 10
	drainTimeout  = 15 * time.Second
	// maxConnections is how many places for connections a listener has (package places), maxAdminConnections those of the admin socket.
	maxConnections      = 8192
	maxAdminConnections = 256
)

// server is that of HTTP or of KMIP.
type server interface {
	Serve(net.Listener) error
	Shutdown(context.Context) error
	Close() error
	SetKeepAlivesEnabled(bool)
}

// httpServer serves with TLS if it has a configuration for that.
type httpServer struct{ *http.Server }

func (s httpServer) Serve(ln net.Listener) error {
	if s.TLSConfig != nil {
		ln = handshake.NewServer(s.TLSConfig).Listener(ln)
	}
	return s.Server.Serve(linesListener{ln, s.ErrorLog})
}

// Listener is an open address with what serves it.
type Listener struct {
	net.Listener
	server server
	certs  *certificate // nil without TLS
	gate   *gate        // nil unless it serves KMIP
	ops    bool         // it serves health and metrics, not the API
	// ended has why it ended, once it does; nil before it is started.
	ended chan error
}

// Start has the listener serve, unless it does already.
func (l *Listener) Start() {
	if l.ended == nil {
		l.ended = make(chan error, 1)
		go func() { l.ended <- l.Serve() }()
	}
}

// OpenAddress opens a listener's address, so that mistakes show before anything is served.
func (n *Node) OpenAddress(l config.Listener, h http.Handler) (*Listener, error) {
	network := n.outside.Network
	if network == nil {
		network = transport.TCP{}
	}
	ln, err := network.Listen(l.Address)
	if err != nil {
		return nil, fmt.Errorf("listener %q: %w", l.Name, err)
	}
	if l.Serves == config.ServesKMIP {
		ln = newGate(ln, l.Address, network.Listen, n.log.With("listener", l.Name))
	}
	var certs *certificate
	if showsKMIPCertificate(&l) {
		certs = n.kmipCertificate(&l)
	} else if l.Issued {
		names := clientNames(n.cfg, &l)
		certs = &certificate{issue: func(ctx context.Context) (*tls.Certificate, error) { return n.members.ListenerCertificate(ctx, names) }}
	}
	shared := places.Listen(patientListener{ln}, n.limits.connections(), n.displaced(l.Name))
	opened, err := newListenerWith(shared, l, certs, h, n.log)
	if err != nil {
		return nil, err
	}
	opened.gate, _ = ln.(*gate)
	if !opened.ops {
		opened.Listener = &spacedListener{opened.Listener, n.limits.ConnectionWait, n.serving.Done()}
	}
	n.addresses.Store(l.Name, &openAddress{l, ln.Addr()})
	n.listening.Store(l.Name, shared)
	if opened.certs != nil {
		n.certificates.add(l.Name, opened.certs)
	}
	return opened, nil
}

func newListener(ln net.Listener, l config.Listener, h http.Handler, log *slog.Logger) (*Listener, error) {
	return newListenerWith(ln, l, nil, h, log)
}

// newListenerWith is newListener with a certificate that comes from no file, unless certs is nil.
func newListenerWith(ln net.Listener, l config.Listener, certs *certificate, h http.Handler, log *slog.Logger) (*Listener, error) {
	srv := &http.Server{
		Handler: h, ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, WriteTimeout: writeTimeout,
		IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
	followRequests(srv)
	// HTTP/1.1 alone, as AWS's endpoints: a small answer leaves in one piece. HTTP/2 sends its header and its body apart, and SDKs do not
	// repeat a call whose answer breaks off in between, when a node or a balancer's session to it ends.
	srv.Protocols = new(http.Protocols)
	srv.Protocols.SetHTTP1(true)
	if l.CertFile != "" {
		certs = &certificate{cert: l.CertFile, key: l.KeyFile}
	}
	if certs != nil {
		if _, err := certs.get(nil); err != nil {
			_ = ln.Close()
			return nil, fmt.Errorf("listener %q: %w", l.Name, err)
		}
		srv.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS13, GetCertificate: certs.get, NextProtos: []string{"http/1.1"}}
		if l.MinVersion == "1.2" {
			srv.TLSConfig.MinVersion = tls.VersionTLS12
		}
		if err := clientCertificates(srv.TLSConfig, &l); err != nil {
			_ = ln.Close()
			return nil, fmt.Errorf("listener %q: %w", l.Name, err)
		}
	}
	if len(l.Proxies) > 0 {
		ln = &proxyproto.Listener{
			Listener: ln, Trusted: l.Proxies, Required: l.ProxyProtocol == config.ProxyRequired,
			Named: func(c net.Conn, client net.Addr) { places.Of(c).ComesFrom(client) },
		}
	}
	return &Listener{Listener: ln, server: httpServer{srv}, certs: certs, ops: l.Serves == config.ServesOps}, nil
}

// displacedMetric counts the connections that had to end since a listener had no place for them.
func displacedMetric(r prometheus.Registerer) *prometheus.CounterVec {
	m := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "trent_connections_displaced_total",
		Help: "Connections closed because their listener had no free slot, starting with idle ones from the address that has most.",
	}, []string{"listener"})
	r.MustRegister(m)
	return m
}

// displaced counts for one listener.
func (n *Node) displaced(listener string) func() {
	return n.displacements.WithLabelValues(listener).Inc
}

// Serve serves until shutdown.
func (l *Listener) Serve() error {
	err := l.server.Serve(l.Listener)
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// shutdown takes no new requests and waits for those under way.
func (l *Listener) shutdown(ctx context.Context) error { return l.server.Shutdown(ctx) }

// Run serves the node until the context ends or the node fails, then drains.
func (n *Node) Run(ctx context.Context, listeners ...*Listener) error {
	n.listeners.Store(&listeners)
	ended := make(chan error, len(listeners))
	for _, l := range listeners {
		l.Start()
		go func() { ended <- <-l.ended }()
	}
	var err error
	select {
	case <-ctx.Done():
	case err = <-n.failed:
		// Storage has failed: nothing may be answered any more.
		return err
	case err = <-ended:
	}
	if failed := n.drain(listeners); failed != nil {
		return failed
	}
	limit, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	n.Close(limit)
	return err
}
