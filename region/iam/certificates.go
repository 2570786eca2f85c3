package iam

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base32"
	"encoding/pem"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// maxCertificates is how many certificates a user has at most, as in AWS.
const maxCertificates = 2

// SigningCertificate is a client certificate of a user. One without proof is Inactive.
type SigningCertificate struct {
	UserName        string    `wire:"UserName"`
	CertificateID   string    `wire:"CertificateId"`
	CertificateBody string    `wire:"CertificateBody"`
	Status          string    `wire:"Status"`
	UploadDate      time.Time `wire:"UploadDate"`
	// Lists have these two, which AWS lacks. Uses before TrackingStartDate are not known.
	LastUsedDate      shape.Opt[time.Time] `wire:"LastUsedDate"`
	TrackingStartDate shape.Opt[time.Time] `wire:"TrackingStartDate"`
}

func showCertificate(u *fsm.Identity, c *fsm.Credential) SigningCertificate {
	return SigningCertificate{
		UserName: u.Name, CertificateID: c.ID, Status: statusOf(c.Active), UploadDate: instant(c.CreatedAt),
		CertificateBody: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Public})),
	}
}

// UploadCertificateInput has a certificate in PEM, perhaps with a proof (package clientcert).
type UploadCertificateInput struct {
	UserName        shape.Opt[string] `wire:"UserName" len:"1..128" pattern:"[\\w+=,.@-]+"`
	CertificateBody string            `wire:"CertificateBody,required" len:"1..16384"`
}

// Resolve implements Input.
func (in *UploadCertificateInput) Resolve(r *region.Resolver) error {
	return resolveUserOrSelf(r, in.UserName)
}

// UploadCertificateOutput is the certificate as it is stored.
type UploadCertificateOutput struct {
	Certificate *SigningCertificate `wire:"Certificate"`
}

func certificateError(name string, status int, text string) error {
	return &iamfault.Error{Name: name, Status: status, Message: text}
}

// read returns the user, and the certificate as a new credential of that user.
func (in *UploadCertificateInput) read(s Service, c *region.Call) (*fsm.Identity, *fsm.Credential, error) {
	u, err := self(c, in.UserName)
	if err != nil {
		return nil, nil, err
	}
	if u == nil {
		return nil, nil, iamfault.InvalidInput("The root user cannot have a certificate. Name a user.")
	}
	cert, proof, err := clientcert.Parse([]byte(in.CertificateBody))
	if err != nil {
		return nil, nil, certificateError("MalformedCertificate", http.StatusBadRequest, "The certificate is malformed: "+err.Error()+".")
	}
	if err := clientcert.Check(cert, proof, s.IdentityARN(u), c.Now); err != nil {
		return nil, nil, certificateError("InvalidCertificate", http.StatusBadRequest, "The certificate is invalid: "+err.Error()+".")
	}
	return u, CertificateOf(u, cert, proof != nil || clientcert.IssuedTo(cert, s.IdentityARN(u)), c.Now), nil
}

// CertificateOf makes a user's credential of a certificate. The id is the same at every upload.
func CertificateOf(u *fsm.Identity, cert *x509.Certificate, proven bool, now time.Time) *fsm.Credential {
	digest := sha256.Sum256(cert.Raw)
	id := sha256.Sum256(append(digest[:], u.ID...))
	return &fsm.Credential{
		ID: base32.StdEncoding.EncodeToString(id[:20]), Kind: fsm.CredentialCertificate, Digest: digest[:], Public: cert.Raw,
		Active: proven, Unproven: !proven, CreatedAt: now.UnixMilli(), ExpiresAt: cert.NotAfter.UnixMilli(),
	}
}

// certificatesOf returns the certificates of a user, none for the root user.
func certificatesOf(u *fsm.Identity) []fsm.Credential {
	if u == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(u.Credentials), func(c fsm.Credential) bool { return c.Kind != fsm.CredentialCertificate })
}

func certificateWithID(u *fsm.Identity, id string) *fsm.Credential {
	for _, c := range certificatesOf(u) {
		if c.ID == id {
			return &c
		}
	}
	return nil
}

