// Package handshake is the server side of TLS for every listener. It bounds what a client can make
// a node read and keep before anybody knows the client: crypto/tls alone takes certificates of 256
// KiB, and keeps them parsed, at 25 times that size, for as long as the connection lasts.
package handshake

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"reflect"
)

const (
	// MaxBytes is how much a client may send up to the end of its certificates. The largest
	// certificate that IAM stores has 12 KiB.
	MaxBytes = 32 << 10
	// MaxValues is how many names, extensions and the like these certificates may have together.
	MaxValues = 1024
)

var (
	errBytes  = fmt.Errorf("the client's part of the TLS handshake has more than %d bytes", MaxBytes)
	errValues = fmt.Errorf("the client's certificates have more than %d names and extensions", MaxValues)
)

// Server makes connections with one configuration.
type Server struct{ config *tls.Config }

// NewServer returns a server for a configuration, which must not change afterwards.
func NewServer(base *tls.Config) *Server {
	shared := base.Clone() // it has the keys of session tickets
	shared.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		chosen := base
		if base.GetConfigForClient != nil {
			own, err := base.GetConfigForClient(hello)
			if err != nil {
				return nil, err
			}
			if own != nil {
				chosen = own
			}
		}
		return hello.Conn.(*limited).lifting(chosen), nil
	}
	return &Server{shared}
}

// Conn is tls.Server within the limits.
func (s *Server) Conn(raw net.Conn) *tls.Conn {
	return tls.Server(&limited{Conn: raw, left: MaxBytes}, s.config)
}

// Listener is tls.NewListener within the limits.
func (s *Server) Listener(ln net.Listener) net.Listener { return listener{ln, s} }

type listener struct {
	net.Listener
	server *Server
}

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.server.Conn(raw), nil
}

// limited is the connection beneath TLS, whose lock orders all uses of the fields.
type limited struct {
	net.Conn
	left   int
	lifted bool
}

// NetConn returns the connection beneath, as that of tls.Conn does.
func (c *limited) NetConn() net.Conn { return c.Conn }

// Read implements net.Conn.
func (c *limited) Read(p []byte) (int, error) {
	if c.lifted {
		return c.Conn.Read(p)
	}
	if c.left == 0 {
		return 0, errBytes
	}
	n, err := c.Conn.Read(p[:min(len(p), c.left)])
	c.left -= n
	return n, err
}

// lifting returns a configuration that lifts the limit once the client's certificates, if any, are
// accepted.
func (c *limited) lifting(config *tls.Config) *tls.Config {
	own := config.Clone()
	own.VerifyConnection = func(state tls.ConnectionState) error {
		if valuesOf(state.PeerCertificates) > MaxValues {
			return errValues
		}
		if config.VerifyConnection != nil {
			if err := config.VerifyConnection(state); err != nil {
				return err
			}
		}
		c.lifted = true
		return nil
	}
	return own
}

// valuesOf counts the items of all lists, also of those that later versions of Go parse.
func valuesOf(chain []*x509.Certificate) (n int) {
	for _, cert := range chain {
		n += len(cert.Subject.Names) + len(cert.Issuer.Names)
		for _, field := range reflect.ValueOf(cert).Elem().Fields() {
			if field.Kind() == reflect.Slice && field.Type().Elem().Kind() != reflect.Uint8 {
				n += field.Len()
			}
		}
	}
	return n
}
