package vault

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"net/url"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/internal/testing/testutil"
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

// FuzzFromVault reads bytes as each kind of signature, and as a ciphertext for a moved key.
func FuzzFromVault(f *testing.F) {
	public := testutil.Must(x509.MarshalPKIXPublicKey(testutil.Must(publishedrsa.Generate(2048))(f).Public()))(f)
	k := &fsm.Key{Materials: []fsm.Material{{ID: fsm.MovedID([32]byte{}, 1, 1)}}}
	for _, seed := range [][]byte{{0x30, 6, 2, 1, 1, 2, 1, 1}, []byte(bodyMagic + "\x00\x01ab"), make([]byte, 256), bytes.Repeat([]byte{0xff}, 256)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = parseECDSA(b) // it must not panic
		sig := testutil.Must(parseECDSA(testutil.Must(fromJWS(b))(t)))(t)
		half := len(b) / 2
		if again := append(sig.R.FillBytes(make([]byte, half)), sig.S.FillBytes(make([]byte, len(b)-half))...); !bytes.Equal(again, b) {
			t.Errorf("the JWS signature %x becomes %x, want it unchanged", b, again)
		}
		for _, h := range []crypto.Hash{crypto.SHA256, crypto.SHA512} {
			ofNoOtherKey("RSA_2048", public, h, b)
			if n := saltLength(public, h, b); n > 256-h.Size()-2 {
				t.Errorf("saltLength(%v, %x) = %d, want a salt that fits", h, b, n)
			}
		}
		_, moved, err := parseCiphertext(k, versioned(7, b, standard))
		if len(b) > 0 && (err != nil || moved == nil || moved.Version != 7 || !bytes.Equal(moved.Sealed, b)) {
			t.Errorf("parseCiphertext(%x) = %v, %v, want all of it as version 7 of Vault", b, moved, err)
		}
	})
}
