package rpccbor

import (
	"encoding/json"
	"errors"
	"reflect"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/fxamacker/cbor/v2"

	"github.com/trentkms/trent/internal/base/values"
)

// The options are constant and valid, so there is no error.
var decoder, _ = cbor.DecOptions{
	MaxNestedLevels: 16, MaxArrayElements: 1024, MaxMapPairs: 64, DefaultMapType: reflect.TypeFor[map[string]any](),
}.DecMode()

var errBody = errors.New("the body is no CBOR map of the operation's members")

// Major types and single bytes of RFC 8949.
const (
	majorUnsigned = 0
	majorText     = 3
	majorArray    = 4
	majorMap      = 5
	majorTag      = 6

	indefinite = 31
	falseByte  = 0xF4
	trueByte   = 0xF5
	nullByte   = 0xF6
	breakByte  = 0xFF
)

// JSON returns the body of a request as the JSON protocol has it. It makes no tree of the values.
func JSON(body []byte) ([]byte, error) {
	if len(body) == 0 {
		return []byte("{}"), nil
	}
	if body[0]>>5 != majorMap || decoder.Wellformed(body) != nil {
		return nil, errBody
	}
	t := transcoder{in: body, out: make([]byte, 0, len(body)+len(body)/2), budget: values.For(len(body))}
	if err := t.value(); err != nil {
		return nil, err
	}
	return t.out, nil
}

// transcoder reads CBOR that is known to be well formed.
type transcoder struct {
	in, out []byte
	budget  values.Budget
}

// head consumes the head of an item. n is its number or length, unless the length is open.
func (t *transcoder) head() (n uint64, open bool) {
	info, size := t.in[0]&31, 0
	if info < 24 {
		n = uint64(info)
	} else if info != indefinite {
		size = 1 << (info - 24)
	}
	for _, b := range t.in[1 : 1+size] {
		n = n<<8 | uint64(b)
	}
	t.in = t.in[1+size:]
	return n, info == indefinite
}

func (t *transcoder) value() error {
	first := t.in[0]
	switch major := first >> 5; {
	case major == majorArray || major == majorMap:
		return t.container(major == majorMap)
	case major == majorText && first&31 != indefinite:
		n, _ := t.head()
		text := t.in[:n]
		t.in = t.in[n:]
		return t.text(text)
	case major != majorUnsigned && (first < falseByte || first > nullByte):
		return t.rare()
	}
	before := len(t.out)
	switch n, _ := t.head(); first {
	case falseByte, trueByte:
		t.out = strconv.AppendBool(t.out, first == trueByte)
	case nullByte:
		t.out = append(t.out, "null"...)
	default:
		t.out = strconv.AppendUint(t.out, n, 10)
	}
	return t.take(len(t.out) - before + 1)
}

func (t *transcoder) take(size int) error {
	if !t.budget.Take(1, size) {
		return values.ErrTooMany
	}
	return nil
}

func (t *transcoder) text(text []byte) error {
	if !utf8.Valid(text) {
		return errBody
	}
	var fits bool
	t.out, fits = values.AppendText(&t.budget, t.out, text)
	if !fits {
		return values.ErrTooMany
	}
	return nil
}

// containerBytes is charged for a list or a map, of which the JSON decoder makes a structure.
const containerBytes = 16

func (t *transcoder) container(isMap bool) error {
	if err := t.take(containerBytes); err != nil {
		return err
	}
	brackets := "[]"
	if isMap {
		brackets = "{}"
	}
	var few [16][2]int
	keys := few[:0] // where they are in out
	t.out = append(t.out, brackets[0])
	n, open := t.head()
	for i := uint64(0); i < n || open && t.in[0] != breakByte; i++ {
		if i > 0 {
			t.out = append(t.out, ',')
		}
		if start := len(t.out); isMap {
			if t.in[0]>>5 != majorText {
				return errBody
			}
			if err := t.value(); err != nil {
				return err
			}
			if slices.ContainsFunc(keys, func(at [2]int) bool { return slices.Equal(t.out[at[0]:at[1]], t.out[start:]) }) {
				return errBody
			}
			keys = append(keys, [2]int{start, len(t.out)})
			t.out = append(t.out, ':')
		}
		if err := t.value(); err != nil {
			return err
		}
	}
	if open {
		t.in = t.in[1:]
	}
	t.out = append(t.out, brackets[1])
	return nil
}

// rare leaves to the library what a request has few of: times, floats, negative numbers, bytes, and
// texts in chunks. A time becomes its seconds since 1970.
func (t *transcoder) rare() (err error) {
	if first := t.in[0]; first>>5 == majorTag && first&31 > 1 { // any other tag may hold a tree
		return errBody
	}
	if err := t.take(values.Bytes); err != nil {
		return err
	}
	var v any
	t.in, err = decoder.UnmarshalFirst(t.in, &v)
	if err != nil {
		return errBody
	}
	switch typed := v.(type) {
	case string:
		return t.text([]byte(typed))
	case time.Time:
		v = float64(typed.UnixMilli()) / 1000
	}
	text, err := json.Marshal(v)
	if err != nil {
		return errBody
	}
	t.out = append(t.out, text...)
	return nil
}
