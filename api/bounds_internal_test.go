package api

import (
	"cmp"
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/api/sts"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/shape"
)

// TestSecretsEndWithTheRequest: plaintexts, tokens and new credentials do not stay in memory.
func TestSecretsEndWithTheRequest(t *testing.T) {
	var all []shape.Secret
	secret := func() shape.Secret {
		all = append(all, shape.NewSecret([]byte{1}))
		return all[len(all)-1]
	}
	session := func() *region.SessionCredentials { return &region.SessionCredentials{SecretAccessKey: secret()} }
	outputs := map[string]any{
		"CreateAccessKey":           &iam.CreateAccessKeyOutput{AccessKey: &iam.AccessKey{SecretAccessKey: secret()}},
		"AssumeRole":                &iam.AssumeRoleOutput{Credentials: session()},
		"AssumeRoleWithWebIdentity": &iam.AssumeRoleWithWebIdentityOutput{Credentials: session()},
		"GetFederationToken":        &iam.GetFederationTokenOutput{Credentials: session()},
		"GetSessionToken":           &iam.SessionTokenOutput{Credentials: session()},

		"CreateServiceSpecificCredential": &iam.CreateTokenOutput{Token: &iam.NewToken{Secret: secret(), Password: secret()}},
	}
	for _, service := range NewServer(Config{}).queryAPIs {
		for name, op := range service.Operations {
			(&queryExchange{op: op}).Wipe(outputs[name])
		}
	}
	(&queryExchange{op: sts.API().Operations["AssumeRoleWithWebIdentity"], in: &iam.AssumeRoleWithWebIdentityInput{WebIdentityToken: secret()}}).Wipe(nil)
	s := NewServer(Config{})
	(&kmsCall{op: s.ops["Encrypt"], in: &region.EncryptInput{Plaintext: secret()}}).Wipe(nil)
	(&kmsCall{op: s.ops["Decrypt"]}).Wipe(&region.DecryptOutput{Plaintext: secret()})
	(&exchange{w: httptest.NewRecorder(), passed: &passedAnswer{Body: secret().Bytes()}}).encodePassed(new(pipeline.Request), nil)
	for i, s := range all {
		if s.Bytes()[0] != 0 {
			t.Errorf("secret %d is still there", i)
		}
	}
}

// TestBoundsOfOtherRegions: what another region says of a request is taken up to each bound, and not beyond.
func TestBoundsOfOtherRegions(t *testing.T) {
	const id = "01234567-89ab-4def-8123-456789abcdef"
	for over := range 2 {
		text := func(n int) string { return strings.Repeat("~", n+over) }
		for i, f := range []forwardedRequest{
			{Body: []byte(text(9))}, {Header: http.Header{text(maxForwardedHead - 1): nil}}, {URI: []string{"/", "no path"}[over]},
			{Remote: "[fe80::1%" + text(maxZone) + "]:1"}, {Remote: "[fe80::1%" + "! "[over:over+1] + "]:1"}, {TLS: &forwardedTLS{Version: tls.VersionTLS12 - uint16(over)}},
		} {
			f.RequestID, f.Method, f.Length, f.URI, f.Remote = id, http.MethodGet, -1, cmp.Or(f.URI, "/"), cmp.Or(f.Remote, "192.0.2.1:1")
			r, via, err := f.request(9)
			if (err == nil) != (over == 0) || err == nil && ((&exchange{r: r, via: via}).forwarded(new(pipeline.Request)).TLS == nil) != (f.TLS == nil) {
				t.Errorf("request %d, %d over the bound: %v", i, over, err)
			}
		}
		for i, q := range []region.Question{
			{Regions: slices.Repeat([]string{"eu-west-1"}, maxSet+over)}, {Regions: []string{"eu-west-1" + text(0)}},
			{Caller: region.Claim{UserAgent: text(maxAgent)}}, {Caller: region.Claim{AccessKeyID: text(128)}},
		} {
			if q.RequestID, q.Caller.SourceIP = id, "192.0.2.1"; validClaim(&q) != (over == 0) {
				t.Errorf("question %d, %d over the bound, is misjudged", i, over)
			}
		}
	}
	for _, passes := range []bool{false, true} {
		for _, message := range []string{"{", "{}"} {
			if _, err := NewServer(Config{PassOn: passes}).ServePassed(t.Context(), "eu-west-1", []byte(message)); err == nil || (err.Error() == "unreadable request") != passes {
				t.Errorf("%s, with one endpoint %v: %v", message, passes, err)
			}
		}
	}
}

// TestBrokenTables: the program does not start with a row that cannot work.
func TestBrokenTables(t *testing.T) {
	good := Operations()[0]
	for want, ops := range map[string][]*Operation{"twice": {good, good}, "states": {{}}, "repeat": {{Row: Row{Class: Write, States: good.States}}}} {
		func() {
			defer func() {
				if said, _ := recover().(string); !strings.Contains(said, want) {
					t.Errorf("%q, want %q", said, want)
				}
			}()
			newTable(ops)
		}()
	}
}

// TestChangedRates: rates replace or remove quotas in a copy of the profile, and mistakes are refused.
func TestChangedRates(t *testing.T) {
	one, err := QuotaProfile(nil).With(map[string]float64{quotaRSA: 2})
	none, _ := one.With(map[string]float64{quotaRSA: 0})
	q := &Quotas{Default: one, Accounts: map[string]QuotaProfile{"1": none}}
	if err != nil || q.of("2")[quotaRSA].Rate() != 2 || len(q.of("1")) != 0 {
		t.Errorf("%+v, %v", q, err)
	}
	for name, rate := range map[string]float64{"none": 1, quotaRSA: -1} {
		_, configured := one.With(map[string]float64{name: rate})
		if _, set := RequestRate(name, rate); set == nil || configured == nil {
			t.Errorf("%s at %v: %v, %v", name, rate, set, configured)
		}
	}
}
