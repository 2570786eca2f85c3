package sigv4

import (
	"crypto/fips140"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash"
	"io"
	"sync"
)

// minSecret is the shortest secret access key in strict FIPS mode: with the prefix "AWS4" it has the 14 bytes below which crypto/hmac
// panics there.
const minSecret = 10

// tooShort reports whether a secret is too short to sign with. Outside of strict FIPS mode any will do: tests often have "test".
func tooShort(secret []byte) bool {
	return len(secret) == 0 || len(secret) < minSecret && fips140.Enforced()
}

// Scope is what a signing key is good for: one access key, one day (YYYYMMDD), one region, one service.
type Scope struct{ AccessKeyID, Date, Region, Service string }

// SigningKey is a derived key. It is safe for concurrent use, and shows nothing of itself when printed.
type SigningKey struct {
	_     [0]func()        // not comparable
	keyed func() hash.Hash // a function, so that reflection cannot print the key
}

// DeriveKey derives the signing key of a secret access key for a scope. It fails with ErrShortSecret.
func DeriveKey(secret []byte, s Scope) (*SigningKey, error) {
	if tooShort(secret) {
		return nil, ErrShortSecret
	}
	key := append([]byte("AWS4"), secret...)
	for _, step := range []string{s.Date, s.Region, s.Service, Terminator} {
		mac := hmac.New(sha256.New, key)
		io.WriteString(mac, step) // a hash never fails
		clear(key)
		key = mac.Sum(nil)
	}
	return newSigningKey(key), nil
}

// newSigningKey owns key.
func newSigningKey(key []byte) *SigningKey {
	return &SigningKey{keyed: func() hash.Hash { return hmac.New(sha256.New, key) }}
}

// String implements fmt.Stringer without the key.
func (*SigningKey) String() string { return "[signing key]" }

// Format implements fmt.Formatter: every verb prints the same.
func (k *SigningKey) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, k.String()) }

// macState is a keyed HMAC with the buffers that one signature needs.
type macState struct {
	of  *SigningKey
	mac hash.Hash
	buf []byte
	sum [sha256.Size]byte
	hex [2 * sha256.Size]byte
}

// macs are shared by all keys. One that signs again and again finds its own HMAC there. A pool for each of
// thousands of keys would cost the collector more than keying does.
var macs = sync.Pool{New: func() any { return new(macState) }}

// maxKept is the largest buffer that goes back to the pool.
const maxKept = 16 << 10

// sign writes the signature of a message in hex to dst, which has room for it.
func (k *SigningKey) sign(dst []byte, m *message, timeText string, s Scope) {
	st := macs.Get().(*macState)
	st.buf = m.appendTo(st.buf[:0])
	st.sum = sha256.Sum256(st.buf)
	hex.Encode(st.hex[:], st.sum[:])
	st.buf = appendStringToSign(st.buf[:0], timeText, s, st.hex[:])
	if st.of == k {
		st.mac.Reset()
	} else {
		st.of, st.mac = k, k.keyed()
	}
	st.mac.Write(st.buf)
	hex.Encode(dst, st.mac.Sum(st.sum[:0]))
	if cap(st.buf) <= maxKept {
		macs.Put(st)
	}
}
