package vault

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/url"
	"testing"

	"github.com/trentkms/trent/fsm"
)

// FuzzRequest parses all that a client sends: path, parameters and ciphertext.
func FuzzRequest(f *testing.F) {
	f.Add("transit/datakey/plaintext/a.b", `{"bits":"256","context":"YQ==","versions":[1,"2"],"derived":"true"}`)
	f.Add("secret/data/a/b", `{"ciphertext":"vault:v1:VFJWAQABYWI="}`)
	f.Add("auth/111122223333-jwt/login", `{"role":"a","jwt":"a.b.c","increment":"2d"}`)
	f.Add("a.b/c-d/encrypt/e.-.f", `{}`)
	f.Add("sys/mounts/a/tune", `[`)
	f.Fuzz(func(t *testing.T, path, body string) {
		r := routeOf(&http.Request{Method: http.MethodPut, URL: &url.URL{Path: Prefix + path}})
		if r.prepare == nil || r.event == "" {
			t.Errorf("the path %q has no route", path)
		}
		alias := KeyAlias(r.mount, r.name)
		if mount, name := keyOfAlias(alias); alias != "" && (mount != r.mount || name != r.name) {
			t.Errorf("%q in %q has the alias %q, which stands for %q in %q", r.name, r.mount, alias, name, mount)
		}
		var copies [][]byte
		p, err := parseParams([]byte(body), &copies)
		if err != nil {
			return
		}
		bits, _ := p.number("bits")
		_, _ = p.numbers("versions"), p.duration("increment")
		if echo := appendJSON(nil, object{path: []any{p.text("ciphertext"), p.bytes("context"), p.flag("derived"), bits, p.err() == nil}}); !json.Valid(echo) {
			t.Errorf("the answer %q is no JSON", echo)
		}
		if c, _, err := parseCiphertext(&fsm.Key{}, p.text("ciphertext")); err == nil {
			again, _, err := parseCiphertext(&fsm.Key{}, c.text(1))
			if err != nil || !bytes.Equal(again.blob, c.blob) || !bytes.Equal(again.body, c.body) {
				t.Errorf("the ciphertext %q changes when it is written again: %v", p.text("ciphertext"), err)
			}
		}
	})
}
