package seed

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// decode decodes a node and refuses unknown fields. The library's own errors name Go types and
// quote values, which may be key material, so the node is checked first.
func decode[T any](n *yaml.Node, out *T) error {
	if err := check(n, reflect.TypeFor[T](), "the file"); err != nil {
		return err
	}
	return plainError(n.Decode(out))
}

// plainError removes the library's prefixes from an error.
func plainError(err error) error {
	if err == nil {
		return nil
	}
	if all, ok := errors.AsType[*yaml.TypeError](err); ok {
		return errors.New(all.Errors[0])
	}
	return errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
}

// scalars says what is expected of a value that is neither a list nor a mapping.
var scalars = map[reflect.Type]string{
	reflect.TypeFor[string]():     "a string",
	reflect.TypeFor[int]():        "a number",
	reflect.TypeFor[*time.Time](): "a time such as 2026-01-31T12:00:00Z",
}

// check reports the first place at which n, called name, does not fit the type t.
func check(n *yaml.Node, t reflect.Type, name string) error {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	wrong := func(want string) error { return fmt.Errorf("line %d: %s must be %s", n.Line, name, want) }
	switch {
	case n.ShortTag() == "!!null", t == reflect.TypeFor[yaml.Node](), t.Kind() == reflect.Interface:
	case scalars[t] != "":
		if n.Kind != yaml.ScalarNode || n.Decode(reflect.New(t).Interface()) != nil {
			return wrong(scalars[t])
		}
	case t.Kind() == reflect.Slice:
		if n.Kind != yaml.SequenceNode {
			return wrong("a list")
		}
		for _, item := range n.Content {
			if err := check(item, t.Elem(), "an entry of "+name); err != nil {
				return err
			}
		}
	case n.Kind != yaml.MappingNode:
		return wrong("a mapping (name: value)")
	default:
		return checkFields(n, t, name)
	}
	return nil
}

// checkFields checks a mapping against a struct or a map.
func checkFields(n *yaml.Node, t reflect.Type, name string) error {
	types, names, rest := fieldsOf(t)
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0]
		field, known := types[key.Value]
		switch {
		case key.ShortTag() == "!!merge": // checked where its anchor is
			continue
		case key.Kind == yaml.MappingNode, key.Kind == yaml.SequenceNode:
			return fmt.Errorf("line %d: the names in %s must be strings", key.Line, name)
		case !known && rest == nil:
			return fmt.Errorf("line %d: unknown field %q in %s; expected one of %s", key.Line, key.Value, name, strings.Join(names, ", "))
		case !known:
			field = rest
		}
		if err := check(pair[1], field, key.Value); err != nil {
			return err
		}
	}
	return nil
}

// fieldsOf returns the fields of t by their names in YAML, and the type of all others if it takes any.
func fieldsOf(t reflect.Type) (types map[string]reflect.Type, names []string, rest reflect.Type) {
	if t.Kind() == reflect.Map {
		return nil, nil, t.Elem()
	}
	types = map[string]reflect.Type{}
	for _, f := range reflect.VisibleFields(t) {
		switch tag := f.Tag.Get("yaml"); {
		case tag == ",inline" && f.Type.Kind() == reflect.Map:
			rest = f.Type.Elem()
		case tag != "" && !f.Anonymous:
			types[tag], names = f.Type, append(names, tag)
		}
	}
	return types, names, rest
}
