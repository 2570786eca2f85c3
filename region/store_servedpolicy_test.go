package region

import (
	"strings"
	"testing"

	"github.com/trentkms/trent/hsm/xks"
)

func TestServedPolicy(t *testing.T) {
	p, err := ParseServedPolicy(`{"Statement":[
		{"Sid":"billing","Effect":"Allow","KeyId":["foo"],"awsPrincipalArn":["arn:aws:iam::111122223333:role/billing*"],"Operation":["Encrypt","Decrypt"]},
		{"Effect":"Allow","Operation":["GetKeyMetadata"]},
		{"Effect":"Deny","kmsViaService":["s3.*"]}]}`)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		operation, key, principal, via string
		allowed                        bool
		by                             string
	}{
		{"Encrypt", "foo", "arn:aws:iam::111122223333:role/billing-1", "", true, "billing"},
		{"Encrypt", "bar", "arn:aws:iam::111122223333:role/billing-1", "", false, ""},
		{"Encrypt", "foo", "arn:aws:iam::111122223333:role/other", "", false, ""},
		{"GetKeyMetadata", "bar", "", "", true, "statement 2"},
		{"Encrypt", "foo", "arn:aws:iam::111122223333:role/billing-1", "s3.us-east-1.amazonaws.com", false, "statement 3"},
	} {
		allowed, by := p.Decide("AKIA", tt.operation, tt.key, &xks.RequestMetadata{AWSPrincipalARN: tt.principal, KMSViaService: tt.via})
		if allowed != tt.allowed || by != tt.by {
			t.Errorf("%+v: %v by %q", tt, allowed, by)
		}
	}
	for text, want := range map[string]string{
		`{"Statement":[{"Effect":"allow"}]}`:                   "Effect",
		`{"Statement":[{"Effect":"Allow","awsPrincipal":[]}]}`: "unknown field",
		`{"Statement":[]}`:                                     "block the store",
		`{"Statement":[{"Effect":"Allow"}]} x`:                 "after the document",
		strings.Repeat(" ", 40_000):                            "at most",
		`{"Statement":[{"Effect":"Allow","KeyId":["a"` + strings.Repeat(`,"a"`, 512) + `]}]}`: "513 patterns",
	} {
		if _, err := ParseServedPolicy(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v, want %q", text, err, want)
		}
	}
}

// TestGlob: patterns mean what they say, and none takes long.
func TestGlob(t *testing.T) {
	for _, tt := range []struct {
		pattern, value string
		want           bool
	}{
		{"", "", true}, {"", "a", false}, {"*", "", true}, {"a*c", "abbbc", true}, {"a*c", "abbb", false}, {"a?c", "abc", true}, {"a?c", "ac", false},
		{"*a*b", "xaxaxb", true}, {"**", "x", true}, {"a", "ab", false},
	} {
		if glob(tt.pattern, tt.value) != tt.want {
			t.Errorf("%q against %q: %v", tt.pattern, tt.value, !tt.want)
		}
	}
	// A matcher that tries every way to spread the value over the stars never finishes this one.
	if glob(strings.Repeat("*a", 1000)+"b", strings.Repeat("a", 2048)) {
		t.Error("a value without b matches a pattern that ends in b")
	}
}
