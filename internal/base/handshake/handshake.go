// Package handshake is the server side of TLS for every listener. It bounds what a client can make
// a node read and keep before anybody knows the client: crypto/tls alone takes certificates of 256
// KiB, and keeps them parsed, at 25 times that size, for as long as the connection lasts. It also
// collects a message of that size after the handshake, before it sees that none is due.
package handshake

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"reflect"
)

const (
	// MaxBytes is how much a client may send in the handshake, and afterwards for one read. The
	// largest certificate that IAM stores has 12 KiB, and a record of TLS at most 18 KiB.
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
		return counting(chosen), nil
	}
	return &Server{shared}
}

// Conn is tls.Server within the limits. After the handshake, call Renew before each read, or Lift.
func (s *Server) Conn(raw net.Conn) *tls.Conn {
	return tls.Server(&limited{Conn: raw, left: MaxBytes}, s.config)
}

// Renew lets the next read of a Server's connection take MaxBytes. No read may be under way.
func Renew(c *tls.Conn) { c.NetConn().(*limited).left = MaxBytes }

// Lift ends the limit on the bytes of a Server's connection. It is for listeners with few places.
// No read may be under way.
func Lift(c *tls.Conn) { c.NetConn().(*limited).lifted = true }

// Listener is tls.NewListener with the connections of Conn.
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

// limited is the connection beneath TLS. Only its reader uses the fields.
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

// counting returns a configuration that also refuses certificates of more than MaxValues.
func counting(config *tls.Config) *tls.Config {
	own := config.Clone()
	own.VerifyConnection = func(state tls.ConnectionState) error {
		if valuesOf(state.PeerCertificates) > MaxValues {
			return errValues
		}
		if config.VerifyConnection != nil {
			return config.VerifyConnection(state)
		}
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
