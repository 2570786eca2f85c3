package node_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// entrance sends a request, given as "METHOD /path", to the operator API.
type entrance func(request, body string) *http.Response

func bySocket(t *testing.T, n *node.Node) entrance {
	t.Helper()
	if err := n.ServeAdmin(); err != nil {
		t.Fatal(err)
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", n.Config().AdminSocket)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	return func(request, body string) *http.Response {
		method, path, _ := strings.Cut(request, " ")
		r := testutil.Must(http.NewRequestWithContext(t.Context(), method, "http://node"+path, strings.NewReader(body)))(t)
		return testutil.Must(client.Do(r))(t)
	}
}

// byAPI adds a named operator and signs with that operator's key.
func byAPI(t *testing.T, s *nodetest.Served, name string) entrance {
	t.Helper()
	key := testutil.Must(s.Node.Service().AddOperator(t.Context(), name))(t).AccessKeys[0]
	cred := sigv4.Credentials{AccessKeyID: key.AccessKeyID, SecretAccessKey: []byte(key.SecretAccessKey)}
	signer := testutil.Must(sigv4.NewSigner(cred, s.File.Region, "trent"))(t)
	return func(request, body string) *http.Response {
		method, path, _ := strings.Cut(request, " ")
		url := s.URL + operator.PathPrefix + path
		r := testutil.Must(http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body)))(t)
		if err := signer.Sign(r, sha256.Sum256([]byte(body)), time.Now()); err != nil {
			t.Fatal(err)
		}
		return testutil.Must(http.DefaultClient.Do(r))(t)
	}
}

// want sends a request that must be answered with a status, and returns the answer and the
// request's ID.
func (e entrance) want(t *testing.T, status int, request, body string) (answer, id string) {
	t.Helper()
	resp := e(request, body)
	defer func() { _ = resp.Body.Close() }()
	answer = string(testutil.Must(io.ReadAll(resp.Body))(t))
	if resp.StatusCode != status {
		var failure operator.AdminError
		_ = json.Unmarshal([]byte(answer), &failure) // a success may hold a secret, and is not shown
		t.Fatalf("%s = %d %s, want %d", request, resp.StatusCode, failure.Error, status)
	}
	return answer, resp.Header.Get("X-Amzn-Requestid")
}

type auditRecord struct {
	EventName, EventType, EventID, RequestID, ErrorCode string
	UserIdentity                                        struct{ Type, ARN, UserName string }
	RequestParameters, ServiceEventDetails              map[string]any
	line                                                string
}

// recordsOf returns the records of an event, or all of them, oldest first.
func recordsOf(t *testing.T, f *config.File, event, eventType string) (all []auditRecord) {
	t.Helper()
	page := testutil.Must(audit.Search(t.Context(), f.Audit.Dir, audit.Filter{EventName: event, Limit: 1000}))(t)
	for _, e := range slices.Backward(page.Entries) {
		r := auditRecord{line: string(e.Line)}
		if err := json.Unmarshal([]byte(r.line), &r); err != nil {
			t.Fatal(err)
		}
		if r.EventType == eventType || eventType == "" {
			all = append(all, r)
		}
	}
	return all
}

func clusteredConfig(t *testing.T) *config.File {
	ln := testutil.Must(net.Listen("tcp", "127.0.0.1:0"))(t)
	defer func() { _ = ln.Close() }()
	f := nodetest.Config(t)
	f.Cluster = &config.Cluster{Address: ln.Addr().String(), Timeout: time.Second}
	return f
}

