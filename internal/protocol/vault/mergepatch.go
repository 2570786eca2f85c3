package vault

import (
	"bytes"
	"encoding/json"
	"iter"
)

// maxPatchDepth bounds the objects in a patch. Each level reads what is below it once more.
const maxPatchDepth = 32

// appendPatched appends an object with a JSON merge patch (RFC 7396) applied. Both are valid and
// compact, and the result is no longer than the two together. Values are copied as they are:
// encoding/json would leave them in buffers that nobody wipes.
func appendPatched(b, target, patch []byte, depth int) (_ []byte, err error) {
	if depth == 0 {
		return nil, invalid("the objects of a patch are nested at most %d deep", maxPatchDepth)
	}
	// As in most parsers, the last member of a name counts.
	type change struct{ old, value []byte }
	changes := map[string]change{}
	for name, value := range membersOf(patch) {
		changes[unquoted(name)] = change{value: value}
	}
	b = append(b, '{')
	empty := len(b)
	begin := func(name []byte) {
		if len(b) > empty {
			b = append(b, ',')
		}
		b = append(append(b, name...), ':')
	}
	for name, value := range membersOf(target) {
		if c, changed := changes[unquoted(name)]; changed {
			changes[unquoted(name)] = change{old: value, value: c.value}
			continue
		}
		begin(name)
		b = append(b, value...)
	}
	for name := range membersOf(patch) {
		c := changes[unquoted(name)]
		delete(changes, unquoted(name))
		if c.value == nil || string(c.value) == "null" {
			continue
		}
		begin(name)
		if c.value[0] != '{' {
			b = append(b, c.value...)
			continue
		}
		b, err = appendPatched(b, c.old, c.value, depth-1)
		if err != nil {
			return nil, err
		}
	}
	return append(b, '}'), nil
}

// membersOf yields the quoted names and the values of valid, compact JSON. Only an object has any.
func membersOf(text []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		if !bytes.HasPrefix(text, []byte(`{"`)) {
			return
		}
		for rest := text[1:]; len(rest) > 0; {
			colon := endOfValue(rest)
			end := colon + 1 + endOfValue(rest[colon+1:])
			if !yield(rest[:colon], rest[colon+1:end]) {
				return
			}
			rest = rest[end+1:]
		}
	}
}

// endOfValue finds the colon, comma or brace after the value with which a text begins.
func endOfValue(text []byte) int {
	depth, quoted := 0, false
	for i := 0; ; i++ {
		switch c := text[i]; {
		case c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case depth == 0 && (c == ':' || c == ',' || c == '}'):
			return i
		case c == '{', c == '[':
			depth++
		case c == '}', c == ']':
			depth--
		}
	}
}

func unquoted(name []byte) string {
	if bytes.IndexByte(name, '\\') < 0 {
		return string(name[1 : len(name)-1])
	}
	var s string
	_ = json.Unmarshal(name, &s) // it is valid
	return s
}
