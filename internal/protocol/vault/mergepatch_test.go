package vault

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"
)

// merged is the algorithm of RFC 7396 on decoded values.
func merged(target, patch any) any {
	changes, ok := patch.(object)
	if !ok {
		return patch
	}
	result, ok := target.(object)
	if !ok {
		result = object{}
	}
	for name, value := range changes {
		result[name] = merged(result[name], value)
		if value == nil {
			delete(result, name)
		}
	}
	return result
}

func FuzzMergePatch(f *testing.F) {
	objects := []string{
		`{}`, `{"a":null}`, `{"a":"b","c":[{"d":null},"]"]}`, `{"\u0061":{"b":{"c":null},"":"\\"}}`, `{"a":{"b":"\"},:"},"e":1e999}`,
		`{"a":1,"a":{"x":2},"c":{},"c":null}`,
	}
	for _, target := range objects {
		for _, patch := range objects {
			f.Add(target, patch)
		}
	}
	decoded := func(text string) (v any) {
		d := json.NewDecoder(strings.NewReader(text))
		d.UseNumber()
		_ = d.Decode(&v) // nil is no object
		return v
	}
	f.Fuzz(func(t *testing.T, target, patch string) {
		if !isObject([]byte(target)) || !isObject([]byte(patch)) || !utf8.ValidString(target+patch) {
			return
		}
		x := &exchange{}
		got, err := appendPatched(nil, x.compact([]byte(target)), x.compact([]byte(patch)), len(patch))
		want := merged(decoded(target), decoded(patch))
		if err != nil || !json.Valid(got) || !reflect.DeepEqual(decoded(string(got)), want) || len(got) > len(target)+len(patch) {
			t.Errorf("%s patched with %s = %s, %v, want %v", target, patch, got, err, want)
		}
	})
}
