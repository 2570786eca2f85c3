package kmip

import (
	"context"
	"crypto/fips140"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/trentkms/trent/internal/base/handshake"
	"github.com/trentkms/trent/internal/request/pipeline"
)

// helloKey is where the context of a handshake has room for what the client offered.
type helloKey struct{}

func (cfg *Config) tls() *tls.Config {
	config := &tls.Config{
		MinVersion: max(cfg.MinVersion, tls.VersionTLS12), GetCertificate: cfg.Certificate, //nolint:gosec // at least 1.2
		// The handshake shows that the client has the certificate's key. Whose it is, each request
		// finds out.
		ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		// libkmip reads an answer with one call, which ends with the record.
		DynamicRecordSizingDisabled: true,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			*hello.Context().Value(helloKey{}).(**tls.ClientHelloInfo) = hello
			return nil, nil
		},
	}
	if cfg.Legacy {
		config.CipherSuites = handshake.LegacySuites()
	}
	return config
}

func (c *conn) handshake() bool {
	var hello *tls.ClientHelloInfo
	ctx, cancel := context.WithTimeout(context.WithValue(c.life, helloKey{}, &hello), handshakeTimeout)
	defer cancel()
	if err := c.wire.HandshakeContext(ctx); err != nil {
		probe := hello == nil && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, net.ErrClosed))
		if !probe {
			cause, cure := c.cfg.diagnose(err)
			c.warn(cause, "KMIP: a TLS handshake failed", "client", c.wire.RemoteAddr().String(), "cause", cause, "cure", cure,
				"error", fmt.Sprintf("%.300s", err), "offered", offered(hello))
		}
		return false
	}
	state := c.wire.ConnectionState()
	c.digest = sha256.Sum256(state.PeerCertificates[0].Raw)
	c.client = pipeline.Client{Addr: c.wire.RemoteAddr().String(), Host: state.ServerName, TLS: &state}
	return true
}

// diagnose explains a failed handshake. The cause is one of a few fixed texts, so it can be what
// the log is sampled by. crypto/tls has no types for these errors.
func (cfg *Config) diagnose(err error) (cause, cure string) {
	says := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(err.Error(), part) })
	}
	older := "update the client, or set tls_legacy = true for this listener"
	if cfg.Legacy {
		older = "update the client: it has nothing that is served even with tls_legacy. Suites with RSA need an RSA certificate"
	} else if fips140.Enabled() {
		older += " and run the node with GODEBUG=fips140=off"
	}
	switch {
	case says("proxyproto:"):
		return "the PROXY protocol failed", "connect through a load balancer in trusted_proxies that sends version 2"
	case says("does not look like a TLS handshake", "SSLv2"):
		return "the client does not speak TLS", "turn on TLS 1.2 in the client; a load balancer's PROXY header needs proxy_protocol"
	case says("Extended Master Secret"):
		return "the client lacks Extended Master Secret", older
	case says("no cipher suite supported", "no key exchanges supported"):
		return "client and listener have no cipher suite in common", older
	case says("unsupported versions") && cfg.MinVersion == tls.VersionTLS13:
		return "the client's TLS is too old", "set tls_min_version = \"1.2\" for this listener, or update the client"
	case says("unsupported versions"):
		return "the client's TLS is too old", "turn on TLS 1.2 in the client; no earlier version is served"
	case says("didn't provide a certificate"):
		return "the client has sent no certificate", "install the certificate and the key from 'trent kmip enrol' in the client"
	case says("client certificate", "client's certificates", "client's part", "client sent certificate"):
		return "the client's certificate cannot be used", "give the client a new one: 'trent kmip renew'"
	case says("signature algorithm"):
		return "client and listener have no signature algorithm in common", "update the client: it must sign with SHA-256 or better"
	case says("remote error", "bad record MAC"): // the second is how OpenSSL's alerts look in TLS 1.3
		return "the client broke off: it probably does not trust the listener's certificate",
			"give the client the listener's CA, and an address that the certificate names"
	case errors.Is(err, context.DeadlineExceeded):
		return "the client stopped sending", "check the network, and that the client uses TLS"
	}
	return "unknown", "see the client's log; some clients just hang up on a certificate that they do not accept"
}

// offered names the versions and the first cipher suites of a client.
func offered(hello *tls.ClientHelloInfo) (names []string) {
	if hello == nil {
		return nil
	}
	for _, v := range hello.SupportedVersions[:min(len(hello.SupportedVersions), 8)] {
		names = append(names, tls.VersionName(v))
	}
	for _, suite := range hello.CipherSuites[:min(len(hello.CipherSuites), 64)] {
		names = append(names, tls.CipherSuiteName(suite))
	}
	return names
}
