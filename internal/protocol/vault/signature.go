package vault

import (
	"bytes"
	"crypto"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/subtle"
	"crypto/x509"
	"encoding/asn1"
	"encoding/binary"
	"math/big"
	"slices"

	"github.com/trentkms/trent/region/shape"
)

// Where Vault's signatures differ from those of KMS. Nothing here is secret.

// curve has the length of a coordinate, and the one hash with which KMS signs on the curve.
type curve struct {
	size int
	hash crypto.Hash
}

var curves = map[shape.KeySpec]curve{
	shape.KeySpecP256: {32, crypto.SHA256}, shape.KeySpecP384: {48, crypto.SHA384}, shape.KeySpecP521: {66, crypto.SHA512},
	"ECC_SECG_P256K1": {32, crypto.SHA256},
}

// fit returns a digest of the curve's hash that ECDSA reads as the same number as a digest of
// another length (FIPS 186-5, 6.4.1). Vault hashes with SHA-256 by default, on every curve.
func (c curve) fit(digest []byte) []byte {
	if short := c.hash.Size() - len(digest); short > 0 {
		return slices.Concat(make([]byte, short), digest)
	}
	return digest[:c.hash.Size()]
}

type ecdsaSignature struct{ R, S *big.Int }

func parseECDSA(der []byte) (sig ecdsaSignature, err error) {
	if rest, err := asn1.Unmarshal(der, &sig); err != nil || len(rest) > 0 {
		return sig, invalid("supplied signature is invalid: it is not ASN.1, which marshaling_algorithm asks for")
	}
	return sig, nil
}

// toJWS turns an ECDSA signature of KMS into r || s (RFC 7518, 3.4).
func (c curve) toJWS(der []byte) ([]byte, error) {
	sig, err := parseECDSA(der)
	if err != nil {
		return nil, err
	}
	return append(sig.R.FillBytes(make([]byte, c.size)), sig.S.FillBytes(make([]byte, c.size))...), nil
}

func fromJWS(raw []byte) ([]byte, error) {
	half := len(raw) / 2
	return asn1.Marshal(ecdsaSignature{new(big.Int).SetBytes(raw[:half]), new(big.Int).SetBytes(raw[half:])})
}

// encodedMessage applies an RSA public key to a signature (RFC 8017, 5.2.2). It returns nil for
// another kind of key, and for a signature of the wrong length.
func encodedMessage(public, sig []byte) []byte {
	parsed, _ := x509.ParsePKIXPublicKey(public)
	key, ok := parsed.(*rsa.PublicKey)
	if !ok || len(sig) != key.Size() {
		return nil
	}
	return new(big.Int).Exp(new(big.Int).SetBytes(sig), big.NewInt(int64(key.E)), key.N).FillBytes(make([]byte, len(sig)))
}

// pssBlock unmasks the data block of RSASSA-PSS (RFC 8017, 9.1.2): zeros, a 1, and the salt.
func pssBlock(message []byte, h crypto.Hash) []byte {
	end := len(message) - h.Size() - 1
	if end <= 0 {
		return nil
	}
	var mask []byte
	for counter := uint32(0); len(mask) < end; counter++ { // MGF1
		digest := h.New()
		_, _ = digest.Write(binary.BigEndian.AppendUint32(slices.Clone(message[end:len(message)-1]), counter)) // never fails
		mask = digest.Sum(mask)
	}
	subtle.XORBytes(mask, mask, message[:end])
	mask[0] &= 0x7f // all moduli fill whole bytes
	return mask[:end]
}

// saltLength reads the length of the salt from an RSASSA-PSS signature, since an HSM has to be told
// it. It verifies nothing. For what is no such signature, any result will do.
func saltLength(public []byte, h crypto.Hash, sig []byte) int {
	salt, ok := bytes.CutPrefix(bytes.TrimLeft(pssBlock(encodedMessage(public, sig), h), "\x00"), []byte{1})
	if !ok {
		return h.Size()
	}
	return len(salt)
}

// ofNoOtherKey reports whether the form of a signature shows that no other key of the spec has made
// it: its length is wrong, or the public key uncovers more padding than chance gives. Signatures of
// ECDSA, and of PSS with the longest salt, never show that.
func ofNoOtherKey(spec shape.KeySpec, public []byte, h crypto.Hash, sig []byte) bool {
	const beyondChance = 16 // bytes
	if size, fixed := signatureSizes[spec]; !fixed || len(sig) != size {
		return fixed
	}
	message := encodedMessage(public, sig)
	return bytes.HasPrefix(message, append([]byte{0, 1}, bytes.Repeat([]byte{0xff}, beyondChance)...)) ||
		bytes.HasPrefix(pssBlock(message, h), make([]byte, beyondChance))
}

var signatureSizes = map[shape.KeySpec]int{
	shape.KeySpecEd25519: ed25519.SignatureSize, "RSA_2048": 2048 / 8, "RSA_3072": 3072 / 8, "RSA_4096": 4096 / 8,
}
