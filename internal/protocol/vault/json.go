package vault

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/internal/base/values"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// object is a JSON object of an answer.
type object = map[string]any

// appendJSON appends a value. encoding/json would leave plaintexts in buffers that nobody wipes.
func appendJSON(b []byte, value any) []byte {
	switch v := value.(type) {
	case nil:
		return append(b, "null"...)
	case bool:
		return strconv.AppendBool(b, v)
	case int:
		return strconv.AppendInt(b, int64(v), 10)
	case int64:
		return strconv.AppendInt(b, v, 10)
	case string:
		return audit.AppendString(b, v)
	case []byte:
		return append(base64.StdEncoding.AppendEncode(append(b, '"'), v), '"')
	case json.RawMessage:
		return append(b, v...)
	case []string:
		return appendList(b, v)
	case []any:
		return appendList(b, v)
	case object:
		b = append(b, '{')
		for i, name := range slices.Sorted(maps.Keys(v)) {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendJSON(append(audit.AppendString(b, name), ':'), v[name])
		}
		return append(b, '}')
	}
	panic(fmt.Sprintf("vault: an answer has a value of the type %T", value))
}

func appendList[T any](b []byte, list []T) []byte {
	b = append(b, '[')
	for i, v := range list {
		if i > 0 {
			b = append(b, ',')
		}
		b = appendJSON(b, v)
	}
	return append(b, ']')
}

// collection is a list or an object of an answer that has any number of members. These are encoded
// as they come, into memory that is reserved as it grows.
type collection struct {
	of   *exchange
	text []byte
}

// collect begins a collection with its opening bracket.
func (x *exchange) collect(bracket byte) *collection { return &collection{x, []byte{bracket}} }

// add appends a member, which is the parts one after the other.
func (c *collection) add(parts ...[]byte) error {
	size := len(",]")
	for _, part := range parts {
		size += len(part)
	}
	var fits bool
	c.text, fits = answer.Grow(c.of.r, c.text, size)
	if !fits {
		return fault.Unavailable(pipeline.ErrCrowded)
	}
	if len(c.text) > 1 {
		c.text = append(c.text, ',')
	}
	for _, part := range parts {
		c.text = append(c.text, part...)
	}
	return nil
}

// close ends a collection with its closing bracket.
func (c *collection) close(bracket byte) json.RawMessage {
	text := append(c.text, bracket) //nolint:gocritic // add has left room
	c.text = nil
	return c.of.keep(text)
}

// wipe overwrites a collection that was not closed.
func (c *collection) wipe() { clear(c.text) }

// timeOf is a time of the state as Vault writes it, "" for none.
func timeOf(millis int64) string {
	if millis == 0 {
		return ""
	}
	return region.Millis(millis).Format(time.RFC3339Nano)
}

// params are the members of a JSON object. As in Vault, numbers and truth values may come as strings, which
// is how its command sends them. The first mistake is kept for err.
type params struct {
	values map[string]json.RawMessage
	read   []string
	bad    error
	wipe   *[][]byte // gets all copies of values
}

// emptyList is also how PHP and Lua write an empty object.
const emptyList = "[]"

func parseParams(text []byte, wipe *[][]byte) (params, error) {
	p := params{wipe: wipe}
	if err := values.CheckJSON(text); err != nil {
		return p, malformed("the request has more than %d values", values.Max)
	}
	var err error
	if trimmed := bytes.TrimSpace(text); len(trimmed) > 0 && string(trimmed) != emptyList {
		err = json.Unmarshal(text, &p.values)
	}
	for _, v := range p.values {
		*wipe = append(*wipe, v)
	}
	if err != nil { // its text may quote a secret
		return params{wipe: wipe}, malformed("failed to parse JSON input: a JSON object is expected")
	}
	return p, nil
}

// empty reports whether a value asks for nothing. Clients send many such.
func empty(v json.RawMessage) bool {
	switch string(v) {
	case "", "null", "false", `"false"`, "0", `"0"`, `"0s"`, `""`, "{}", "[]":
		return true
	}
	return false
}

func (p *params) fail(err error) { p.bad = cmp.Or(p.bad, err) }

// err returns the first mistake.
func (p *params) err() error { return p.bad }

// unremarkable are parameters that libraries repeat or send unasked, so that no warning names them.
var unremarkable = []string{"name", "path", "partial_failure_response_code"}

