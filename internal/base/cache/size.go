package cache

import "reflect"

// sizeOf measures the memory that values keep alive. An estimate beside each type would go wrong with
// the first new field, and a compiled policy takes between 3 and 300 times its text.
func sizeOf(values ...any) int64 {
	m := measure{seen: map[uintptr]bool{}}
	for _, v := range values {
		m.allocated(reflect.ValueOf(v))
	}
	return m.bytes
}

type measure struct {
	bytes int64
	seen  map[uintptr]bool
}

// add counts an allocation, rounded up about as the allocator does.
func (m *measure) add(bytes int) { m.bytes += int64(bytes+bytes/16+7) &^ 7 }

// allocated counts a value that has an allocation of its own.
func (m *measure) allocated(v reflect.Value) {
	if v.IsValid() {
		m.add(bytesOf(v.Type()))
		m.inside(v)
	}
}

// inside counts what a value refers to.
func (m *measure) inside(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		m.add(v.Len())
	case reflect.Pointer:
		if !v.IsNil() && !m.seen[v.Pointer()] {
			m.seen[v.Pointer()] = true
			m.allocated(v.Elem())
		}
	case reflect.Interface:
		m.allocated(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			m.inside(v.Field(i))
		}
	case reflect.Slice:
		m.add(v.Cap() * bytesOf(v.Type().Elem()))
		fallthrough
	case reflect.Array:
		if v.Type().Elem().Kind() <= reflect.Complex128 { // numbers refer to nothing
			return
		}
		for i := range v.Len() {
			m.inside(v.Index(i))
		}
	case reflect.Map:
		if !v.IsNil() { // a table has at least 8 slots, and can be half empty
			m.add(max(8, 2*v.Len()) * (1 + bytesOf(v.Type().Key()) + bytesOf(v.Type().Elem())))
		}
		for i := v.MapRange(); i.Next(); {
			m.inside(i.Key())
			m.inside(i.Value())
		}
	}
}

func bytesOf(t reflect.Type) int { return int(t.Size()) } //nolint:gosec // no type has 2^63 bytes
