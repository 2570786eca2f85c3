package api_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/api"
	//lint:ignore SA1019 OperatorAPI.Act of release 0.2.0 has its type from there
	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/api/xksproxy"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/envelope"
)

// traces collects what one request leaves behind: records, lines of the log and metrics.
type traces struct {
	*prometheus.Registry
	text bytes.Buffer
	full error // of the audit log
}

func (c *traces) Append(_ context.Context, records ...[]byte) error {
	if c.full == nil {
		fmt.Fprintf(&c.text, "record %s\n", records)
	}
	return c.full
}

func (c *traces) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(&c.text, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// hold checks that the answer and the traces match each pattern, or do not if it begins with "!".
func (c *traces) hold(t *testing.T, w *httptest.ResponseRecorder, patterns ...string) {
	t.Helper()
	fmt.Fprintf(&c.text, "answer %d %.600s\nflushed %v\n", w.Code, w.Body, w.Flushed)
	for name, values := range w.Result().Header {
		fmt.Fprintf(&c.text, "%s: %s\n", name, values[0])
	}
	for _, family := range testutil.Must(c.Gather())(t) {
		for _, m := range family.Metric {
			if n := m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount()); n > 0 {
				c.text.WriteString(family.GetName())
				for _, label := range m.Label {
					c.text.WriteString(" " + label.GetValue())
				}
				fmt.Fprintln(&c.text, "", n)
			}
		}
	}
	for _, p := range patterns {
		if pattern, not := strings.CutPrefix(p, "!"); regexp.MustCompile(pattern).Match(c.text.Bytes()) == not {
			t.Errorf("want %q in\n%s", p, &c.text)
		}
	}
	c.text.Reset()
}