// TestEveryCallIsRecorded calls each row of the table by both entrances.
func TestEveryCallIsRecorded(t *testing.T) {
	t.Parallel()
	s := nodetest.Serve(t, clusteredConfig(t))
	s.Node.KeepMembership()
	type call struct{ action, caller, id, errorCode string }
	var calls []call
	var secrets []string
	secret := regexp.MustCompile(`"(?:token|secretAccessKey|sessionToken)":"([^"]+)"`)
	entrances := map[string]entrance{"AdminSocket": bySocket(t, s.Node), "Operator": byAPI(t, s, "ann")}
	const body = `{"name":"x","id":"444455556666","region":"eu-west-1","token":"a-secret-token"}`
	for _, o := range operator.All() {
		for caller, send := range entrances {
			resp := send(regexp.MustCompile(`\{\w+\}`).ReplaceAllString(o.Pattern, "y"), body)
			c := call{action: o.Action, caller: caller, id: resp.Header.Get("X-Amzn-Requestid")}
			if resp.StatusCode != http.StatusOK {
				c.errorCode = http.StatusText(resp.StatusCode)
			}
			calls = append(calls, c)
			if o != operator.TailEvents.Operation { // it has no end
				for _, m := range secret.FindAllSubmatch(testutil.Must(io.ReadAll(resp.Body))(t), -1) {
					secrets = append(secrets, string(m[1]))
				}
			}
			_ = resp.Body.Close()
		}
	}
	s.Stop()
	all := recordsOf(t, s.File, "", "")
	for _, c := range calls {
		found := slices.DeleteFunc(slices.Clone(all), func(r auditRecord) bool {
			return r.RequestID != c.id || r.EventType != audit.TypeAPICall
		})
		if len(found) != 1 {
			t.Errorf("%s by %s has %d records, want 1", c.action, c.caller, len(found))
			continue
		}
		r := found[0]
		if r.EventName != c.action || r.UserIdentity.Type != c.caller || (r.ErrorCode == "") != (c.errorCode == "") {
			t.Errorf("the record of %+v is %s", c, r.line)
		}
		if c.caller != "AdminSocket" {
			continue
		}
		if !strings.HasSuffix(r.UserIdentity.ARN, ":node/"+s.Node.Cluster().Identity().NodeID) ||
			runtime.GOOS == "linux" && r.UserIdentity.UserName != "uid:"+strconv.Itoa(os.Geteuid()) {
			t.Errorf("%s was called by %+v, want the node and the user ID", c.action, r.UserIdentity)
		}
	}
	if len(secrets) < 5 {
		t.Errorf("the calls have made %d secrets, want tokens and access keys", len(secrets))
	}
	for _, r := range all {
		if slices.ContainsFunc(append(secrets, "a-secret-token"), func(s string) bool { return strings.Contains(r.line, s) }) {
			t.Errorf("a record of %s contains a secret", r.EventName)
		}
	}
}

