package api_test

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// TestUnreadableState: a call whose state cannot be read, at whatever point, is refused as a call to try again, at every door.
func TestUnreadableState(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	l := newGrantLab(t)
	l.federate("eu-west-1")
	key, root := l.key(), l.root(owner)
	user := l.newUser(owner, "u", statement("Allow", "*", "*"))
	session := l.newSession(user, &sts.AssumeRoleInput{RoleArn: aws.String(l.newRole(owner, "r", rootOf(owner), statement("Allow", "*", "*")))})
	ctx := t.Context()
	for name, call := range map[string]func() error{
		"Encrypt": func() error {
			_, err := session.kms.Encrypt(ctx, &kms.EncryptInput{KeyId: key, Plaintext: []byte("x")})
			return err
		},
		"CreateKey": func() error { return only(user.kms.CreateKey(ctx, &kms.CreateKeyInput{})) },
		"ListKeys":  func() error { return only(root.kms.ListKeys(ctx, &kms.ListKeysInput{})) },
		"ListUsers": func() error { return only(user.iam.ListUsers(ctx, &iam.ListUsersInput{})) },
		"CreateAccessKey": func() error {
			return only(root.iam.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: aws.String("u")}))
		},
		"GetCallerIdentity": func() error { return only(session.sts.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})) },
		"a question of another region": func() error {
			_, err := l.server.AnswerRegion(ctx, "eu-west-1", []byte(`{"operation":"x","requestId":"`+aRequest+`","caller":{"sourceIp":"192.0.2.1"}}`))
			if err != nil {
				return errors.New("ServiceUnavailable")
			}
			return nil
		},
	} {
		for n := int64(1); ; n++ {
			l.reads.Store(n)
			err := call()
			if l.reads.Load() > 0 {
				if err != nil || n == 1 {
					t.Errorf("%s, with %d read rounds: %v", name, n-1, err)
				}
				break
			}
			if err == nil || !strings.Contains(err.Error(), "ServiceUnavailable") && !strings.Contains(err.Error(), "DependencyTimeout") && !strings.Contains(err.Error(), "ServiceFailure") || strings.Contains(err.Error(), "majority") {
				t.Errorf("%s, read round %d fails: %v", name, n, err)
			}
			if n > 20 {
				t.Fatalf("%s reads for ever", name)
			}
		}
	}
}