// TestTracesOfRequests: at each door, how a request is answered, recorded, logged and counted.
func TestTracesOfRequests(t *testing.T) {
	l := newGrantLab(t)
	root, admin, service := l.root(owner), l.newUser(owner, "admin", statement("Allow", "*", "*")), l.newService("ssm")
	key := testutil.Must(l.service.AddOperator(t.Context(), "olga"))(t).AccessKeys[0]
	olga := &login{id: key.AccessKeyID, secret: key.SecretAccessKey}
	token := testutil.Must(root.sts.GetSessionToken(t.Context(), &sts.GetSessionTokenInput{}))(t).Credentials
	session := &login{id: *token.AccessKeyId, secret: *token.SecretAccessKey, token: *token.SessionToken}
	operator := &api.OperatorAPI{
		Act: func(r *http.Request) *acts.Act { return acts.Of(r.Method + " " + r.URL.Path) },
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch body, _ := io.ReadAll(r.Body); string(body) {
			case "":
			case "bad":
				w.WriteHeader(http.StatusBadRequest)
			case "flush":
				w.(http.Flusher).Flush()
			default:
				_, _ = io.WriteString(w, r.URL.Path)
				_, _ = w.Write(body)
			}
		}),
	}
	look := &jsonapi.API{Target: "Look_1.", Service: "look", Rate: 4, Operations: map[string]*jsonapi.Operation{
		"Look": jsonapi.Define(func(_ context.Context, _ *region.Call, in *lookIn) (*lookOut, error) {
			return &lookOut{Found: in.Name[:2]}, nil // panics on a shorter name
		}, "Name"),
	}}
	c := new(traces)
	call := func(who *login, service, what, body string, want ...string) {
		t.Helper()
		metrics := api.NewMetrics()
		c.Registry = prometheus.NewRegistry()
		metrics.Register(c)
		h := newServer(t, api.Config{Service: l.service, Audit: c, Logger: c.logger(), Metrics: metrics, MaxInFlight: 1, Operator: operator, Services: []*jsonapi.API{look}}).Handler()
		request, headers := "POST /", []string{"Content-Type", "Application/X-Amz-JSON-1.1 ; charset=utf-8", "X-Amz-Target", what}
		switch {
		case strings.Contains(what, " /"):
			request, headers = what, nil
		case service == "iam" || service == "sts":
			headers = []string{"Content-Type", "application/x-www-form-urlencoded", "Accept", what}
		}
		if !strings.Contains(what, api.OperatorPrefix) {
			want = append(want, "Cache-Control: no-store", `Content-Type: (application/|text/xml\n)`)
		}
		c.hold(t, l.handle(h, who, service, request, body, headers...), append(want, "X-Amzn-Requestid: [0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab]")...)
	}
	filled := func(s string, size int) string { return s + strings.Repeat(" ", size-len(s)) }
	const keys, users, me = "TrentService.ListKeys", "Version=2010-05-08&Action=ListUsers", "Version=2011-06-15&Action=GetCallerIdentity"
	const read, write, beyond = "GET /trent/v1/quotas", "PUT /trent/v1/quotas", "POST /trent/v1/served-stores"

	call(root, "kms", keys, filled("{}", 1<<20), "answer 200", "total OK ListKeys 1", "seconds ListKeys 1", "bytes_max ListKeys", "!level=")
	call(root, "kms", keys, filled("{}", 1<<20+1), "answer 413", "total RequestEntityTooLargeException unknown 1", "!record", "!steps_max")
	call(root, "kms", keys, `{"Limit":0}`, "Errortype: ValidationException", "total ValidationException ListKeys 1", "seconds ListKeys 1", "DEBUG.*operation=ListKeys", "!notShown")
	call(root, "kms", "ListKeys", "{}", "total UnknownOperationException unknown 1", "!notShown")
	call(root, "kms", "TrentService.None", "{", "Errortype: SerializationException")
	for _, request := range []string{"GET /", "POST /", "PUT /", "POST /other"} {
		call(root, "kms", request, "", "answer 404 <UnknownOperationException/>")
	}
	call(root, "look", "Look_1.Look", `{"Name":"ab"}`, "Content-Length: 14", "total OK look:Look 1", "bytes_max look:Look 14", "!level=")
	call(root, "look", "Look_1.Look", `{"Name":"a"}`, "answer 500", "ERROR.*look:Look.*panic", "!answer.*panic", "!notShown")
	call(root, "look", "Look_1.None", "{}", "total UnknownOperationException unknown 1")
	call(root, "kms", "Look_1.Look", `{"Name":"ab"}`, "Errortype: InvalidSignatureException")
	call(service, "look", "Look_1.Look", "{}", `answer.*perform: look:Look"`)

	call(root, "iam", "application/json", filled(users+"&x=", 512<<10), "answer 200 <", "Content-Length: ", "total OK iam:ListUsers 1", "bytes_max iam:ListUsers", `"pathPrefix":"/"`, "!level=")
	call(root, "iam", "", filled(users+"&x=", 512<<10+1), "answer 413.*RequestEntityTooLarge", "!record")
	call(root, "iam", "", users+"&MaxItems=x", "answer 400.*ValidationError.*no int32", "total ValidationError iam:ListUsers 1", `"requestParameters":null`, "DEBUG.*no int32")
	call(root, "iam", "", users+"&"+users, "answer 400.*more than once")
	call(root, "iam", "", "Action=ListUsers", "total InvalidAction unknown 1", "!record")
	call(root, "iam", "GET /", "", "answer 400.*InvalidAction")
	call(root, "sts", "GET /", "", "!answer 404")
	call(session, "iam", "", users, "answer 403.*InvalidClientTokenId")
	call(root, "sts", "POST /?"+me, "", "answer 200 <GetCallerIdentityResponse")
	call(root, "sts", "application/json", me, `answer 200 {"GetCallerIdentityResponse":{"GetCallerIdentityResult":{.*},"ResponseMetadata"`, "Content-Type: application/json")
	call(nil, "sts", "application/json", me, `answer 403 {"Error":{"Code":"MissingAuthenticationToken".*"Type":"Sender"},"RequestId"`)
	call(nil, "sts", "", "Version=2011-06-15&Action=AssumeRoleWithWebIdentity", "answer 400.*ValidationError")

	call(admin, "trent", read, "", "answer 200 \n", `record.*"trent.amazonaws.com".*"ListQuotas".*{"method":"GET","path":"/v1/quotas"}`, `"readOnly":true`, "!errorCode", "total OK trent:ListQuotas 1")
	call(admin, "trent", write, "!", "answer 200 /v1/quotas!", `"readOnly":false`, "!(?s)record.*record", "bytes_max trent:SetQuota 11")
	call(admin, "trent", write, "bad", "answer 400", `"errorCode":"Bad Request"`, "total 400 trent:SetQuota 1")
	call(admin, "trent", write, "flush", "flushed true", "record")
	call(nil, "trent", read, "", `answer 403 {"error":"MissingAuthenticationTokenException: `, "Content-Type: application/json", "total 403 unknown 1", "!record")
	call(service, "trent", read, "", `answer 403.*perform: trent:ListQuotas"`)
	call(l.root(partner), "trent", read, "", "answer 403", `"errorCode":"AccessDenied"`, "total 403 trent:ListQuotas 1")
	call(olga, "trent", beyond, "", "answer 200", "record.*olga")
	call(olga, "trent", "POST /trent/v1/operators", "", "answer 404", "total 404 trent:AddOperator 1", "record.*olga.*AddOperator")
	call(olga, "trent", "POST /trent/v1/nothing", "", "answer 404", "total 404 unknown 1", "!record")
	call(olga, "trent", "GET /trent/none", "", "answer 404.*There is nothing at GET /none", "!record")
	call(&login{id: olga.id, secret: "mistyped"}, "trent", read, "", "answer 403.*InvalidSignature", "total 403 unknown 1")
	call(&login{id: olga.id, secret: olga.secret, token: "left over"}, "trent", read, "", "answer 403.*UnrecognizedClient")
	call(olga, "kms", read, "", "answer 403.*InvalidSignature")
	call(root, "trent", beyond, "", "answer 403.*no policy can allow")
	operator.TrustRoot = true
	call(root, "trent", beyond, "", "answer 200")
	call(admin, "trent", beyond, "", "answer 403.*no policy can allow")
	call(session, "trent", beyond, "", "answer 403.*no policy can allow")

	// A change that always meets another one is given up at the third attempt.
	var meet func()
	meet = func() {
		l.putUserPolicy(owner, "admin", statement("Allow", "*", "*"))
		l.mu.Lock()
		defer l.mu.Unlock()
		l.before = meet
	}
	meet()
	call(admin, "iam", "", newUserForm("late"), "answer 503", "ERROR.*decided 3 times")

	l.reads.Store(1)
	call(root, "trent", read, "", "answer 503")
	l.reads.Store(1)
	call(root, "look", "Look_1.Look", "{}", "answer 503")
	l.reads.Store(1)
	call(root, "iam", "", users, "answer 503.*<Type>Receiver", "ERROR.*no majority.*notShown=0")
	c.full = errors.New("the disk is full")
	call(root, "sts", "application/json", me, `answer 503.*"Type":"Receiver"`, "ERROR.*disk is full", "!notShown")
	call(root, "trent", write, "!", "answer 503.*performed anyway", "!quotas", "total 503 trent:SetQuota 1")
	call(root, "trent", write, "flush", "answer 503", "flushed false")
}

