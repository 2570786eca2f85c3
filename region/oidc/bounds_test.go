package oidc

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestClaimsAtTheirBounds(t *testing.T) {
	s := newSigner(t, "ES256", "k")
	list := func(n int) []string { return slices.Repeat([]string{"sts.amazonaws.com"}, n) }
	for i, c := range []struct {
		name   string
		value  any
		values int // that conditions see; -1: the token is malformed
	}{
		{"sub", strings.Repeat("s", maxSubject), 1}, {"exp", lastDate, 1}, {"exp", lastDate + 1, -1}, {"nbf", 0, 1}, {"azp", 1, -1},
		{"aud", list(maxMembers), 1}, {"aud", list(maxMembers + 1), -1}, {tagsClaim, map[string]any{"principal_tags": 1}, -1},
		{"x", list(maxValues), maxValues}, {"x", list(maxValues + 1), 0}, {"x", strings.Repeat("x", maxValue), 1}, {"x", false, 1},
	} {
		tok, err := Parse(s.good(t, map[string]any{c.name: c.value}))
		if err != nil {
			t.Fatal(err)
		}
		got, err := tok.Check(issuer0, list(1), now0)
		if c.values < 0 && !errors.Is(err, ErrMalformed) || c.values >= 0 && (err != nil || len(got.Values[c.name]) != c.values) {
			t.Errorf("case %d, %s: %v", i, c.name, err)
		}
	}
}

func TestKeySetsAtTheirBounds(t *testing.T) {
	good := newSigner(t, "ES256", "k").jwk("")
	with := func(from, to string) string { return setOf(strings.Replace(good, from, to, 1)) }
	rsa := func(size int, e ...byte) string {
		return setOf(fmt.Sprintf(`{"kty":"RSA","n":%q,"e":%q}`, b64.EncodeToString(slices.Repeat([]byte{255}, size)), b64.EncodeToString(e)))
	}
	for want, sets := range map[string][]string{
		"<nil>": {rsa(maxRSA/8, 3), rsa(minRSA/8, 127, 255, 255, 255), setOf(slices.Repeat([]string{good}, maxKeys)...), fmt.Sprintf("%*s", MaxKeySet, setOf(good))},
		"none of its 1 keys": {
			rsa(maxRSA/8+1, 3), rsa(minRSA/8-1, 3), rsa(256, 4), rsa(256, 128, 0, 0, 1), rsa(256, 0, 0, 0, 0, 3),
			with(`"k"`, "1"), with("P-256", "P-224"), with(`"x"`, `"z"`), with(`"y"`, `"z"`),
		},
		"not a JSON object": {"[]", strings.TrimSuffix(setOf(good), "}")},
		"no list":           {"{}"},
	} {
		for i, text := range sets {
			if _, err := ParseKeySet([]byte(text)); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("set %d: %v, want %s", i, err, want)
			}
		}
	}
	for text, want := range map[string]string{"[]": "not a JSON object", `{"issuer":"a"}`: "lacks", `{"jwks_uri":"a"}`: "lacks"} {
		if _, err := parseDiscovery([]byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("configuration %s: %v", text, err)
		}
	}
}
