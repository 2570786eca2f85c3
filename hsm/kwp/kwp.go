// Package kwp is AES key wrap with padding: RFC 5649, NIST SP 800-38F algorithm KWP, CKM_AES_KEY_WRAP_PAD of PKCS#11.
//
// The package guarantees that Unwrap returns a key only if the whole integrity check passed, that it reports every failure in the same way
// and in a time that depends only on lengths, and that it leaves no half-unwrapped key in memory that it allocated.
package kwp

import (
	"crypto/cipher"
	"errors"
	"fmt"

	"github.com/trentkms/trent/internal/base/keywrap"
)

// MaxKey is the longest key that Wrap accepts, in bytes. RFC 5649 allows 4 GiB; no key is that long.
const MaxKey = 64 << 10

// ErrUnwrap reports a wrapped key that was changed, or wrapped under another key.
var ErrUnwrap = errors.New("kwp: integrity check failed")

// WrappedSize returns the length of a wrapped key of n bytes, in bytes.
func WrappedSize(n int) int {
	return keywrap.Size(n)
}

// Wrap wraps key, of 1 to MaxKey bytes, under the AES block cipher b.
func Wrap(b cipher.Block, key []byte) ([]byte, error) {
	if len(key) == 0 || len(key) > MaxKey {
		return nil, fmt.Errorf("kwp: key of %d bytes, 1 to %d are allowed", len(key), MaxKey)
	}
	return keywrap.WrapPadded(b, key), nil
}

// Unwrap returns the key in wrapped. ErrUnwrap for whatever Wrap cannot have made under b.
func Unwrap(b cipher.Block, wrapped []byte) ([]byte, error) {
	if len(wrapped) > WrappedSize(MaxKey) {
		return nil, ErrUnwrap
	}
	key, ok := keywrap.UnwrapPadded(b, wrapped)
	if !ok {
		return nil, ErrUnwrap
	}
	return key, nil
}
