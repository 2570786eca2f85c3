package node

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/trentkms/trent/internal/base/handshake"
)

// maxHeaderLines bounds the lines of a request's header. net/http bounds only the bytes, and keeps
// twenty times as many for a header of short lines that never ends.
const maxHeaderLines = 500

var errHeaderLines = errors.New("the request's header has too many lines")

// linesListener accepts connections that count the lines of headers, above TLS if there is any.
type linesListener struct {
	net.Listener
	log *log.Logger
}

// Accept implements net.Listener.
func (l linesListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	lines := linesConn{Conn: c, patient: patientOf(c)}
	if secure, ok := c.(*tls.Conn); ok {
		return &secureLinesConn{lines, secure, l.log}, nil
	}
	return &lines, nil
}

// linesConn is read by net/http, which changes the state only while no read is under way.
type linesConn struct {
	net.Conn
	patient *patientConn
	lines   int
	inBody  bool
	refused bool
}

// NetConn returns the connection beneath, as that of tls.Conn does.
func (c *linesConn) NetConn() net.Conn { return c.Conn }

// enter follows the states of net/http: a request is active from the end of its header.
func (c *linesConn) enter(s http.ConnState) {
	if s == http.StateActive || s == http.StateIdle {
		c.lines, c.inBody = 0, s == http.StateActive
	}
}

// Read implements net.Conn. The lines of one read may belong to the body, so only the next one
// fails.
func (c *linesConn) Read(p []byte) (int, error) {
	if c.inBody && !c.patient.awaitResume() {
		return 0, os.ErrDeadlineExceeded
	}
	if c.inBody {
		return c.Conn.Read(p)
	}
	if c.lines > maxHeaderLines {
		return 0, c.refuse()
	}
	n, err := c.Conn.Read(p)
	c.lines += bytes.Count(p[:n], []byte{'\n'})
	return n, err
}

// refuse answers as net/http does for too many bytes. After an error of the network, net/http adds
// no answer of its own.
func (c *linesConn) refuse() error {
	if !c.refused {
		c.refused = true
		_ = c.SetWriteDeadline(time.Now().Add(headerTimeout)) // a failure shows in the write
		_, _ = io.WriteString(c.Conn, "HTTP/1.1 431 Request Header Fields Too Large\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
	}
	return &net.OpError{Op: "read", Net: "tcp", Err: errHeaderLines}
}

// secureLinesConn does what net/http does only for a *tls.Conn.
type secureLinesConn struct {
	linesConn
	tls *tls.Conn
	log *log.Logger
}

// Read implements net.Conn.
func (c *secureLinesConn) Read(p []byte) (int, error) {
	handshake.Renew(c.tls)
	return c.linesConn.Read(p)
}

// CloseWrite lets net/http end a connection without losing the last response.
func (c *secureLinesConn) CloseWrite() error { return c.tls.CloseWrite() }

// ConnectionState does the handshake: net/http calls it once, before the first read. After a
// failure that read fails.
func (c *secureLinesConn) ConnectionState() tls.ConnectionState {
	_ = c.SetDeadline(time.Now().Add(headerTimeout)) // a failure shows in the handshake
	err := c.tls.Handshake()
	if plain, ok := errors.AsType[tls.RecordHeaderError](err); ok && plain.Conn != nil && isLetter(plain.RecordHeader[0]) {
		_, _ = io.WriteString(plain.Conn, "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n")
	}
	if err != nil {
		c.log.Printf("http: TLS handshake error from %s: %v", c.RemoteAddr(), err)
	}
	_ = c.SetDeadline(time.Time{})
	return c.tls.ConnectionState()
}

// isLetter tells the method of an HTTP request from the type of a TLS record.
func isLetter(b byte) bool { return b >= 'A' && b <= 'Z' }
