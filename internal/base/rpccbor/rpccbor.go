// Package rpccbor is the codec of Smithy's RPCv2 CBOR protocol
// (https://smithy.io/2.0/additional-specs/protocols/smithy-rpc-v2.html), for structures with the tags of
// package awsjson that have no secrets. Requests become JSON, so that one decoder checks them.
package rpccbor

import (
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// PathPrefix begins the path of every request.
const PathPrefix = "/service/"

// Operation returns the operation of a service that a path names, "" if there is none.
func Operation(path, service string) string {
	if name, ok := strings.CutPrefix(path, PathPrefix+service+"/operation/"); ok {
		return name
	}
	return ""
}

// SetHeader marks a response as one of this protocol.
func SetHeader(h http.Header) {
	h.Set("Smithy-Protocol", "rpc-v2-cbor")
	h.Set("Content-Type", "application/cbor")
}

// The options are constant and valid, so there is no error.
var encoder, _ = cbor.EncOptions{Time: cbor.TimeUnixDynamic, TimeTag: cbor.EncTagRequired, Sort: cbor.SortBytewiseLexical}.EncMode()

// Append appends an output, given by a pointer.
func Append(b []byte, out any) []byte { return appendValue(b, plain(reflect.ValueOf(out))) }

// AppendError appends the body of an error.
func AppendError(b []byte, shape, message string) []byte {
	return appendValue(b, map[string]string{"__type": shape, "message": message})
}

func appendValue(b []byte, v any) []byte {
	encoded, _ := encoder.Marshal(v) // maps, lists and scalars can always be written
	return append(b, encoded...)
}

func isStructure(t reflect.Type) bool {
	return t.Kind() == reflect.Pointer || t.Kind() == reflect.Struct && t != reflect.TypeFor[time.Time]()
}

// plain turns structures into maps. It returns nil for a member that is absent.
func plain(v reflect.Value) any {
	switch kind := v.Kind(); {
	case (kind == reflect.Pointer || kind == reflect.Slice) && v.IsNil():
		return nil
	case kind == reflect.Pointer:
		return plain(v.Elem())
	case kind == reflect.Slice && !isStructure(v.Type().Elem()): // it may have 100,000 times or numbers
		return v.Interface()
	case kind == reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = plain(v.Index(i))
		}
		return list
	case !isStructure(v.Type()):
		return v.Interface()
	case strings.HasPrefix(v.Type().Name(), "Opt["):
		if !v.FieldByName("Set").Bool() {
			return nil
		}
		return plain(v.FieldByName("Value"))
	}
	object := map[string]any{}
	for i := range v.NumField() {
		name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("wire"), ",")
		if member := plain(v.Field(i)); member != nil {
			object[name] = member
		}
	}
	return object
}
