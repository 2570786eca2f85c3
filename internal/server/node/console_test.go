package node_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// TestConsoleIsAskedFor: a listener serves the console only if its block says so, and never gives credentials for a token.
func TestConsoleIsAskedFor(t *testing.T) {
	n := nodetest.Serve(t, nodetest.Config(t)).Node
	for _, on := range []bool{true, false} {
		l, err := n.OpenListener(&config.Listener{Name: "more", Address: "127.0.0.1:0", PlainHTTP: true, Serves: config.ServesAPI, Console: on})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = l.Serve() }()
		t.Cleanup(func() { _ = l.Close() })
		url := "http://" + l.Addr().String() + "/console/"
		page, err := http.Get(url)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = page.Body.Close() }()
		token, err := http.Post(url+"token", "application/json", strings.NewReader(`{"token":""}`))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = token.Body.Close() }()
		if shown := page.StatusCode == http.StatusOK; shown != on || token.StatusCode != http.StatusNotFound {
			t.Errorf("console = %v: the page answers %d, a token %d", on, page.StatusCode, token.StatusCode)
		}
	}
}
