package xks

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Route is an operator's route to a proxy. With it, the proxy's host may have a private address.
type Route struct {
	Address string // host:port
	// Roots are the authorities that may have issued the proxy's certificate, nil for the system's.
	Roots *x509.CertPool
	// Certificate is presented to a proxy that requests one, nil if there is none.
	Certificate *tls.Certificate
	// Service and Owner make the route the endpoint service of that name and account.
	Service, Owner string
	// Accounts are those whose key stores may use the route, nil for all. The pointer keeps Route comparable.
	Accounts *[]string
}

// Admits reports whether an account's key stores may use the route. Without a route there is no restriction.
func (r *Route) Admits(account string) bool {
	return r == nil || r.Accounts == nil || slices.Contains(*r.Accounts, account)
}

// reserved are networks whose addresses look global but lead nowhere on the internet, or back inside.
var reserved = func() (all []netip.Prefix) {
	for _, s := range []string{
		"0.0.0.0/8", "100.64.0.0/10", "192.0.0.0/24", "192.0.2.0/24", "192.88.99.0/24", "198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24", "240.0.0.0/4",
		"2001::/23", "2001:db8::/32", "2002::/16", "3fff::/20",
	} {
		all = append(all, netip.MustParsePrefix(s))
	}
	return all
}()

// globalIPv6 is the assigned part of IPv6 (IANA, IPv6 Global Unicast Address Assignments).
var globalIPv6 = netip.MustParsePrefix("2000::/3")

// Public reports whether an address is on the public internet. A tenant's key store may only lead there.
func Public(a netip.Addr) bool {
	a = a.Unmap()
	if !a.IsGlobalUnicast() || a.IsPrivate() || a.Is6() && !globalIPv6.Contains(a) || a.Zone() != "" {
		return false
	}
	for _, p := range reserved {
		if p.Contains(a) {
			return false
		}
	}
	return true
}

var errNotPublic = errors.New("the host has no public address; an operator can set a route to it in the configuration")

// dial connects to the proxy of a host, by its route or else at one of its public addresses. It connects to the very address that it
// checked.
func (c *Client) dial(ctx context.Context, host string) (net.Conn, error) {
	if r := c.route(host); r != nil {
		return c.cfg.Dial(ctx, "tcp", r.Address)
	}
	return c.dialPublic(ctx, host, 443)
}

// Reach lets an account reach another server than a proxy by the same rule: by the operator's route to the
// host, if it admits the account, or else at a public address. roots are the route's, nil for the system's.
func (c *Client) Reach(account, host string) (dial func(context.Context, string, string) (net.Conn, error), roots *x509.CertPool) {
	if r := c.route(host); r != nil && r.Admits(account) {
		return func(ctx context.Context, _, _ string) (net.Conn, error) { return c.cfg.Dial(ctx, "tcp", r.Address) }, r.Roots
	}
	return func(ctx context.Context, _, address string) (net.Conn, error) {
		_, text, _ := net.SplitHostPort(address) // without a port, the next step fails
		port, err := strconv.ParseUint(text, 10, 16)
		if err != nil {
			return nil, err
		}
		return c.dialPublic(ctx, host, uint16(port))
	}, nil
}

func (c *Client) dialPublic(ctx context.Context, host string, port uint16) (net.Conn, error) {
	addresses, err := c.cfg.Lookup(ctx, host)
	if err != nil {
		return nil, err
	}
	err = errNotPublic
	for _, a := range addresses {
		if !Public(a) {
			continue
		}
		var conn net.Conn
		if conn, err = c.cfg.Dial(ctx, "tcp", netip.AddrPortFrom(a.Unmap(), port).String()); err == nil {
			return conn, nil
		}
	}
	return nil, err
}

func (c *Client) route(host string) *Route { return c.cfg.Routes[strings.ToLower(host)] }

// RouteOf returns the operator's route to a host, nil if there is none.
func (c *Client) RouteOf(host string) *Route { return c.route(host) }

// tlsError is an error of the TLS handshake.
type tlsError struct{ error }

func (e tlsError) Unwrap() error { return e.error }

// dialTLS connects and performs the TLS handshake. Errors of the handshake are marked.
func (c *Client) dialTLS(ctx context.Context, host string) (net.Conn, error) {
	raw, err := c.dial(ctx, host)
	if err != nil {
		return nil, err
	}
	cfg := &tls.Config{
		ServerName: host, MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"},
		// The cipher suites of the specification; TLS 1.3 has its own.
		CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384},
	}
	if r := c.route(host); r != nil {
		cfg.RootCAs = r.Roots
		if r.Certificate != nil {
			cfg.Certificates = []tls.Certificate{*r.Certificate}
		}
	}
	conn := tls.Client(raw, cfg)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		if ctx.Err() != nil {
			return nil, err
		}
		return nil, tlsError{fmt.Errorf("TLS handshake with %s: %w", host, err)}
	}
	return conn, nil
}
