package node

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/service/operator"
)

// ClientSettings describes the node's first API listener that is not a private endpoint, or else its first API listener.
func (n backend) ClientSettings() (*operator.ClientSettings, error) {
	i := slices.IndexFunc(n.cfg.Listeners, func(l config.Listener) bool { return l.Serves == config.ServesAPI && l.EndpointID == "" })
	if i < 0 {
		i = slices.IndexFunc(n.cfg.Listeners, func(l config.Listener) bool { return l.Serves == config.ServesAPI })
	}
	l := &n.cfg.Listeners[i] // the configuration has one
	addr, open := n.addresses.Load(l.Name)
	if !open {
		return nil, fmt.Errorf("the listener %q is not open yet: the node is starting", l.Name)
	}
	_, port, err := net.SplitHostPort(addr.(net.Addr).String())
	if err != nil {
		return nil, err
	}
	s := &operator.ClientSettings{Region: n.cfg.Region}
	scheme, names := "http", clientNames(n.cfg, l)
	n.certificates.each(func(name string, c *certificate) {
		if name != l.Name {
			return
		}
		scheme = "https"
		var have *tls.Certificate
		if have, err = c.get(&tls.ClientHelloInfo{}); err != nil {
			return
		}
		if l.Issued {
			s.CA = encodePEM(n.members.Authorities())
			return
		}
		names = certifiedNames(have.Leaf, names)
		s.CA, s.Issuer = authorityOf(have)
	})
	s.Endpoint = scheme + "://" + net.JoinHostPort(names[0], port)
	return s, err
}

// clientNames returns the names and addresses at which clients may reach a listener, the best one first.
func clientNames(cfg *config.File, l *config.Listener) []string {
	names := slices.Clone(l.Names)
	host, _, _ := net.SplitHostPort(l.Address) // checked with the configuration
	ip := net.ParseIP(host)
	everywhere := host == "" || ip != nil && ip.IsUnspecified()
	if everywhere && cfg.Cluster != nil {
		if advertised, _, err := net.SplitHostPort(clusterAddress(cfg)); err == nil && advertised != "" {
			names = append(names, advertised)
		}
	}
	if !everywhere {
		names = append(names, host)
	}
	if name, err := os.Hostname(); err == nil && everywhere && config.HostName(name) {
		names = append(names, name)
	}
	names = append(names, "127.0.0.1", "::1", "localhost")
	seen := make(map[string]bool)
	return slices.DeleteFunc(names, func(name string) bool {
		again := seen[name]
		seen[name] = true
		return again
	})
}

// certifiedNames returns the names of a certificate that stand for one machine, or otherwise if there are none.
func certifiedNames(leaf *x509.Certificate, otherwise []string) (names []string) {
	for _, name := range leaf.DNSNames {
		if !strings.HasPrefix(name, "*") && name != "localhost" {
			names = append(names, name)
		}
	}
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return append(names, otherwise...)
}

// authorityOf returns what a client must trust besides its system's roots: the last certificate in the listener's file if it is an
// authority or self-signed. If there is none, it returns the name of the issuer.
func authorityOf(c *tls.Certificate) (ca, issuer string) {
	between := x509.NewCertPool()
	last := c.Leaf
	for _, der := range c.Certificate[1:] {
		if parsed, err := x509.ParseCertificate(der); err == nil {
			between.AddCert(parsed)
			last = parsed
		}
	}
	if _, err := c.Leaf.Verify(x509.VerifyOptions{Intermediates: between}); err == nil {
		return "", ""
	}
	if last.CheckSignatureFrom(last) == nil || last == c.Leaf && slices.Equal(last.RawIssuer, last.RawSubject) {
		return encodePEM([][]byte{last.Raw}), ""
	}
	return "", last.Issuer.String()
}

func encodePEM(certificates [][]byte) string {
	var b strings.Builder
	for _, der := range certificates {
		_ = pem.Encode(&b, &pem.Block{Type: "CERTIFICATE", Bytes: der}) // a Builder takes everything
	}
	return b.String()
}