// withCredential returns a copy of a user in which c, nil for none, replaces the credential with an id.
func withCredential(u *fsm.Identity, id string, c *fsm.Credential) fsm.Identity {
	next := *u
	next.Credentials = slices.DeleteFunc(slices.Clone(u.Credentials), func(o fsm.Credential) bool { return o.ID == id })
	if c != nil {
		next.Credentials = append(next.Credentials, *c)
	}
	return next
}

// UploadSigningCertificate pins a certificate to a user. It may bring the proof that an earlier
// upload lacked.
func (s Service) UploadSigningCertificate(ctx context.Context, c *region.Call, in *UploadCertificateInput) (*UploadCertificateOutput, error) {
	u, cert, err := in.read(s, c)
	if err != nil {
		return nil, err
	}
	old := certificateWithID(u, cert.ID)
	holder, _ := c.State.CredentialHolder(cert.Kind, cert.Digest)
	next, size := withCredential(u, cert.ID, cert), 0
	for i := range next.Credentials {
		size += len(next.Credentials[i].Public)
	}
	switch {
	case c.State.FeatureLevel() < fsm.LevelCredentials:
		return nil, iamfault.InvalidInput("Users can have certificates once all nodes of the region are upgraded.")
	case cert.Unproven && old != nil, !cert.Unproven && holder != nil: // only who has the key learns of another holder
		return nil, certificateError("DuplicateCertificate", http.StatusConflict, "The certificate is associated with an IAM user already.")
	case len(certificatesOf(&next)) > maxCertificates:
		return nil, iamfault.LimitExceeded("Cannot exceed quota for CertificatesPerUser: %d", maxCertificates)
	case len(next.Credentials) > fsm.MaxCredentials || size > fsm.MaxCredentialBytes:
		return nil, iamfault.LimitExceeded("The user has too many credentials.")
	}
	out := &UploadCertificateOutput{new(showCertificate(u, cert))}
	if _, err := s.putIdentity(ctx, c, u, next, out); err != nil {
		return nil, err
	}
	return out, nil
}

// UploadSigningCertificateAgain answers a repeat.
func (s Service) UploadSigningCertificateAgain(_ context.Context, c *region.Call, in *UploadCertificateInput) (*UploadCertificateOutput, error) {
	u, err := s.madeIdentity(c)
	if err != nil {
		return nil, err
	}
	if cert, _, err := clientcert.Parse([]byte(in.CertificateBody)); err == nil {
		for _, stored := range certificatesOf(u) {
			if bytes.Equal(stored.Public, cert.Raw) {
				return &UploadCertificateOutput{new(showCertificate(u, &stored))}, nil
			}
		}
	}
	return nil, iamfault.NoSuchEntity("The certificate was uploaded, and has been deleted since.")
}

// CertificateInput names a certificate.
type CertificateInput struct {
	UserName      shape.Opt[string] `wire:"UserName" len:"1..128" pattern:"[\\w+=,.@-]+"`
	CertificateID string            `wire:"CertificateId,required" len:"24..128" pattern:"[\\w]+"`
}

// Resolve implements Input.
func (in *CertificateInput) Resolve(r *region.Resolver) error {
	return resolveUserOrSelf(r, in.UserName)
}

func (in *CertificateInput) find(c *region.Call) (*fsm.Identity, *fsm.Credential, error) {
	u, err := self(c, in.UserName)
	if err != nil {
		return nil, nil, err
	}
	cert := certificateWithID(u, in.CertificateID)
	if cert == nil {
		return nil, nil, iamfault.NoSuchEntity("The Certificate with id %s cannot be found.", in.CertificateID)
	}
	return u, cert, nil
}

// DeleteSigningCertificate removes a certificate. Once that is acknowledged, it identifies nobody.
func (s Service) DeleteSigningCertificate(ctx context.Context, c *region.Call, in *CertificateInput) (*region.None, error) {
	u, cert, err := in.find(c)
	if err != nil {
		return nil, err
	}
	return s.changeIdentity(ctx, c, u, func(next *fsm.Identity) { *next = withCredential(u, cert.ID, nil) })
}

// UpdateCertificateInput activates or deactivates a certificate.
type UpdateCertificateInput struct {
	Of     CertificateInput `wire:",inline"`
	Status string           `wire:"Status,required" pattern:"Active|Inactive"`
}

