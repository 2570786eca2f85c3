// Package passphrase reads secrets that a person may have to type from paper: passphrases and PINs.
// A new secret is the visible text of its file, however an editor has saved that file. Releases up
// to 0.3.0 took the file's bytes instead, so Try also offers those. No error shows a part of the
// secret.
package passphrase

import (
	"bytes"
	"crypto/subtle"
	"errors"
	"slices"
	"unicode"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	utf "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/unicode/norm"

	"github.com/trentkms/trent/cmd/trent/textfile"
)

// Text returns what a person who looks at a file would type: UTF-8 with composed accents, without a
// byte-order mark and without space at either end. The caller wipes it.
func Text(file []byte) ([]byte, error) {
	own := bytes.Clone(file)
	defer clear(own)
	decoded, err := textfile.Decode(own)
	if err != nil { // its message may quote a byte
		return nil, errors.New("it is not text in UTF-8, or in UTF-16 with a byte-order mark: " +
			"save it as UTF-8, and write random bytes in base64")
	}
	defer clear(decoded)
	text := bytes.TrimSpace(decoded)
	switch {
	case len(text) == 0:
		return nil, errors.New("it is empty")
	case bytes.ContainsAny(text, "\r\n"):
		return nil, errors.New("it has more than one line")
	case bytes.ContainsFunc(text, invisible):
		return nil, errors.New("it has a character that cannot be typed from paper, such as a tab, " +
			"a no-break space or a zero-width space: type it anew in a plain text editor")
	}
	return norm.NFC.Append(nil, text...), nil
}

func invisible(r rune) bool {
	return !unicode.IsPrint(r) || r == unicode.ReplacementChar ||
		unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}

// encodings are those in which editors and shells save text.
var encodings = []encoding.Encoding{
	utf.UTF8, utf.UTF8BOM, utf.UTF16(utf.LittleEndian, utf.UseBOM), utf.UTF16(utf.BigEndian, utf.UseBOM),
	utf.UTF16(utf.LittleEndian, utf.IgnoreBOM), charmap.Windows1252,
}

// Try calls open until its error is not wrong. It offers the text of given, then what earlier
// releases made of given, then what they made of that text in the usual kinds of file. trim is what
// those releases did to a file's bytes. Never use Try with a token that counts wrong PINs.
func Try(given []byte, trim func([]byte) []byte, wrong error, open func(secret []byte) error) error {
	var secrets [][]byte
	text, err := Text(given)
	defer clear(text)
	if err == nil {
		secrets = append(secrets, text)
	}
	secrets = append(secrets, trim(given), given)
	for _, file := range filesOf(text) {
		defer clear(file)
		secrets = append(secrets, trim(file))
	}
	err = wrong
	for i, secret := range secrets {
		same := func(earlier []byte) bool { return subtle.ConstantTimeCompare(earlier, secret) == 1 }
		if slices.ContainsFunc(secrets[:i], same) {
			continue
		}
		err = open(secret)
		if !errors.Is(err, wrong) {
			break
		}
	}
	return err
}

// filesOf returns the files that show a text: in each encoding, with a space or a line break after
// it.
func filesOf(text []byte) (files [][]byte) {
	if len(text) == 0 {
		return nil
	}
	for _, e := range encodings {
		for _, end := range []string{"\r\n", "", " \r\n", "\n", " ", " \n"} {
			line := slices.Concat(text, []byte(end))
			if file, err := e.NewEncoder().Bytes(line); err == nil {
				files = append(files, file)
			}
			clear(line)
		}
	}
	return append(files, norm.NFD.Append(nil, text...), slices.Concat([]byte(" "), text))
}
