package console_test

import (
	"crypto/sha256"
	"encoding/json"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func (p *tab) reload() {
	p.t.Helper()
	p.do("reload", chromedp.Reload())
}

// TestSessionInTheBrowser: a session survives a reload and works in a second tab; signing out ends it in both, and at the node.
func TestSessionInTheBrowser(t *testing.T) {
	s := trenttest.Shared(t)
	p := newTab(t, browser(t))
	p.open(s.Console())
	p.user("rita")
	p.reload()
	p.press("Create an access key")
	p.see("A console session cannot create credentials")
	p.press("Cancel")

	ctx, end := chromedp.NewContext(p.ctx)
	defer end()
	if err := chromedp.Do(ctx); err != nil {
		t.Fatal(err)
	}
	q := &tab{t: t, ctx: ctx}
	q.open(eval[string](p, "location.href"))
	q.see(":user/rita")

	stored := eval[string](p, `import('./saved.js').then((saved) => saved.keptSession()).then((kept) => (window.kept = kept,
		[kept.accessKeyId.slice(0, 4), Object.keys(kept), [...kept.keys.values()].some((k) => k.extractable)].join(' ')))`, awaited)
	if want := "ASIA accessKeyId,sessionToken,keys,expires,arn,account false"; stored != want {
		t.Errorf("the browser stores %q, want %q", stored, want)
	}
	q.press("Sign out")
	q.see("You are signed out.")
	end()
	p.see("Sign in to Trent")
	if eval[bool](p, `import('./saved.js').then((saved) => saved.keptSession()).then(Boolean)`, awaited) {
		t.Error("the browser still stores a session after the sign-out")
	}
	eval[bool](p, `import('./saved.js').then((saved) => saved.keepSession(kept)).then(() => true)`, awaited) // as a copy of the profile would have it
	p.reload()
	p.see("Your session has ended")
}

// TestConsoleSession: what a console session can and cannot do.
func TestConsoleSession(t *testing.T) {
	t.Parallel()
	s, ctx := trenttest.Start(t, trenttest.Options{}), t.Context()
	type credentials struct {
		AccessKeyID     string `xml:"AccessKeyId"`
		SecretAccessKey string
		SessionToken    string
	}
	client := func(c credentials) *awsclient.Client {
		return testutil.Must(awsclient.At(s.Endpoint, "us-east-1", sigv4.Credentials{
			AccessKeyID: c.AccessKeyID, SecretAccessKey: []byte(c.SecretAccessKey), SessionToken: c.SessionToken,
		}, ""))(t)
	}
	create := func(c *awsclient.Client) (*awsclient.Client, error) {
		answer, err := c.JSON(ctx, "sts", "TrentConsole.CreateConsoleSession", []byte("{}"))
		var made credentials
		if err == nil {
			err = json.Unmarshal(answer, &made)
		}
		return client(made), err
	}
	check := func(what string, err error, code string) {
		t.Helper()
		if code == "" && err != nil || code != "" && !awsclient.IsCode(err, code) {
			t.Errorf("%s = %v, want %q", what, err, code)
		}
	}
	root, ann := client(credentials{s.AccessKeyID, s.Secret, ""}), url.Values{"UserName": {"ann"}}
	var key struct{ AccessKey credentials }
	check("CreateUser", root.IAM(ctx, "CreateUser", ann, nil), "")
	check("CreateAccessKey", root.IAM(ctx, "CreateAccessKey", ann, &key), "")

	first, second, anns := testutil.Must(create(root))(t), testutil.Must(create(root))(t), testutil.Must(create(client(key.AccessKey)))(t)
	check("TagUser with a session", first.IAM(ctx, "TagUser", url.Values{"UserName": {"ann"}, "Tags.member.1.Key": {"a"}, "Tags.member.1.Value": {"b"}}, nil), "")
	check("ListUsers with the session of a user who may not", anns.IAM(ctx, "ListUsers", nil, nil), "AccessDenied")
	check("CreateAccessKey with a session", first.IAM(ctx, "CreateAccessKey", ann, nil), "AccessDenied")
	for call, want := range map[string]int{"GET /trent/v1/members": 200, "POST /trent/v1/snapshot": 403, "POST /trent/v1/accounts": 403} {
		if got := callOperator(t, s.Endpoint, first, call); got != want {
			t.Errorf("%s with a session = %d, want %d", call, got, want)
		}
	}
	if got := callOperator(t, s.Endpoint, root, "POST /trent/v1/snapshot"); got != 200 {
		t.Errorf("POST /trent/v1/snapshot with the access key = %d, want 200", got)
	}
	for operation, in := range map[string]url.Values{
		"CreateServiceSpecificCredential": {"UserName": {"ann"}, "ServiceName": {"vault"}},
		"UploadSigningCertificate":        {"UserName": {"ann"}, "CertificateBody": {"x"}},
	} {
		check(operation+" with a session", first.IAM(ctx, operation, in, nil), "AccessDenied")
	}
	_, err := create(first)
	check("CreateConsoleSession with a session", err, "ValidationException")

	policy := `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::111122223333:user/ann"},"Action":"sts:AssumeRole"}}`
	check("CreateRole", root.IAM(ctx, "CreateRole", url.Values{"RoleName": {"r"}, "AssumeRolePolicyDocument": {policy}}, nil), "")
	sts := func(c *awsclient.Client, form string, out any) (status int) {
		t.Helper()
		return postSTS(t, s.Endpoint, c, form, out)
	}
	const assume = "Action=AssumeRole&RoleArn=arn:aws:iam::111122223333:role/r&RoleSessionName=ann"
	if direct, indirect := sts(client(key.AccessKey), assume, nil), sts(anns, assume, nil); direct != 200 || indirect != 403 {
		t.Errorf("AssumeRole = %d with the access key and %d with its console session, want 200 and 403", direct, indirect)
	}
	var plain struct {
		Credentials credentials `xml:"GetSessionTokenResult>Credentials"`
	}
	sts(root, "Action=GetSessionToken", &plain)
	_, err = create(client(plain.Credentials))
	check("CreateConsoleSession with credentials of GetSessionToken", err, "ValidationException")

	_, err = first.JSON(ctx, "sts", "TrentConsole.RevokeConsoleSession", []byte("{}"))
	check("RevokeConsoleSession", err, "")
	check("ListUsers with a revoked session", first.IAM(ctx, "ListUsers", nil, nil), "InvalidClientTokenId")
	check("ListUsers with another session", second.IAM(ctx, "ListUsers", nil, nil), "")
	check("DeleteAccessKey", root.IAM(ctx, "DeleteAccessKey", url.Values{"UserName": {"ann"}, "AccessKeyId": {key.AccessKey.AccessKeyID}}, nil), "")
	check("ListUsers with a session of a deleted key", anns.IAM(ctx, "ListUsers", nil, nil), "InvalidClientTokenId")

	log := string(testutil.Must(root.JSON(ctx, "cloudtrail", "TrentAudit.SearchEvents", []byte(`{"EventName":"CreateConsoleSession"}`)))(t))
	if c := second.Credentials; !strings.Contains(log, c.AccessKeyID) || strings.Contains(log, string(c.SecretAccessKey)) || strings.Contains(log, c.SessionToken) {
		t.Error("the audit log lacks the session's access key ID, or has its secret or token")
	}
}

// postSTS sends a form to STS, and decodes the answer into out unless that is nil.
func postSTS(t *testing.T, endpoint string, c *awsclient.Client, form string, out any) (status int) {
	t.Helper()
	form += "&Version=2011-06-15"
	r := testutil.Must(http.NewRequestWithContext(t.Context(), http.MethodPost, endpoint+"/", strings.NewReader(form)))(t)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	if err := testutil.Must(sigv4.NewSigner(c.Credentials, c.Region, "sts"))(t).Sign(r, sha256.Sum256([]byte(form)), time.Now()); err != nil {
		t.Fatal(err)
	}
	answer := testutil.Must(c.Do(r))(t)
	defer func() { _ = answer.Body.Close() }()
	if out != nil {
		if err := xml.NewDecoder(answer.Body).Decode(out); err != nil {
			t.Fatal(err)
		}
	}
	return answer.StatusCode
}

// callOperator sends a request without a body to the operator API.
func callOperator(t *testing.T, endpoint string, c *awsclient.Client, pattern string) (status int) {
	t.Helper()
	method, path, _ := strings.Cut(pattern, " ")
	r := testutil.Must(http.NewRequestWithContext(t.Context(), method, endpoint+path, nil))(t)
	if err := testutil.Must(sigv4.NewSigner(c.Credentials, c.Region, "trent"))(t).Sign(r, sha256.Sum256(nil), time.Now()); err != nil {
		t.Fatal(err)
	}
	answer := testutil.Must(c.Do(r))(t)
	_, _ = io.Copy(io.Discard, answer.Body)
	_ = answer.Body.Close()
	return answer.StatusCode
}