// Resolve implements Input.
func (in *UpdateCertificateInput) Resolve(r *region.Resolver) error { return in.Of.Resolve(r) }

// UpdateSigningCertificate activates or deactivates a certificate, also for connections that are open.
func (s Service) UpdateSigningCertificate(ctx context.Context, c *region.Call, in *UpdateCertificateInput) (*region.None, error) {
	u, cert, err := in.Of.find(c)
	if err != nil {
		return nil, err
	}
	if cert.Active = in.Status == statusActive; cert.Active && cert.Unproven {
		return nil, iamfault.InvalidInput("Nothing shows that the certificate is the user's. Upload it with a proof, "+
			"or have an operator run: trent operator approve-certificate %s %s", s.IdentityARN(u), cert.ID)
	}
	return s.changeIdentity(ctx, c, u, func(next *fsm.Identity) { *next = withCredential(u, cert.ID, cert) })
}

// ListCertificatesOutput is a page of certificates.
type ListCertificatesOutput struct {
	Certificates []SigningCertificate `wire:"Certificates"`
	IsTruncated  bool                 `wire:"IsTruncated"`
	Marker       shape.Opt[string]    `wire:"Marker"`
}

// ListCertificates is IAM's ListSigningCertificates.
func (s Service) ListCertificates(_ context.Context, c *region.Call, in *ListAccessKeysInput) (*ListCertificatesOutput, error) {
	u, err := self(c, in.UserName)
	if err != nil {
		return nil, err
	}
	var all []SigningCertificate
	for _, cert := range certificatesOf(u) {
		shown := showCertificate(u, &cert)
		shown.LastUsedDate, shown.TrackingStartDate = s.lastUseOf(c.State, u, &cert)
		all = append(all, shown)
	}
	slices.SortFunc(all, func(a, b SigningCertificate) int { return strings.Compare(a.CertificateID, b.CertificateID) })
	out := &ListCertificatesOutput{Certificates: []SigningCertificate{}}
	out.Marker, out.IsTruncated, err = slicePage(c, principalOf(u), page{in.Marker, in.MaxItems}, all,
		func(m SigningCertificate) string { return m.CertificateID }, &out.Certificates)
	return out, err
}

// Approval describes a certificate that an operator approves.
type Approval struct {
	User        string    `json:"user"`
	Subject     string    `json:"subject"`
	Fingerprint string    `json:"fingerprint"`
	Expires     time.Time `json:"expires"`
	DryRun      bool      `json:"dryRun,omitempty"`
}

// ApproveCertificate takes an operator's word for it that a certificate is a user's, and activates it.
func (s Service) ApproveCertificate(ctx context.Context, userARN, id string, dryRun bool) (*Approval, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	u := s.FindIdentity(st, userARN)
	cert := certificateWithID(u, id)
	switch {
	case st.Home() != nil:
		return nil, errkind.Invalid.New("identities are managed in their home region %s: approve the certificate there", st.Home().Name)
	case cert == nil:
		return nil, errkind.NotFound.New("there is no user %.600q with a certificate %.128q; give the user's ARN", userARN, id)
	case !cert.Unproven:
		return nil, errkind.Invalid.New("the certificate needs no approval; IAM's UpdateSigningCertificate activates it")
	}
	if other, _ := st.CredentialHolder(cert.Kind, cert.Digest); other != nil {
		return nil, errkind.Invalid.New("the certificate is that of %s; each client needs its own", s.IdentityARN(other))
	}
	parsed, err := x509.ParseCertificate(cert.Public)
	if err != nil {
		return nil, errors.New("the stored certificate cannot be read")
	}
	out := &Approval{s.IdentityARN(u), parsed.Subject.String(), clientcert.Fingerprint(cert.Public), parsed.NotAfter, dryRun}
	if dryRun {
		return out, nil
	}
	cert.Active, cert.Unproven = true, false
	return out, s.ProposeOperator(ctx, st, &fsm.PutIdentity{Identity: withCredential(u, id, cert), Was: u.Version}, region.OperatorEvent{
		Name: "ApproveCertificate", Account: u.Account, At: s.Now(),
		Details: []region.Note{{Name: "user", Value: out.User}, {Name: "certificateId", Value: id}, {Name: "fingerprint", Value: out.Fingerprint}},
	})
}