// TestNodeIsFollowedInTheAuditLog: a token is made, a node joins with it, gets its vote and is
// removed.
func TestNodeIsFollowedInTheAuditLog(t *testing.T) {
	t.Parallel()
	ctx, log := t.Context(), slog.New(slog.DiscardHandler)
	first, second := clusteredConfig(t), clusteredConfig(t)
	a, _, _ := nodetest.Region(t, first)
	defer a.Close(ctx)
	a.KeepMembership()
	socket := bySocket(t, a)
	answer, tokenCall := socket.want(t, http.StatusOK, "POST /v1/join-tokens", "")
	var given operator.Token
	if err := json.Unmarshal([]byte(answer), &given); err != nil {
		t.Fatal(err)
	}
	token := testutil.Must(transport.ParseJoinToken(given.Token))(t)
	outside := node.Outside{HSM: testutil.Must(node.OpenHSM(second, true, log))(t)}
	if err := node.Join(ctx, second, outside, token, first.Cluster.Address, false); err != nil {
		t.Fatal(err)
	}
	b := testutil.Must(node.OpenWith(second, log, false, outside))(t)
	defer b.Close(ctx)
	b.KeepMembership()
	if err := b.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	id := b.Cluster().Identity().NodeID
	nodetest.Wait(t, "the promotion in the new node's log", func() bool { return len(recordsOf(t, second, "PromoteNode", "")) > 0 })

	// The leader makes the token, and its record names the follower's socket.
	_, forwarded := bySocket(t, b).want(t, http.StatusOK, "POST /v1/join-tokens", "")
	socket.want(t, http.StatusOK, "DELETE /v1/members/"+id+"?dry-run=1", "")
	_, removeCall := socket.want(t, http.StatusOK, "DELETE /v1/members/"+id, "")

	tokens := recordsOf(t, first, "CreateJoinToken", audit.TypeServiceEvent)
	if len(tokens) != 2 || tokens[0].RequestID != tokenCall || tokens[1].RequestID != forwarded ||
		tokens[1].ServiceEventDetails["requestedBy"] != "admin socket of node "+id {
		t.Fatalf("records of the tokens = %+v, want two, each with its call", tokens)
	}
	tokenID := fmt.Sprintf("%x", token.Digest()[:8])
	if got := tokens[0].ServiceEventDetails["tokenId"]; got != tokenID {
		t.Errorf("tokenId = %v, want %s", got, tokenID)
	}
	for event, call := range map[string]string{"JoinNode": "", "PromoteNode": "", "RemoveNode": removeCall} {
		got := recordsOf(t, first, event, "")
		if len(got) != 1 || got[0].ServiceEventDetails["node"] != id || got[0].ServiceEventDetails["tokenId"] != tokenID ||
			got[0].RequestID != call {
			t.Fatalf("records of %s = %+v, want one with node, token and call", event, got)
		}
		if copies := recordsOf(t, second, event, ""); event != "RemoveNode" && (len(copies) != 1 || copies[0].EventID != got[0].EventID) {
			t.Errorf("the new node's records of %s = %+v, want a copy", event, copies)
		}
	}
	calls := recordsOf(t, first, "RemoveMember", "")
	if len(calls) != 2 || calls[0].RequestParameters["dryRun"] != "true" || calls[1].RequestParameters["dryRun"] != nil {
		t.Errorf("records of RemoveMember = %+v, want a dry run and a removal", calls)
	}

	// As after the loss of the leader that has removed the node.
	_, again := socket.want(t, http.StatusOK, "DELETE /v1/members/"+id, "")
	removals := recordsOf(t, first, "RemoveNode", "")
	if len(removals) != 2 || removals[1].RequestID != again || removals[1].ServiceEventDetails["repeated"] != "true" {
		t.Errorf("records of RemoveNode = %+v, want a second one for the repeated request", removals)
	}
}

// TestSocketWithoutRegion: the node has no state, so no read round can succeed.
func TestSocketWithoutRegion(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	if err := cluster.Create(filepath.Join(f.DataDir, "raft"), cluster.Identity{NodeID: "n2", ClusterID: "c1"}); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	n := testutil.Must(node.OpenWith(f, log, false, node.Outside{HSM: testutil.Must(node.OpenHSM(f, true, log))(t)}))(t)
	socket := bySocket(t, n)
	for range 20 {
		socket.want(t, http.StatusOK, "GET /v1/status", "")
	}
	socket.want(t, http.StatusNotFound, "GET /v1/nothing", "")
	socket.want(t, http.StatusMethodNotAllowed, "PUT /v1/status", "")
	socket.want(t, http.StatusBadRequest, "PUT /v1/quotas", "{}"+strings.Repeat(" ", 1<<20))
	ended, cancel := context.WithCancel(t.Context())
	cancel() // nobody can sign the log's head
	n.Close(ended)
	var events []string
	for _, r := range recordsOf(t, f, "", "") {
		events = append(events, fmt.Sprint(r.EventName, " ", r.ServiceEventDetails["count"]))
	}
	if want := []string{"GetStatus <nil>", "SetQuota <nil>", "CountSocketCalls 19"}; !slices.Equal(events, want) {
		t.Errorf("records = %q, want %q", events, want)
	}
}

