package passphrase

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"unicode/utf16"
)

const typed = "grüne Äpfel für 5€"

func little(s string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(s)) {
		b = append(b, byte(unit), byte(unit>>8))
	}
	return b
}

func big(s string) (b []byte) {
	for _, unit := range utf16.Encode([]rune(s)) {
		b = append(b, byte(unit>>8), byte(unit))
	}
	return b
}

var decoded = map[string][]byte{
	"an editor":          []byte(typed + "\n"),
	"Notepad":            []byte("\ufeff" + typed),
	"echo of cmd.exe":    []byte(typed + " \r\n"),
	"a leading space":    []byte(" " + typed + "\n"),
	"PowerShell":         little("\ufeff" + typed + "\r\n"),
	"UTF-16, one line":   little("\ufeff" + typed),
	"UTF-16, big-endian": big("\ufeff" + typed + "\n"),
	"decomposed accents": []byte("gru\u0308ne A\u0308pfel fu\u0308r 5€\n"),
}

var refused = map[string][]byte{
	"Windows-1252":          []byte("gr\xfcne \xc4pfel f\xfcr 5\x80\r\n"),
	"UTF-16 without a mark": little(typed + "\r\n"),
}

func TestText(t *testing.T) {
	for name, file := range decoded {
		before := bytes.Clone(file)
		if got, err := Text(file); string(got) != typed || !bytes.Equal(file, before) {
			t.Errorf("Text(%s) = %q, %v, want %q and the file unchanged", name, got, err, typed)
		}
	}
	for file, want := range map[string]string{
		"gr\xfcne": "not text", "a\x00b\x00": "not text", "\ufeff \r\n": "empty", "one\ntwo": "more than one line",
		"a\u200bb": "cannot be typed", "a\u00a0b": "cannot be typed", "a\tb": "cannot be typed",
		"\ufeff\ufeffab": "cannot be typed", "ab\x1a": "cannot be typed", "a\u3164b": "cannot be typed",
	} {
		if _, err := Text([]byte(file)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Text(%q) = %v, want an error with %q", file, err, want)
		}
	}
}

// What an earlier release made with a file opens by that file and by the typed text.
func TestTry(t *testing.T) {
	wrong := errors.New("wrong")
	trims := []func([]byte) []byte{bytes.TrimSpace, func(b []byte) []byte { return bytes.TrimRight(b, "\r\n") }}
	for _, trim := range trims {
		opens := func(made, given []byte) bool {
			return nil == Try(given, trim, wrong, func(secret []byte) error {
				if !bytes.Equal(secret, made) {
					return wrong
				}
				return nil
			})
		}
		for _, files := range []map[string][]byte{decoded, refused} {
			for name, file := range files {
				made := trim(file)
				if !opens(made, file) || !opens(made, []byte(typed)) || opens(made, []byte(typed+"!")) {
					t.Errorf("Try(%s): want it to open by the file and by the typed text only", name)
				}
			}
		}
		if random := []byte("\x01\xff\x00\n\x80random"); !opens(random, random) {
			t.Error("Try(random bytes) does not offer them")
		}
	}
}

func TestTryStopsAtOtherErrors(t *testing.T) {
	broken, calls := errors.New("broken"), 0
	err := Try([]byte(typed), bytes.TrimSpace, errors.New("wrong"), func([]byte) error {
		calls++
		return broken
	})
	if !errors.Is(err, broken) || calls != 1 {
		t.Errorf("Try = %v after %d calls, want the error of the first", err, calls)
	}
}

func FuzzText(f *testing.F) {
	for _, file := range decoded {
		f.Add(file)
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		text, err := Text(file)
		if err != nil {
			return
		}
		if again, err := Text(text); !bytes.Equal(again, text) {
			t.Errorf("Text(%q) = %q, %v, want the text of %q again", text, again, err, file)
		}
	})
}
