// Package ttlv is KMIP's encoding: tag, type, length, value. It knows no tag's meaning.
//
// [Parse] checks a whole message within limits and allocates nothing: items point into the message,
// so wiping that wipes them. A [Writer] leaves no copy of what it has written.
package ttlv

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/trentkms/trent/internal/base/answer"
)

// Tag says what an item means. It has 24 bits.
type Tag uint32

// Type says how a value is encoded.
type Type uint8

// The types of KMIP 1.0 to 1.4.
const (
	Structure Type = iota + 1
	Integer
	LongInteger
	BigInteger
	Enumeration
	Boolean
	Text
	Bytes
	DateTime
	Interval
)

// Limits of a message.
const (
	MaxDepth = 12
	MaxItems = 1 << 18
)

const headerSize = 8

// sizes are the lengths of the types that have but one.
var sizes = [Interval + 1]int{Integer: 4, LongInteger: 8, Enumeration: 4, Boolean: 8, DateTime: 8, Interval: 4}

// Item is a value with its tag and type. The zero Item stands for one that is absent.
type Item struct {
	Tag  Tag
	Type Type
	// Value has no padding. That of a structure is its encoded members.
	Value []byte
}

func padded(n int) int { return (n + 7) &^ 7 }

// cut takes the first item off b. ok is false if b ends before the item does.
func cut(b []byte) (it Item, rest []byte, ok bool) {
	if len(b) < headerSize {
		return Item{}, nil, false
	}
	n, room := int64(binary.BigEndian.Uint32(b[4:])), int64(len(b)-headerSize)
	if (n+7)&^7 > room {
		return Item{}, nil, false
	}
	end := headerSize + int(n)
	return Item{Tag(binary.BigEndian.Uint32(b) >> 8), Type(b[3]), b[headerSize:end:end]}, b[padded(end):], true
}

// Parse returns the one item that b is.
func Parse(b []byte) (Item, error) {
	it, rest, ok := cut(b)
	if !ok || len(rest) > 0 {
		return Item{}, errors.New("the length of the message is not that of its first item")
	}
	return it, it.Check()
}

// Check fails unless an item and all in it are well formed and within the limits.
func (it Item) Check() error {
	left := MaxItems
	return it.check(1, &left)
}

func (it Item) check(depth int, left *int) error {
	switch *left--; {
	case *left < 0:
		return fmt.Errorf("there are more than %d items", MaxItems)
	case depth > MaxDepth:
		return fmt.Errorf("structures are nested more than %d deep", MaxDepth)
	case it.Type < Structure || it.Type > Interval:
		return fmt.Errorf("item %06X has the unknown type %d", it.Tag, it.Type)
	case sizes[it.Type] != 0 && len(it.Value) != sizes[it.Type], it.Type == BigInteger && len(it.Value)%8 != 0:
		return fmt.Errorf("item %06X has %d bytes, which its type does not allow", it.Tag, len(it.Value))
	case it.Type != Structure:
		return nil
	}
	for b := it.Value; len(b) > 0; {
		member, rest, ok := cut(b)
		if !ok {
			return fmt.Errorf("a member of structure %06X is cut off", it.Tag)
		}
		if err := member.check(depth+1, left); err != nil {
			return err
		}
		b = rest
	}
	return nil
}

// Present reports whether the item is there.
func (it Item) Present() bool { return it.Type != 0 }

// Members yields the members of a structure, and nothing for other types.
func (it Item) Members() iter.Seq[Item] {
	return func(yield func(Item) bool) {
		for b := it.Value; it.Type == Structure; {
			member, rest, ok := cut(b)
			if !ok || !yield(member) {
				return
			}
			b = rest
		}
	}
}

// Next takes the first member off a structure. It returns the zero Item if there is none.
func (it *Item) Next() (member Item) {
	member, it.Value, _ = cut(it.Value)
	return member
}

// All yields the members that have a tag.
func (it Item) All(tag Tag) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		for member := range it.Members() {
			if member.Tag == tag && !yield(member) {
				return
			}
		}
	}
}

// Get returns the first member that has a tag.
func (it Item) Get(tag Tag) Item {
	for b := it.Value; it.Type == Structure; {
		member, rest, ok := cut(b)
		if !ok || member.Tag == tag {
			return member
		}
		b = rest
	}
	return Item{}
}

