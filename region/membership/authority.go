package membership

import (
	"context"
	"errors"
	"fmt"

	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/envelope"
)

// EnsureAuthority makes the region's certificate authority if there is none. Its key is in the clear only while it is made or signs.
func (m *Members) EnsureAuthority(ctx context.Context) (*fsm.State, error) {
	st, err := m.service.View(ctx)
	if err != nil || st.Authority() != nil {
		return st, err
	}
	d := st.ActiveDomainKey()
	if d == nil {
		return nil, errors.New("the region is not initialized")
	}
	now := m.service.Now()
	cert, key, err := transport.NewAuthority(m.node.Identity().ClusterID, now)
	if err != nil {
		return nil, fmt.Errorf("make the region's CA: %w", err)
	}
	defer clear(key)
	version := uint32(1)
	if kept := st.ListenerAuthority(); kept != nil {
		version = kept.Version + 1
	}
	sealed, err := envelope.SealSecret(ctx, m.service.DomainPRF(d), region.AuthorityBinding(version), key)
	if err != nil {
		return nil, fmt.Errorf("seal the key of the region's CA: %w", err)
	}
	body := &fsm.PutAuthority{Authority: fsm.Authority{Version: version, Cert: cert, Domain: d.Version, Key: sealed, CreatedAt: now.UnixMilli()}}
	// The listeners and the cluster port both ask at the first start, and only one proposal counts.
	refused := m.service.ProposeSetup(ctx, body)
	if st, err = m.service.View(ctx); refused != nil && (err != nil || st.Authority() == nil) {
		return nil, refused
	}
	return st, err
}

// certificates are what a node receives: its own certificate and those of the authorities, DER, newest last.
type certificates struct {
	Cert        []byte   `json:"cert"`
	Authorities [][]byte `json:"authorities"`
}

// issue makes a certificate for a node of the region.
func (m *Members) issue(ctx context.Context, id string, request []byte) (c certificates, err error) {
	st, err := m.EnsureAuthority(ctx)
	if err != nil {
		return c, err
	}
	a := st.Authority()
	key, err := m.openAuthority(ctx, st, a)
	if err != nil {
		return c, err
	}
	defer clear(key)
	if c.Cert, err = transport.Issue(a.Cert, key, request, id, m.node.Identity().ClusterID, m.service.Now()); err != nil {
		return c, err
	}
	for a := range st.Authorities() {
		c.Authorities = append(c.Authorities, a.Cert)
	}
	return c, nil
}

// openAuthority opens the authority's key, PKCS #8. The caller must wipe it.
func (m *Members) openAuthority(ctx context.Context, st *fsm.State, a *fsm.Authority) ([]byte, error) {
	d := st.DomainKey(a.Domain)
	if d == nil {
		return nil, fmt.Errorf("the region's CA is sealed under domain key version %d, which the region does not have", a.Domain)
	}
	key, err := envelope.OpenSecret(ctx, m.service.DomainPRF(d), region.AuthorityBinding(a.Version), a.Key)
	if err != nil {
		return nil, fmt.Errorf("open the key of the region's CA: %w", err)
	}
	return key, nil
}