// unread returns the names of the parameters that ask for something and that nobody has read. As in
// Vault they are ignored, so a route must read or refuse every one that asks for a protection.
func (p *params) unread() (names []string) {
	for name, v := range p.values {
		if !empty(v) && !slices.Contains(p.read, name) && !slices.Contains(unremarkable, name) {
			names = withName(names, name)
		}
	}
	return names
}

// withName adds a name to a sorted list for a warning, which keeps only the first few.
func withName(names []string, name string) []string {
	const most, longest = 8, 64
	name = name[:min(len(name), longest)]
	i, found := slices.BinarySearch(names, name)
	if found || i == most {
		return names
	}
	return slices.Insert(names[:min(len(names), most-1)], i, name)
}

// raw returns a value as it came, nil if it is absent or null.
func (p *params) raw(name string) json.RawMessage {
	p.read = append(p.read, name)
	if v := p.values[name]; string(v) != "null" {
		return v
	}
	return nil
}

// refuse gives the reason why a parameter must be empty.
func (p *params) refuse(name, reason string) {
	if !empty(p.raw(name)) {
		p.fail(invalid("%s is not supported: %s", name, reason))
	}
}

func (p *params) decode(name, kind string, to any) {
	v := p.raw(name)
	if string(v) == emptyList && json.Unmarshal([]byte("{}"), to) == nil {
		return
	}
	if v != nil && json.Unmarshal(v, to) != nil {
		p.fail(malformed("%s is not %s", name, kind))
	}
}

// text takes a string, or a number as it is written.
func (p *params) text(name string) (s string) {
	if v := p.values[name]; len(v) > 0 && (v[0] == '-' || '0' <= v[0] && v[0] <= '9') {
		return string(p.raw(name))
	}
	p.decode(name, "a string", &s)
	return s
}

// bytes decodes base64. It returns nil only if the parameter is absent.
func (p *params) bytes(name string) (b []byte) {
	v := p.raw(name)
	if len(v) < 2 || v[0] != '"' || bytes.IndexByte(v, '\\') >= 0 {
		p.decode(name, "base64", &b)
	} else { // encoding/json takes ten times as long, and a plaintext can have megabytes
		var err error
		if b, err = base64.StdEncoding.AppendDecode(make([]byte, 0, len(v)/4*3), v[1:len(v)-1]); err != nil {
			p.fail(malformed("%s is not base64", name))
		}
	}
	*p.wipe = append(*p.wipe, b)
	return b
}

func (p *params) flag(name string) bool {
	v := p.raw(name)
	yes, err := strconv.ParseBool(string(bytes.Trim(v, `"`)))
	if err != nil && !empty(v) {
		p.fail(malformed("%s is neither true nor false", name))
	}
	return yes
}

func (p *params) number(name string) (n int64, given bool) {
	v := bytes.Trim(p.raw(name), `"`)
	if len(v) == 0 {
		return 0, false
	}
	return p.natural(name, string(v)), true
}

func (p *params) natural(name, text string) int64 {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 0 {
		p.fail(malformed("%s is not a whole number from 0 on", name))
	}
	return n
}

// duration takes seconds, or a text such as "90m" or "2d". It is 0 if the parameter is absent.
func (p *params) duration(name string) time.Duration {
	text := cmp.Or(string(bytes.Trim(p.raw(name), `"`)), "0")
	if days, ok := strings.CutSuffix(text, "d"); ok {
		return time.Duration(min(p.natural(name, days), 36600)) * 24 * time.Hour
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		d, err = time.ParseDuration(text + "s")
	}
	if err != nil || d < 0 {
		p.fail(malformed("%s is no duration", name))
	}
	return d
}

// like reads a value of the type of zero. A duration becomes seconds.
func (p *params) like(name string, zero any) any {
	switch zero.(type) {
	case bool:
		return p.flag(name)
	case string:
		return p.text(name)
	case time.Duration:
		return int64(p.duration(name) / time.Second)
	}
	n, _ := p.number(name)
	return n
}

// numbers takes a list of numbers or strings, or one string with commas. It returns each once, in order.
func (p *params) numbers(name string) (all []int64) {
	for text := range strings.FieldsFuncSeq(string(p.raw(name)), func(r rune) bool { return strings.ContainsRune("[], \t\r\n\"", r) }) {
		all = append(all, p.natural(name, text))
	}
	slices.Sort(all)
	return slices.Compact(all)
}
