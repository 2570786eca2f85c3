package mesh

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/cluster/transport"
)

const (
	// maxExchanges bounds the exchanges of one protocol that are worked on at a time: anybody can begin one.
	maxExchanges = 4
	// exchangeTimeout bounds one exchange.
	exchangeTimeout = 30 * time.Second
)

// anyCertificate asks for a certificate without a look at it: the exchange is for regions that are not known yet.
func anyCertificate(cfg *tls.Config) { cfg.ClientAuth = tls.RequireAnyClientCert }

// strangers serves a protocol that anybody can begin: one request and its answer, a status byte and a payload or an error's text. What bounds
// the connections are the port's places.
func (f *Mesh) strangers(serve func(ctx context.Context, st tls.ConnectionState, request []byte) ([]byte, error)) func(context.Context, *tls.Conn) {
	under := make(exchanges, maxExchanges)
	return func(ctx context.Context, c *tls.Conn) { f.serveStranger(ctx, c, under, serve) }
}

// exchanges has one for each exchange of a protocol that is worked on.
type exchanges chan struct{}

func (f *Mesh) serveStranger(
	ctx context.Context, c *tls.Conn, under exchanges, serve func(ctx context.Context, st tls.ConnectionState, request []byte) ([]byte, error),
) {
	defer func() { _ = c.Close() }()
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	stopLife := context.AfterFunc(f.life, func() { _ = c.Close() })
	defer stopLife()
	answer, err := under.answer(ctx, c, func(request []byte) ([]byte, error) { return serve(ctx, c.ConnectionState(), request) })
	if err != nil {
		f.log.Debug("federation: exchange", "remote", c.RemoteAddr().String(), "error", err)
		return
	}
	if c.SetWriteDeadline(time.Now().Add(writeTimeout)) == nil {
		_ = transport.WriteBlock(c, answer, maxExchange)
	}
}

// answer reads a request and has it served when it is its turn.
func (under exchanges) answer(ctx context.Context, c net.Conn, serve func(request []byte) ([]byte, error)) ([]byte, error) {
	if err := c.SetReadDeadline(time.Now().Add(dialTimeout)); err != nil {
		return nil, err
	}
	request, err := transport.ReadBlock(c, 1, maxExchange)
	if err != nil {
		return nil, err
	}
	defer clear(request) // it can have a token
	select {
	case under <- struct{}{}:
		defer func() { <-under }()
	case <-places.Of(c).Ended():
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	places.Of(c).Busy()
	out, err := serve(request)
	if err != nil {
		text := err.Error()
		return append([]byte{statusFault}, text[:min(len(text), maxFault)]...), nil
	}
	return append([]byte{statusOK}, out...), nil
}

// exchange serves one request of a region that brings a token.
func (f *Mesh) exchange(ctx context.Context, st tls.ConnectionState, request []byte) ([]byte, error) {
	if f.cfg.Exchange == nil {
		return nil, errors.New("this region does not federate")
	}
	return f.cfg.Exchange(ctx, rawChain(&st), request)
}

// rawChain are the certificates that the other end has shown, DER.
func rawChain(st *tls.ConnectionState) [][]byte {
	der := make([][]byte, len(st.PeerCertificates))
	for i, c := range st.PeerCertificates {
		der[i] = c.Raw
	}
	return der
}

// Exchange brings a request to a node of the region whose authority has the pin (SHA-256 of its public key), at one of the
// addresses, and returns the answer. A refusal is a *RemoteError.
func (f *Mesh) Exchange(ctx context.Context, region string, addresses []string, pin [32]byte, request []byte) ([]byte, error) {
	var errs []error
	for _, address := range addresses {
		answer, err := f.exchangeWith(ctx, region, address, pin, request)
		var said *RemoteError
		if err == nil || errors.As(err, &said) {
			return answer, err
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

func (f *Mesh) exchangeWith(ctx context.Context, region, address string, pin [32]byte, request []byte) ([]byte, error) {
	return f.askStranger(ctx, region, address, protoFederate,
		func(st tls.ConnectionState) error { return verifyPin(st.PeerCertificates, pin) },
		func(tls.ConnectionState) ([]byte, error) { return request, nil })
}

// askStranger connects to a node whose authority is not pinned and exchanges one request, made for that connection, for an answer.
func (f *Mesh) askStranger(
	ctx context.Context, region, address, proto string, verify func(tls.ConnectionState) error, request func(tls.ConnectionState) ([]byte, error),
) ([]byte, error) {
	creds := f.cfg.Wire.Credentials()
	if creds == nil {
		return nil, errors.New("federation: this node has no certificate yet")
	}
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	cfg := &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{creds.Certificate()}, NextProtos: []string{proto},
		SessionTicketsDisabled: true,
		// Roots and name are unknown; verify takes their place.
		InsecureSkipVerify: true,
		VerifyConnection:   verify,
	}
	conn, err := f.cfg.Wire.DialTLS(ctx, address, cfg)
	if err != nil {
		return nil, fmt.Errorf("federation: %s: %w", address, err)
	}
	defer func() { _ = conn.Close() }()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	st := conn.ConnectionState()
	if st.NegotiatedProtocol != proto {
		return nil, fmt.Errorf("federation: %s does not speak %s", address, proto)
	}
	message, err := request(st)
	if err != nil {
		return nil, err
	}
	if err := transport.WriteBlock(conn, message, maxExchange); err != nil {
		return nil, fmt.Errorf("federation: %s: %w", address, err)
	}
	answer, err := transport.ReadBlock(conn, 1, maxExchange)
	if err != nil {
		return nil, fmt.Errorf("federation: %s: %w", address, errors.Join(err, ctx.Err()))
	}
	if answer[0] != statusOK {
		return nil, &RemoteError{Region: region, Text: faultText(answer[1:])}
	}
	return answer[1:], nil
}

// verifyPin accepts a chain of a node's certificate and the authority with the pin.
func verifyPin(chain []*x509.Certificate, pin [32]byte) error {
	if len(chain) != 2 {
		return errors.New("federation: the other end is not a node of a region")
	}
	sum := sha256.Sum256(chain[1].RawSubjectPublicKeyInfo)
	if subtle.ConstantTimeCompare(sum[:], pin[:]) != 1 {
		return errors.New("federation: the other end does not belong to the region that issued the token")
	}
	return VerifyLeaf(chain[0], chain[1])
}

// VerifyLeaf checks that a node's certificate is valid and of an authority.
func VerifyLeaf(leaf, authority *x509.Certificate) error {
	roots := x509.NewCertPool()
	roots.AddCert(authority)
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
		return fmt.Errorf("federation: %w", err)
	}
	return nil
}

var _ net.Conn = (*conn)(nil)
