package attest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/sha512"
	"crypto/x509"
	"encoding/asn1"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// Bounds of documents: those of the Nitro Secure Module, with room for longer chains.
const (
	maxCertificate = 4096
	maxBundle      = 16
	maxPublicKey   = 1024
	maxText        = 1024 // user data and nonce

	// maxAge is how old a document may be, and how far ahead its clock: it is made for the call.
	maxAge = 5 * time.Minute
)

// Numbers of registers: an enclave's, and a TPM's.
const (
	Registers    = 32
	TPMRegisters = 24
)

// Roots are the certificate authorities whose documents are trusted. It is immutable.
type Roots struct{ pool *x509.CertPool }

// ParseRoots reads certificates in PEM: at least one, and each that of an authority.
func ParseRoots(text []byte) (*Roots, error) {
	r := &Roots{x509.NewCertPool()}
	n := 0
	for {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("there is a %s among the certificates", block.Type)
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("certificate %d: %w", n+1, err)
		}
		if !c.IsCA {
			return nil, fmt.Errorf("certificate %d (%s) is not that of an authority", n+1, c.Subject)
		}
		r.pool.AddCert(c)
		n++
	}
	if n == 0 {
		return nil, errors.New("there is no certificate in PEM")
	}
	return r, nil
}

// Document is a verified attestation document.
type Document struct {
	// ModuleID names the enclave or machine.
	ModuleID string
	// TPM says that the registers are those of a machine's NitroTPM, not of an enclave.
	TPM bool

	registers map[int][]byte
	public    *rsa.PublicKey
}

// Register returns the value of a register in lower-case hexadecimal digits, "" if the document does not have it.
func (d *Document) Register(n int) string { return hex.EncodeToString(d.registers[n]) }

// statement is a COSE_Sign1.
type statement struct {
	_           struct{} `cbor:",toarray"`
	Protected   []byte
	Unprotected cbor.RawMessage
	Payload     []byte
	Signature   []byte
}

// header is the protected header. Whatever else it has could change what the signature means, and is refused.
type header struct {
	Algorithm int `cbor:"1,keyasint"`
}

// es384 is ECDSA with SHA-384 among the algorithms of COSE.
const es384 = -35

// payload is the content of an attestation document. Other members are ignored.
type payload struct {
	ModuleID    string         `cbor:"module_id"`
	Timestamp   int64          `cbor:"timestamp"` // milliseconds
	Digest      string         `cbor:"digest"`
	PCRs        map[int][]byte `cbor:"pcrs"`
	TPMPCRs     map[int][]byte `cbor:"nitrotpm_pcrs"`
	Certificate []byte         `cbor:"certificate"`
	Bundle      [][]byte       `cbor:"cabundle"`
	PublicKey   []byte         `cbor:"public_key"`
	UserData    []byte         `cbor:"user_data"`
	Nonce       []byte         `cbor:"nonce"`
}

// strict has no room for members that it does not know, lenient skips them. Building them cannot fail for these options.
var (
	strict  = sync.OnceValue(func() cbor.DecMode { return decoding(cbor.ExtraDecErrorUnknownField) })
	lenient = sync.OnceValue(func() cbor.DecMode { return decoding(cbor.ExtraDecErrorNone) })
)

// decoding allows indefinite lengths: AWS writes the payload so. The bounds hold for them too.
func decoding(refused cbor.ExtraDecErrorCond) cbor.DecMode {
	m, err := cbor.DecOptions{
		DupMapKey: cbor.DupMapKeyEnforcedAPF, MaxNestedLevels: 4, MaxArrayElements: 64, MaxMapPairs: 64,
		IndefLength: cbor.IndefLengthAllowed, TagsMd: cbor.TagsForbidden, ExtraReturnErrors: refused,
	}.DecMode()
	if err != nil {
		panic("attest: CBOR decoding options: " + err.Error())
	}
	return m
}

// Verify reads a document and checks it against the roots at an instant. Errors tell the sender what is wrong with it.
func (r *Roots) Verify(document []byte, now time.Time) (*Document, error) {
	var s statement
	if len(document) > 0 && document[0] == 0xd2 { // the tag of COSE_Sign1, which may be there
		document = document[1:]
	}
	if err := strict().Unmarshal(document, &s); err != nil {
		return nil, errors.New("it is no COSE_Sign1 structure")
	}
	var h header
	if err := strict().Unmarshal(s.Protected, &h); err != nil || h.Algorithm != es384 {
		return nil, errors.New("it is not signed with ES384")
	}
	var p payload
	if err := lenient().Unmarshal(s.Payload, &p); err != nil {
		return nil, errors.New("its payload is not that of an attestation document")
	}
	if err := p.check(now); err != nil {
		return nil, err
	}
	signer, err := r.signer(&p, now)
	if err != nil {
		return nil, err
	}
	if !s.signedBy(signer) {
		return nil, errors.New("its signature is not that of its certificate")
	}
	return p.document()
}

