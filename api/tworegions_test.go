package api_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	regioniam "github.com/trentkms/trent/region/iam"
)

// regionLine connects a lab with another region, which is a function. It keeps the last message and its reply.
type regionLine struct {
	region.OtherRegions
	from           string
	far            func(ctx context.Context, from string, message []byte) ([]byte, error)
	message, reply []byte
}

func (w *regionLine) PassOn(ctx context.Context, _ string, message []byte) (_ []byte, err error) {
	w.message = message
	w.reply, err = w.far(ctx, w.from, message)
	return w.reply, err
}

func (w *regionLine) Ask(ctx context.Context, to string, message []byte) ([]byte, error) {
	return w.PassOn(ctx, to, bytes.Clone(message))
}

func (w *regionLine) Decide(ctx context.Context, to string, message []byte) ([]byte, uint64, uint64, error) {
	reply, err := w.PassOn(ctx, to, message)
	return reply, 0, 0, err
}

func (*regionLine) Changed() {}

func (w *regionLine) says(reply string, err error) {
	w.far = func(context.Context, string, []byte) ([]byte, error) { return []byte(reply), err }
}

func (l *grantLab) line() *regionLine {
	w := &regionLine{from: l.service.Region()}
	l.service.Federate(w)
	return w
}

// traced makes a server whose traces are collected. Metrics are those of the latest such server.
func (l *grantLab) traced(c *traces, cfg api.Config) *api.Server {
	cfg.Service, cfg.Audit, cfg.Logger, cfg.Metrics = l.service, c, c.logger(), api.NewMetrics()
	c.Registry = prometheus.NewRegistry()
	cfg.Metrics.Register(c)
	return newServer(l.t, cfg)
}

func (l *grantLab) callKMS(h http.Handler, who *login, operation, body string) *httptest.ResponseRecorder {
	return l.handle(h, who, "kms", "POST /", body, "Content-Type", "application/x-amz-json-1.1", "X-Amz-Target", "TrentService."+operation)
}

// signedFor is a service's call for a client. The SDK signs it, since its signature covers all headers.
func (l *grantLab) signedFor(service, client *login, operation, body string) *http.Request {
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
	for pair := range slices.Chunk(append(forWhom(client), "Content-Type", "application/x-amz-json-1.1", "X-Amz-Target", "TrentService."+operation), 2) {
		r.Header.Set(pair[0], pair[1])
	}
	who, hash := aws.Credentials{AccessKeyID: service.id, SecretAccessKey: service.secret}, fmt.Sprintf("%x", sha256.Sum256([]byte(body)))
	if err := v4.NewSigner().SignHTTP(l.t.Context(), who, r, hash, "kms", "us-east-1", l.Now()); err != nil {
		l.t.Fatal(err)
	}
	return r
}

func endpointFor(t *testing.T, action, resource string) *api.Endpoint {
	via := &api.Endpoint{VpceID: "vpce-0123456789abcdef0"}
	if err := via.SetPolicy(statement("Allow", action, resource, `"Principal":"*"`)); err != nil {
		t.Fatal(err)
	}
	return via
}

// TestPassingOn: a request that is signed for a federated region is served there, once, and only if nothing holds it here.
func TestPassingOn(t *testing.T) {
	near, far, c := newGrantLabIn(t, "eu-west-1"), newGrantLabIn(t, "us-east-1"), new(traces)
	line, root, there := near.line(), far.root(owner), far.traced(c, api.Config{PassOn: true})
	closed, s := near.traced(c, api.Config{}), near.traced(c, api.Config{PassOn: true, MaxInFlight: 3})
	line.far = there.ServePassed
	keys := func(h http.Handler, want ...string) {
		t.Helper()
		c.hold(t, near.callKMS(h, root, "ListKeys", "{}"), want...)
	}
	h, stays := s.Handler(), "Errortype: InvalidSignature"
	keys(h, stays)
	near.federate("us-east-1")
	keys(closed.Handler(), stays)
	keys(s.HandlerVia(endpointFor(t, "*", "*")), stays)
	keys(h, `answer 200 {"Key`, "X-Amzn-Requestid: ", `record.*"awsRegion":"us-east-1".*192.0.2.1.*"receivedInRegion":"eu-west-1"`, "total PassedOn unknown 1", `!"awsRegion":"eu`)
	if len(bytes.Trim(slices.Concat(line.message, line.reply), "\x00")) > 0 {
		t.Error("what was passed stays in memory")
	}
	c.hold(t, near.callKMS(h, root, "ListKeys", `{"Limit":0}`), "answer 400", "total PassedOn unknown 2")
	const me = "/?Version=2011-06-15&Action=GetCallerIdentity"
	c.hold(t, near.handle(h, root, "sts", "GET "+me, ""), "answer 200", `"awsRegion":"eu-west-1"`) // as signed for the global endpoint

	line.far = s.ServePassed // a request goes no further
	keys(h, stays)
	line.far = func(ctx context.Context, from string, message []byte) ([]byte, error) {
		line.far = there.ServePassed
		keys(h, "answer 503")
		return there.ServePassed(ctx, from, message)
	}
	keys(h, "answer 200")
	line.says("", errors.New("cut off"))
	keys(h, "answer 503.*us-east-1 cannot be reached")
	for _, reply := range []string{`{"status":199}`, `{"status":200,"body":1}`} {
		line.says(reply, nil)
		keys(h, "answer 503")
	}

	// The other way round the signatures are not those for a global endpoint.
	far.federate("eu-west-1")
	far.line().far = s.ServePassed
	query := func(service, path string, want ...string) {
		t.Helper()
		c.hold(t, far.handleIn("eu-west-1", there.Handler(), root, service, "GET "+path, ""), append(want, "answer 200", "text/xml")...)
	}
	const users = "/?Version=2010-05-08&Action=ListUsers"
	query("iam", users, `"awsRegion":"eu-west-1"`, `"receivedInRegion":"us-east-1"`)
	far.propose(&fsm.AllowFollower{Region: "eu-west-1", Allow: true}, &fsm.PutFollower{Region: "eu-west-1", Incarnation: 7, Follows: true})
	query("iam", users, `"awsRegion":"us-east-1"`, "!receivedIn")
	query("sts", me, `"awsRegion":"eu-west-1"`)
	c.hold(t, far.handleIn("eu-west-1", far.server.Handler(), root, "iam", "GET "+users, ""), "answer 403")
}

