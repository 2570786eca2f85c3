package operator

import (
	"context"
	"reflect"
	"testing"
)

// Intercept puts run in the place of the operation's function until the test ends.
func (o *Operation) Intercept(t *testing.T, run func(request any) error) {
	before := *o
	t.Cleanup(func() { *o = before })
	o.needsCluster = false
	o.run = func(_ context.Context, _ *Backend, in any) (any, error) {
		return None{}, run(reflect.ValueOf(in).Elem().Interface())
	}
}

// Options returns the fields of the operation's request, or "" for a request that is one value.
func (o *Operation) Options() (names []string) {
	if o.request.Kind() != reflect.Struct {
		return []string{""}
	}
	for _, f := range reflect.VisibleFields(o.request) {
		if !f.Anonymous && f.IsExported() {
			names = append(names, f.Name)
		}
	}
	return names
}

// With returns the request that has the options whose bits are set. A name in the path cannot be
// left out, so it has another value instead.
func (o *Operation) With(bits int) any {
	in := reflect.New(o.request).Elem()
	for i, name := range o.Options() {
		option, inPath := in, false
		if name != "" {
			f, _ := o.request.FieldByName(name)
			option, inPath = in.FieldByIndex(f.Index), f.Tag.Get("path") != ""
		}
		switch set := bits&(1<<i) != 0; {
		case inPath:
			option.SetString(map[bool]string{true: "one", false: "other"}[set])
		case set && name == "TTL":
			option.SetString("7m")
		case set:
			fill(option, name)
		}
	}
	return in.Interface()
}

// IsRepeated reports whether the first operator sends the request again once it is confirmed.
func (o *Operation) IsRepeated() bool { return o.token != nil }

// Encode is how clients send a request.
func (o *Operation) Encode(in any) (method, target string, body []byte, err error) {
	return o.encode(in)
}
