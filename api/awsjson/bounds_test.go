package awsjson_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/region/shape"
)

type everyKind struct {
	N int32                         `wire:"N"`
	T time.Time                     `wire:"T"`
	B shape.Blob                    `wire:"B"`
	L []int32                       `wire:"L"`
	M shape.EncryptionContext       `wire:"M"`
	E shape.EncryptionAlgorithmSpec `wire:"E"`
}

// TestExactBounds: bodies and shapes are taken up to each bound, and not beyond.
func TestExactBounds(t *testing.T) {
	s := awsjson.Compile[everyKind]()
	for over := range 2 {
		var pairs []string
		for i := range 4096 + over {
			pairs = append(pairs, fmt.Sprintf(`"%d":""`, i))
		}
		either := func(texts ...string) string { return texts[over] }
		for _, member := range []string{
			`"M":{` + strings.Join(pairs, ",") + "}", `"L":[` + strings.Repeat("0,", 4095+over) + "9]",
			`"X":` + strings.Repeat("[", 31+over) + "0" + strings.Repeat("]", 31+over), strings.Repeat(`"X":{`, 31+over) + `"X":9` + strings.Repeat("}", 31+over),
			`"T":` + either("253402300799.999", "253402300800"), `"T":-62135596800` + either("", ".001"), `"T":0` + either("", "."), `"T":9` + either("", "e"),
			`"N":9` + either("", "."), `"B":"` + either(`"`, ""), `"E":"\u00` + either("53", "54") + `YMMETRIC_DEFAULT"`,
		} {
			if invalid, err := s.Decode([]byte("{"+member+"}"), new(everyKind)); (err == nil && invalid == nil) != (over == 0) {
				t.Errorf("%.40s, %d over the bound: %v, %v", member, over, invalid, err)
			}
		}
		var fields []reflect.StructField
		for i := range 64 + over {
			fields = append(fields, reflect.StructField{Name: fmt.Sprint("F", i), Type: reflect.TypeFor[bool](), Tag: reflect.StructTag(fmt.Sprintf(`wire:"F%d"`, i))})
		}
		if _, err := awsjson.CompileType(reflect.StructOf(fields)); (err == nil) != (over == 0) {
			t.Errorf("%d members: %v", len(fields), err)
		}
		most := strings.Repeat("x", 4095)
		if invalid, _ := s.Decode([]byte(`{"E":"`+most+either("x", "ü")+`"}`), new(everyKind)); invalid == nil || !strings.Contains(invalid.Message, "'"+most+either("x'", "...'")) {
			t.Errorf("a value %d over the bound is not shown in whole characters", over)
		}
	}
	whole := []byte(`{"N":-1,"T":1.5e+1,"B":"\/w==","L":[1],"M":{"\n":"\ud83d\udd11\u00aF\u00Af\u0099"},"X":[true,false,null]}`)
	for n := 1; n <= len(whole); n++ {
		if _, err := s.Decode(whole[:n:n], new(everyKind)); (err == nil) != (n == len(whole)) {
			t.Errorf("%s: %v", whole[:n], err)
		}
	}
}