// TestForwardingToTheHome: a follower lets the home change identities, after the policy of its own endpoint, and relays the answer.
func TestForwardingToTheHome(t *testing.T) {
	l, home, c := newGrantLab(t), newGrantLabIn(t, "eu-west-1"), new(traces)
	line, root, keys := l.line(), l.root(owner), testutil.Must(l.service.EnsureRegionKeys(t.Context()))(t).RegionKeys()
	home.propose(&fsm.PutOtherRegion{Region: fsm.OtherRegion{
		Name: "us-east-1", ClusterID: "c", Incarnation: 7, CA: []byte{1}, Transport: keys.Transport.Public, Mechanism: keys.Mechanism, Signing: []byte{1}, State: fsm.RegionFederated,
	}})
	l.federate("eu-west-1")
	l.propose(&fsm.AdoptHome{Replace: true, Sync: fsm.SyncIdentities{
		Home: "eu-west-1", Incarnation: 7, Position: 100, Full: true, Operator: owner, CurrentAt: 1, Parts: 1,
		Rows: fsm.IdentityRows{Accounts: []fsm.Account{*l.State().Account(owner), *l.State().Account(partner), *l.State().Account(stranger)}, AccessKeys: []fsm.AccessKey{*l.State().AccessKey(root.id)}},
	}})
	via := new(api.Endpoint)
	call := func(action string, want ...string) {
		t.Helper()
		w := l.handle(l.traced(c, api.Config{}).HandlerVia(via), root, "iam", "GET /?Version=2010-05-08&Action="+action, "")
		w.Body = bytes.NewBufferString(briefAnswer(w.Body.String()))
		c.hold(t, w, want...)
	}
	line.far = newServer(t, api.Config{Service: home.service, Audit: home, MaxInFlight: 1}).DecideForwarded
	call("CreateUser&UserName=u", "answer 200.*UserName=u", "total OK iam:CreateUser 1", "!record")
	call("CreateUser&UserName=u", "answer 409", "total EntityAlreadyExists iam:CreateUser 1", "!record")
	call("GetUser&UserName=u", "answer 404", "record") // reads stay here
	for name := range credentialForms(effect.ReturnsCredential) {
		call(name+"&UserName=u&ServiceName="+regioniam.TokenService, "answer 200.*(SecretAccessKey|Secret)=")
		if strings.Contains(string(line.reply), `"body"`) {
			t.Errorf("the answer of %s has crossed unsealed", name)
		}
	}
	sealed := string(line.reply)
	via = endpointFor(t, "iam:CreateUser", "arn:aws:iam::"+owner+":user/in")
	call("CreateUser&UserName=in", "answer 200")
	call("CreateUser&UserName=out", "answer 403", "WARN.*endpoint policy.*user/out", "!record")
	call("CreateUser&UserName=in&Tags.member.1.Key=k&Tags.member.1.Value=v", "answer 403.*iam:TagUser")
	via = new(api.Endpoint)
	line.says("", errors.New("cut off"))
	call("CreateAccessKey", "answer 503.*home Region", "cut off")
	line.says("?", nil)
	call("CreateAccessKey", "answer 503.*home Region", "unreadable answer")
	line.says(sealed, nil) // for another request
	call("CreateAccessKey", "answer 503.*home Region")
	l.reads.Store(2)
	call("CreateAccessKey", "answer 5", "no majority")

	s := l.traced(c, api.Config{})
	testutil.Must(s.DecideForwarded(t.Context(), "eu-west-1", handedOver(t, root, newUserForm("v"), nil)))(t)
	c.hold(t, httptest.NewRecorder(), "not the home of identities any more", "total ServiceUnavailable iam:CreateUser 1")
	_, err := s.DecideForwarded(t.Context(), "eu-west-1", handedOver(t, root, newUserForm("v"), func(f map[string]any) { f["via"] = 1 }))
	_, broken := newServer(t, api.Config{Logger: c.logger()}).DecideForwarded(t.Context(), "eu-west-1", []byte(`{"requestId":"ACTAAAAAAAAAAAAAAAAA","act":{"name":"CreateAccount"}}`))
	fmt.Fprintln(&c.text, err, broken)
	c.hold(t, httptest.NewRecorder(), "unreadable request the region failed", "ERROR.*panic")

	// Identities that are too old prove nobody, at any door.
	l.service = region.New(region.Config{Partition: "aws", Region: "us-east-1", Cluster: l, HSM: l.hsm, MaxIdentityStaleness: time.Hour})
	call("ListUsers", "answer 503.*has not synced")
	s = l.traced(c, api.Config{})
	const bearer = "GET /?Version=2011-06-15&Action=AssumeRoleWithWebIdentity&RoleSessionName=s1&WebIdentityToken=token&RoleArn=arn:aws:iam::" + owner + ":role/r"
	c.hold(t, l.handle(s.Handler(), nil, "", bearer, ""), "answer 503", "has not synced")
	_, err = s.AnswerRegion(t.Context(), "eu-west-1", testutil.Must(json.Marshal(rootAsks("CreateKey", replicaID)))(t))
	fmt.Fprintln(&c.text, "ends", err)
	c.hold(t, httptest.NewRecorder(), "ends the question could not be decided", "identity_max_staleness")
}

