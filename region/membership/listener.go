package membership

import (
	"context"
	"crypto/tls"
	"crypto/x509"

	"github.com/trentkms/trent/cluster/transport"
)

// ListenerCertificate issues a certificate of the region's own authority for an address at which this node serves clients under the given
// names. Its key is only in memory.
func (m *Members) ListenerCertificate(ctx context.Context, names []string) (*tls.Certificate, error) {
	st, err := m.EnsureAuthority(ctx)
	if err != nil {
		return nil, err
	}
	a := st.ListenerAuthority()
	authority, err := m.openAuthority(ctx, st, a)
	if err != nil {
		return nil, err
	}
	defer clear(authority)
	key, err := transport.NewKey()
	if err != nil {
		return nil, err
	}
	der, err := transport.IssueListener(a.Cert, authority, key.Public(), names, m.service.Now())
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

// Authorities returns the certificates of the region's authorities that clients trust, DER.
func (m *Members) Authorities() (all [][]byte) {
	if a := m.node.State().ListenerAuthority(); a != nil {
		all = append(all, a.Cert)
	}
	return all
}