func TestSocketNeedsNoSlot(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	f.Limits.MaxInFlight = 1
	s := nodetest.Serve(t, f)
	ann := byAPI(t, s, "ann")
	tail := ann("GET /v1/audit/tail", "")
	defer func() { _ = tail.Body.Close() }()
	ann.want(t, http.StatusServiceUnavailable, "GET /v1/status", "")
	bySocket(t, s.Node).want(t, http.StatusOK, "GET /v1/status", "")
	if got := recordsOf(t, f, "GetStatus", ""); len(got) != 1 {
		t.Errorf("GetStatus has %d records, want the socket's", len(got))
	}
}

// TestSocketWithoutAuditSpace: a node that has started on a full volume has no reserve either.
func TestSocketWithoutAuditSpace(t *testing.T) {
	t.Parallel()
	f := nodetest.Config(t)
	n, _, _ := nodetest.Region(t, f)
	testutil.Must(n.Service().AddOperator(t.Context(), "ann"))(t) // a segment with a record is closed
	n.Close(t.Context())
	obstacle := filepath.Join(f.Audit.Dir, "audit.spare")
	if err := errors.Join(os.RemoveAll(obstacle), os.MkdirAll(filepath.Join(obstacle, "x"), 0o700)); err != nil {
		t.Fatal(err)
	}
	n = nodetest.Open(t, f, false)
	stop := sync.OnceFunc(func() { n.Close(t.Context()) })
	defer stop()
	if err := n.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	socket := bySocket(t, n)
	socket.want(t, http.StatusOK, "GET /v1/nodes", "")
	for _, o := range operator.All() {
		if o.Level == operator.Policy {
			continue
		}
		request := regexp.MustCompile(`\{\w+\}`).ReplaceAllString(o.Pattern, "y")
		if answer, _ := socket.want(t, http.StatusServiceUnavailable, request, `{"name":"bob"}`); !strings.Contains(answer, "not performed") {
			t.Errorf("%s = %s, want a refusal for lack of a record", o.Action, answer)
		}
	}
	if err := os.RemoveAll(obstacle); err != nil {
		t.Fatal(err)
	}
	nodetest.Wait(t, "space", func() bool { return n.Audit().Status().SpareReady })
	socket.want(t, http.StatusOK, "POST /v1/operators", `{"name":"bob"}`)
	stop()
	if !slices.ContainsFunc(recordsOf(t, f, "CountSocketCalls", ""), func(r auditRecord) bool {
		return r.ServiceEventDetails["action"] == "ListNodes" && r.ServiceEventDetails["reason"] == "NotWritten"
	}) {
		t.Error("the call that was served without a record has no count")
	}
}

