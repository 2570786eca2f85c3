// Package terminal prints and logs text that others chose so that it cannot control a terminal, or
// forge a line or a column.
package terminal

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// The output of commands contains text that others chose: names, descriptions, user agents, answers of other machines. A terminal
// interprets control characters in it, reverses its order or hides it. Therefore all output of commands goes through appendShown, which
// writes such characters as JSON does, \u202e, so that JSON stays the same JSON.

// unseen are the characters that a terminal interprets instead of showing them, or that are invisible there.
var unseen = []*unicode.RangeTable{
	unicode.Cc, unicode.Cf, unicode.Zl, unicode.Zp, unicode.Variation_Selector, unicode.Other_Default_Ignorable_Code_Point,
}

// appendShown appends text and escapes all unseen characters except those in as. Bytes that are not UTF-8 become U+FFFD.
func appendShown(b []byte, text, as string) []byte {
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r >= 0x20 && r < 0x7f || strings.ContainsRune(as, r) || r >= 0x80 && !unicode.In(r, unseen...):
			b = utf8.AppendRune(b, r)
		case r == '\n':
			b = append(b, `\n`...)
		case r == '\t':
			b = append(b, `\t`...)
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			b = fmt.Appendf(b, `\u%04x\u%04x`, high, low)
		default:
			b = fmt.Appendf(b, `\u%04x`, r)
		}
		text = text[size:]
	}
	return b
}

// InLine escapes somebody else's text for a line of ours, so that it cannot begin another line or column.
func InLine(text string) string {
	if PlainText(text, "") {
		return text
	}
	return string(appendShown(nil, text, ""))
}

// Say prints text of ours with values from others in it, each escaped by inLine.
func Say(w io.Writer, format string, values ...any) error {
	shown := make([]any, len(values))
	for i, v := range values {
		switch v := v.(type) {
		case string:
			shown[i] = InLine(v)
		case []byte:
			shown[i] = InLine(string(v))
		case []string:
			shown[i] = InLine(fmt.Sprint(v))
		case fmt.Stringer:
			shown[i] = InLine(v.String())
		default:
			shown[i] = v
		}
	}
	_, err := fmt.Fprintf(w, format, shown...)
	return err
}

// PlainText reports whether a text is ASCII that appendShown leaves as it is.
func PlainText[T string | []byte](text T, as string) bool {
	for i := range len(text) {
		if c := text[i]; (c < 0x20 || c >= 0x7f) && strings.IndexByte(as, c) < 0 {
			return false
		}
	}
	return true
}

// Display is an output for people or programs in which nothing stays unseen. Line breaks and tabs are the command's own.
type Display struct {
	To   io.Writer
	rest []byte // the beginning of a character whose end has not been written yet
}

// layout are the control characters that commands themselves print.
const layout = "\n\t"

// Write implements io.Writer.
func (d *Display) Write(p []byte) (int, error) {
	if len(d.rest) == 0 && PlainText(p, layout) { // nearly always so; secrets are not copied
		return d.To.Write(p)
	}
	text := append(d.rest, p...)
	whole := len(text)
	for back := 1; back <= min(utf8.UTFMax-1, len(text)); back++ {
		if start := len(text) - back; utf8.RuneStart(text[start]) {
			if !utf8.FullRune(text[start:]) {
				whole = start
			}
			break
		}
	}
	shown := appendShown(nil, string(text[:whole]), layout)
	d.rest = append([]byte(nil), text[whole:]...)
	if _, err := d.To.Write(shown); err != nil {
		return 0, err
	}
	return len(p), nil
}
