package node

import (
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/region/membership"
)

// TestAdminActs: every act says how far it reaches and has a handler. The documentation names each action, whether a policy can allow it or
// not.
func TestAdminActs(t *testing.T) {
	docs, err := os.ReadFile("../../docs/operator-api.md")
	if err != nil {
		t.Fatal(err)
	}
	mux := (&Node{members: &membership.Members{}}).adminHandler()
	for _, a := range acts.All() {
		if a.Action == "" || a.Reach < acts.Region || a.Reach > acts.Socket {
			t.Errorf("%s does not say how far it reaches", a.Pattern)
		}
		method, path, _ := strings.Cut(a.For("x"), " ")
		if mux.act(httptest.NewRequest(method, path, nil)) != a {
			t.Errorf("%s is an act and has no handler", a.Pattern)
		}
		if a.Reach != acts.Socket && !strings.Contains(string(docs), "`trent:"+a.Action+"`") {
			t.Errorf("operator-api.md does not name trent:%s, which %s needs", a.Action, a.Pattern)
		}
	}
}
