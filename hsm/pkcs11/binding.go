package pkcs11

import (
	"runtime"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm/internal/sized"
)

// binding is the PKCS#11 binding with three calls made differently.
type binding struct {
	*pkcs11.Ctx
	parameters string
	sized      *sized.Library // nil on a system without it
	// shortLengths is set once the library has refused a buffer of the length that it had asked for.
	shortLengths atomic.Bool
}

// Initialize passes the parameters as a C string where PKCS #11 has pReserved.
func (b *binding) Initialize(...pkcs11.InitializeOption) error {
	if b.parameters == "" {
		return b.Ctx.Initialize()
	}
	text := append([]byte(b.parameters), 0)
	var pin runtime.Pinner
	defer pin.Unpin()
	pin.Pin(&text[0])
	return b.Ctx.Initialize(pkcs11.InitializeWithReserved(unsafe.Pointer(&text[0]))) //nolint:gosec // the binding takes a pointer
}

// Sign takes one call instead of two. An operation whose buffer was too small is still open.
func (b *binding) Sign(s pkcs11.SessionHandle, message []byte) ([]byte, error) {
	if b.sized != nil && len(message) > 0 {
		if out, err := b.sized.Sign(s, message); !isCode(err, pkcs11.CKR_BUFFER_TOO_SMALL) {
			return out, err
		}
	}
	return b.Ctx.Sign(s, message)
}

// WrapKey brings its own buffer to a library that reports too short a length for AES key wrap.
func (b *binding) WrapKey(s pkcs11.SessionHandle, m []*pkcs11.Mechanism, wrapping, key pkcs11.ObjectHandle) ([]byte, error) {
	if b.sized == nil || !slices.Contains(keyWraps, m[0].Mechanism) {
		return b.Ctx.WrapKey(s, m, wrapping, key)
	}
	if !b.shortLengths.Load() {
		out, err := b.Ctx.WrapKey(s, m, wrapping, key)
		if !isCode(err, pkcs11.CKR_BUFFER_TOO_SMALL) {
			return out, err
		}
		b.shortLengths.Store(true)
	}
	return b.sized.WrapKey(s, m[0].Mechanism, wrapping, key)
}
