package secretcmd

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"

	"github.com/trentkms/trent/internal/service/secrets"
)

// The values of --encoding.
const (
	inBase64 = "base64"
	inHex    = "hex"
)

func checkEncoding(encoding string) error {
	if encoding != "" && encoding != inBase64 && encoding != inHex {
		return errors.New("--encoding is base64 or hex")
	}
	return nil
}

var (
	hexPadding    = regexp.MustCompile(`^\s*0[xX]|[\s:]`)
	base64Padding = regexp.MustCompile(`\s|=+\s*$`)
)

// decode returns nil for a text that is not in the encoding.
func decode(text []byte, encoding string) []byte {
	padding, decoder := base64Padding, base64.RawStdEncoding.AppendDecode
	if encoding == inHex {
		padding, decoder = hexPadding, hex.AppendDecode
	} else if bytes.ContainsAny(text, "-_") {
		decoder = base64.RawURLEncoding.AppendDecode
	}
	digits := padding.ReplaceAll(text, nil)
	defer clear(digits)
	value, err := decoder(nil, digits)
	if err != nil || len(value) == 0 {
		clear(value)
		return nil
	}
	return value
}

// shortestKey is in bytes. The base64 of so many random ones is never hexadecimal by chance.
const shortestKey = 16

// looksLikeText reports whether the bytes of a file are probably a key in hexadecimal or base64.
func looksLikeText(file []byte) bool {
	return slices.ContainsFunc([]string{inHex, inBase64}, func(encoding string) bool {
		value := decode(file, encoding)
		defer clear(value)
		return slices.Contains([]int{16, 24, 32, 64}, len(value))
	})
}

// encoded is a value as a file has it.
type encoded []byte

// UnmarshalText implements encoding.TextUnmarshaler.
func (e *encoded) UnmarshalText(text []byte) error {
	*e = bytes.Clone(text)
	return nil
}

// reading says how the values of an import file are read.
type reading struct {
	encoding      string // "" for base64, unless a key's length shows that it is hexadecimal
	ignoreLengths bool
}

// value decodes the value of a secret. Most hexadecimal is valid base64 too, of another key.
func (r reading) value(s *imported, text []byte) ([]byte, error) {
	bits := s.statedBits()
	fits := func(value []byte) bool { // DES does not count its parity bits
		return len(value) > 0 && (len(value) == (bits+7)/8 || len(value) <= 24 && 7*len(value) == bits)
	}
	value := decode(text, r.encoding)
	if r.encoding == "" && !fits(value) {
		other := decode(text, inHex)
		if fits(other) {
			clear(value)
			return other, nil
		}
		clear(other)
		if len(other) >= shortestKey {
			return value, errors.New("its Value looks like hexadecimal: say which it is with --encoding hex or --encoding base64")
		}
	}
	switch {
	case value == nil && r.encoding == inHex:
		return nil, errors.New("its Value is not hexadecimal")
	case value == nil:
		return nil, errors.New("its Value is not valid base64")
	case bits != 0 && !fits(value) && !r.ignoreLengths:
		return value, fmt.Errorf("its Value has %d bytes, and its Cryptographic Length says %d bits; "+
			"if the old server has it so, add --ignore-lengths", len(value), bits)
	}
	return value, nil
}

// statedBits is the length that a symmetric key is said to have, 0 if there is none.
func (s *imported) statedBits() (bits int) {
	for _, a := range s.Attributes {
		if a.Name == "Cryptographic Length" && (s.Type == "" || s.Type == secrets.TypeSymmetricKey) {
			bits, _ = strconv.Atoi(a.Value) // the node refuses what is no number
		}
	}
	return bits
}
