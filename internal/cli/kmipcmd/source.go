package kmipcmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/fips140"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/base/handshake"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/client/certfile"
)

const pfxPasswordUsage = "file with the password of a .pfx file" //nolint:gosec // a flag's description

// readPassword returns a file's text without its last line break, "" for no file.
func readPassword(file string) (string, error) {
	if file == "" {
		return "", nil
	}
	text, err := textfile.Read(file)
	defer clear(text)
	return string(bytes.TrimRight(text, "\r\n")), err
}

// identity returns the client's certificate, which is empty if a password stands in for it.
func (e *exporting) identity() (*tls.Certificate, error) {
	if e.certificate == "" {
		if e.user == "" {
			return nil, errors.New("give --certificate, --user or both")
		}
		return &tls.Certificate{}, nil
	}
	password, err := readPassword(e.pfxPasswordFile)
	if err != nil {
		return nil, err
	}
	pair, err := certfile.ReadPair(e.certificate, e.key, password)
	if err != nil {
		return nil, err
	}
	if pair.Key == nil {
		return nil, fmt.Errorf("%s has no readable key of its certificate: give --key", e.certificate)
	}
	e.warnings = append(e.warnings, pair.Warning)
	identity := &tls.Certificate{PrivateKey: pair.Key, Certificate: [][]byte{pair.Certificate.Raw}}
	for _, issuer := range pair.Others {
		identity.Certificate = append(identity.Certificate, issuer.Raw)
	}
	return identity, nil
}

func (e *exporting) tls(server string) (*tls.Config, error) {
	if e.legacy && fips140.Enabled() {
		return nil, errors.New("--tls-legacy is ruled out by FIPS mode. To turn the mode off: GODEBUG=fips140=off trent kmip export …")
	}
	identity, err := e.identity()
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(server) // it has a port
	cfg := &tls.Config{
		MinVersion: tls.VersionTLS12, ServerName: cmp.Or(e.serverName, host),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return identity, nil },
	}
	// PyKMIP's server with an RSA certificate needs CBC, which FIPS mode allows after ECDHE.
	cfg.CipherSuites = slices.DeleteFunc(handshake.LegacySuites(), func(suite uint16) bool {
		return !e.legacy && strings.HasPrefix(tls.CipherSuiteName(suite), "TLS_RSA_")
	})
	if e.caFile == "" {
		return cfg, nil
	}
	trusted, err := certfile.Read(e.caFile, "")
	if err != nil {
		return nil, err
	}
	if trusted.Certificates == nil {
		return nil, fmt.Errorf("%s has no certificate", e.caFile)
	}
	e.warnings = append(e.warnings, trusted.Warning)
	cfg.InsecureSkipVerify = true //nolint:gosec // VerifyConnection does it
	cfg.VerifyConnection = func(state tls.ConnectionState) error {
		if err := verifyServer(state.PeerCertificates, trusted.Certificates, cfg.ServerName); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		return nil
	}
	return cfg, nil
}

// verifyServer is Go's verification with two additions for old servers. A certificate that is
// itself trusted needs no name, date or signature. One without alternative names is known by the
// name in its subject.
func verifyServer(chain, trusted []*x509.Certificate, name string) error {
	leaf := chain[0]
	if fips140.Enabled() { // crypto/tls checks the key's size only when it verifies
		if err := clientcert.Check(&x509.Certificate{PublicKey: leaf.PublicKey}, nil, "", time.Time{}); err != nil {
			return fmt.Errorf("%w, which needs GODEBUG=fips140=off", err)
		}
	}
	if slices.ContainsFunc(trusted, leaf.Equal) {
		return nil
	}
	options := x509.VerifyOptions{DNSName: name, Roots: poolOf(trusted), Intermediates: poolOf(chain[1:])}
	if len(leaf.DNSNames) == 0 && len(leaf.IPAddresses) == 0 {
		if !strings.EqualFold(leaf.Subject.CommonName, name) {
			return fmt.Errorf("the certificate is for %.200q, not %q", leaf.Subject.CommonName, name)
		}
		options.DNSName = ""
	}
	_, err := leaf.Verify(options)
	return err
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

// dial connects, and adds to a failed handshake what may help.
func (e *exporting) dial(ctx context.Context, server string, cfg *tls.Config) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", server)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(raw, cfg)
	err = conn.HandshakeContext(ctx)
	if err == nil {
		return conn, nil
	}
	_ = raw.Close()
	cure := "check that the server has TLS 1.2, and knows the client's certificate"
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); untrusted {
		cure = "give its name with --server-name, and its CA or the server's own certificate with --ca-file"
	} else if !e.legacy {
		cure += ". An old server needs GODEBUG=fips140=off in the environment, and --tls-legacy"
	}
	return nil, fmt.Errorf("%s: %s; %s", server, terminal.InLine(err.Error()), cure)
}