// TestTwoPersonsAdmit: every row that admits waits for a second operator, once the rule covers
// them.
func TestTwoPersonsAdmit(t *testing.T) {
	t.Parallel()
	s := nodetest.Serve(t, clusteredConfig(t))
	s.Node.KeepMembership()
	socket := bySocket(t, s.Node)
	ann, bob := byAPI(t, s, "ann"), byAPI(t, s, "bob")
	nodetest.Wait(t, "the keys to be older than the requests", func() bool {
		for k := range s.Node.Cluster().State().OperatorKeys() {
			if k.AccessKey.CreatedAt >= s.Node.Service().Now().UnixMilli() {
				return false
			}
		}
		return true
	})
	held := func(by entrance, request, body string) (confirm string) {
		t.Helper()
		answer, _ := by.want(t, http.StatusConflict, request, body)
		id := regexp.MustCompile(`act-\w+`).FindString(answer)
		if id == "" {
			t.Fatalf("%s = %s, want it to wait", request, answer)
		}
		return "POST /v1/confirmations/" + id
	}
	const risk = "one_operator_admits"

	// As a region has it that turned the rule on under 0.3.0.
	if err := s.Node.Service().ProposeSetup(t.Context(), &fsm.RequireConfirmations{Required: true}); err != nil {
		t.Fatal(err)
	}
	ann.want(t, http.StatusOK, "POST /v1/join-tokens", "")
	if !slices.Contains(risksOf(t, s.Node), risk) {
		t.Errorf("the earlier rule does not list the risk %s", risk)
	}
	bob.want(t, http.StatusOK, held(ann, "PUT /v1/confirmations", `{"required":true}`), "")
	if slices.Contains(risksOf(t, s.Node), risk) {
		t.Errorf("the risk %s stays after the rule was turned on again", risk)
	}

	for request, body := range map[string]string{"POST /v1/join-tokens": "", "POST /v1/regions/tokens": `{"region":"eu-west-1"}`} {
		socket.want(t, http.StatusOK, request, body)
		confirm := held(ann, request, body)
		ann.want(t, http.StatusForbidden, confirm, "")
		var tokens atomic.Int32
		var all sync.WaitGroup
		for range 4 {
			all.Go(func() {
				resp := bob(confirm, "")
				defer func() { _ = resp.Body.Close() }()
				var given operator.Token
				if json.NewDecoder(resp.Body).Decode(&given) == nil && given.Token != "" {
					tokens.Add(1)
				}
			})
		}
		all.Wait()
		if tokens.Load() != 1 {
			t.Errorf("%s, confirmed four times at once, gives %d tokens, want 1", request, tokens.Load())
		}
	}
	held(ann, "POST /v1/regions/eu-west-1/confirm", "")

	// A region joins another only when the operator who asked repeats the confirmed request.
	f := clusteredConfig(t)
	f.Region = "eu-west-2"
	other := nodetest.Serve(t, f)
	other.Node.KeepMembership()
	answer, _ := bySocket(t, other.Node).want(t, http.StatusOK, "POST /v1/regions/tokens", `{"region":"us-east-1"}`)
	var given operator.Token
	if err := json.Unmarshal([]byte(answer), &given); err != nil {
		t.Fatal(err)
	}
	const accept = "POST /v1/regions/accept"
	token := fmt.Sprintf(`{"token":%q}`, given.Token)
	ann.want(t, http.StatusOK, accept, fmt.Sprintf(`{"token":%q,"dryRun":true}`, given.Token))
	bob.want(t, http.StatusOK, held(ann, accept, token), "")
	held(ann, accept, `{"token":"another"}`)
	held(bob, accept, token)
	if s.Node.Cluster().State().OtherRegion(f.Region) != nil || other.Node.Cluster().State().OtherRegion(s.File.Region) != nil {
		t.Error("the regions know each other before the confirmed request is repeated")
	}
	ann.want(t, http.StatusOK, accept, token)
	if got := s.Node.Cluster().State().OtherRegion(f.Region); got == nil || got.State != fsm.RegionFederated {
		t.Errorf("after the repeated request %s is not federated", f.Region)
	}
	held(ann, accept, token)
	if list, _ := bob.want(t, http.StatusOK, "GET /v1/confirmations", ""); strings.Contains(list, given.Token) {
		t.Error("a waiting request holds its token")
	}
	for _, r := range recordsOf(t, s.File, "", "") {
		if strings.Contains(r.line, given.Token) {
			t.Errorf("a record of %s holds the token", r.EventName)
		}
	}
}

// TestRuleBelowItsLevel: while a node runs an earlier release, the rule is turned on as that
// release has it.
func TestRuleBelowItsLevel(t *testing.T) {
	t.Parallel()
	n, _, _ := nodetest.Region(t, nodetest.Config(t))
	defer n.Close(t.Context())
	service := n.Service()
	old := fsm.Node{ID: n.Cluster().Identity().NodeID, Address: "n1:1", FeatureLevel: fsm.LevelAdmissions - 1}
	if err := errors.Join(
		service.ProposeSetup(t.Context(), &fsm.PutNode{Node: old}),
		testutil.ErrOf(service.AddOperator(t.Context(), "ann")), testutil.ErrOf(service.AddOperator(t.Context(), "bob")),
		service.RequireConfirmations(t.Context(), true),
	); err != nil {
		t.Fatal(err)
	}
	if got := risksOf(t, n); !slices.Contains(got, "one_operator_admits") {
		t.Errorf("risks = %v, want one_operator_admits", got)
	}
}
