package pipeline

import (
	"encoding/hex"
	mathrand "math/rand/v2"
)

// idSize is the length of an id in text.
const idSize = 36

// NewID makes a version 4 UUID for a request or an event. It need not be unguessable, only unique.
func NewID() string {
	var s [idSize]byte
	putID(s[:])
	return string(s[:])
}

// newIDs makes the ids of a request and its event with one allocation.
func newIDs() (request, event string) {
	var s [2 * idSize]byte
	putID(s[:idSize])
	putID(s[idSize:])
	both := string(s[:])
	return both[:idSize], both[idSize:]
}

// putID writes a new id into the idSize bytes of s.
func putID(s []byte) {
	var b [16]byte
	for i := 0; i < 16; i += 8 {
		v := mathrand.Uint64()
		for j := range 8 {
			b[i+j] = byte(v >> (8 * j))
		}
	}
	b[6] = b[6]&0x0f | 0x40
	b[8] = b[8]&0x3f | 0x80
	hex.Encode(s[0:8], b[0:4])
	hex.Encode(s[9:13], b[4:6])
	hex.Encode(s[14:18], b[6:8])
	hex.Encode(s[19:23], b[8:10])
	hex.Encode(s[24:36], b[10:16])
	s[8], s[13], s[18], s[23] = '-', '-', '-', '-'
}
