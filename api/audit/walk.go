package audit

import (
	"bytes"
	"encoding/json"
)

// walker reads the fields of one JSON text without decoding the rest of it: an index of a segment is made of a few
// fields of every record, and json.Unmarshal takes ten times as long for them.
type walker struct {
	b   []byte
	at  int  // of the next byte
	bad bool // the text is not JSON as far as it was read
}

// object calls visit with every key of the object that comes next, escapes as they are. visit has to read the value.
func (w *walker) object(visit func(key []byte)) {
	if !w.next('{') {
		w.skip() // null, or something unexpected
		return
	}
	if w.next('}') {
		return
	}
	for !w.bad {
		var key []byte
		if w.next('"') {
			key = w.quoted()
		}
		if !w.next(':') {
			w.bad = true
			return
		}
		visit(key)
		if w.next(',') {
			continue
		}
		w.bad = w.bad || !w.next('}')
		return
	}
}

// array calls visit before every element of the array that comes next.
func (w *walker) array(visit func()) {
	if !w.next('[') {
		w.skip()
		return
	}
	if w.next(']') {
		return
	}
	for !w.bad {
		visit()
		if w.next(',') {
			continue
		}
		w.bad = w.bad || !w.next(']')
		return
	}
}

// next passes over blanks and then over c, if that stands there.
func (w *walker) next(c byte) bool {
	for w.at < len(w.b) {
		switch w.b[w.at] {
		case c:
			w.at++
			return true
		case ' ', '\t':
			w.at++
		default:
			return false
		}
	}
	return false
}

// text reads a string; nil for another value. It points into the line unless the string has escapes.
func (w *walker) text() []byte {
	if !w.next('"') {
		w.skip()
		return nil
	}
	raw := w.quoted()
	if bytes.IndexByte(raw, '\\') < 0 {
		return raw
	}
	var s string
	if json.Unmarshal(append(append([]byte{'"'}, raw...), '"'), &s) != nil {
		w.bad = true
	}
	return []byte(s)
}

// quoted returns what stands before the closing quote and goes behind it.
func (w *walker) quoted() []byte {
	rest := w.b[w.at:]
	for from := 0; ; {
		i := bytes.IndexByte(rest[from:], '"')
		if i < 0 {
			w.bad, w.at = true, len(w.b)
			return nil
		}
		end := from + i
		slashes := 0
		for slashes < end && rest[end-1-slashes] == '\\' {
			slashes++
		}
		if slashes%2 == 1 {
			from = end + 1
			continue
		}
		w.at += end + 1
		return rest[:end]
	}
}

// skip passes over one value.
func (w *walker) skip() {
	for depth := 0; w.at < len(w.b); {
		c := w.b[w.at]
		if depth == 0 && (c == ',' || c == '}' || c == ']') {
			return // it belongs to the value around
		}
		w.at++
		switch c {
		case '"':
			w.quoted()
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		default:
			continue
		}
		if depth == 0 {
			return
		}
	}
	w.bad = true
}
