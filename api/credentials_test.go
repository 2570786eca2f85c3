package api_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/iam"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/protocol/consolesession"
	"github.com/trentkms/trent/region"
	regioniam "github.com/trentkms/trent/region/iam"
)

// credentialForms returns a call for the user u of each operation of IAM that has any of some
// effects.
func credentialForms(some effect.Set) map[string]string {
	forms := map[string]string{}
	for name, op := range iam.API().Operations {
		if op.Effects.Has(some) {
			forms[name] = url.Values{
				"Version": {"2010-05-08"}, "Action": {name}, "UserName": {"u"}, "ServiceName": {regioniam.TokenService},
				"CertificateBody": {"x"}, "KeySet": {"{}"},
				"OpenIDConnectProviderArn": {"arn:aws:iam::" + owner + ":oidc-provider/idp.example"},
			}.Encode()
		}
	}
	return forms
}

// TestRetryOfANewCredential: the first answer is gone, so a retry gets another credential.
func TestRetryOfANewCredential(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	l.handle(l.server.Handler(), l.root(owner), "iam", "GET /?"+newUserForm("u"), "")
	for name, form := range credentialForms(effect.ReturnsCredential) {
		for _, attempt := range []string{"attempt=1", "attempt=2"} {
			w := l.handle(l.server.Handler(), l.root(owner), "iam", "GET /?"+form, "",
				"Amz-Sdk-Invocation-Id", "one-call", "Amz-Sdk-Request", attempt)
			if w.Code != http.StatusOK {
				t.Errorf("%s, %s = %s, want a credential", name, attempt, w.Body)
			}
		}
	}
}

// TestConsoleSessionIssuesNoCredential: whatever a row calls a credential is refused, and so is a
// row that does not say what it does.
func TestConsoleSessionIssuesNoCredential(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	look := func() *jsonapi.Operation {
		return jsonapi.Define(func(context.Context, *region.Call, *struct{}) (*struct{}, error) { return &struct{}{}, nil })
	}
	rows := map[string]*jsonapi.Operation{
		"Look": look().With(effect.ReadsMetadata), "Issue": look().With(effect.ReturnsCredential), "Unclassified": look(),
	}
	h := api.NewServer(api.Config{Service: l.service, Audit: l, Services: []*jsonapi.API{
		consolesession.API(l.service), {Target: "Test.", Service: "sts", Source: "test", Rate: 1000, Operations: rows},
	}}).Handler()
	call := func(who *login, target string) []byte {
		return l.handle(h, who, "sts", "POST /", "{}",
			"Content-Type", "application/x-amz-json-1.1", "X-Amz-Target", target).Body.Bytes()
	}
	var made struct{ AccessKeyID, SecretAccessKey, SessionToken string }
	if err := json.Unmarshal(call(l.root(owner), "TrentConsole.CreateConsoleSession"), &made); err != nil {
		t.Fatal(err)
	}
	session := l.login(made.AccessKeyID, made.SecretAccessKey, made.SessionToken)
	const refusal = "A console session cannot create credentials"
	for name, form := range credentialForms(effect.IssuesCredential) {
		if w := l.handle(h, session, "iam", "GET /?"+form, ""); !strings.Contains(w.Body.String(), refusal) {
			t.Errorf("%s with a console session = %d, want %q", name, w.Code, refusal)
		}
	}
	for name := range rows {
		if got := string(call(session, "Test."+name)); strings.Contains(got, refusal) != (name != "Look") {
			t.Errorf("%s with a console session = %s, want only Look to be answered", name, got)
		}
		if got := string(call(l.root(owner), "Test."+name)); got != "{}" {
			t.Errorf("%s with an access key = %s, want {}", name, got)
		}
	}
}