// TestFailingHSM: a call is refused as one to try again if the HSM fails at any point of it, whether or not it did what it was asked for, and
// no key is made then.
func TestFailingHSM(t *testing.T) {
	if testing.Short() {
		t.Skip("takes minutes under the race detector and has no concurrency of its own; make test runs it")
	}
	l := newGrantLab(t)
	var methods []string
	for prefix, of := range map[string]reflect.Type{"": reflect.TypeFor[hsm.Module](), "Key.": reflect.TypeFor[hsm.Key]()} {
		for i := range of.NumMethod() {
			if name := prefix + of.Method(i).Name; name != "Key.Destroy" { // the others that cannot fail are not counted
				methods = append(methods, name)
			}
		}
	}
	asked := func() (n int) {
		for _, m := range methods {
			n += l.hsm.Calls(m)
		}
		return n
	}
	keys := func() (n int) {
		for range l.node.State().Keys(owner, "") {
			n++
		}
		return n
	}
	ctx, root := t.Context(), l.root(owner)
	key, mac := l.key(), l.key(func(in *kms.CreateKeyInput) { in.KeySpec, in.KeyUsage = "HMAC_256", "GENERATE_VERIFY_MAC" })
	sealed := testutil.Must(root.kms.Encrypt(ctx, &kms.EncryptInput{KeyId: key, Plaintext: []byte("x")}))(t).CiphertextBlob
	grant := &kms.CreateGrantInput{KeyId: key, GranteePrincipal: aws.String(rootOf(partner)), Operations: []types.GrantOperation{"Encrypt"}}
	// The keys for tokens are derived now: after a failure, that is not tried again for a second.
	testutil.Must(root.kms.CreateGrant(ctx, grant))(t)
	testutil.Must(root.sts.GetSessionToken(ctx, &sts.GetSessionTokenInput{}))(t)
	for name, call := range map[string]func() error{
		"Encrypt": func() error {
			return only(root.kms.Encrypt(ctx, &kms.EncryptInput{KeyId: key, Plaintext: []byte("x")}))
		},
		"Decrypt": func() error { return only(root.kms.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: sealed})) },
		"GenerateDataKey": func() error {
			return only(root.kms.GenerateDataKey(ctx, &kms.GenerateDataKeyInput{KeyId: key, KeySpec: "AES_256"}))
		},
		"GenerateMac": func() error {
			return only(root.kms.GenerateMac(ctx, &kms.GenerateMacInput{KeyId: mac, Message: []byte("x"), MacAlgorithm: "HMAC_SHA_256"}))
		},
		"GenerateRandom": func() error {
			return only(root.kms.GenerateRandom(ctx, &kms.GenerateRandomInput{NumberOfBytes: aws.Int32(9)}))
		},
		"CreateKey":       func() error { return only(root.kms.CreateKey(ctx, &kms.CreateKeyInput{})) },
		"CreateGrant":     func() error { return only(root.kms.CreateGrant(ctx, grant)) },
		"GetSessionToken": func() error { return only(root.sts.GetSessionToken(ctx, &sts.GetSessionTokenInput{})) },
	} {
		for n := 0; ; n++ {
			before, had := asked(), keys()
			l.hsm.Inject(hsmtest.Fault{Skip: n / 2, Times: 1, After: n%2 == 1})
			err := call()
			l.hsm.Heal()
			if asked()-before <= n/2 {
				if err != nil || n == 0 {
					t.Errorf("%s, with %d calls of the HSM: %v", name, n/2, err)
				}
				break
			}
			if err == nil || !strings.Contains(err.Error(), "StatusCode: 50") || keys() != had {
				t.Errorf("%s, call %d of the HSM fails: %v; %d keys became %d", name, n/2, err, had, keys())
			}
		}
	}
}

// lookIn and lookOut are of an operation that a service beside KMS could have.
type (
	lookIn struct {
		Name string `wire:"Name,required" len:"1..5"`
	}
	lookOut struct {
		Found string `wire:"Found"`
	}
)

