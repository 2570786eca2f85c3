package query

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/region/shape"
)

// Header and body of answers.
const ContentType = "text/xml"

// textual is a value that XML answers write in a way of its own.
type textual interface{ XMLText() string }

// AppendAnswer appends the answer to an operation. out is a pointer to its output, nil if it has none.
func AppendAnswer(b []byte, namespace, operation, requestID string, out any) []byte {
	e := encoder{b}
	e.b = append(e.b, "<"+operation+"Response xmlns=\""+namespace+"\">"...)
	if out != nil {
		e.open(operation + "Result")
		e.fields(reflect.ValueOf(out).Elem())
		e.close(operation + "Result")
	}
	e.open("ResponseMetadata")
	e.text("RequestId", requestID)
	e.close("ResponseMetadata")
	e.close(operation + "Response")
	return append(e.b, '\n')
}

// AppendError appends an error answer.
func AppendError(b []byte, namespace, requestID, code, message string, sender bool) []byte {
	e := encoder{b}
	e.b = append(e.b, "<ErrorResponse xmlns=\""+namespace+"\">"...)
	e.open("Error")
	if sender {
		e.text("Type", "Sender")
	} else {
		e.text("Type", "Receiver")
	}
	e.text("Code", code)
	e.text("Message", message)
	e.close("Error")
	e.text("RequestId", requestID)
	e.close("ErrorResponse")
	return append(e.b, '\n')
}

// AppendJSONError appends an error answer in JSON.
func AppendJSONError(b []byte, requestID, code, message string, sender bool) []byte {
	side := "Receiver"
	if sender {
		side = "Sender"
	}
	text, _ := json.Marshal(message) // a string can always be written
	b = append(append(append(b, `{"Error":{"Code":"`+code+`","Message":`...), text...), `,"Type":"`+side+`"}`...)
	return append(b, `,"RequestId":"`+requestID+`"}`...)
}

type encoder struct{ b []byte }

func (e *encoder) open(name string)  { e.b = append(append(append(e.b, '<'), name...), '>') }
func (e *encoder) close(name string) { e.b = append(append(append(e.b, '<', '/'), name...), '>') }

func (e *encoder) text(name, value string) {
	e.open(name)
	e.b = appendEscaped(e.b, value)
	e.close(name)
}

// appendEscaped writes text as xml.EscapeText does, without a copy of it.
func appendEscaped[T string | []byte](b []byte, value T) []byte {
	done := 0
	for i := 0; i < len(value); {
		r, n := rune(value[i]), 1
		if r >= utf8.RuneSelf {
			r, n = utf8.DecodeRuneInString(string(value[i:min(i+utf8.UTFMax, len(value))]))
		}
		instead := ""
		switch {
		case r == '"':
			instead = "&#34;"
		case r == '\'':
			instead = "&#39;"
		case r == '&':
			instead = "&amp;"
		case r == '<':
			instead = "&lt;"
		case r == '>':
			instead = "&gt;"
		case r == '\t':
			instead = "&#x9;"
		case r == '\n':
			instead = "&#xA;"
		case r == '\r':
			instead = "&#xD;"
		case r < 0x20, r == 0xFFFE, r == 0xFFFF, r == utf8.RuneError && n == 1:
			instead = "\uFFFD"
		}
		if instead != "" {
			b = append(append(b, value[done:i]...), instead...)
			done = i + n
		}
		i += n
	}
	return append(b, value[done:]...)
}

func (e *encoder) fields(v reflect.Value) {
	for i := range v.NumField() {
		field := v.Type().Field(i)
		wire := field.Tag.Get("wire")
		if wire == awsjson.Inline {
			e.fields(v.Field(i))
		}
		if name, _, _ := strings.Cut(wire, ","); name != "" && name != "-" {
			e.value(name, v.Field(i))
		}
	}
}

func (e *encoder) value(name string, v reflect.Value) {
	t := v.Type()
	if isOpt(t) {
		if !v.Field(1).Bool() {
			return
		}
		v = v.Field(0)
		t = v.Type()
	}
	if w, ok := v.Interface().(textual); ok {
		e.text(name, w.XMLText())
		return
	}
	switch x := v.Interface().(type) {
	case shape.Secret:
		if x.IsSet() {
			e.open(name)
			e.b = appendEscaped(e.b, x.Bytes())
			e.close(name)
		}
		return
	case time.Time:
		if !x.IsZero() {
			e.text(name, x.UTC().Format("2006-01-02T15:04:05Z"))
		}
		return
	}
	e.compound(name, v, t)
}

func (e *encoder) compound(name string, v reflect.Value, t reflect.Type) {
	switch t.Kind() {
	case reflect.String:
		e.text(name, v.String())
	case reflect.Bool:
		e.text(name, strconv.FormatBool(v.Bool()))
	case reflect.Int32, reflect.Int64:
		e.text(name, strconv.FormatInt(v.Int(), 10))
	case reflect.Float64:
		e.text(name, strconv.FormatFloat(v.Float(), 'f', -1, 64))
	case reflect.Pointer:
		if !v.IsNil() {
			e.value(name, v.Elem())
		}
	case reflect.Struct:
		e.open(name)
		e.fields(v)
		e.close(name)
	case reflect.Slice:
		e.list(name, v)
	case reflect.Map:
		e.table(name, v.Interface().(map[string]int32))
	}
}

// list leaves a nil list out, as an absent member; an empty one has an element without content.
func (e *encoder) list(name string, v reflect.Value) {
	if v.IsNil() {
		return
	}
	e.open(name)
	for i := range v.Len() {
		e.value("member", v.Index(i))
	}
	e.close(name)
}

func (e *encoder) table(name string, m map[string]int32) {
	e.open(name)
	for _, k := range slices.Sorted(maps.Keys(m)) {
		e.open("entry")
		e.text("key", k)
		e.text("value", strconv.Itoa(int(m[k])))
		e.close("entry")
	}
	e.close(name)
}
