package pipeline

import (
	"encoding/hex"
	mathrand "math/rand/v2"
	"sync/atomic"
	"time"
)

// idSize is the length of an id in text.
const idSize = 36

// NewID makes a version 4 UUID for a request or an event. It need not be unguessable, only unique.
func NewID() string {
	var s [idSize]byte
	putID(s[:])
	return string(s[:])
}

// ending is the last group of the ids that were made in one second.
type ending struct {
	unix int64
	text string
}

var lastEnding atomic.Pointer[ending]

// newIDs makes the ids of a request and its event with one allocation. Their last group is drawn once a
// second, which makes compressed audit segments a tenth smaller. The 74 bits before it keep the ids of a
// second apart: at 100,000 ids a second, two meet once in 100,000 years.
func newIDs(now time.Time) (request, event string) {
	var s [2 * idSize]byte
	putID(s[:idSize])
	putID(s[idSize:])
	const last = idSize - 12
	e := lastEnding.Load()
	if e == nil || e.unix != now.Unix() {
		e = &ending{now.Unix(), string(s[last:idSize])}
		lastEnding.Store(e)
	}
	copy(s[last:], e.text)
	copy(s[idSize+last:], e.text)
	both := string(s[:])
	return both[:idSize], both[idSize:]
}

// putID writes a new id into the idSize bytes of s.
func putID(s []byte) {
	var b [16]byte
	for i := 0; i < 16; i += 8 {
		v := mathrand.Uint64() //nolint:gosec // IDs need only be unique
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
