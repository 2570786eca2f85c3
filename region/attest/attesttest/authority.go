// Package attesttest is an attestation authority for tests: it makes documents as the Nitro Secure Module does, and opens what is encrypted for
// them as the SDK of Nitro Enclaves does.
package attesttest

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"maps"
	"math/big"
	"slices"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// Authority signs attestation documents through one authority in between.
type Authority struct {
	root, between *x509.Certificate
	betweenKey    *ecdsa.PrivateKey
	// PEM is the root certificate.
	PEM []byte
}

func certificate(name string, ca bool, by *x509.Certificate, byKey *ecdsa.PrivateKey) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	t := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name}, IsCA: ca, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(3 * time.Hour), KeyUsage: x509.KeyUsageDigitalSignature,
	}
	if ca {
		t.KeyUsage = x509.KeyUsageCertSign
	}
	if by == nil {
		by, byKey = t, key
	}
	der, err := x509.CreateCertificate(rand.Reader, t, by, key.Public(), byKey)
	if err != nil {
		return nil, nil, err
	}
	c, err := x509.ParseCertificate(der)
	return c, key, err
}

// NewAuthority makes an authority.
func NewAuthority() (*Authority, error) {
	root, rootKey, err := certificate("attestation root", true, nil, nil)
	if err != nil {
		return nil, err
	}
	between, key, err := certificate("attestation zone", true, root, rootKey)
	if err != nil {
		return nil, err
	}
	return &Authority{root, between, key, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Raw})}, nil
}

// Payload is what a document says, by the names of its members.
type Payload map[string]any

// Document makes a document for a public key, with registers of an enclave. change, if not nil, changes what it says before it is signed.
func (a *Authority) Document(public *rsa.PublicKey, registers map[int][]byte, change func(Payload)) ([]byte, error) {
	leaf, key, err := certificate("i-0123-enc0123", false, a.between, a.betweenKey)
	if err != nil {
		return nil, err
	}
	spki, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		return nil, err
	}
	p := Payload{
		"module_id": "i-0123-enc0123", "digest": "SHA384", "timestamp": time.Now().UnixMilli(), "pcrs": registers, "certificate": leaf.Raw,
		"cabundle": [][]byte{a.root.Raw, a.between.Raw}, "public_key": spki, "user_data": nil, "nonce": nil,
	}
	if change != nil {
		change(p)
	}
	payload, err := p.encode()
	if err != nil {
		return nil, err
	}
	return Sign(key, map[int]int{1: -35}, payload)
}

// members are those of AWS's documents, in their order.
var members = []string{
	"module_id", "digest", "timestamp", "pcrs", "nitrotpm_pcrs", "certificate", "cabundle", "public_key", "user_data", "nonce",
}

// encode writes the payload as AWS does: as a map of indefinite length.
func (p Payload) encode() ([]byte, error) {
	names := slices.Sorted(maps.Keys(p))
	slices.SortStableFunc(names, func(a, b string) int { return slices.Index(members, a) - slices.Index(members, b) })
	out := bytes.NewBuffer([]byte{0xbf})
	for _, name := range names {
		if err := errors.Join(cbor.MarshalToBuffer(name, out), cbor.MarshalToBuffer(p[name], out)); err != nil {
			return nil, err
		}
	}
	return append(out.Bytes(), 0xff), nil
}

// Sign makes a COSE_Sign1 of a payload.
func Sign(key *ecdsa.PrivateKey, header map[int]int, payload []byte) ([]byte, error) {
	protected, err := cbor.Marshal(header)
	if err != nil {
		return nil, err
	}
	signed, err := cbor.Marshal([]any{"Signature1", protected, []byte{}, payload})
	if err != nil {
		return nil, err
	}
	digest := sha512.Sum384(signed)
	r, s, err := ecdsa.Sign(rand.Reader, key, digest[:])
	if err != nil {
		return nil, err
	}
	return cbor.Marshal([]any{protected, map[int]int{}, payload, append(r.FillBytes(make([]byte, 48)), s.FillBytes(make([]byte, 48))...)})
}

// reader reads an encoding as the SDK's parser does: an element of an indefinite length gives its header only, and what is in it follows.
type reader struct{ rest []byte }

func (r *reader) next(tag byte) ([]byte, error) {
	b := r.rest
	if len(b) < 2 || b[0] != tag {
		return nil, errors.New("another element was expected")
	}
	head, n := 2, int(b[1])
	switch {
	case b[1] == 0x80:
		r.rest = b[2:]
		return nil, nil
	case b[1] > 0x80:
		head += int(b[1] & 0x7f)
		n = 0
		for _, x := range b[2:min(head, len(b))] {
			n = n<<8 | int(x)
		}
	}
	if head+n > len(b) {
		return nil, errors.New("an element is cut off")
	}
	r.rest = b[head+n:]
	return b[head : head+n], nil
}

// Open decrypts a CiphertextForRecipient.
func Open(key *rsa.PrivateKey, sealed []byte) ([]byte, error) {
	r := &reader{sealed}
	var recipients, algorithm, text []byte
	for _, e := range []struct {
		tag byte
		to  *[]byte
	}{
		{0x30, nil}, {0x06, nil}, {0xa0, nil}, {0x30, nil}, {0x02, nil}, {0x31, &recipients}, {0x30, nil}, {0x06, nil}, {0x30, &algorithm}, {0xa0, nil}, {0x04, &text},
	} {
		got, err := r.next(e.tag)
		if err != nil {
			return nil, err
		}
		if e.to != nil {
			*e.to = got
		}
	}
	in := &reader{recipients}
	one, err := in.next(0x30)
	if err != nil || len(in.rest) > 0 {
		return nil, errors.New("not one recipient")
	}
	in = &reader{one}
	version, err1 := in.next(0x02)
	_, err2 := in.next(0x80)
	_, err3 := in.next(0x30)
	sealedKey, err4 := in.next(0x04)
	parameters := &reader{algorithm}
	_, err5 := parameters.next(0x06)
	iv, err6 := parameters.next(0x04)
	if err := errors.Join(err1, err2, err3, err4, err5, err6); err != nil || len(version) != 1 || version[0] != 2 {
		return nil, errors.Join(errors.New("the recipient is not of version 2"), err)
	}
	secret, err := rsa.DecryptOAEP(sha256.New(), nil, key, sealedKey, nil)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(secret)
	if err != nil || len(text) == 0 || len(text)%aes.BlockSize != 0 {
		return nil, errors.Join(errors.New("the content is not whole blocks"), err)
	}
	out := make([]byte, len(text))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(out, text)
	fill := int(out[len(out)-1])
	if fill == 0 || fill > aes.BlockSize {
		return nil, errors.New("wrong padding")
	}
	return out[:len(out)-fill], nil
}