// TestServiceBesideKMS: what a JSON service answers and records, for each way that a call can end.
func TestServiceBesideKMS(t *testing.T) {
	l := newGrantLab(t)
	beside := &jsonapi.API{
		Target: "Look_1.", Service: "look", Source: "look.amazonaws.com", Rate: 4,
		Operations: map[string]*jsonapi.Operation{"Look": jsonapi.Define(func(_ context.Context, c *region.Call, in *lookIn) (*lookOut, error) {
			switch in.Name {
			case "none":
				return nil, &jsonapi.Error{Name: "NothingException", Message: "There is nothing."}
			case "bad":
				return nil, errors.New("a cause that is nobody's business")
			}
			return &lookOut{Found: in.Name + " of " + c.Caller.Account}, nil
		}, "Name")},
	}
	handler := newServer(t, api.Config{Service: l.service, Audit: l, Services: []*jsonapi.API{beside}}).Handler()
	call := func(who *login, target, body string, change func(*http.Request)) (int, string) {
		t.Helper()
		r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
		r.Header.Set("Content-Type", "application/x-amz-json-1.1")
		r.Header.Set("X-Amz-Target", target)
		signer, err := sigv4.NewSigner(sigv4.Credentials{AccessKeyID: who.id, SecretAccessKey: []byte(who.secret)}, "us-east-1", "look")
		if err == nil {
			err = signer.Sign(r, sha256.Sum256([]byte(body)), now())
		}
		if err != nil {
			t.Fatal(err)
		}
		if change != nil {
			change(r)
		}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if w.Header().Get("X-Amzn-Requestid") == "" || w.Header().Get("Content-Type") != "application/x-amz-json-1.1" || (w.Header().Get("X-Amzn-Errortype") == "") != (w.Code == http.StatusOK) {
			t.Errorf("%s %s: headers %v", target, body, w.Header())
		}
		return w.Code, w.Body.String()
	}
	root, user := l.root(partner), l.newUser(owner, "u", "")
	may, service := l.newUser(owner, "may", statement("Allow", "look:Look", "*")), l.newService("ssm")
	const a = `{"Name":"a"}`
	for _, c := range []struct {
		what         string
		who          *login
		target, body string
		change       func(*http.Request)
		status       int
		answer       string // its beginning
		code         string // errorCode of the record; "-": there is none
	}{
		{"success", may, "Look_1.Look", a, nil, 200, `{"Found":"a of ` + owner + `"}`, ""},
		{"an error of the service", root, "Look_1.Look", `{"Name":"none"}`, nil, 400, `{"__type":"NothingException","message":"There is nothing."}`, "NothingException"},
		{"a failure", root, "Look_1.Look", `{"Name":"bad"}`, nil, 500, `{"__type":"KMSInternalException"`, "KMSInternalException"},
		{"a member that is too long", root, "Look_1.Look", `{"Name":"longer"}`, nil, 400, `{"__type":"ValidationException","message":"1 validation error detected: `, "ValidationException"},
		{"no permission", user, "Look_1.Look", a, nil, 400, `{"__type":"AccessDeniedException","`, "AccessDenied"},
		{"no permission, and a bad member", user, "Look_1.Look", `{}`, nil, 400, `{"__type":"AccessDeniedException","`, "AccessDenied"},
		{"a service", service, "Look_1.Look", a, nil, 400, `{"__type":"AccessDeniedException","`, "AccessDenied"},
		{"no JSON", may, "Look_1.Look", `{`, nil, 400, `{"__type":"SerializationException"`, "-"},
		{"an unknown operation", may, "Look_1.Other", a, nil, 400, `{"__type":"UnknownOperationException"`, "-"},
		{"no signature", may, "Look_1.Look", a, func(r *http.Request) { r.Header.Del("Authorization") }, 400, `{"__type":"MissingAuthenticationTokenException"`, "-"},
		{"another body than the signed one", may, "Look_1.Look", a, func(r *http.Request) { r.Body = http.NoBody }, 400, `{"__type":"`, "-"},
	} {
		l.recorded("")
		status, answer := call(c.who, c.target, c.body, c.change)
		if status != c.status || !strings.HasPrefix(answer, c.answer) || strings.Contains(answer, "nobody") {
			t.Errorf("%s: %d %s", c.what, status, answer)
		}
		records := l.recorded("Look")
		if c.code == "-" {
			if len(records) > 0 {
				t.Errorf("%s is recorded: %v", c.what, records)
			}
			continue
		}
		if len(records) != 1 || records[0]["eventSource"] != "look.amazonaws.com" || records[0]["readOnly"] != true || records[0]["errorCode"] != any(c.code) && (c.code != "" || records[0]["errorCode"] != nil) ||
			(records[0]["requestParameters"] == nil) != strings.HasPrefix(c.answer, `{"__type":"Val`) && c.body != `{}` {
			t.Errorf("%s: records %v", c.what, records)
		}
	}
	throttled, recorded := 0, 0
	for range 20 {
		if _, answer := call(root, "Look_1.Look", a, nil); strings.HasPrefix(answer, `{"__type":"ThrottlingException","message":"Rate exceeded"}`) {
			throttled++
		}
	}
	for _, r := range l.recorded("Look") {
		if r["errorCode"] == "ThrottlingException" {
			recorded++
		}
	}
	if throttled < 10 || recorded == 0 || recorded > throttled/2 {
		t.Errorf("%d of 20 calls are throttled, %d of them recorded", throttled, recorded)
	}
	l.reads.Store(1)
	if status, answer := call(may, "Look_1.Look", a, nil); status != http.StatusServiceUnavailable && status != 500 || strings.Contains(answer, "Found") {
		t.Errorf("without a state: %d %s", status, answer)
	}
}
