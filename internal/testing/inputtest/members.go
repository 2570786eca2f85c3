package inputtest

import (
	"cmp"
	"go/types"
	"reflect"
	"strings"
)

// Members lists the fields of a struct by their names in a tag, such as "Filters.Key". A field
// without the tag is no input, unless tag is "": then exported fields have their names in Go.
func Members(t reflect.Type, tag string) (all []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for f := range t.Fields() {
		value, tagged := f.Tag.Lookup(tag)
		if tagged || tag == "" && f.IsExported() {
			all = append(all, member(f.Name, value, Members(f.Type, tag))...)
		}
	}
	return all
}

// Members is the function Members for a type that the test cannot name. It does not look into the
// types of other packages.
func (p *Package) Members(name, tag string) []string {
	p.t.Helper()
	declared := p.types.Scope().Lookup(name)
	if declared == nil {
		p.t.Fatalf("package %s has no type %s", p.types.Name(), name)
	}
	return membersOf(declared.Type(), tag)
}

func membersOf(t types.Type, tag string) (all []string) {
	switch t := t.Underlying().(type) {
	case *types.Pointer:
		return membersOf(t.Elem(), tag)
	case *types.Slice:
		return membersOf(t.Elem(), tag)
	case *types.Struct:
		for i := range t.NumFields() {
			if value, tagged := reflect.StructTag(t.Tag(i)).Lookup(tag); tagged {
				all = append(all, member(t.Field(i).Name(), value, membersOf(t.Field(i).Type(), tag))...)
			}
		}
	}
	return all
}

// member names a field, or else the members below the field.
func member(field, tagValue string, below []string) []string {
	name, options, _ := strings.Cut(tagValue, ",")
	name = cmp.Or(name, field)
	switch {
	case name == "-":
		return nil
	case len(below) == 0:
		return []string{name}
	case options != "inline":
		for i := range below {
			below[i] = name + "." + below[i]
		}
	}
	return below
}
