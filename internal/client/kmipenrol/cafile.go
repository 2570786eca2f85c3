package kmipenrol

import (
	"bytes"
	"crypto/x509"
	"path/filepath"
	"slices"

	"github.com/trentkms/trent/internal/client/certfile"
)

// CAFile returns in PEM the server's CA followed by the client's issuers, since some appliances
// verify both ends with one file. A self-signed certificate is its own issuer. Other issuers come
// from the certificate's file, or from what Sign has left in dir; whole reports whether they were
// found up to the root.
func (id *Identity) CAFile(serverCA []*x509.Certificate, dir string) (text []byte, whole bool) {
	known := slices.Concat(serverCA, id.others, []*x509.Certificate{id.Certificate})
	if signed, err := certfile.Read(filepath.Join(dir, IssuerFile), ""); err == nil {
		known = append(known, signed.Certificates...)
	}
	all, at := slices.Clone(serverCA), id.Certificate
	for range known {
		i := slices.IndexFunc(known, func(c *x509.Certificate) bool { return issued(c, at) })
		if i < 0 {
			break
		}
		at = known[i]
		whole = issued(at, at)
		if !slices.ContainsFunc(all, at.Equal) {
			all = append(all, at)
		}
	}
	for _, c := range all {
		text = append(text, certificatePEM(c.Raw)...)
	}
	return text, whole
}

// Verifies reports whether a CA file has an issuer of a certificate in a server's chain.
func Verifies(file, chain []*x509.Certificate) bool {
	return slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		return slices.ContainsFunc(file, func(ca *x509.Certificate) bool { return issued(ca, c) })
	})
}

// issued checks the signature too: the certificates of one client often have the same name.
func issued(issuer, c *x509.Certificate) bool {
	if !bytes.Equal(issuer.RawSubject, c.RawIssuer) {
		return false
	}
	return issuer.Equal(c) || issuer.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}
