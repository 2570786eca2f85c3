package pkcs11

import (
	"runtime"
	"slices"
	"sync/atomic"
	"unsafe"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm/internal/wrapkey"
)

// binding is the PKCS#11 binding with the two calls that NSS's softoken needs made differently.
type binding struct {
	*pkcs11.Ctx
	path, parameters string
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

// maxWrapped has room for the longest private key, ML-DSA-87 with 5 KiB.
const maxWrapped = 8 << 10

// WrapKey brings its own buffer to a library that reports too short a length for AES key wrap.
func (b *binding) WrapKey(s pkcs11.SessionHandle, m []*pkcs11.Mechanism, wrapping, key pkcs11.ObjectHandle) ([]byte, error) {
	if !slices.Contains(keyWraps, m[0].Mechanism) {
		return b.Ctx.WrapKey(s, m, wrapping, key)
	}
	if !b.shortLengths.Load() {
		out, err := b.Ctx.WrapKey(s, m, wrapping, key)
		if !isCode(err, pkcs11.CKR_BUFFER_TOO_SMALL) {
			return out, err
		}
		b.shortLengths.Store(true)
	}
	return wrapkey.Call(b.path, s, m[0].Mechanism, wrapping, key, maxWrapped)
}
