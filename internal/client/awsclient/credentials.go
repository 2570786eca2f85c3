package awsclient

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/url"
	"time"
)

// Kinds of a Credential.
const (
	KindCertificate = "certificate"
	KindToken       = "token"
)

// Credential describes a client certificate or a token for Vault's API. It has no secret.
type Credential struct {
	User    string    `json:"user" xml:"UserName"`
	Kind    string    `json:"kind" xml:"-"`
	ID      string    `json:"id" xml:"ServiceSpecificCredentialId"`
	Status  string    `json:"status"`
	Created time.Time `json:"created" xml:"CreateDate"`
	Expires time.Time `json:"expires,omitzero" xml:"ExpirationDate"`
	Use
	// Subject and PEM are a certificate's.
	Subject string `json:"subject,omitempty" xml:"-"`
	PEM     string `json:"pem,omitempty" xml:"-"`
}

// Use is what the region knows of the uses of a certificate or token.
type Use struct {
	LastUse time.Time `json:"lastUse,omitzero" xml:"LastUsedDate"`
	// TrackedSince is since when uses are known, zero if none are yet.
	TrackedSince time.Time `json:"trackedSince,omitzero" xml:"TrackingStartDate"`
}

// LastUsed puts the last use into words. It says "never" only if all uses are known.
func (c *Credential) LastUsed() string {
	switch {
	case !c.LastUse.IsZero():
		return c.LastUse.Format(time.RFC3339)
	case c.TrackedSince.IsZero():
		return "unknown"
	case c.TrackedSince.After(c.Created):
		return "not since " + c.TrackedSince.Format(time.RFC3339)
	}
	return "never"
}

// UserCredentials reads the client certificates and tokens of all users of the account.
func (c *Client) UserCredentials(ctx context.Context) (all []Credential, err error) {
	for in := (url.Values{"MaxItems": {"1000"}}); ; {
		var page struct {
			Names  []string `xml:"Users>member>UserName"`
			Marker string
		}
		if err := c.IAM(ctx, "ListUsers", in, &page); err != nil {
			return nil, err
		}
		for _, name := range page.Names {
			own, err := c.credentialsOf(ctx, name)
			if IsCode(err, "InvalidAction") { // a release before 0.3.0, which has neither
				return nil, nil
			}
			if err != nil && !IsCode(err, "NoSuchEntity") { // deleted meanwhile
				return nil, err
			}
			all = append(all, own...)
		}
		if page.Marker == "" {
			return all, nil
		}
		in.Set("Marker", page.Marker)
	}
}

// credentialsOf needs no second page: one holds more than a user can have.
func (c *Client) credentialsOf(ctx context.Context, user string) (all []Credential, err error) {
	var out struct {
		Tokens       []Credential `xml:"ServiceSpecificCredentials>member"`
		Certificates []struct {
			ID                      string `xml:"CertificateId"`
			CertificateBody, Status string
			UploadDate              time.Time
			Use
		} `xml:"Certificates>member"`
	}
	for _, operation := range []string{"ListSigningCertificates", "ListServiceSpecificCredentials"} {
		if err := c.IAM(ctx, operation, url.Values{"UserName": {user}}, &out); err != nil {
			return nil, err
		}
	}
	for _, pinned := range out.Certificates {
		block, _ := pem.Decode([]byte(pinned.CertificateBody))
		if block == nil {
			return nil, fmt.Errorf("the certificate %s is not in PEM", pinned.ID)
		}
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("the certificate %s: %w", pinned.ID, err)
		}
		all = append(all, Credential{
			User: user, Kind: KindCertificate, ID: pinned.ID, Status: pinned.Status, Created: pinned.UploadDate,
			Expires: cert.NotAfter, Subject: cert.Subject.String(), PEM: pinned.CertificateBody, Use: pinned.Use,
		})
	}
	for _, token := range out.Tokens {
		token.Kind = KindToken
		all = append(all, token)
	}
	return all, nil
}
