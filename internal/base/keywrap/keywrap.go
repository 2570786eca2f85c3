// Package keywrap is AES key wrap, by RFC 3394 and with padding by RFC 5649. It keeps no key.
// UnwrapPadded gives the guarantees of hsm/kwp, whose tests hold it to the published vectors.
package keywrap

import (
	"crypto/cipher"
	"crypto/subtle"
	"encoding/binary"
)

const (
	semiblock = 8
	defaultIV = 0xA6A6A6A6A6A6A6A6 // RFC 3394 section 2.2.3.1
	aivPrefix = 0xA65959A6         // RFC 5649 section 3
	rounds    = 6                  // RFC 3394 section 2.2.1
)

// Size returns the length of a wrapped key of n bytes, in bytes.
func Size(n int) int {
	return (n+semiblock-1)/semiblock*semiblock + semiblock
}

// Wrap is RFC 3394. It refuses a key unless that has a multiple of 8 bytes, and at least 16.
func Wrap(b cipher.Block, key []byte) (wrapped []byte, ok bool) {
	if len(key) < 2*semiblock || len(key)%semiblock != 0 {
		return nil, false
	}
	return wrap(b, defaultIV, key), true
}

// WrapPadded is RFC 5649, for a key of at least 1 byte and less than 4 GiB.
func WrapPadded(b cipher.Block, key []byte) []byte {
	return wrap(b, aivPrefix<<32|uint64(len(key)), key)
}

func wrap(b cipher.Block, initial uint64, key []byte) []byte {
	out := make([]byte, Size(len(key)))
	binary.BigEndian.PutUint64(out, initial)
	copy(out[semiblock:], key)
	if len(out) == 2*semiblock {
		b.Encrypt(out, out)
	} else {
		wrapBlocks(b, out)
	}
	return out
}

// wrapBlocks is the wrapping process of RFC 3394 section 2.2.1 (index form) over
// a || r[1] || ... || r[n] in place.
func wrapBlocks(b cipher.Block, buf []byte) {
	var block [2 * semiblock]byte
	defer clear(block[:])
	n := uint64(len(buf)/semiblock - 1)
	copy(block[:semiblock], buf)
	for j := uint64(0); j < rounds; j++ {
		for i := uint64(1); i <= n; i++ {
			r := buf[i*semiblock : (i+1)*semiblock]
			copy(block[semiblock:], r)
			b.Encrypt(block[:], block[:])
			copy(r, block[semiblock:])
			xorCounter(&block, n*j+i)
		}
	}
	copy(buf, block[:semiblock])
}

// UnwrapPadded undoes WrapPadded. It refuses whatever WrapPadded cannot have made under b.
func UnwrapPadded(b cipher.Block, wrapped []byte) (key []byte, ok bool) {
	if len(wrapped) < 2*semiblock || len(wrapped)%semiblock != 0 {
		return nil, false
	}
	buf := make([]byte, len(wrapped))
	copy(buf, wrapped)
	if len(buf) == 2*semiblock {
		b.Decrypt(buf, buf)
	} else {
		unwrapBlocks(b, buf)
	}
	padded := buf[semiblock:]
	size, valid := checkAIV(buf[:semiblock], padded)
	if valid != 1 {
		clear(buf)
		return nil, false
	}
	return padded[:size:size], true
}

// unwrapBlocks undoes wrapBlocks (RFC 3394 section 2.2.2).
func unwrapBlocks(b cipher.Block, buf []byte) {
	var block [2 * semiblock]byte
	defer clear(block[:])
	n := uint64(len(buf)/semiblock - 1)
	copy(block[:semiblock], buf)
	for j := rounds - 1; j >= 0; j-- {
		for i := n; i >= 1; i-- {
			r := buf[i*semiblock : (i+1)*semiblock]
			xorCounter(&block, n*uint64(j)+i)
			copy(block[semiblock:], r)
			b.Decrypt(block[:], block[:])
			copy(r, block[semiblock:])
		}
	}
	copy(buf, block[:semiblock])
}

func xorCounter(block *[2 * semiblock]byte, t uint64) {
	a := binary.BigEndian.Uint64(block[:semiblock])
	binary.BigEndian.PutUint64(block[:semiblock], a^t)
}

// checkAIV checks the alternative initial value and the zero padding (RFC 5649 section 3) without
// branching on them.
func checkAIV(aiv, padded []byte) (size, ok int) {
	n := len(padded)
	mli := binary.BigEndian.Uint32(aiv[4:])
	// Compare as int only what fits; a larger length indicator is wrong anyway.
	size = int(mli & (1<<30 - 1))
	ok = subtle.ConstantTimeEq(int32(binary.BigEndian.Uint32(aiv)^aivPrefix), 0)
	ok &= subtle.ConstantTimeEq(int32(mli>>30), 0)
	ok &= subtle.ConstantTimeLessOrEq(n-semiblock+1, size)
	ok &= subtle.ConstantTimeLessOrEq(size, n)
	var pad byte
	for i := n - semiblock; i < n; i++ {
		inPad := subtle.ConstantTimeLessOrEq(size, i)
		pad |= padded[i] & byte(-inPad)
	}
	ok &= subtle.ConstantTimeByteEq(pad, 0)
	return size, ok
}
