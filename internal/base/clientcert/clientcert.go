// Package clientcert reads, checks and makes the client certificates of IAM users.
//
// A certificate is public, so having it shows nothing. Its proof is a signature of its key over the
// user's ARN, in a PEM block that follows it. That block passes through every AWS SDK unchanged.
// A certificate that names the user's ARN needs none: nobody else's client would present it.
package clientcert

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"
)

const (
	certificateBlock = "CERTIFICATE"
	proofBlock       = "TRENT PROOF"
	// TLS takes no larger RSA key.
	minRSABits, maxRSABits = 2048, 8192
)

// Parse reads the first certificate of a PEM text, and its proof, nil if it has none.
func Parse(text []byte) (cert *x509.Certificate, proof []byte, err error) {
	if bytes.Contains(text, []byte("PRIVATE KEY-----")) {
		return nil, nil, errors.New("it comes with a private key, which must stay with the client")
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		switch {
		case block.Type == proofBlock:
			proof = append([]byte{}, block.Bytes...)
		case block.Type == certificateBlock && cert == nil:
			if cert, err = x509.ParseCertificate(block.Bytes); err != nil {
				return nil, nil, err
			}
		}
	}
	if cert == nil {
		return nil, nil, errors.New("there is no PEM block BEGIN CERTIFICATE")
	}
	return cert, proof, nil
}

// Check refuses a certificate that cannot serve, and a proof that is not for the user.
func Check(cert *x509.Certificate, proof []byte, userARN string, now time.Time) error {
	var algorithm x509.SignatureAlgorithm
	switch key := cert.PublicKey.(type) {
	case *rsa.PublicKey:
		if bits := key.N.BitLen(); bits >= minRSABits && bits <= maxRSABits {
			algorithm = x509.SHA256WithRSA
		}
	case *ecdsa.PublicKey:
		if key.Params().BitSize >= 256 {
			algorithm = x509.ECDSAWithSHA256
		}
	case ed25519.PublicKey:
		algorithm = x509.PureEd25519
	}
	switch {
	case algorithm == x509.UnknownSignatureAlgorithm:
		return fmt.Errorf("its key is neither RSA of %d to %d bits, P-256, P-384, P-521 nor Ed25519", minRSABits, maxRSABits)
	case now.After(cert.NotAfter):
		return fmt.Errorf("it expired at %s", cert.NotAfter.UTC().Format(time.RFC3339))
	case proof != nil && cert.CheckSignature(algorithm, []byte(userARN), proof) != nil:
		return fmt.Errorf("its proof is not its key's signature over %s", userARN)
	}
	return nil
}

// Body returns what UploadSigningCertificate takes: the certificate, with a proof unless key is nil.
func Body(der []byte, key crypto.Signer, userARN string) (string, error) {
	body := pem.EncodeToMemory(&pem.Block{Type: certificateBlock, Bytes: der})
	if key == nil {
		return string(body), nil
	}
	hash := crypto.SHA256
	if _, pure := key.Public().(ed25519.PublicKey); pure {
		hash = 0
	}
	proof, err := crypto.SignMessage(key, rand.Reader, []byte(userARN), hash)
	return string(body) + string(pem.EncodeToMemory(&pem.Block{Type: proofBlock, Bytes: proof})), err
}

// template is a client certificate. It begins a day early, for clocks that lag.
func template(name string, until time.Time) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: until,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}
}

// SelfSigned makes a client certificate for a key.
func SelfSigned(key crypto.Signer, name string, until time.Time) (der []byte, err error) {
	t := template(name, until)
	return x509.CreateCertificate(rand.Reader, t, t, key.Public(), key)
}

// Issue signs a request for a user, and takes only its subject and key. The certificate will be pinned,
// so its issuer is made for it alone, and the issuer's key is dropped.
func Issue(request *x509.CertificateRequest, userARN string, until time.Time) (der, issuerDER []byte, err error) {
	var key crypto.Signer
	if request.PublicKeyAlgorithm == x509.RSA { // an appliance with RSA may know nothing else
		key, err = rsa.GenerateKey(rand.Reader, minRSABits)
	} else {
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	if err != nil {
		return nil, nil, err
	}
	issuer := template("Trent client issuer "+rand.Text()[:8], until)
	issuer.IsCA, issuer.MaxPathLenZero, issuer.KeyUsage = true, true, x509.KeyUsageCertSign
	if issuerDER, err = x509.CreateCertificate(rand.Reader, issuer, issuer, key.Public(), key); err != nil {
		return nil, nil, err
	}
	if issuer, err = x509.ParseCertificate(issuerDER); err != nil {
		return nil, nil, err
	}
	t := template("", until)
	t.RawSubject, t.URIs = request.RawSubject, []*url.URL{{Scheme: "arn", Opaque: strings.TrimPrefix(userARN, "arn:")}}
	der, err = x509.CreateCertificate(rand.Reader, t, issuer, request.PublicKey, key)
	return der, issuerDER, err
}

// IssuedTo reports whether a user's ARN is the only URI among a certificate's alternative names.
func IssuedTo(cert *x509.Certificate, userARN string) bool {
	return len(cert.URIs) == 1 && cert.URIs[0].String() == userARN
}

// Fingerprint is the SHA-256 of a certificate, as OpenSSL prints it.
func Fingerprint(der []byte) string {
	return strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(der)), " ", ":")
}