// TestNoPlaceAtAnyDoor: while the one place is taken, every door refuses without a record.
func TestNoPlaceAtAnyDoor(t *testing.T) {
	l, c, metrics := newGrantLab(t), &traces{Registry: prometheus.NewRegistry()}, api.NewMetrics()
	metrics.Register(c)
	root := l.root(owner)
	var h http.Handler
	look := func(name string) *httptest.ResponseRecorder {
		return l.handle(h, root, "look", "POST /", `{"Name":"`+name+`"}`, "Content-Type", "application/x-amz-json-1.1", "X-Amz-Target", "Look_1.Look")
	}
	h = newServer(t, api.Config{
		Service: l.service, Audit: c, Metrics: metrics, MaxInFlight: 1,
		Operator: &api.OperatorAPI{Handler: http.NotFoundHandler(), Act: func(*http.Request) *acts.Act { return acts.ListQuotas }},
		Services: []*jsonapi.API{{Target: "Look_1.", Service: "look", Rate: 4, Operations: map[string]*jsonapi.Operation{
			"Look": jsonapi.Define(func(_ context.Context, _ *region.Call, in *lookIn) (*lookOut, error) {
				if in.Name == "first" {
					c.hold(t, look("next"), "answer 503", "!record")
					c.hold(t, l.handle(h, root, "trent", "GET /trent/v1/quotas", ""), "answer 503", "!record")
					c.hold(t, l.handle(h, root, "iam", "GET /?Action=ListUsers&Version=2010-05-08", ""), "answer 503", "!record")
				}
				return &lookOut{}, nil
			}, "Name"),
		}}},
	}).Handler()
	c.hold(t, look("first"), "answer 200", "refused_total "+owner+" 3")
}

