package pkcs11

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/pkcs11"

	"github.com/trentkms/trent/hsm"
)

// TestRoutes: how material is imported follows from what the token proved. Each fact alone decides somewhere, and what stays in the token comes first.
func TestRoutes(t *testing.T) {
	length := func(p *profile) { p.tellsLength = true }
	raw := func(p *profile) { p.rawRSA = true }
	aes := func(p *profile) { p.caps.Keys[hsm.KeyUse{Type: hsm.AES256, Usage: hsm.UseUnwrap}] = nil }
	short := func(p *profile) { p.refusesShort[hsm.HMAC224], p.refusesShort[hsm.HMAC256] = true, true }
	oaep := func(o oaepSupport) func(*profile) { return func(p *profile) { p.oaep[oaepSHA256] = o } }
	transport, private, hybrid := oaep(oaepSupport{transport: true}), oaep(oaepSupport{transport: true, unwrapsPrivate: true}), oaep(oaepSupport{transport: true, hybrid: true})
	type facts []func(*profile)
	for i, c := range []struct {
		m     hsm.WrapMechanism
		t     hsm.KeyType
		finds bool // the public key of private ones
		facts facts
		want  route
	}{
		{hsm.WrapAESKWP, hsm.HMAC256, false, facts{length, aes}, routeUnder},
		{hsm.WrapAESKWP, hsm.HMAC256, false, facts{length}, routeNone},
		{hsm.WrapAESKWP, hsm.HMAC256, true, facts{aes}, routeNone},
		{hsm.WrapAESKWP, hsm.AES256, false, facts{length, aes}, routeNone},
		{hsm.WrapAESKWP, hsm.MLDSA44, true, facts{length, aes}, routeNone},
		{hsm.WrapAESKWP, hsm.P256, true, facts{aes}, routeUnder},
		{hsm.WrapAESKWP, hsm.P256, false, facts{length, aes}, routeNone},

		{hsm.WrapOAEPSHA256, hsm.HMAC256, false, facts{length, transport}, routeDirect},
		{hsm.WrapOAEPSHA256, hsm.HMAC256, false, facts{length}, routeNone},
		{hsm.WrapOAEPSHA256, hsm.HMAC256, false, facts{transport}, routeNone},
		{hsm.WrapOAEPSHA256, hsm.HMAC256, false, facts{transport, short}, routeDirect},
		{hsm.WrapOAEPSHA256, hsm.HMAC224, false, facts{transport, short}, routeNone}, // 25 to 28 bytes look the same
		{hsm.WrapOAEPSHA256, hsm.HMAC256, false, facts{transport, raw}, routeHost},
		{hsm.WrapOAEPSHA1, hsm.HMAC256, false, facts{length, transport}, routeNone}, // SHA-256 proves nothing of SHA-1
		{hsm.WrapOAEPSHA256, hsm.P256, true, facts{private}, routeDirect},
		{hsm.WrapOAEPSHA256, hsm.P256, true, facts{transport}, routeNone},
		{hsm.WrapOAEPSHA256, hsm.P256, false, facts{private}, routeNone},
		{hsm.WrapOAEPSHA256, hsm.RSA2048, true, facts{private, raw}, routeNone},
		{hsm.WrapOAEPSHA256, hsm.AES256, true, facts{length, transport, raw}, routeNone},

		{hsm.WrapRSAAESKWSHA256, hsm.HMAC256, false, facts{length, hybrid, raw}, routeHybrid},
		{hsm.WrapRSAAESKWSHA256, hsm.HMAC256, false, facts{length, transport, raw}, routeComposed},
		{hsm.WrapRSAAESKWSHA256, hsm.HMAC256, false, facts{length, raw}, routeHostKey},
		{hsm.WrapRSAAESKWSHA256, hsm.HMAC256, false, facts{hybrid, raw}, routeHost},
		{hsm.WrapRSAAESKWSHA256, hsm.HMAC256, false, facts{hybrid}, routeNone},
		{hsm.WrapRSAAESKWSHA256, hsm.AES256, false, facts{hybrid}, routeHybrid},
		{hsm.WrapRSAAESKWSHA256, hsm.RSA2048, true, facts{transport}, routeComposed},
		{hsm.WrapRSAAESKWSHA256, hsm.RSA2048, true, facts{raw}, routeHostKey},
		{hsm.WrapRSAAESKWSHA256, hsm.RSA2048, false, facts{raw}, routeNone}, // RSA keys are never in this process
		{hsm.WrapRSAAESKWSHA256, hsm.MLDSA44, true, facts{hybrid, raw}, routeNone},
	} {
		p := newProfile()
		for _, fact := range c.facts {
			fact(p)
		}
		if got := p.route(c.m, c.t, c.finds); got != c.want {
			t.Errorf("case %d, %v of %v: way %d, want %d", i, c.m, c.t, got, c.want)
		}
	}
}

// TestChosenToken: of label, serial number and slot, those that are configured must all match.
func TestChosenToken(t *testing.T) {
	seven, eight := uint(7), uint(8)
	info := pkcs11.TokenInfo{Label: "l", SerialNumber: "s"}
	for i, c := range []struct {
		cfg  Config
		want bool
	}{
		{Config{TokenLabel: "l"}, true}, {Config{Serial: "s"}, true}, {Config{Slot: &seven}, true}, {Config{TokenLabel: "l", Serial: "s", Slot: &seven}, true},
		{Config{TokenLabel: "x", Serial: "s", Slot: &seven}, false}, {Config{TokenLabel: "l", Serial: "x", Slot: &seven}, false},
		{Config{TokenLabel: "l", Serial: "s", Slot: &eight}, false},
	} {
		if got := c.cfg.means(7, info); got != c.want {
			t.Errorf("case %d: %s: %v", i, c.cfg.tokenName(), got)
		}
	}
	if got := (&Config{TokenLabel: "l", Serial: "s", Slot: &seven}).tokenName(); got != `token with label "l" serial "s" slot 7` {
		t.Error(got)
	}
}

