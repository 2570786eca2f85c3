package vault

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// The formats are published in docs/reference/cryptography.md.

// bodyMagic begins a ciphertext whose blob holds a data key. No blob of KMS begins like that.
const bodyMagic = "TRV\x01"

// ciphertext is a blob of KMS. If there is a body, the blob holds the key that encrypts it.
type ciphertext struct{ blob, body []byte }

// fitsKMS reports whether KMS encrypts a plaintext directly.
func fitsKMS(plaintext []byte) bool {
	return len(plaintext) > 0 && len(plaintext) <= envelope.MaxPlaintext
}

// binding is what a ciphertext opens only with.
type binding struct{ context, associatedData []byte }

// encryptionContext marks a blob that holds a data key, so that it cannot pass for one without a body.
// Associated data is hashed, since it may be long and the audit log shows the context.
func (b binding) encryptionContext(body bool) shape.EncryptionContext {
	var pairs []shape.Pair
	if len(b.associatedData) > 0 {
		sum := sha256.Sum256(b.associatedData)
		pairs = append(pairs, shape.Pair{Key: "vault:associated_data", Value: hex.EncodeToString(sum[:])})
	}
	if len(b.context) > 0 {
		pairs = append(pairs, shape.Pair{Key: "vault:context", Value: base64.StdEncoding.EncodeToString(b.context)})
	}
	if body {
		pairs = append(pairs, shape.Pair{Key: "vault:format", Value: "1"})
	}
	if pairs == nil {
		return shape.EncryptionContext{}
	}
	ec, _ := shape.NewEncryptionContext(pairs) // the keys differ
	return ec
}

// standard is the encoding of all but JWS signatures.
var standard = base64.StdEncoding

// versioned is the form of ciphertexts, signatures and MACs.
func versioned(version int64, b []byte, encoding *base64.Encoding) string {
	return "vault:v" + strconv.FormatInt(version, 10) + ":" + encoding.EncodeToString(b)
}

// parseVersioned reads version 0 as 1, since Vault's first releases counted from 0.
func parseVersioned(what, text string, encoding *base64.Encoding) (int32, []byte, error) {
	if text == "" {
		return 0, nil, invalid("missing %s", what)
	}
	rest, ok := strings.CutPrefix(text, "vault:v")
	if !ok {
		return 0, nil, invalid("invalid %s: no prefix", what)
	}
	digits, rest, ok := strings.Cut(rest, ":")
	version, err := strconv.ParseUint(digits, 10, 31)
	if err != nil || !ok {
		return 0, nil, invalid("invalid %s: version number could not be decoded", what)
	}
	b, err := encoding.DecodeString(rest)
	if err != nil || len(b) == 0 {
		return 0, nil, invalid("invalid %s: could not decode base64", what)
	}
	return max(int32(version), 1), b, nil //nolint:gosec // it has 31 bits
}

func (c ciphertext) text(version int64) string {
	if c.body == nil {
		return versioned(version, c.blob, standard)
	}
	head := binary.BigEndian.AppendUint16([]byte(bodyMagic), uint16(len(c.blob))) //nolint:gosec // at most 6,144
	return versioned(version, slices.Concat(head, c.blob, c.body), standard)
}

// parseCiphertext reads a ciphertext for a key: one of Trent, whose blob names its material, or one
// that Vault has made. The random nonce of such a one can begin like Trent's formats, but never
// names the key.
func parseCiphertext(k *fsm.Key, text string) (ciphertext, *region.MovedCiphertext, error) {
	version, b, err := parseVersioned("ciphertext", text, standard)
	if err != nil {
		return ciphertext{}, nil, err
	}
	c := ciphertext{blob: b}
	if rest, ok := bytes.CutPrefix(b, []byte(bodyMagic)); ok && len(rest) > 2 {
		if end := 2 + int(binary.BigEndian.Uint16(rest)); end < len(rest) {
			c = ciphertext{rest[2:end], rest[end:]}
		}
	}
	h, err := envelope.Identify(c.blob)
	if _, cipher := k.LastMoved(); cipher != 0 && (err != nil || h.KeyID() != k.ID) {
		return ciphertext{}, &region.MovedCiphertext{Version: version, Sealed: b}, nil
	}
	if err != nil {
		return c, nil, fault.InvalidCiphertext()
	}
	return c, nil, nil
}

const dataKeySize = 32

func newDataKey() []byte {
	key := make([]byte, dataKeySize)
	_, _ = rand.Read(key) // never fails
	return key
}

func bodyCipher(key []byte) (cipher.AEAD, error) {
	if len(key) != dataKeySize {
		return nil, fault.InvalidCiphertext()
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

func sealBody(key, plaintext []byte) ([]byte, error) {
	aead, err := bodyCipher(key)
	if err != nil {
		return nil, err
	}
	return aead.Seal(nil, nil, plaintext, []byte(bodyMagic)), nil //nolint:gosec // the cipher draws the nonce
}

func openBody(key, body []byte) ([]byte, error) {
	aead, err := bodyCipher(key)
	if err != nil {
		return nil, err
	}
	plaintext, err := aead.Open(nil, nil, body, []byte(bodyMagic))
	if err != nil {
		return nil, fault.InvalidCiphertext()
	}
	return plaintext, nil
}