// TestUndecidedForOtherRegions: another region gets no verdict that is not kept or recorded here, and no secret that is not sealed.
func TestUndecidedForOtherRegions(t *testing.T) {
	l, c := newGrantLab(t), &traces{Registry: prometheus.NewRegistry()}
	l.federate("eu-west-1") // with a transport key that nothing can be sealed for
	l.newUser(owner, "u", "")
	s, key := newServer(t, api.Config{Service: l.service, Audit: c, Logger: c.logger()}), *l.key()
	ask := func(f func(context.Context, string, []byte) ([]byte, error), message []byte, want ...string) {
		t.Helper()
		reply, err := f(t.Context(), "eu-west-1", message)
		var v region.Verdict
		_ = json.Unmarshal(reply, &v)
		fmt.Fprintf(&c.text, "verdict %s, error %v\n", v.Fault, err)
		c.hold(t, httptest.NewRecorder(), want...)
	}
	question := func(operation, principal, id string) []byte {
		return testutil.Must(json.Marshal(region.Question{
			Operation: operation, RequestID: aRequest, Account: owner, KeyID: id, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS",
			PrimaryRegion: "us-east-1", Caller: region.Claim{Account: owner, Principal: principal, SourceIP: "192.0.2.1"},
		}))(t)
	}
	user, id := l.State().IdentityNamed(owner, fsm.IdentityUser, "u").ID, key[strings.IndexByte(key, '/')+1:]
	const form = "Version=2010-05-08&Action=CreateAccessKey"
	ask(s.DecideForwarded, handedOver(t, l.root(owner), form, nil), "error the response cannot be encrypted", "ERROR.*the change was made")
	l.reads.Store(2)
	ask(s.DecideForwarded, handedOver(t, l.root(owner), form+"&UserName=u", nil), "error the region cannot read its state")
	ask(s.AnswerRegion, question("UpdatePrimaryRegion", user, id), "verdict AccessDenied", `record.*"keyId":"`+key)
	ask(s.AnswerRegion, question("UpdatePrimaryRegion", region.RootPrincipal, id), "verdict UnsupportedOperation")
	c.full = errors.New("the disk is full")
	ask(s.AnswerRegion, question("CreateKey", user, replicaID), "error the question could not be decided", "ERROR.*disk is full")
	l.mu.Lock()
	l.refusal = errors.New("no leader")
	l.mu.Unlock()
	ask(s.AnswerRegion, question("CreateKey", region.RootPrincipal, replicaID), "error the question could not be decided", "ERROR.*no leader")
}

