package fsm

// rowReader reads the part of CBOR (RFC 8949) that usual rows consist of. At anything else it gives up, and returns zero values from then on.
type rowReader struct {
	rest    []byte
	unusual bool // it has given up
}

// Major types of CBOR, and the encoding of true.
const (
	majorUnsigned = 0
	majorBytes    = 2
	majorText     = 3
	majorArray    = 4
	majorMap      = 5
	encodedTrue   = 0xf5
)

func (r *rowReader) giveUp() { r.rest, r.unusual = nil, true }

// take returns the next n bytes.
func (r *rowReader) take(n uint64) (b []byte) {
	if n > uint64(len(r.rest)) {
		r.giveUp()
		return nil
	}
	b, r.rest = r.rest[:n], r.rest[n:]
	return b
}

// head reads the beginning of an item of a major type, and returns its argument: a value, a length or a count.
func (r *rowReader) head(major byte) (argument uint64) {
	const oneByte, eightBytes = 24, 27 // say that the argument follows in so many bytes
	b := r.take(1)
	if b == nil || b[0]>>5 != major || b[0]&31 > eightBytes {
		r.giveUp()
		return 0
	}
	info := b[0] & 31
	if info < oneByte {
		return uint64(info)
	}
	for _, c := range r.take(1 << (info - oneByte)) {
		argument = argument<<8 | uint64(c)
	}
	return argument
}

// fields yields the numbers of a structure's fields, which must ascend. The caller reads each one's value.
func (r *rowReader) fields(yield func(uint64) bool) {
	last := uint64(0)
	for range r.head(majorMap) {
		field := r.head(majorUnsigned)
		if field <= last || !yield(field) {
			r.giveUp()
			return
		}
		last = field
	}
}

// content returns the bytes of a text or byte string, which point into the row.
func (r *rowReader) content(major byte) []byte { return r.take(r.head(major)) }

func (r *rowReader) text() string { return string(r.content(majorText)) }

// textLike reads a text that is likely to equal another, and then takes no memory.
func (r *rowReader) textLike(other string) string {
	b := r.content(majorText)
	if string(b) == other {
		return other
	}
	return string(b)
}

// flag reads a field that is left out unless it is true, and gives up at any other value.
func (r *rowReader) flag() bool {
	if b := r.take(1); b == nil || b[0] != encodedTrue {
		r.giveUp()
	}
	return !r.unusual
}

// readNumber reads a number that is not negative.
func readNumber[T ~uint8 | ~uint32 | ~uint64 | ~int32 | ~int64 | ~int](r *rowReader, to *T) {
	n := r.head(majorUnsigned)
	if *to = T(n); *to < 0 || uint64(*to) != n {
		r.giveUp()
	}
}

// readList reads an array.
func readList[T any](r *rowReader, read func(*T)) []T {
	n := r.head(majorArray)
	if n > uint64(min(len(r.rest), maxArray)) {
		r.giveUp()
		return nil
	}
	list := make([]T, n)
	for i := range list {
		read(&list[i])
	}
	return list
}