// Int returns the value of a type that has one length, and else 0. True is 1, a date is in seconds.
func (it Item) Int() int64 {
	switch {
	case it.Type > Interval || sizes[it.Type] == 0 || sizes[it.Type] != len(it.Value):
		return 0
	case it.Type == Integer:
		return int64(int32(binary.BigEndian.Uint32(it.Value))) //nolint:gosec // two's complement
	case len(it.Value) == 4:
		return int64(binary.BigEndian.Uint32(it.Value))
	}
	return int64(binary.BigEndian.Uint64(it.Value)) //nolint:gosec // two's complement
}

// Text returns a copy of the value.
func (it Item) Text() string { return string(it.Value) }

// Number makes an item of a type that has one length.
func Number(tag Tag, of Type, n int64) Item {
	return Item{tag, of, binary.BigEndian.AppendUint64(nil, uint64(n))[8-sizes[of]:]} //nolint:gosec // two's complement
}

// String makes a text.
func String(tag Tag, s string) Item { return Item{tag, Text, []byte(s)} }

// Struct makes a structure of copies of its members, of which absent ones are left out.
func Struct(tag Tag, members ...Item) Item {
	var w Writer
	w.Add(members...)
	return Item{tag, Structure, w.B}
}

// Writer appends items to B. Whenever B has to move, the old memory is wiped.
type Writer struct {
	B []byte
	// Memory, if not nil, is asked before B grows. Once it has refused, nothing more is written.
	Memory  answer.Memory
	refused bool
}

// Refused reports whether B is incomplete for lack of memory.
func (w *Writer) Refused() bool { return w.refused }

// Grow makes room for n more bytes, and reports whether there is.
func (w *Writer) Grow(n int) bool {
	if !w.refused {
		var ok bool
		w.B, ok = answer.Grow(w.Memory, w.B, n)
		w.refused = !ok
	}
	return !w.refused
}

// Raw appends items that are encoded already.
func (w *Writer) Raw(b []byte) {
	if w.Grow(len(b)) {
		w.B = append(w.B, b...)
	}
}

// Add appends the items that are present.
func (w *Writer) Add(items ...Item) {
	var zeros [7]byte
	for _, it := range items {
		n := len(it.Value)
		if !it.Present() || !w.Grow(headerSize+padded(n)) {
			continue
		}
		w.B = binary.BigEndian.AppendUint32(w.B, uint32(it.Tag)<<8|uint32(it.Type))
		w.B = binary.BigEndian.AppendUint32(w.B, uint32(n)) //nolint:gosec // far below 4 GiB
		w.B = append(append(w.B, it.Value...), zeros[:padded(n)-n]...)
	}
}

// Struct appends a structure with what fill appends.
func (w *Writer) Struct(tag Tag, fill func()) {
	w.Add(Item{Tag: tag, Type: Structure})
	start := len(w.B)
	fill()
	if w.refused {
		return
	}
	binary.BigEndian.PutUint32(w.B[start-4:], uint32(len(w.B)-start)) //nolint:gosec // far below 4 GiB
}

// Wipe overwrites what was written, and begins anew.
func (w *Writer) Wipe() {
	clear(w.B)
	w.B, w.refused = w.B[:0], false
}

// ErrFraming is for a stream on which the next message cannot be found.
var ErrFraming = errors.New("no message of KMIP in TTLV")

// Read appends the next structure of a stream to w. It must have the tag, and at most limit bytes.
// Memory is taken as bytes arrive, not as they are announced. w must have no Memory.
func (w *Writer) Read(from io.Reader, tag Tag, limit int) error {
	var header [headerSize]byte
	if _, err := io.ReadFull(from, header[:]); err != nil {
		return err
	}
	if binary.BigEndian.Uint32(header[:]) != uint32(tag)<<8|uint32(Structure) {
		return fmt.Errorf("%w: it does not begin with the structure %06X", ErrFraming, tag)
	}
	size := int64(binary.BigEndian.Uint32(header[4:]))
	if size+headerSize > int64(limit) {
		return fmt.Errorf("%w: it has more than %d bytes", ErrFraming, limit)
	}
	w.Raw(header[:])
	for left := int(size); left > 0; {
		n := min(left, max(len(w.B), 4<<10))
		w.Grow(n)
		w.B = w.B[:len(w.B)+n]
		if _, err := io.ReadFull(from, w.B[len(w.B)-n:]); err != nil {
			return err
		}
		left -= n
	}
	return nil
}