// TestTracesOfServedStores: how a request to a served store is answered, recorded, logged and counted, for each way that it can end.
func TestTracesOfServedStores(t *testing.T) {
	l, ctx, c := newGrantLab(t), t.Context(), new(traces)
	credential := testutil.Must(l.service.ServeStore(ctx, "s", ""))(t).Credential
	good := login{id: credential.AccessKeyID, secret: credential.RawSecretAccess}
	key := testutil.Must(l.as(partner).CreateKey(ctx, &kms.CreateKeyInput{}))(t).KeyMetadata.Arn
	allow := func(use ...string) {
		testutil.Must(l.service.ServeKey(ctx, "s", region.ServedKeyWish{Key: *key, ID: "k1", Use: &use}))(t)
	}
	allow("ENCRYPT", "DECRYPT")
	metrics, ready, fleets, who := xksproxy.NewMetrics(), false, 0, &good
	c.Registry = prometheus.NewRegistry()
	metrics.Register(c)
	var h http.Handler
	call := func(request, members string, want ...string) string {
		t.Helper()
		if !strings.Contains(request, " ") {
			request = "POST /s/kms/xks/v1/" + request
		}
		w := l.handle(h, who, xks.Service, request, `{"requestMetadata":{"awsPrincipalArn":"a","kmsKeyArn":"k","kmsOperation":"o","kmsRequestId":"r1"},"encryptionAlgorithm":"AES_GCM"`+members+"}")
		c.hold(t, w, want...)
		return "," + strings.Trim(w.Body.String(), "{}")
	}
	h = xksproxy.New(xksproxy.Config{
		Service: l.service, Audit: c, Logger: c.logger(), Metrics: metrics, MaxInFlight: 1, Version: "v1", Ready: func() bool { return ready },
		Fleet: func(context.Context) (int, []xks.EKMDetails) {
			fleets++
			call("keys/k1/metadata", "", "answer 429") // the one place is taken
			return 3, nil
		},
	})
	sized := func(member string, n int) string {
		return `,"` + member + `":"` + base64.StdEncoding.EncodeToString(make([]byte, n)) + `"`
	}
	const text, checked = `,"plaintext":"YQ=="`, `,"ciphertextDataIntegrityValueAlgorithm":"SHA_256"`
	call("GET /ping", "", "answer 503")
	ready = true
	call("GET /ping", "", "answer 200 \n")
	call("POST /ping", "", "answer 404", "INFO.*before its caller was known")
	call("GET /s/kms/xks/v1/health", "", "answer 405", "Allow: POST")
	for _, path := range []string{"k1/metadata", "keys/k1", "keys//metadata", "keys/k1/sign", "POST /other/kms/xks/v1/health"} {
		call(path, "", "answer 404.*InvalidUriPath", "!record")
	}
	call("POST /kms/xks/v1/health", "", "no key store at this path")
	for _, who = range []*login{nil, {id: good.id, secret: "mistyped"}, {id: "AKIAUNKNOWN", secret: good.secret}} {
		call("health", "", "answer 401", "total GetHealthStatus AuthenticationFailedException  [123]", "!record")
	}
	who = &good
	l.reads.Store(1)
	call("health", "", "answer 503.*DependencyTimeout")
	l.reads.Store(2)
	call("health", "", "answer 500", "ERROR.*no majority", "!answer.*majority")
	for range 2 {
		call("health", "", `answer 200.*FleetSize":3.*Trent v1`, `"recipientAccountId":"`+owner, "!level=")
	}
	if fleets != 1 {
		t.Errorf("the nodes were asked for their health %d times", fleets)
	}
	sealed := call("keys/k1/encrypt", text, "answer 200", "!IntegrityValue", "Content-Type: application/json", "Cache-Control: no-store", "total Encrypt OK s 1", "seconds Encrypt s 1",
		`"recipientAccountId":"`+partner, *key, good.id, `"requestID":"r1"`, `"sourceIPAddress":"192.0.2.1"`, `"xksKeyId":"k1"`, "durationMicroseconds", "!decidedBy", `!"eventID":"00000000-0000`)
	call("keys/k1/decrypt", sealed+sized("additionalAuthenticatedData", 1), "answer 400", `"errorCode":"InvalidCiphertextException"`, "!level=")
	call("keys/k1/encrypt", text+checked, "answer 200.*IntegrityValue")
	allow("ENCRYPT")
	call("keys/k1/encrypt", text, "answer 200")
	call("keys/k1/encrypt", text+checked, "answer.*InvalidKeyUsage")
	call("keys/k1/decrypt", sealed, "answer.*InvalidKeyUsage")
	allow("DECRYPT")
	call("keys/k1/decrypt", sealed, `answer 200 {"plaintext":"YQ=="}`)
	call("keys/k1/encrypt", text, "answer.*InvalidKeyUsage")
	call("keys/none/metadata", "", "answer.*KeyNotFound")
	call("keys/k1/metadata", ",", "answer 400.*not the JSON object")
	for member, limit := range map[string]int{"plaintext": 32 << 10, "ciphertext": 32 << 10, "additionalAuthenticatedData": envelope.MaxServedAAD} {
		call("keys/k1/metadata", sized(member, limit), "answer 200.*ENABLED")
		call("keys/k1/metadata", sized(member, limit+1), "answer 501.*A parameter is larger")
	}
	c.full = errors.New("the disk is full")
	call("keys/k1/decrypt", sealed, "answer 500.*cannot be recorded", "ERROR.*disk is full")
	c.full = nil
	testutil.Must(l.as(partner).DisableKey(ctx, &kms.DisableKeyInput{KeyId: key}))(t)
	call("keys/k1/metadata", "", "answer 200.*DISABLED")
	call("keys/k1/encrypt", text, "answer.*not enabled")
	testutil.Must(0, l.service.SetServedPolicy(ctx, "s", `{"Statement":[{"Sid":"One","Effect":"Allow","Operation":["GetKeyMetadata"]}]}`))(t)
	l.hsm.Inject(hsmtest.Fault{}) // the secret of a changed store is opened anew
	call("keys/k1/metadata", "", "answer 500", "ERROR", "!record")
	l.hsm.Heal()
	testutil.Must(0, l.service.BlockServedStore(ctx, "s", true))(t)
	call("health", "", "answer.*is blocked")
	testutil.Must(0, l.service.BlockServedStore(ctx, "s", false))(t)
	call("keys/k1/metadata", "", "answer 200", `"decidedBy":"[^"]*One`)
	call("keys/k1/encrypt", text, "answer 403")
}