func rootAsks(operation, id string) region.Question {
	return region.Question{
		Operation: operation, RequestID: aRequest, Account: owner, KeyID: id, Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS",
		PrimaryRegion: "us-east-1", Caller: region.Claim{Account: owner, Principal: region.RootPrincipal, AccessKeyID: "AKIA1", SourceIP: "192.0.2.1"},
	}
}

// fewTokens is a leader that has so many tokens left, whatever the quota.
type fewTokens int

func (n *fewTokens) Nodes() int { return 1 }
func (n *fewTokens) Lease(context.Context, throttle.Ask) (throttle.Grant, error) {
	*n--
	return throttle.Grant{Tokens: min(1, int(*n)+1), Left: time.Hour}, nil
}

// TestVerdicts: each reason for which a region refuses to hold a replica or the primary, and what it keeps if it agrees.
func TestVerdicts(t *testing.T) {
	l := newGrantLab(t)
	l.federate("eu-west-1")
	_, id, _ := strings.Cut(*l.key(func(in *kms.CreateKeyInput) { in.MultiRegion = new(true) }), "/")
	ask := func(operation, want string, change func(*region.Question, *fsm.Key)) region.Verdict {
		t.Helper()
		q, k := rootAsks(operation, id), l.State().Key(owner, id)
		k.Enabled, k.Set = true, &fsm.KeySet{Primary: "eu-west-1", Replica: true} // in place of a synchronization; nobody else reads the row now
		if operation == "CreateKey" {
			q.KeyID = replicaID
		}
		if change != nil {
			change(&q, k)
		}
		v := l.asked(q)
		if got := cmp.Or(v.Fault, "yes") + " " + v.Message; !strings.HasPrefix(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
		return v
	}
	const primary = "UpdatePrimaryRegion"
	record := string(ask(primary, "yes", nil).Record)
	for _, want := range []string{`"invokedBy":"kms.amazonaws.com"`, `"accessKeyId":"AKIA1"`, `"primaryRegion":"us-east-1"`} {
		if !strings.Contains(record, want) {
			t.Errorf("no %s in %s", want, record)
		}
	}
	ask("Encrypt", "UnsupportedOperationException Encrypt", nil)
	ask(primary, "Unsupported", func(q *region.Question, _ *fsm.Key) { q.PrimaryRegion = "eu-west-2" })
	ask(primary, "Unsupported", func(_ *region.Question, k *fsm.Key) { k.Set.Replica = false })
	ask(primary, "Disabled", func(_ *region.Question, k *fsm.Key) { k.Enabled = false })
	ask(primary, "KMSInvalidState", func(_ *region.Question, k *fsm.Key) { k.Set.Updating = "eu-west-1" })
	ask("CreateKey", "AlreadyExists", func(q *region.Question, _ *fsm.Key) { q.KeyID = id })
	ask("CreateKey", "AccessDeniedException The caller is not known", func(q *region.Question, _ *fsm.Key) {
		q.Account, q.Caller.Account = "000011112222", "000011112222"
	})
	ask("CreateKey", "yes", func(q *region.Question, _ *fsm.Key) {
		q.Caller.Session = &region.Session{Kind: region.PrincipalRoot, Account: owner, Principal: region.RootPrincipal, Expires: l.Now().Add(time.Hour)}
	})
	mistyped := bytes.Replace(testutil.Must(json.Marshal(rootAsks(primary, id)))(t), []byte(`"AWS_KMS"`), []byte("1"), 1)
	if _, err := l.server.AnswerRegion(t.Context(), "eu-west-1", mistyped); err == nil {
		t.Error("a question that is partly readable is answered")
	}
	for operation, cost := range map[string]fewTokens{"CreateKey": 2, primary: 1} {
		for left, want := range map[fewTokens]string{cost: "yes", cost - 1: "Throttling"} {
			quotas := &api.Quotas{Default: api.QuotaProfile{operation + " request rate": {Count: 9, Interval: time.Hour}}}
			l.server = newServer(t, api.Config{Service: l.service, Audit: l, Quotas: quotas, Lessor: &left})
			ask(operation, want, nil)
		}
	}
}

// TestProofsOfCallers: a question names its caller and brings the signed call, from which the other region learns who is behind it.
func TestProofsOfCallers(t *testing.T) {
	l, far := newGrantLab(t), newGrantLabIn(t, "eu-west-1")
	line, root, service := l.line(), l.root(owner), far.newService("ssm")
	for lab, other := range map[*grantLab]string{l: "eu-west-1", far: "us-east-1"} { // each takes the other to have its identities
		lab.federate(other)
		lab.propose(&fsm.AllowFollower{Region: other, Allow: true}, &fsm.PutFollower{Region: other, Incarnation: 7, Follows: true})
	}
	body := `{"ReplicaRegion":"eu-west-1","KeyId":"` + *l.key(func(in *kms.CreateKeyInput) { in.MultiRegion = new(true) }) + `"}`
	line.says("", errors.New("cut off"))
	question := func(who *login) (q region.Question) {
		l.callKMS(l.server.Handler(), who, "ReplicateKey", body)
		if err := json.Unmarshal(line.message, &q); err != nil {
			t.Fatal(err)
		}
		return q
	}
	if c := question(l.newUser(owner, "u", statement("Allow", "*", "*"))).Caller; c.Principal != l.State().IdentityNamed(owner, fsm.IdentityUser, "u").ID {
		t.Errorf("the caller is named %s", c.Principal)
	}
	forClient := func(id string) http.Header { return l.signedFor(service, &login{id: id}, "ReplicateKey", body).Header }
	unsigned := forClient("")
	unsigned.Del("Authorization")
	const denied = "is not what the caller has signed"
	for i, c := range []struct {
		field string
		value any
		want  string
	}{
		{"method", "POST", `"record"`}, {"method", "PUT", denied}, {"requestId", aRequest, denied}, {"via", 1, denied},
		{"header", unsigned, "MissingAuthenticationToken"}, {"header", forClient(root.id), `"record"`}, {"header", forClient("AKIANONE"), "UnrecognizedClient"},
	} {
		q, signed := question(root), map[string]any{}
		if err := json.Unmarshal(q.Caller.Signed, &signed); err != nil {
			t.Fatal(err)
		}
		signed[c.field] = c.value
		q.Caller.Signed = testutil.Must(json.Marshal(signed))(t)
		if v, err := far.server.AnswerRegion(t.Context(), "us-east-1", testutil.Must(json.Marshal(q))(t)); !bytes.Contains(v, []byte(c.want)) {
			t.Errorf("proof %d: %s, %v", i, v, err)
		}
	}
	l.propose(&fsm.PutNode{Node: fsm.Node{ID: l.node.Identity().NodeID, Address: "host:1", FeatureLevel: fsm.LevelConsents}})
	if question(root).Caller.Signed == nil {
		t.Error("no proof at the level that has them")
	}
}

// TestRecordOfSynchronizedIdentities: the record says from where, how far, how much, and who else follows.
func TestRecordOfSynchronizedIdentities(t *testing.T) {
	r := api.SynchronizedIdentitiesRecord("us-east-1", now)(&fsm.SyncIdentities{Home: "h", Position: 5, Followers: []fsm.Follower{{Name: "a"}, {Name: "b"}}}, 3)
	if !bytes.Contains(r, []byte(`"responseElements":{"homeRegion":"h","position":5,"changes":3,"followers":["a","b"]}`)) {
		t.Errorf("%s", r)
	}
}
