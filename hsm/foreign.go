package hsm

import "context"

// What keys do with the ciphertexts and signatures of other key services.

// The parts of a ciphertext of Open beside the data, in bytes.
const (
	OpenNonceSize = 12
	OpenTagSize   = 16
)

// Opener is a Key with UseOpen or UseOpenDerived. No method encrypts with such a key. [Open] works
// with any Key.
type Opener interface {
	// Open decrypts nonce || data || tag with the AEAD of the key's type. With UseOpenDerived the
	// AEAD's key is HKDF-SHA-256 of the material, without a salt; otherwise info is ignored.
	// ErrInvalidInput if the ciphertext is not authentic.
	Open(ctx context.Context, info, ciphertext, associatedData []byte) ([]byte, error)
}

// Open is k's Open, ErrUnsupported if the module has none.
func Open(ctx context.Context, k Key, info, ciphertext, associatedData []byte) ([]byte, error) {
	if o, ok := k.(Opener); ok {
		return o.Open(ctx, info, ciphertext, associatedData)
	}
	return nil, ErrUnsupported
}

// PSSVerifier is a Key that verifies RSASSA-PSS with a salt of any length. [VerifyPSS] works with
// any Key.
type PSSVerifier interface {
	// VerifyPSS is Verify for a signature whose salt has saltLength bytes.
	VerifyPSS(ctx context.Context, alg Algorithm, digest, sig []byte, saltLength int) (bool, error)
}

// VerifyPSS is k's VerifyPSS, ErrUnsupported if the module has none or alg is not RSASSA-PSS.
func VerifyPSS(ctx context.Context, k Key, alg Algorithm, digest, sig []byte, saltLength int) (bool, error) {
	if v, ok := k.(PSSVerifier); ok && alg >= RSAPSSSHA256 && alg <= RSAPSSSHA512 && saltLength >= 0 {
		return v.VerifyPSS(ctx, alg, digest, sig, saltLength)
	}
	return false, ErrUnsupported
}

func (k *observedKey) Open(ctx context.Context, info, ciphertext, associatedData []byte) ([]byte, error) {
	t := k.begin()
	plaintext, err := Open(ctx, k.Key, info, ciphertext, associatedData)
	k.end("Key.Open", t, err)
	return plaintext, err
}

func (k *observedKey) VerifyPSS(ctx context.Context, alg Algorithm, digest, sig []byte, saltLength int) (bool, error) {
	t := k.begin()
	ok, err := VerifyPSS(ctx, k.Key, alg, digest, sig, saltLength)
	k.end("Key.Verify", t, err)
	return ok, err
}
