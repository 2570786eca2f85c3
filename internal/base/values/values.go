// Package values is the budget under which every codec decodes a request. A few bytes on the wire
// can be a value of hundreds in memory, and most requests are decoded before their caller is known.
package values

import (
	"bytes"
	"fmt"
	"unicode/utf8"
)

const (
	// Max is how many values a request may have.
	Max = 1 << 16
	// Bytes is about what a value takes in memory beside its text, as the member of a map.
	Bytes = 128

	// The values of a body may take factor times its bytes, and allowance more.
	factor, allowance = 4, 64 << 10
)

// ErrTooMany refuses a request that exceeds its budget. The text is for the client.
var ErrTooMany = fmt.Errorf("the request has more than %d values, or too many for its length", Max)

// Budget is what the decoding of one body may still make.
type Budget struct{ values, bytes int }

// For returns the budget of a body of size bytes.
func For(size int) Budget { return Budget{Max, factor*size + allowance} }

// Take charges n values of size bytes each, and reports whether they may be made.
func (b *Budget) Take(n, size int) bool {
	b.values -= n
	b.bytes -= n * size
	return b.values >= 0 && b.bytes >= 0
}

// InJSON returns at least how many values follow the first one in the lists and objects of a text.
// It is for decoders that cannot charge value by value.
func InJSON(text []byte) int { return bytes.Count(text, []byte{','}) }

// CheckJSON refuses a text of too many values. Their size is not limited, so the caller must be
// known.
func CheckJSON(text []byte) error {
	if InJSON(text) > Max {
		return ErrTooMany
	}
	return nil
}

// Memory is what is reserved for the decoded form of a body: its texts, and its values.
func Memory(body []byte) int { return len(body) + min(InJSON(body), Max)*Bytes }

// AppendText appends a JSON string if the budget has room for it. It is for codecs that put their
// input into JSON. Invalid UTF-8 becomes U+FFFD.
func AppendText[T string | []byte](b *Budget, to []byte, text T) ([]byte, bool) {
	const hex = "0123456789abcdef"
	size := len(text) + len(`"",`)
	valid := isUTF8(text)
	for i := range len(text) {
		if c := text[i]; c >= utf8.RuneSelf && !valid {
			size += utf8.RuneLen(utf8.RuneError) - 1
		} else if c < ' ' && c != '\n' && c != '\r' && c != '\t' {
			size += len(`\u0000`) - 1
		} else if c < ' ' || c == '"' || c == '\\' {
			size++
		}
	}
	if !b.Take(1, size) {
		return to, false
	}
	if cap(to)-len(to) < size {
		to = append(make([]byte, 0, max(2*cap(to), len(to)+size+1<<10)), to...)
	}
	to = append(to, '"')
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"' || c == '\\':
			to = append(to, '\\', c)
		case c == '\n':
			to = append(to, `\n`...)
		case c == '\r':
			to = append(to, `\r`...)
		case c == '\t':
			to = append(to, `\t`...)
		case c < ' ':
			to = append(to, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		case c < utf8.RuneSelf:
			to = append(to, c)
		default:
			r, n := utf8.DecodeRuneInString(string(text[i:min(i+utf8.UTFMax, len(text))]))
			to = utf8.AppendRune(to, r)
			i += n - 1
		}
	}
	return append(to, '"'), true
}

func isUTF8[T string | []byte](text T) bool {
	if b, ok := any(text).([]byte); ok {
		return utf8.Valid(b)
	}
	return utf8.ValidString(string(text))
}