// check checks the types and sizes that the documentation gives.
func (p *payload) check(now time.Time) error {
	limit, all := Registers, p.PCRs
	if len(p.TPMPCRs) > 0 {
		limit, all = TPMRegisters, p.TPMPCRs
	}
	switch {
	case p.ModuleID == "" || len(p.ModuleID) > maxText:
		return errors.New("it has no module_id")
	case p.Digest != "SHA384":
		return errors.New("its digest is not SHA384")
	case len(all) == 0 || len(p.PCRs) > 0 && len(p.TPMPCRs) > 0:
		return errors.New("it has the registers of neither an enclave nor a TPM")
	case len(p.Certificate) == 0 || len(p.Certificate) > maxCertificate || len(p.Bundle) == 0 || len(p.Bundle) > maxBundle:
		return errors.New("it has no certificate, or no chain of a possible length")
	case len(p.PublicKey) > maxPublicKey || len(p.UserData) > maxText || len(p.Nonce) > maxText:
		return errors.New("its public key, user data or nonce is too long")
	case p.Timestamp <= 0 || now.Sub(time.UnixMilli(p.Timestamp)).Abs() > maxAge:
		return fmt.Errorf("it was not made within the last %v", maxAge)
	}
	for n, value := range all {
		if size := len(value); n < 0 || n >= limit || size != 32 && size != 48 && size != 64 {
			return errors.New("it has a register of an impossible number or size")
		}
	}
	return nil
}

// signer is the document's certificate, if its chain ends in a root.
func (r *Roots) signer(p *payload, now time.Time) (*x509.Certificate, error) {
	leaf, err := x509.ParseCertificate(p.Certificate)
	if err != nil {
		return nil, errors.New("its certificate cannot be read")
	}
	between := x509.NewCertPool()
	for _, der := range p.Bundle {
		if len(der) > maxCertificate {
			return nil, errors.New("a certificate of its chain is too long")
		}
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, errors.New("a certificate of its chain cannot be read")
		}
		between.AddCert(c)
	}
	if _, err := leaf.Verify(x509.VerifyOptions{
		Roots: r.pool, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	}); err != nil {
		return nil, errors.New("no attestation root of this Region stands behind its certificate now")
	}
	return leaf, nil
}

// signedBy verifies the signature, which is r and s of 48 bytes each.
func (s *statement) signedBy(c *x509.Certificate) bool {
	key, ok := c.PublicKey.(*ecdsa.PublicKey)
	if !ok || key.Curve != elliptic.P384() || len(s.Signature) != 96 {
		return false
	}
	signed, err := cbor.Marshal([]any{"Signature1", s.Protected, []byte{}, s.Payload})
	if err != nil {
		return false
	}
	signature, err := asn1.Marshal(struct{ R, S *big.Int }{new(big.Int).SetBytes(s.Signature[:48]), new(big.Int).SetBytes(s.Signature[48:])})
	if err != nil {
		return false
	}
	digest := sha512.Sum384(signed)
	return ecdsa.VerifyASN1(key, digest[:], signature)
}

func (p *payload) document() (*Document, error) {
	d := &Document{ModuleID: p.ModuleID, TPM: len(p.TPMPCRs) > 0, registers: p.PCRs}
	if d.TPM {
		d.registers = p.TPMPCRs
	}
	if len(p.PublicKey) == 0 {
		return nil, errors.New("it has no public_key, for which the answer would be encrypted")
	}
	key, err := x509.ParsePKIXPublicKey(p.PublicKey)
	if err != nil {
		key, err = x509.ParsePKCS1PublicKey(p.PublicKey)
	}
	public, ok := key.(*rsa.PublicKey)
	if err != nil || !ok || public.N.BitLen() < 2048 || public.N.BitLen() > 4096 {
		return nil, errors.New("its public_key is no RSA key of 2,048 to 4,096 bits")
	}
	d.public = public
	return d, nil
}
