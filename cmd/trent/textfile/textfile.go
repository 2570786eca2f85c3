// Package textfile reads text that people have written, whatever program saved it. It guarantees UTF-8 without a byte-order mark: UTF-16
// with one, as PowerShell's > writes it, is converted, and what is neither is refused with the cause instead of being read wrongly.
package textfile

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"regexp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Read reads a file of text.
func Read(path string) ([]byte, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := Decode(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// Decode makes UTF-8 without a byte-order mark of a file's bytes. It may return a part of b.
func Decode(b []byte) ([]byte, error) {
	switch {
	case bytes.HasPrefix(b, []byte("\xef\xbb\xbf")):
		b = b[3:]
	case bytes.HasPrefix(b, []byte("\xff\xfe")), bytes.HasPrefix(b, []byte("\xfe\xff")):
		if len(b)%2 != 0 {
			return nil, errors.New("the file is UTF-16 and ends within a character: it was cut off")
		}
		text, _, err := transform.Bytes(unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder(), b)
		if err != nil {
			return nil, fmt.Errorf("the file begins like UTF-16: %w", err)
		}
		b = text
	}
	if i := bytes.IndexByte(b, 0); i >= 0 {
		return nil, fmt.Errorf("line %d has a zero byte: the file is not text, or UTF-16 without a byte-order mark; save it as UTF-8", line(b, i))
	}
	if bytes.IndexByte(b, '\n') < 0 && bytes.IndexByte(b, '\r') >= 0 {
		b = bytes.ReplaceAll(b, []byte{'\r'}, []byte{'\n'}) // line ends of old Macs, which would make all of it one line
	}
	for i := 0; i < len(b); {
		r, size := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && size == 1 {
			return nil, fmt.Errorf("line %d is not UTF-8 (byte 0x%02x): save the file as UTF-8", line(b, i), b[i])
		}
		i += size
	}
	return b, nil
}

// Place turns an error from decoding JSON into one that names the line and what was expected. It
// points out the curly quotes that word processors put in place of straight ones.
func Place(text []byte, err error) error {
	if other, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && other.Offset <= int64(len(text)) {
		return fmt.Errorf("line %d: %s must be %s", line(text, int(other.Offset)), cmp.Or(other.Field, "the file"), expected(other.Type))
	}
	if errors.Is(err, io.EOF) {
		return errors.New("the file is empty")
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("line %d: unexpected end of the file; a closing bracket or quote is missing", line(text, len(bytes.TrimRight(text, " \t\r\n"))))
	}
	if _, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return errors.New("a binary value is not valid base64")
	}
	if name, ok := strings.CutPrefix(fmt.Sprint(err), "json: unknown field "); ok { // it has neither a type nor an offset
		if at := regexp.MustCompile(regexp.QuoteMeta(name) + `\s*:`).FindIndex(text); at != nil {
			return fmt.Errorf("line %d: unknown field %s", line(text, at[0]), name)
		}
		return fmt.Errorf("unknown field %s", name)
	}
	var wrong *json.SyntaxError
	if !errors.As(err, &wrong) || wrong.Offset < 1 || wrong.Offset > int64(len(text)) {
		return err
	}
	at := int(wrong.Offset) - 1
	if r, _ := utf8.DecodeRune(text[at:]); strings.ContainsRune("“”„‟«»‘’", r) {
		return fmt.Errorf("line %d has the quote %c, probably from a word processor; use a straight one (\")", line(text, at), r)
	}
	return fmt.Errorf("line %d: %w", line(text, at), err)
}

// expected names what a value of a type is written as in JSON.
func expected(t reflect.Type) string {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer:
		return expected(t.Elem())
	case kind == reflect.String:
		return "a string"
	case kind == reflect.Bool:
		return "true or false"
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return "a base64 string"
	case kind == reflect.Slice, kind == reflect.Array:
		return "a list"
	case kind == reflect.Struct, kind == reflect.Map:
		return "an object"
	}
	return "a number"
}

// line is the number of the line that the byte at i is in.
func line(b []byte, i int) int { return 1 + bytes.Count(b[:i], []byte{'\n'}) }
