package audit

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestBrief(t *testing.T) {
	usual := Record{
		EventName: "Encrypt", ErrorCode: "AccessDenied", RecipientAccountID: "111122223333",
		RequestParameters: []byte(`{"keyId":"k","policy":"` + strings.Repeat("p", 2000) + `"}`),
	}
	if got, want := usual.AppendBrief([]byte("x")), usual.AppendJSON([]byte("x")); !bytes.Equal(got, want) {
		t.Errorf("AppendBrief(a usual record) = %s, want %s", got, want)
	}
	long := strings.Repeat("\x01", 100<<10)
	many := map[string]string{"keyId": "k"}
	for i := range 10_000 {
		many[fmt.Sprint("member", i)] = "value"
	}
	members, _ := json.Marshal(many)
	for name, change := range map[string]func(*Record){
		"a long member": func(r *Record) {
			r.RequestParameters = []byte(`{"keyId":"k","c":"` + strings.Repeat("v", 250<<10) + `"}`)
		},
		"many members": func(r *Record) { r.RequestParameters = members },
		"long texts": func(r *Record) {
			r.UserAgent, r.ErrorMessage, r.TLSDetails = long, long, &TLSDetails{ClientProvidedHostHeader: long}
			r.Resources, r.AdditionalEventData = slices.Repeat([]Resource{{ARN: long}}, 100), []byte(`[`+strings.Repeat("1,", 9999)+`1]`)
		},
	} {
		r := usual
		change(&r)
		got := r.AppendBrief(nil)
		if len(got) > briefRecord || !json.Valid(got) || CheckRecord(got) != nil || !bytes.Contains(got, []byte(`"keyId":"k"`)) || Recipient(got) != "111122223333" {
			t.Errorf("AppendBrief(%s) has %d bytes: %.5000s; want JSON of at most 4 KiB with key and account", name, len(got), got)
		}
	}
}
