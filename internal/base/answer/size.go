package answer

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
)

// What values take in an answer, in bytes.
const (
	frame     = 4 // around each value: quotes or brackets, and a separator
	perNumber = 12
	perTime   = 16
)

// Size returns about how many bytes a value takes in an answer, whatever the codec. The value must
// have no cycle.
func Size(value any) (n int) {
	switch v := value.(type) { // reflection would copy each member of these
	case map[string]any:
		for name, member := range v {
			n += sizeOfText(name) + Size(member)
		}
		return frame + n
	case json.RawMessage:
		return frame + len(v)
	}
	return sizeOf(reflect.ValueOf(value))
}

func sizeOf(v reflect.Value) (n int) {
	switch v.Kind() {
	case reflect.Invalid:
		return frame
	case reflect.Pointer, reflect.Interface:
		return sizeOf(v.Elem())
	case reflect.String:
		return sizeOfText(v.String())
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return frame + (v.Len()+2)/3*4 // in base64
		}
		for i := range v.Len() {
			n += sizeOf(v.Index(i))
		}
	case reflect.Map:
		for pair := v.MapRange(); pair.Next(); {
			n += sizeOf(pair.Key()) + sizeOf(pair.Value())
		}
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[time.Time]() {
			return frame + perTime
		}
		for _, m := range membersOf(v.Type()) {
			if field := v.Field(m.index); !field.IsZero() {
				n += m.name + sizeOf(field)
			} else {
				n += m.name
			}
		}
	default:
		n = perNumber
	}
	return frame + n
}

// sizeOfText counts the longest escape that JSON or XML has for each byte.
func sizeOfText(s string) int {
	n := frame + len(s)
	for i := range len(s) {
		if c := s[i]; c < ' ' || c == '"' || c == '\\' || c == '\'' || c == '&' || c == '<' || c == '>' {
			n += len(`\u0000`) - 1
		}
	}
	return n
}

// member is a field that an answer may show.
type member struct {
	index int
	name  int // the bytes of the name, which XML has twice
	shown bool
}

var (
	members sync.Map // reflect.Type -> []member
	lists   sync.Map // reflect.Type -> bool
)

// membersOf includes the fields in which types such as a secret keep their content. Other private
// fields may lead anywhere.
func membersOf(t reflect.Type) []member {
	if known, ok := members.Load(t); ok {
		return known.([]member)
	}
	var all []member
	for f := range t.Fields() {
		name, _, _ := strings.Cut(cmp.Or(f.Tag.Get("wire"), f.Tag.Get("json")), ",")
		shown := f.IsExported() || f.Anonymous && f.Type.Kind() == reflect.Struct
		if name != "-" && (shown || f.Type.Kind() == reflect.Slice) {
			all = append(all, member{f.Index[0], 2 * len(name), shown})
		}
	}
	members.Store(t, all)
	return all
}

// HasList reports whether values of a type can have any number of items. The others are as small as
// the limits of their members, and not worth measuring. HasList takes no lock and allocates nothing
// once it has seen a type.
func HasList(t reflect.Type) bool {
	if t == nil {
		return false
	}
	if known, ok := lists.Load(t); ok {
		return known.(bool)
	}
	has := hasList(t, nil)
	lists.Store(t, has)
	return has
}

func hasList(t reflect.Type, within []reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer:
		return slices.Contains(within, t) || hasList(t.Elem(), append(within, t))
	case reflect.Slice:
		return t.Elem().Kind() != reflect.Uint8
	case reflect.Map, reflect.Interface:
		return true
	case reflect.Struct:
		return slices.ContainsFunc(membersOf(t), func(m member) bool {
			return m.shown && hasList(t.Field(m.index).Type, within)
		})
	}
	return false
}
