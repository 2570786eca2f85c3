package node

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/protocol/enrolment"
	"github.com/trentkms/trent/internal/service/operator"
)

// ClientSettings describes the node's first API listener that is not a private endpoint, or else its first API listener.
func (n backend) ClientSettings() (*operator.ClientSettings, error) {
	i := slices.IndexFunc(n.cfg.Listeners, func(l config.Listener) bool { return l.Serves == config.ServesAPI && l.EndpointID == "" })
	if i < 0 {
		i = slices.IndexFunc(n.cfg.Listeners, func(l config.Listener) bool { return l.Serves == config.ServesAPI })
	}
	l := &n.cfg.Listeners[i] // the configuration has one
	opened, open := n.addresses.Load(l.Name)
	if !open {
		return nil, fmt.Errorf("the listener %q is not open yet: the node is starting", l.Name)
	}
	return n.settingsOf(opened.(*openAddress), "")
}

// openAddress is a listener's configuration, and the address that it has got.
type openAddress struct {
	config.Listener
	addr net.Addr
}

// settingsOf describes a listener. Its host is the one that a client has reached, if that suits the
// listener.
func (n *Node) settingsOf(l *openAddress, reached string) (*operator.ClientSettings, error) {
	bound, port, err := net.SplitHostPort(l.addr.String())
	if err != nil {
		return nil, err
	}
	s := &operator.ClientSettings{Region: n.cfg.Region}
	scheme, names := "http", clientNames(n.cfg, &l.Listener)
	n.certificates.each(func(name string, c *certificate) {
		if name != l.Name {
			return
		}
		scheme = "https"
		var have *tls.Certificate
		have, err = c.get(&tls.ClientHelloInfo{})
		if err != nil {
			return
		}
		if l.Issued {
			s.CA = encodePEM(n.members.Authorities())
			return
		}
		if certified := certifiedNames(have.Leaf); certified != nil {
			names = certified
		}
		s.CA, s.Issuer = authorityOf(have)
	})
	host := names[0]
	unnamed := len(l.Names) == 0 && net.ParseIP(bound).IsUnspecified()
	if unnamed && (slices.Contains(names, reached) || scheme == "http" && reached != "") {
		host = reached
	}
	s.Endpoint = scheme + "://" + net.JoinHostPort(host, port)
	return s, err
}

// clientListener implements enrolment.Listeners with the open listeners. Public ones come first.
func (n *Node) clientListener(protocol, reached string) (out enrolment.ListenerOutput) {
	serves := map[string]string{enrolment.KMIP: config.ServesKMIP, enrolment.Vault: config.ServesVault}[protocol]
	if protocol == enrolment.Vault && n.vaultOnAPI.Load() {
		serves = config.ServesAPI
	}
	var open []*openAddress
	for _, l := range n.addresses.Range {
		if l := l.(*openAddress); l.Serves == serves {
			open = append(open, l)
		}
	}
	if open == nil {
		return out
	}
	first := slices.MinFunc(open, func(a, b *openAddress) int {
		return cmp.Or(strings.Compare(a.EndpointID, b.EndpointID), strings.Compare(a.Name, b.Name))
	})
	s, _ := n.settingsOf(first, reached) // the address is known even if the certificate cannot be read now
	if s == nil {
		return out
	}
	if protocol != enrolment.KMIP {
		return enrolment.ListenerOutput{Address: s.Endpoint}
	}
	out.Address, out.CA = strings.TrimPrefix(s.Endpoint, "https://"), s.CA
	n.certificates.each(func(listener string, c *certificate) {
		if listener != first.Name {
			return
		}
		leaf := c.leaf()
		if c.choice != nil {
			if extended := c.choice.extended.Load(); extended != nil {
				leaf = extended.Leaf // it has all names under which clients can connect
			}
		}
		out.ServerCertificate = encodePEM([][]byte{leaf.Raw}) + encodePEM(c.issuers())
	})
	return out
}

// boundHost returns the host of a listener's address, "" if it listens on all.
func boundHost(l *config.Listener) string {
	host, _, _ := net.SplitHostPort(l.Address) // checked with the configuration
	if net.ParseIP(host).IsUnspecified() {
		return ""
	}
	return host
}

// configuredNames returns the names of clientNames that the configuration gives.
func configuredNames(cfg *config.File, l *config.Listener) []string {
	names := slices.Clone(l.Names)
	if host := boundHost(l); host != "" {
		return append(names, host)
	}
	if cfg.Cluster != nil {
		if advertised, _, err := net.SplitHostPort(clusterAddress(cfg)); err == nil && advertised != "" {
			names = append(names, advertised)
		}
	}
	return names
}

// clientNames returns the names and addresses at which clients may reach a listener, the best one
// first.
func clientNames(cfg *config.File, l *config.Listener) []string {
	names := configuredNames(cfg, l)
	if name, err := os.Hostname(); err == nil && boundHost(l) == "" && config.HostName(name) {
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

// certifiedNames returns the names of a certificate that stand for one machine.
func certifiedNames(leaf *x509.Certificate) (names []string) {
	for _, name := range leaf.DNSNames {
		if !strings.HasPrefix(name, "*") && name != "localhost" {
			names = append(names, name)
		}
	}
	for _, ip := range leaf.IPAddresses {
		names = append(names, ip.String())
	}
	return names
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
