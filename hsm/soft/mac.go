package soft

import (
	"bytes"
	"crypto/hmac"
	"hash"
	"sync"
)

// keyedMAC computes HMACs under one key.
type keyedMAC struct {
	hash func() hash.Hash
	key  []byte
}

// macState has absorbed a key. Resetting it saves the set-up and two of the compressions of a short message.
type macState struct {
	of *keyedMAC
	hash.Hash
	sum [64]byte
}

// macStates are shared by all keys. One that is used again and again finds its own state there. A pool for
// each of thousands of keys would cost the collector more than keying does.
var macStates = sync.Pool{New: func() any { return new(macState) }}

// newKeyedMAC copies key, of at least 14 bytes: crypto/hmac panics with fips140=only below that.
func newKeyedMAC(h func() hash.Hash, key []byte) *keyedMAC { return &keyedMAC{h, bytes.Clone(key)} }

// sum writes the first len(out) bytes of the HMAC over prefix || msg to out.
func (m *keyedMAC) sum(out, prefix, msg []byte) {
	s := macStates.Get().(*macState)
	if s.of == m && m.hash != nil {
		s.Reset()
	} else {
		s.of, s.Hash = m, hmac.New(m.hash, m.key)
	}
	s.Write(prefix)
	s.Write(msg)
	copy(out, s.Sum(s.sum[:0]))
	clear(s.sum[:])
	macStates.Put(s)
}

// wipe clears the key; a later sum panics. The caller makes sure that none is under way.
func (m *keyedMAC) wipe() {
	clear(m.key)
	m.hash = nil
}
