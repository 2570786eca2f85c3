package stack

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// properties reads those of a resource. It keeps the first mistake, for done.
type properties struct {
	left object
	err  error
}

func (p *properties) fail(format string, args ...any) {
	p.err = cmp.Or(p.err, fmt.Errorf(format, args...))
}

func (p *properties) take(name string) any {
	defer delete(p.left, name)
	return p.left[name]
}

// done reports a mistake, or a property that nobody has read.
func (p *properties) done() error {
	if len(p.left) > 0 {
		return fmt.Errorf("unknown or unsupported property %s", strings.Join(sortedKeys(p.left), ", "))
	}
	return p.err
}

// text returns a property that is absent, or one of some values if any are given.
func (p *properties) text(name, absent string, among ...string) string {
	v := p.take(name)
	text, ok := v.(string)
	switch {
	case v == nil:
		return absent
	case !ok:
		p.fail("%s is no text", name)
	case len(among) > 0 && !slices.Contains(among, text):
		p.fail("%s is not one of %s", name, strings.Join(among, ", "))
	}
	return text
}

func (p *properties) required(name string) string {
	text := p.text(name, "")
	if text == "" {
		p.fail("%s is missing", name)
	}
	return text
}

func (p *properties) flag(name string, absent bool) bool {
	return strings.EqualFold(p.text(name, strconv.FormatBool(absent), "true", "false", "True", "False", "TRUE", "FALSE"), "true")
}

func (p *properties) number(name string, absent, least, most int) int {
	n, err := strconv.Atoi(p.text(name, strconv.Itoa(absent)))
	if err != nil || n < least || n > most {
		p.fail("%s is no number from %d to %d", name, least, most)
	}
	return n
}

func (p *properties) list(name string) []string {
	v := p.take(name)
	list, ok := texts(v)
	if v != nil && !ok {
		p.fail("%s is no list of texts", name)
	}
	return list
}

// each reads a list of mappings.
func (p *properties) each(name string, read func(*properties)) {
	v := p.take(name)
	list, ok := v.([]any)
	if v != nil && !ok {
		p.fail("%s is no list", name)
	}
	for _, item := range list {
		o, _ := item.(object)
		inner := &properties{left: o}
		read(inner)
		if err := inner.done(); err != nil {
			p.fail("%s: %w", name, err)
		}
	}
}

var tagText = regexp.MustCompile(`^[\p{L}\p{Z}\p{N}_.:/=+\-@]*$`)

func (p *properties) tags() map[string]string {
	tags := map[string]string{}
	p.each("Tags", func(t *properties) {
		key, value := t.required("Key"), t.text("Value", "")
		if _, twice := tags[key]; twice || strings.HasPrefix(key, markPrefix) || !tagText.MatchString(key+value) {
			t.fail("the tag %q occurs twice, is reserved, or has a character that tags cannot have", key)
		}
		tags[key] = value
	})
	return tags
}

// policy returns a document in JSON. The template has it as a mapping or as text.
func (p *properties) policy(name string, absent object) string {
	v := p.take(name)
	if text, ok := v.(string); ok {
		v, _ = parseDocument([]byte(text))
	} else if v == nil {
		v = absent
	}
	if o, _ := v.(object); o["Statement"] == nil {
		p.fail("%s is missing, or is no policy", name)
	}
	return toJSON(v)
}

func toJSON(v any) string {
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	_ = e.Encode(v) // the values of this package can always be written
	return strings.TrimSpace(text.String())
}

var accountID = regexp.MustCompile(`^[0-9]{12}$`)

// canonical returns one spelling for all that a server may give to a policy.
func (r *run) canonical(policy string) string {
	var rewrite func(name string, v any) any
	rewrite = func(name string, v any) any {
		switch v := v.(type) {
		case string:
			if name == "AWS" && accountID.MatchString(v) {
				return "arn:" + r.partition + ":iam::" + v + ":root"
			}
		case []any:
			for i := range v {
				v[i] = rewrite(name, v[i])
			}
			if len(v) == 1 {
				return v[0]
			}
		case object:
			for name := range v {
				v[name] = rewrite(name, v[name])
			}
		}
		return v
	}
	v, err := parseDocument([]byte(policy))
	if err != nil {
		return policy
	}
	return toJSON(rewrite("", v))
}
