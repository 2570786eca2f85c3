package membership

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/envelope"
)

const (
	// kmipYears is long because every change is work at each appliance that pins the certificate.
	kmipYears = 10
	// maxCommonName is X.509's bound.
	maxCommonName = 64
)

// PutKMIPCertificate has the listeners' CA sign a certificate for a key, and stores both in place
// of old, which is nil for the first one. The first name is the subject too. region.Outdated
// recognizes the error if old is not the region's any more.
func (m *Members) PutKMIPCertificate(ctx context.Context, old *fsm.KMIPCertificate, key *rsa.PrivateKey, names []string) error {
	st, err := m.EnsureAuthority(ctx)
	if err != nil {
		return err
	}
	leaf, err := m.signKMIPCertificate(ctx, st, &key.PublicKey, names)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	defer clear(private)
	d := st.ActiveDomainKey()
	row := fsm.KMIPCertificate{Version: 1, Cert: leaf.Raw, Domain: d.Version}
	row.Key, err = envelope.SealSecret(ctx, m.service.DomainPRF(d), region.KMIPCertificateBinding(row.Cert), private)
	if err != nil {
		return fmt.Errorf("seal the key of the KMIP certificate: %w", err)
	}
	event := region.OperatorEvent{Name: "IssueKMIPCertificate", At: m.service.Now(), Details: []region.Note{
		{Name: "sha256", Value: clientcert.Fingerprint(row.Cert)}, {Name: "names", Value: strings.Join(names, ", ")},
		{Name: "notAfter", Value: leaf.NotAfter.UTC().Format(time.RFC3339)},
	}}
	if old != nil {
		row.Version, event.Name = old.Version+1, "ReplaceKMIPCertificate"
		event.Details = append(event.Details, region.Note{Name: "replaces", Value: clientcert.Fingerprint(old.Cert)})
	}
	return m.service.ProposeOperator(ctx, st, &fsm.PutKMIPCertificate{Certificate: row}, event)
}

// signKMIPCertificate makes a certificate that no node takes for another node's: it is for servers
// only, and has localhost among its names.
func (m *Members) signKMIPCertificate(ctx context.Context, st *fsm.State, public *rsa.PublicKey, names []string) (*x509.Certificate, error) {
	now := m.service.Now()
	t := &x509.Certificate{
		NotBefore: now.AddDate(0, 0, -1), NotAfter: now.AddDate(kmipYears, 0, 0), BasicConstraintsValid: true,
		KeyUsage:    x509.KeyUsageDigitalSignature | x509.KeyUsageKeyEncipherment,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	t.Subject.CommonName = "Trent"
	if len(names) > 0 && len(names[0]) <= maxCommonName {
		t.Subject.CommonName = names[0]
	}
	addNames(t, names)
	t.DNSNames = append(t.DNSNames, "localhost")
	return m.signForListeners(ctx, st, rand.Reader, t, public)
}

// ExtendKMIPCertificate returns the region's certificate with further names, for a node that joined
// later. The same arguments give the same bytes, so a client can pin the result too.
func (m *Members) ExtendKMIPCertificate(ctx context.Context, lasting *tls.Certificate, names []string) (*tls.Certificate, error) {
	names = slices.Sorted(slices.Values(names))
	t := *lasting.Leaf
	t.DNSNames, t.IPAddresses = slices.Clone(t.DNSNames), slices.Clone(t.IPAddresses)
	addNames(&t, names)
	serial := sha256.Sum256(slices.Concat(t.Raw, []byte(strings.Join(names, " "))))
	t.SerialNumber = new(big.Int).SetBytes(serial[:16])
	// Without a source of randomness, ECDSA signs as in RFC 6979.
	leaf, err := m.signForListeners(ctx, m.node.State(), nil, &t, t.PublicKey)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{leaf.Raw, lasting.Certificate[1]}, PrivateKey: lasting.PrivateKey, Leaf: leaf}, nil
}

// addNames adds all names but localhost.
func addNames(t *x509.Certificate, names []string) {
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else if name != "localhost" {
			t.DNSNames = append(t.DNSNames, name)
		}
	}
}

// signForListeners has the listeners' CA sign a template, for no longer than the CA lasts.
func (m *Members) signForListeners(ctx context.Context, st *fsm.State, random io.Reader, t *x509.Certificate, public any) (*x509.Certificate, error) {
	a := st.ListenerAuthority()
	parent, err := x509.ParseCertificate(a.Cert)
	if err != nil {
		return nil, err
	}
	private, err := m.openAuthority(ctx, st, a)
	if err != nil {
		return nil, err
	}
	defer clear(private)
	signer, err := x509.ParsePKCS8PrivateKey(private)
	if err != nil {
		return nil, err
	}
	if t.NotAfter.After(parent.NotAfter) {
		t.NotAfter = parent.NotAfter
	}
	der, err := x509.CreateCertificate(random, t, parent, public, signer)
	if err != nil {
		return nil, fmt.Errorf("sign the KMIP certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// KMIPCertificate returns the region's KMIP certificate with its chain and its key. It needs no
// other node.
func (m *Members) KMIPCertificate(ctx context.Context) (*tls.Certificate, error) {
	st := m.node.State()
	row, a := st.KMIPCertificate(), st.ListenerAuthority()
	if row == nil || a == nil {
		return nil, errors.New("the region has no KMIP certificate")
	}
	d := st.DomainKey(row.Domain)
	if d == nil {
		return nil, fmt.Errorf("the KMIP certificate's key is sealed under domain key version %d, which the region does not have", row.Domain)
	}
	private, err := envelope.OpenSecret(ctx, m.service.DomainPRF(d), region.KMIPCertificateBinding(row.Cert), row.Key)
	if err != nil {
		return nil, fmt.Errorf("open the key of the KMIP certificate: %w", err)
	}
	defer clear(private)
	key, err := x509.ParsePKCS8PrivateKey(private)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(row.Cert)
	if err != nil {
		return nil, err
	}
	return &tls.Certificate{Certificate: [][]byte{row.Cert, a.Cert}, PrivateKey: key, Leaf: leaf}, nil
}
