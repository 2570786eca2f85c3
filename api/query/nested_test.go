package query_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/trentkms/trent/api/query"
)

// TestNestedMembers: a mistake is reported from any depth, the depth is bounded, and fields that are not on the wire stay unset.
func TestNestedMembers(t *testing.T) {
	type nested struct {
		Plain  string
		Hidden string  `wire:"-"`
		N      *nested `wire:"N"`
		Also   struct {
			List []int32 `wire:"List"`
		} `wire:",inline"`
	}
	for body, want := range map[string]string{
		"Plain=a&-=b&=c": "{}", "List.member.1=x": "The parameter List.member.1 ", "N.N.N.N.N.N=": `{"N":{"N":{"N":{"N":{"N":{"N":{}}}}}}}`, "N.N.N.N.N.N.N=": "query: structures are nested too deeply",
	} {
		f, err := query.ParseForm([]byte(body))
		if err != nil {
			t.Fatal(err)
		}
		if b, err := f.JSON(reflect.TypeFor[nested]()); !strings.HasPrefix(fmt.Sprintf("%s%v", b, err), want) {
			t.Errorf("%s: %s, %v", body, b, err)
		}
	}
}