func TestConfigDefaults(t *testing.T) {
	show := func(c Config) string {
		t.Helper()
		c.TokenLabel, c.PIN = "l", fixedPIN(testPIN)
		c, err := c.withDefaults()
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(c.PoolSize, c.MaxStuck, c.CallTimeout, c.GenerateTimeout, c.OpenTimeout)
	}
	if got := show(Config{}); got != "16 16 10s 1m0s 1m0s" {
		t.Error(got)
	}
	if got := show(Config{PoolSize: 2, CallTimeout: 3, GenerateTimeout: 4, OpenTimeout: 5}); got != "2 2 3ns 4ns 5ns" {
		t.Error(got)
	}
	for i, c := range []Config{{PoolSize: -1}, {MaxStuck: -1}, {CallTimeout: -1}, {GenerateTimeout: -1}, {OpenTimeout: -1}} {
		c.TokenLabel, c.PIN = "l", fixedPIN(testPIN)
		if _, err := c.withDefaults(); err == nil {
			t.Errorf("negative value %d is taken", i)
		}
	}
}

// TestDomainKeysBehindTrustedKeys: where the token lets this program vouch for other nodes' transport keys, domain keys leave it under no others.
func TestDomainKeysBehindTrustedKeys(t *testing.T) {
	for _, c := range []struct{ trusted, fixed, want bool }{{false, false, false}, {true, false, true}, {true, true, false}, {false, true, false}} {
		m := &Module{cfg: Config{NonExtractableDomains: c.fixed}, profile: &profile{trusted: c.trusted}}
		template := m.wrapTemplate(true)
		if got := bytes.Equal(valueOf(template, pkcs11.CKA_WRAP_WITH_TRUSTED), []byte{1}); got != c.want {
			t.Errorf("%+v: only under trusted keys: %v", c, got)
		}
		if got := bytes.Equal(valueOf(template, pkcs11.CKA_EXTRACTABLE), []byte{1}); got == c.fixed {
			t.Errorf("%+v: extractable: %v", c, got)
		}
	}
	if template := (&Module{}).authTemplate(true); valueOf(template, pkcs11.CKA_WRAP_WITH_TRUSTED) != nil {
		t.Error("before the token was tried it counts as one that trusts")
	}
}

// TestDialects: a template names the rights that keys of its type can use and, unless the token refuses the names, the others too.
func TestDialects(t *testing.T) {
	names := map[uint]string{
		pkcs11.CKA_SIGN: "sign", pkcs11.CKA_VERIFY: "verify", pkcs11.CKA_ENCRYPT: "encrypt", pkcs11.CKA_DECRYPT: "decrypt", pkcs11.CKA_WRAP: "wrap",
		pkcs11.CKA_UNWRAP: "unwrap", pkcs11.CKA_DERIVE: "derive", pkcs11.CKA_SIGN_RECOVER: "sign-recover", pkcs11.CKA_VERIFY_RECOVER: "verify-recover",
	}
	rights := func(template attrs) string {
		var all []string
		for _, a := range template {
			if name, ok := names[a.Type]; ok {
				all = append(all, name)
			}
		}
		slices.Sort(all)
		return strings.Join(all, " ")
	}
	public := func(ckk uint) attrs {
		return attrs{}.with(pkcs11.CKA_CLASS, pkcs11.CKO_PUBLIC_KEY).with(pkcs11.CKA_KEY_TYPE, ckk).with(pkcs11.CKA_PRIVATE, false).rights(publicRights)
	}
	for _, c := range []struct {
		what             string
		template         attrs
		whole, narrow    string
		private, changed byte // CKA_PRIVATE without and with the dialect
	}{
		{"AES", aesForm.keyAttrs(false, false), "decrypt derive encrypt sign unwrap verify wrap", "decrypt derive encrypt sign unwrap verify wrap", 1, 1},
		{"secret", authForm.keyAttrs(false, false), "decrypt derive encrypt sign unwrap verify wrap", "derive sign verify", 1, 1},
		{"RSA", forms[hsm.RSA2048].keyAttrs(false, false), "decrypt derive sign sign-recover unwrap", "decrypt sign unwrap", 1, 1},
		{"curve", forms[hsm.P256].keyAttrs(false, false), "decrypt derive sign sign-recover unwrap", "derive sign", 1, 1},
		{"public RSA", public(pkcs11.CKK_RSA), "encrypt verify verify-recover wrap", "encrypt verify wrap", 0, 1},
		{"public curve", public(pkcs11.CKK_EC), "encrypt verify verify-recover wrap", "verify", 0, 1},
	} {
		for _, d := range dialects {
			got := (&Module{profile: &profile{dialect: d}}).spoken(c.template)
			want, private := c.whole, c.private
			if d.fitting {
				want = c.narrow
			}
			if d.private {
				private = c.changed
			}
			if rights(got) != want || !bytes.Equal(valueOf(got, pkcs11.CKA_PRIVATE), []byte{private}) || got.number(pkcs11.CKA_KEY_TYPE) != c.template.number(pkcs11.CKA_KEY_TYPE) {
				t.Errorf("%s in %+v: %s, private %x", c.what, d, rights(got), valueOf(got, pkcs11.CKA_PRIVATE))
			}
		}
		if got := (&Module{}).spoken(c.template); rights(got) != c.whole {
			t.Errorf("%s before the token was tried: %s", c.what, rights(got))
		}
	}
}
