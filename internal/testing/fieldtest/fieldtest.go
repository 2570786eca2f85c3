// Package fieldtest checks that a digest, a fingerprint or a cache key depends on every field of its
// input. It finds the fields by reflection, so a field that is added later is checked too. Only
// tests import it.
package fieldtest

import (
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// Covers fills a T, unexported fields included, and changes one thing at a time: each value, each
// pointer to nil, the length of each slice. Every change must change what digest returns.
//
// omitted names the fields that digest leaves out on purpose, like "Items.Blob", with all that is
// below them. Changing those must not change the result, so the list cannot go stale.
func Covers[T, R any](t testing.TB, digest func(*T) R, omitted ...string) {
	t.Helper()
	run := func(change string) (R, []string) {
		var v T
		f := filler{t: t, change: change}
		f.fill(reflect.ValueOf(&v).Elem(), "")
		return digest(&v), f.changes
	}
	base, changes := run("nothing")
	if again, _ := run("nothing"); !reflect.DeepEqual(base, again) {
		t.Fatalf("two digests of the same %v differ", reflect.TypeFor[T]())
	}
	unused := slices.Clone(omitted)
	for _, change := range changes {
		field := strings.NewReplacer("[0]", "", "[1]", "", "[]", "", "*", "").Replace(change) + "."
		below := func(name string) bool { return strings.HasPrefix(field, "."+name+".") }
		unused = slices.DeleteFunc(unused, below)
		got, _ := run(change)
		switch same, omit := reflect.DeepEqual(got, base), slices.ContainsFunc(omitted, below); {
		case same && !omit:
			t.Errorf("changing %v%s leaves the digest as it is; cover the field, or list it as omitted", reflect.TypeFor[T](), change)
		case !same && omit:
			t.Errorf("changing %v%s changes the digest, but the field is listed as omitted", reflect.TypeFor[T](), change)
		}
	}
	if len(unused) > 0 {
		t.Errorf("%v has no fields %q", reflect.TypeFor[T](), unused)
	}
}

// filler gives each place a value that follows from its path, and another one to the place named change.
type filler struct {
	t       testing.TB
	change  string
	changes []string // all that can be made
}

func (f *filler) changed(path string) bool {
	f.changes = append(f.changes, path)
	return path == f.change
}

func (f *filler) number(path string) uint32 {
	n := crc32.ChecksumIEEE([]byte(path))%100 + 1 // fits every integer type
	if f.changed(path) {
		n++
	}
	return n
}

func (f *filler) fill(v reflect.Value, path string) {
	v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem() // settable even if unexported
	switch kind := v.Kind(); {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(1_700_000_000+int64(f.number(path)), 0).UTC()))
	case kind == reflect.Bool:
		v.SetBool(!f.changed(path))
	case v.CanInt():
		v.SetInt(int64(f.number(path)))
	case v.CanUint():
		v.SetUint(uint64(f.number(path)))
	case kind == reflect.String:
		v.SetString(fmt.Sprintf("%08x%03d", crc32.ChecksumIEEE([]byte(path)), f.number(path)))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			f.fill(v.Field(i), path+"."+v.Type().Field(i).Name)
		}
	case kind == reflect.Pointer:
		if !f.changed(path + "*") {
			v.Set(reflect.New(v.Type().Elem()))
			f.fill(v.Elem(), path)
		}
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		f.fill(v.Index(0), path+"[0]")
		f.fill(v.Index(1), path+"[1]")
		if f.changed(path + "[]") {
			v.SetLen(1)
		}
	case kind == reflect.Array:
		f.fill(v.Index(0), path+"[0]")
		f.fill(v.Index(v.Len()-1), path+"[1]")
	default:
		f.t.Fatalf("fieldtest cannot fill %s, a %v", path, v.Type())
	}
}
