package stack

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// object is a mapping of a template. Its values are objects, lists and strings: CloudFormation
// treats numbers and booleans as text too, which keeps the zeros before an account's number.
type object = map[string]any

// Bounds of a template; the first two are CloudFormation's.
const (
	maxTemplate  = 1 << 20 // bytes, also of a value that functions make
	maxResources = 500
	maxValues    = 1 << 20 // read or worked out, so that aliases and functions cannot multiply without end
	maxDepth     = 100
)

var errTooLarge = errors.New("the template is too large or too deeply nested")

// Template is a CloudFormation template.
type Template struct {
	parameters, mappings, conditions, rules, resources, outputs object
}

var logicalID = regexp.MustCompile(`^[A-Za-z0-9]{1,200}$`) // it has to fit into a tag

// Parse reads a template in JSON or YAML.
func Parse(text []byte) (*Template, error) {
	if len(text) > maxTemplate {
		return nil, fmt.Errorf("a template has at most %d bytes", maxTemplate)
	}
	v, err := parseDocument(text)
	if err != nil {
		return nil, err
	}
	top, _ := v.(object)
	t := &Template{}
	sections := map[string]*object{
		"Parameters": &t.parameters, "Mappings": &t.mappings, "Conditions": &t.conditions, "Resources": &t.resources, "Outputs": &t.outputs,
		"Rules": &t.rules,
	}
	for _, name := range sortedKeys(top) {
		section, isObject := top[name].(object)
		switch to := sections[name]; {
		case to != nil && !isObject:
			return nil, fmt.Errorf("the section %s is no mapping", name)
		case to != nil:
			*to = section
		case !slices.Contains([]string{"AWSTemplateFormatVersion", "Description", "Metadata"}, name):
			return nil, fmt.Errorf("the section %s is not supported", name)
		}
	}
	if t.resources == nil || len(t.resources) > maxResources {
		return nil, fmt.Errorf("a template has a section Resources, with at most %d", maxResources)
	}
	for _, id := range sortedKeys(t.resources) {
		if !logicalID.MatchString(id) || t.attribute(id, "Type") == "" {
			return nil, fmt.Errorf("resource %q: a resource has a Type, and a name of up to 200 letters and digits", id)
		}
	}
	return t, nil
}

// attribute returns a text that stands beside a resource's properties, "" if there is none.
func (t *Template) attribute(id, name string) string {
	resource, _ := t.resources[id].(object)
	text, _ := resource[name].(string)
	return text
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// parseDocument reads JSON with a parser of its own kind, since YAML's refuses some of its escapes.
func parseDocument(text []byte) (any, error) {
	text = bytes.TrimPrefix(text, []byte("\uFEFF"))
	if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		v, err := fromJSON(d, 0)
		if _, end := d.Token(); err == nil && !errors.Is(end, io.EOF) {
			err = errors.New("text follows the document")
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", 1+bytes.Count(text[:d.InputOffset()], []byte("\n")), err)
		}
		return v, nil
	}
	var root yaml.Node
	if err := yaml.Unmarshal(text, &root); err != nil || len(root.Content) == 0 {
		return nil, err
	}
	room := maxValues
	return fromYAML(root.Content[0], 0, &room)
}

func fromJSON(d *json.Decoder, depth int) (any, error) {
	token, err := d.Token()
	switch {
	case err != nil || token == nil:
		return nil, err
	case depth > maxDepth:
		return nil, errTooLarge
	case token != json.Delim('[') && token != json.Delim('{'):
		return fmt.Sprint(token), nil
	}
	items := []any{}
	for d.More() {
		item, err := fromJSON(d, depth+1)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	if _, err := d.Token(); err != nil || token == json.Delim('[') {
		return items, err
	}
	return pairUp(items)
}

// pairUp makes an object of names and values in turn. A null is left out.
func pairUp(items []any) (object, error) {
	o := object{}
	for pair := range slices.Chunk(items, 2) {
		name, ok := pair[0].(string)
		if _, twice := o[name]; twice || !ok || name == "<<" || len(pair) < 2 {
			return nil, fmt.Errorf("the key %q occurs twice, or is no plain name", name)
		}
		if pair[1] != nil {
			o[name] = pair[1]
		}
	}
	return o, nil
}

// fromYAML also turns short tags into their long form: !Sub x is {"Fn::Sub": x}.
func fromYAML(n *yaml.Node, depth int, room *int) (v any, err error) {
	if *room--; *room < 0 || depth > maxDepth {
		return nil, errTooLarge
	}
	items := make([]any, len(n.Content))
	for i, child := range n.Content {
		if items[i], err = fromYAML(child, depth+1, room); err != nil {
			return nil, err
		}
	}
	switch {
	case n.Kind == yaml.AliasNode:
		return fromYAML(n.Alias, depth+1, room)
	case n.Kind == yaml.SequenceNode:
		v = items
	case n.Kind == yaml.MappingNode:
		if v, err = pairUp(items); err != nil {
			return nil, fmt.Errorf("line %d: %w", n.Line, err)
		}
	case n.Tag != "!!null":
		v = n.Value
	}
	switch name, short := strings.CutPrefix(n.Tag, "!"); {
	case !short || name == "" || name[0] == '!':
		return v, nil
	case name == "Ref" || name == "Condition":
		return object{name: v}, nil
	default:
		return object{"Fn::" + name: v}, nil
	}
}
