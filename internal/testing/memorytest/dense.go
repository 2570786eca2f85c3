package memorytest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// Input is a tree of maps, lists, texts and numbers.
type Input struct {
	Name string
	Tree any
}

const (
	// size is about that of a dense body: enough to stand out, and little enough for hundreds of rows.
	size = 128 << 10
	// Each codec stops at some number of items, and the most is not always the worst.
	few, many = 1000, 4096
)

// Dense returns the densest inputs of a type with the tags of package awsjson or encoding/json:
// long texts that need escapes, members that the type lacks, and each list or map full of empty
// items.
func Dense(t reflect.Type) []Input {
	all := []Input{{unknownName, unknown}}
	count := 0
	if texts(t, "", &count) != nil {
		all = append(all, Input{"long texts", texts(t, strings.Repeat("<", size/count), new(0))})
	}
	return append(all, full(t, "", 1)...)
}

const unknownName = "unknown members"

var unknown = map[string]any{"x": slices.Repeat([]any{slices.Repeat([]any{map[string]any{}}, few)}, 50)}

// members returns the types of a structure's members by their names.
func members(t reflect.Type) map[string]reflect.Type {
	all := map[string]reflect.Type{}
	for f := range t.Fields() {
		tag := cmp.Or(f.Tag.Get("wire"), f.Tag.Get("json"))
		switch name, _, _ := strings.Cut(tag, ","); {
		case tag == ",inline" || f.Anonymous && tag == "" && f.Type.Kind() == reflect.Struct:
			maps.Copy(all, members(f.Type))
		case f.IsExported() && name != "-":
			all[cmp.Or(name, f.Name)] = f.Type
		}
	}
	return all
}

// onWire returns the type that stands for t in a request. Package shape is above this one.
func onWire(t reflect.Type) reflect.Type {
	switch {
	case t.Kind() == reflect.Pointer:
		return onWire(t.Elem())
	case strings.HasPrefix(t.Name(), "Opt["):
		return onWire(t.Field(0).Type)
	case t.String() == "shape.Secret", t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return reflect.TypeFor[string]()
	case t.String() == "shape.EncryptionContext":
		return reflect.TypeFor[map[string]string]()
	case t == reflect.TypeFor[time.Time]():
		return reflect.TypeFor[int]()
	}
	return t
}

// texts returns a value that has text wherever t has a text, and counts these. It is nil if t has
// none.
func texts(t reflect.Type, text string, count *int) any {
	t = onWire(t)
	switch t.Kind() {
	case reflect.String:
		*count++
		return text
	case reflect.Slice:
		if item := texts(t.Elem(), text, count); item != nil {
			return []any{item}
		}
	case reflect.Struct:
		object := map[string]any{}
		for name, of := range members(t) {
			if v := texts(of, text, count); v != nil {
				object[name] = v
			}
		}
		if len(object) > 0 {
			return object
		}
	}
	return nil
}

func empty(t reflect.Type) any {
	switch onWire(t).Kind() {
	case reflect.String:
		return ""
	case reflect.Struct, reflect.Map, reflect.Interface:
		return map[string]any{}
	case reflect.Slice:
		return []any{}
	}
	return 0
}

// full returns a value for each list and map in t, of which a request has so many copies.
func full(t reflect.Type, path string, copies int) (all []Input) {
	t = onWire(t)
	switch t.Kind() {
	case reflect.Map:
		pairs := map[string]any{}
		for i := range many / copies {
			pairs[strconv.FormatInt(int64(i), 36)] = empty(t.Elem())
		}
		all = append(all, Input{"a full " + path, pairs})
	case reflect.Slice:
		for _, n := range []int{few, many, size / 3} {
			all = append(all, Input{strconv.Itoa(n) + " of " + path, slices.Repeat([]any{empty(t.Elem())}, max(n/copies, 1))})
		}
		const outer = 32
		for _, in := range full(t.Elem(), path+"[]", copies*outer) {
			all = append(all, Input{in.Name, slices.Repeat([]any{in.Tree}, outer)})
		}
	case reflect.Struct:
		types := members(t)
		for _, name := range slices.Sorted(maps.Keys(types)) {
			for _, in := range full(types[name], path+"."+name, copies) {
				all = append(all, Input{in.Name, map[string]any{name: in.Tree}})
			}
		}
	}
	return all
}

// JSON encodes the input without escapes that it does not need.
func (in Input) JSON() string {
	if in.Name == unknownName {
		return unknownJSON
	}
	return jsonOf(in.Tree)
}

// unknownJSON is encoded once, for hundreds of rows.
var unknownJSON = jsonOf(unknown)

func jsonOf(tree any) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	_ = e.Encode(tree) // a tree can always be written
	return b.String()
}

// CBOR encodes the input.
func (in Input) CBOR() string {
	b, _ := cbor.Marshal(in.Tree) // a tree can always be written
	return string(b)
}

// Form encodes the input as the Query protocol does, up to the most parameters that a request may
// have. Each begins with "&".
func (in Input) Form() string {
	var b strings.Builder
	left := 990
	var write func(name string, v any)
	write = func(name string, v any) {
		switch v := v.(type) {
		case []any:
			for i := 0; i < len(v) && left > 0; i++ {
				write(name+".member."+strconv.Itoa(i+1), v[i])
			}
			return
		case map[string]any:
			for member, value := range v {
				write(name+"."+member, value)
			}
			if len(v) > 0 {
				return
			}
			name += ".x"
		}
		text, _ := v.(string)
		left--
		if left >= 0 {
			b.WriteString("&" + name[1:] + "=" + text)
		}
	}
	write("", in.Tree)
	return b.String()
}
