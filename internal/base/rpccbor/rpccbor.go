// Package rpccbor is the codec of Smithy's RPCv2 CBOR protocol
// (https://smithy.io/2.0/additional-specs/protocols/smithy-rpc-v2.html), for structures with the tags of
// package awsjson that have no secrets. Requests become JSON, so that one decoder checks them.
package rpccbor

import (
	"encoding/json"
	"errors"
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
var (
	decoder, _ = cbor.DecOptions{
		DupMapKey: cbor.DupMapKeyEnforcedAPF, MaxNestedLevels: 16, MaxArrayElements: 1024, MaxMapPairs: 64,
		DefaultMapType: reflect.TypeFor[map[string]any](),
	}.DecMode()
	encoder, _ = cbor.EncOptions{Time: cbor.TimeUnixDynamic, TimeTag: cbor.EncTagRequired, Sort: cbor.SortBytewiseLexical}.EncMode()
)

var errBody = errors.New("the body is no CBOR map of the operation's members")

// JSON returns the body of a request as the JSON protocol has it.
func JSON(body []byte) ([]byte, error) {
	object := map[string]any{}
	if len(body) > 0 && decoder.Unmarshal(body, &object) != nil {
		return nil, errBody
	}
	text, err := json.Marshal(withSeconds(object))
	if err != nil {
		return nil, errBody
	}
	return text, nil
}

// withSeconds replaces times by their seconds since 1970.
func withSeconds(v any) any {
	switch v := v.(type) {
	case time.Time:
		return float64(v.UnixMilli()) / 1000
	case []any:
		for i := range v {
			v[i] = withSeconds(v[i])
		}
	case map[string]any:
		for name := range v {
			v[name] = withSeconds(v[name])
		}
	}
	return v
}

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

// plain turns structures into maps. It returns nil for a member that is absent.
func plain(v reflect.Value) any {
	switch kind := v.Kind(); {
	case (kind == reflect.Pointer || kind == reflect.Slice) && v.IsNil():
		return nil
	case kind == reflect.Pointer:
		return plain(v.Elem())
	case kind == reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = plain(v.Index(i))
		}
		return list
	case kind != reflect.Struct || v.Type() == reflect.TypeFor[time.Time]():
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
