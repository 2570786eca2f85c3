package api_test

import (
	"bytes"
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/authn"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// greeting is a whole protocol that is not HTTP: the message "USER greet NAME" is answered "hello NAME". It
// has no line about slots, policies or the audit log.
type greeting struct {
	authn          *authn.Authenticator
	message, reply string
	user           string
	operations     map[string]func(name string) pipeline.Operation
}

func (g *greeting) Read(r *pipeline.Request) error {
	return r.ReadBody(strings.NewReader(g.message), 64)
}

func (g *greeting) Decode(_ context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	words := strings.Fields(string(r.Body))
	if len(words) != 3 || g.operations[words[1]] == nil {
		return nil, fault.New(fault.UnknownOperationException, "")
	}
	g.user, r.Name, r.Label = words[0], words[1], "greeting:"+words[1]
	return g.operations[words[1]](words[2]), nil
}

func (g *greeting) Authenticate(_ context.Context, r *pipeline.Request) (*region.Caller, error) {
	user := r.Call.State.IdentityNamed(owner, fsm.IdentityUser, g.user)
	if user == nil {
		return nil, fault.New(fault.UnrecognizedClientException, "")
	}
	return g.authn.Claimed(r.Call.State, &region.Claim{Account: owner, Principal: user.ID}, r.Call.Now)
}

func (*greeting) Translate(_ *pipeline.Request, err error) pipeline.Outcome {
	return pipeline.OutcomeOf(fault.From(err))
}

func (*greeting) Encode(r *pipeline.Request, buf []byte) []byte {
	if r.Outcome.Err != nil {
		return append(buf, r.Outcome.Code...)
	}
	return append(buf, *r.Output.(*[]byte)...)
}

func (g *greeting) Send(_ *pipeline.Request, response []byte) { g.reply = string(response) }

// greet is its operation.
type greet struct {
	name, permission string
	meanwhile        func()
	output           *[]byte
}

func (g *greet) Resolve(_ context.Context, r *pipeline.Request) error {
	if g.permission != "" {
		r.Call.Targets = append(r.Call.Targets, region.Target{Permission: g.permission, ARN: "*"})
	}
	return nil
}

func (g *greet) Perform(context.Context, *pipeline.Request) (any, error) {
	g.meanwhile()
	g.output = new([]byte("hello " + g.name))
	return g.output, nil
}

func (*greet) Describe(_ *pipeline.Request, record *audit.Record, _ any) {
	record.EventSource = "greeting"
}

func (*greet) Wipe(output any) {
	if b, ok := output.(*[]byte); ok {
		clear(*b)
	}
}

// TestNewProtocol: a protocol is limited, authorized, audited and counted without asking for it.
func TestNewProtocol(t *testing.T) {
	t.Parallel()
	l, c, metrics := newGrantLab(t), &traces{Registry: prometheus.NewRegistry()}, api.NewMetrics()
	metrics.Register(c)
	l.newUser(owner, "ann", statement("Allow", "greeting:greet", "*"))
	l.newUser(owner, "bob", "")
	p := api.NewServer(api.Config{Service: l.service, Audit: c, Metrics: metrics, MaxInFlight: 1}).Pipeline()
	meanwhile, permission := func() {}, "greeting:greet"
	send := func(message, want string, traces ...string) {
		t.Helper()
		op := &greet{permission: permission, meanwhile: meanwhile, output: new([]byte)}
		g := &greeting{authn: authn.New(l.service, c.logger()), message: message, operations: map[string]func(string) pipeline.Operation{
			"greet": func(name string) pipeline.Operation { op.name = name; return op },
		}}
		p.Serve(t.Context(), pipeline.Client{Addr: "192.0.2.1:5696"}, g)
		if g.reply != want {
			t.Errorf("Serve(%.20q) answers %q, want %q", message, g.reply, want)
		}
		if bytes.Contains(*op.output, []byte("hello")) {
			t.Errorf("Serve(%.20q) leaves the output %q, want it wiped", message, *op.output)
		}
		c.hold(t, httptest.NewRecorder(), traces...)
	}
	send("ann greet you", "hello you", `record.*user/ann.*"greeting".*"greet".*"192.0.2.1"`, "total OK greeting:greet 1")
	send("ann greet "+strings.Repeat("u", 64), "RequestEntityTooLargeException", "!record")

	meanwhile = func() { t.Error("an operation that was refused is performed") }
	send("bob greet you", "AccessDeniedException", `record.*user/bob.*"errorCode":"AccessDenied"`)
	send("eve greet you", "UnrecognizedClientException", "!record")
	permission = ""
	send("ann greet you", "KMSInternalException", "record") // an operation that forgets its permission
	permission = "greeting:greet"
	l.reads.Store(1)
	send("ann greet you", "ServiceUnavailable", "!record")

	meanwhile = func() { send("ann greet me", "ServiceUnavailable", "!record", "refused_total "+owner+" 1") }
	send("ann greet you", "hello you")
	meanwhile = func() { panic("a bug") }
	send("ann greet you", "InternalFailure", "record")
	meanwhile, c.full = func() {}, errors.New("the disk is full")
	send("ann greet you", "ServiceUnavailable")
}
