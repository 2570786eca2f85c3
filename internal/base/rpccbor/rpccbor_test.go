package rpccbor

import (
	"encoding/hex"
	"encoding/json"
	"testing"
)

// Each body is in hex; "" is wanted of one that is refused.
var bodies = map[string]string{
	"":                             "{}",
	"bf6141c1fb3ff8000000000000ff": `{"A":1.5}`, // indefinite length, and a time with a fraction
	"a16141819f01ff":               `{"A":[[1]]}`,
	"a2614101614102":               "", // a member twice
	"a16141f97e00":                 "", // not a number
	"a1614186f4f5f620190100410f":   `{"A":[false,true,null,-1,256,"Dw=="]}`,
	"a17f61416142ff620a22":         `{"AB":"\n\""}`, // a name in chunks
	"a16141d82080":                 "",              // a tag that is no time
	"a1614161ff":                   "",              // no UTF-8
	"a10101":                       "",
	"80":                           "",
	"a0a0":                         "",
}

func TestJSON(t *testing.T) {
	for text, want := range bodies {
		body, _ := hex.DecodeString(text)
		if got, err := JSON(body); string(got) != want || (err != nil) != (want == "") {
			t.Errorf("JSON(%s) = %s, %v; want %q", text, got, err, want)
		}
	}
}

func FuzzJSON(f *testing.F) {
	for text := range bodies {
		body, _ := hex.DecodeString(text)
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		if got, err := JSON(body); err == nil && !json.Valid(got) {
			t.Errorf("JSON(%x) = %s, which is no JSON", body, got)
		}
	})
}
