package kmipenrol

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/client/certfile"
)

// DefaultDays is how long a new certificate is valid.
const DefaultDays = 5 * 365

// The names of a client's files.
const (
	CertificateFile = "client.pem"
	KeyFile         = "client.key"
	IssuerFile      = "client-issuer.pem"
	AuthorityFile   = "ca.pem"
	PyKMIPFile      = "pykmip.conf"
)

// Identity is a certificate with its key, which is nil if the appliance keeps it.
type Identity struct {
	Certificate *x509.Certificate
	key         crypto.Signer
	others      []*x509.Certificate // of the certificate's file
	// Warning says what was left out of that file.
	Warning string
}

// ReadIdentity is ReadProtectedIdentity for files without a password.
func ReadIdentity(certificateFile, keyFile string) (*Identity, error) {
	return ReadProtectedIdentity(certificateFile, keyFile, "")
}

// ReadProtectedIdentity reads a certificate, and its key if one of the files has it. keyFile may be
// "". password is that of a file in PKCS#12.
func ReadProtectedIdentity(certificateFile, keyFile, password string) (*Identity, error) {
	pair, err := certfile.ReadPair(certificateFile, keyFile, password)
	if err != nil {
		return nil, err
	}
	if err := clientcert.Check(pair.Certificate, nil, "", time.Now()); err != nil {
		return nil, fmt.Errorf("%s: %w", certificateFile, err)
	}
	return &Identity{Certificate: pair.Certificate, key: pair.Key, others: pair.Others, Warning: pair.Warning}, nil
}

// MakeIdentity writes a new key and its certificate into a folder, and replaces no file. The key is
// RSA, which every appliance takes.
func MakeIdentity(dir, name string, days int) (*Identity, error) {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return nil, err
	}
	der, err := clientcert.SelfSigned(key, name, time.Now().AddDate(0, 0, days))
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	defer clear(private)
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
	defer clear(text)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := durable.Create(filepath.Join(dir, KeyFile), durable.Bytes(text)); err != nil {
		return nil, err
	}
	if err := durable.Create(filepath.Join(dir, CertificateFile), durable.Bytes(certificatePEM(der))); err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &Identity{Certificate: cert, key: key}, err
}

// ReadRequest reads a certificate signing request.
func ReadRequest(file string) (*x509.CertificateRequest, error) {
	f, err := certfile.Read(file, "")
	if err != nil {
		return nil, err
	}
	request := f.Request
	if request == nil {
		return nil, fmt.Errorf("%s has no signing request in PEM or DER (give a certificate with --certificate)", file)
	}
	if err = clientcert.Check(&x509.Certificate{PublicKey: request.PublicKey}, nil, "", time.Time{}); err == nil {
		err = request.CheckSignature()
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return request, nil
}

// Sign writes the client's certificate for a request, and that of its issuer, into a folder.
func (c *Client) Sign(dir string, request *x509.CertificateRequest, days int) (*Identity, error) {
	der, issuer, err := clientcert.Issue(request, c.ARN, time.Now().AddDate(0, 0, days))
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if err := durable.Create(filepath.Join(dir, CertificateFile), durable.Bytes(certificatePEM(der))); err != nil {
		return nil, err
	}
	if err := durable.WriteFile(filepath.Join(dir, IssuerFile), certificatePEM(issuer)); err != nil {
		return nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return &Identity{Certificate: cert}, err
}

func certificatePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// WriteSettings writes the result of CAFile, unless it is nil, and PyKMIP's settings, unless
// server is "".
func WriteSettings(dir, server string, authority []byte) error {
	if authority != nil {
		if err := durable.WriteFile(filepath.Join(dir, AuthorityFile), authority); err != nil {
			return err
		}
	}
	if server == "" {
		return nil
	}
	host, port, err := net.SplitHostPort(server)
	if err != nil {
		return err
	}
	dir, err = filepath.Abs(dir)
	if err != nil {
		return err
	}
	at := func(name string) string { return strings.ReplaceAll(filepath.Join(dir, name), "%", "%%") }
	text := fmt.Sprintf("[client]\nhost=%s\nport=%s\ncertfile=%s\nkeyfile=%s\ncert_reqs=CERT_REQUIRED\nssl_version=PROTOCOL_SSLv23\n",
		host, port, at(CertificateFile), at(KeyFile))
	if authority != nil {
		text += "ca_certs=" + at(AuthorityFile) + "\n"
	}
	return durable.WriteFile(filepath.Join(dir, PyKMIPFile), []byte(text))
}

// Pinned is a certificate that a client has.
type Pinned struct {
	ID     string `xml:"CertificateId"`
	Body   string `xml:"CertificateBody"`
	Status string
}

// Works reports whether the certificate is active and has not expired.
func (p Pinned) Works() bool {
	cert, _, err := clientcert.Parse([]byte(p.Body))
	return p.Status == "Active" && (err != nil || time.Now().Before(cert.NotAfter))
}

// Certificates returns those that the client has.
func (c *Client) Certificates(ctx context.Context) ([]Pinned, error) {
	var out struct {
		All []Pinned `xml:"Certificates>member"`
	}
	err := c.iam(ctx, "ListSigningCertificates", &out)
	return out.All, err
}

// MakeRoom deletes a certificate that does not work, if the client has two. It returns those that do.
func (c *Client) MakeRoom(ctx context.Context) (working []Pinned, err error) {
	all, err := c.Certificates(ctx)
	if err != nil {
		return nil, err
	}
	working = slices.DeleteFunc(slices.Clone(all), func(p Pinned) bool { return !p.Works() })
	if len(all) < 2 {
		return working, nil
	}
	spare := slices.IndexFunc(all, func(p Pinned) bool { return !p.Works() })
	if spare < 0 {
		return nil, fmt.Errorf("the client has two working certificates, %s and %s: 'trent kmip retire %s ID' ends the one that it no longer uses",
			all[0].ID, all[1].ID, c.Name)
	}
	return working, c.iam(ctx, "DeleteSigningCertificate", nil, "CertificateId", all[spare].ID)
}

// Pin uploads a certificate, with a proof if its key is known.
func (c *Client) Pin(ctx context.Context, id *Identity) (Pinned, error) {
	var out struct{ Certificate Pinned }
	body, err := clientcert.Body(id.Certificate.Raw, id.key, c.ARN)
	if err == nil {
		err = c.iam(ctx, "UploadSigningCertificate", &out, "CertificateBody", body)
	}
	return out.Certificate, err
}

// Retire deactivates a certificate, unless that would leave the client none that works.
func (c *Client) Retire(ctx context.Context, id string) error {
	all, err := c.Certificates(ctx)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(all, func(p Pinned) bool { return p.ID != id && p.Works() }) {
		return errors.New("the client has no other certificate that works; to lock it out, use 'aws iam update-signing-certificate'")
	}
	return c.iam(ctx, "UpdateSigningCertificate", nil, "CertificateId", id, "Status", "Inactive")
}
