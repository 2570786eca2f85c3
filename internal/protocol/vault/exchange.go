package vault

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

const (
	maxBody = 4 << 20
	// maxDiscarded is how much of a longer body is read before it is refused: Vault's max_request_size.
	maxDiscarded = 32 << 20
	// longBody is the size from which on a request takes turns with the expensive work of others.
	longBody = 64 << 10
	// envelopeBytes is room for what an answer has beside its data.
	envelopeBytes = 1 << 10
)

// exchange is one request, as a protocol and as an operation of the pipeline.
type exchange struct {
	srv *Server
	// A request from the network has w and http. A part of one has neither: see exchange.part.
	w    http.ResponseWriter
	http *http.Request
	r    *pipeline.Request

	token   string
	login   *fsm.Login  // of the token, nil if it is a user's own
	given   credentials // of a request that logs in
	route   route
	params  params
	plan    plan
	data    any // of the answer, nil for 204
	beside  object
	twice   bool     // the members of data, a collection that is not empty, also stand beside it
	status  int      // of an answer with data, if it is not 200
	secrets [][]byte // to be wiped
	ignored []string // parameters, for a warning

	answer  []byte // of a part
	outcome pipeline.Outcome
}

// route is what a path and a method mean.
type route struct {
	// event is the name in the audit log, unless prepare finds another.
	event   string
	effects effect.Set
	// prepare reads the parameters and makes the plan. It runs before the request is authorized, so what
	// it finds in the state must not reach the client yet.
	prepare func(x *exchange) (plan, error)
	// mount, name and option are the variable parts of the path.
	mount, name, option string
	// login says that the request brings credentials instead of a token.
	login bool
	// otherLogin says that it does so by a method that Trent lacks.
	otherLogin bool
	// missing is how Vault says that the key does not exist, if not in its usual words.
	missing string
	// strict says that one bad item of a batch makes the status 400, verifies that each has "valid".
	strict, verifies bool
	// stores says that the request may be meant to write a secret: see notStored.
	stores bool
}

// plan says how a request is performed.
type plan struct {
	// kms is the operation of KMS that the request is, nil for none.
	kms pipeline.Operation
	// open says that the request needs no permission. With parts, each of them needs its own.
	open, parts bool
	// check is a refusal for what was found in the state. Only a caller who is allowed gets it.
	check error
	// do runs once the request is allowed, and after kms with its output. It returns the answer's data.
	do func(ctx context.Context, out any) (any, error)
	// describe completes the audit record of what is no operation of KMS.
	describe func(*audit.Record)
}

// Read implements pipeline.Protocol.
func (x *exchange) Read(r *pipeline.Request) error {
	switch x.r = r; {
	case x.http == nil:
		return nil
	case x.http.ContentLength > maxBody:
		if x.http.ContentLength <= maxDiscarded && x.http.Header.Get("Expect") == "" { // else it is not sent, or too long
			x.discardBody()
		}
		return pipeline.TooLarge(maxBody)
	}
	err := r.ReadBody(x.http.Body, maxBody)
	if errors.Is(err, fault.RequestEntityTooLargeException) {
		x.discardBody()
	}
	return err
}

// discardBody lets the client finish. Many read no answer before that, and would see only a reset connection.
// It takes no slot and no memory, and the listener bounds the time.
func (x *exchange) discardBody() { _, _ = io.CopyN(io.Discard, x.http.Body, maxDiscarded) }

// Decode implements pipeline.Protocol.
func (x *exchange) Decode(_ context.Context, r *pipeline.Request) (_ pipeline.Operation, err error) {
	if x.http != nil {
		if x.route.login {
			err = x.decodeLogin()
		} else if x.route.otherLogin {
			err = errOtherLogin
		} else {
			x.token, err = tokenOf(x.http.Header)
		}
	}
	x.call(x.route.event)
	return x, err
}

// call names the operation.
func (x *exchange) call(event string) {
	x.r.Name, x.r.Call.Operation, x.r.Label = event, event, "vault:"+event
}

// tokenOf finds the token. Ceph's RGW sends its header twice.
func tokenOf(h http.Header) (string, error) {
	given := h["X-Vault-Token"]
	if len(given) == 0 {
		if token, ok := strings.CutPrefix(h.Get("Authorization"), "Bearer "); ok {
			return token, nil
		}
		return "", fault.New(fault.UnrecognizedClientException, "The request has no token.")
	}
	if slices.ContainsFunc(given, func(t string) bool { return sha256.Sum256([]byte(t)) != sha256.Sum256([]byte(given[0])) }) {
		return "", fault.New(fault.UnrecognizedClientException, "The request has several tokens.")
	}
	return given[0], nil
}

// Authenticate implements pipeline.Protocol.
func (x *exchange) Authenticate(ctx context.Context, r *pipeline.Request) (caller *region.Caller, err error) {
	if x.route.login {
		return x.authenticateLogin(ctx)
	}
	authn, digest := x.srv.API.Authenticator(), sha256.Sum256([]byte(x.token))
	if strings.HasPrefix(x.token, loginPrefix) {
		caller, x.login, err = authn.Login(&r.Call, digest)
		return caller, err
	}
	return authn.Holder(&r.Call, fsm.CredentialToken, digest)
}

// Throttle implements pipeline.Metered.
func (x *exchange) Throttle(ctx context.Context, r *pipeline.Request, stage pipeline.Stage) error {
	if x.plan.parts {
		return nil
	}
	return x.srv.API.Count(ctx, r, stage)
}

// Resolve implements pipeline.Operation.
func (x *exchange) Resolve(ctx context.Context, r *pipeline.Request) (err error) {
	c := &r.Call
	c.Note("protocol", "vault")
	if err := x.readParams(); err != nil {
		return err
	}
	if x.plan, err = x.route.prepare(x); err != nil {
		return err
	}
	if err := x.params.err(); err != nil {
		return err
	}
	if !x.plan.parts { // else each part says what it ignores
		x.ignore(x.params.unread())
	}
	// Vault's clients do not mark a retry, so each request is a change of its own.
	_, _ = rand.Read(c.CommandID[:]) // never fails
	c.Attempt = 1
	if x.plan.kms != nil {
		return x.plan.kms.Resolve(ctx, r)
	}
	return nil
}

// ignore notes parameters for the answer's warning.
func (x *exchange) ignore(names []string) {
	for _, name := range names {
		x.ignored = withName(x.ignored, name)
	}
}

// readParams parses the body, which is left until the caller is known.
func (x *exchange) readParams() error {
	if x.http == nil || x.params.values != nil {
		return nil
	}
	h := x.http.Header
	if ns := strings.Trim(h.Get("X-Vault-Namespace"), "/"); ns != "" && ns != "root" {
		return invalid("namespaces are not supported: the token's account is its namespace")
	}
	if h.Get("X-Vault-Wrap-Ttl") != "" {
		return invalid("response wrapping is not supported")
	}
	if len(x.r.Body) > longBody {
		if err := x.r.Call.Work.Expensive(); err != nil {
			return err
		}
	}
	var err error
	x.params, err = parseParams(x.r.Body, &x.secrets)
	return err
}

// Authorize implements pipeline.Guarded.
func (x *exchange) Authorize(r *pipeline.Request) error {
	switch {
	case len(r.Call.Targets) > 0, x.plan.parts:
		return nil
	case x.plan.open:
		return r.AuthorizeEndpoint("sts:GetCallerIdentity")
	}
	return fault.Internal(errors.New("the request names no permission"))
}

// Perform implements pipeline.Operation.
func (x *exchange) Perform(ctx context.Context, r *pipeline.Request) (out any, err error) {
	if x.plan.parts {
		r.OmitRecord() // each part is recorded, and counts as a call
		r.Name, r.Label = "", "vault:parts"
	}
	if x.plan.check != nil {
		return nil, x.plan.check
	}
	if x.plan.kms != nil {
		if out, err = x.plan.kms.Perform(ctx, r); err != nil {
			return out, err
		}
	}
	if x.plan.do != nil {
		x.data, err = x.plan.do(ctx, out)
	}
	return out, err
}

// Describe implements pipeline.Operation.
func (x *exchange) Describe(r *pipeline.Request, record *audit.Record, out any) {
	if x.plan.kms != nil {
		x.plan.kms.Describe(r, record, out)
		return
	}
	secrets.Record(&r.Call, record)
	record.ReadOnly = x.route.effects.ReadOnly()
	if x.plan.describe != nil {
		x.plan.describe(record)
	}
}

// Wipe implements pipeline.Operation.
func (x *exchange) Wipe(out any) {
	if x.plan.kms != nil {
		x.plan.kms.Wipe(out)
	}
	for _, b := range x.secrets {
		clear(b)
	}
	x.secrets, x.data, x.params, x.plan = nil, nil, params{}, plan{}
}

// keep wipes b when the request ends.
func (x *exchange) keep(b []byte) []byte {
	x.secrets = append(x.secrets, b)
	return b
}

// Translate implements pipeline.Protocol.
func (x *exchange) Translate(_ *pipeline.Request, err error) pipeline.Outcome {
	if x.route.stores {
		return notStored(err)
	}
	return outcomeOf(err)
}

// Encode implements pipeline.Protocol.
func (x *exchange) Encode(r *pipeline.Request, buf []byte) []byte {
	o := &r.Outcome
	switch {
	case errors.Is(o.Err, fault.KMSInvalidSignatureException), errors.Is(o.Err, fault.KMSInvalidMacException):
		x.data, o.Status = object{"valid": false}, http.StatusOK // a failure only in the audit log
	case o.Err == nil && x.data == nil && x.beside == nil:
		o.Status = http.StatusNoContent
		return buf
	case o.Err == nil && x.status != 0:
		o.Status = x.status
	case o.Err == nil, o.Status == http.StatusNotFound && x.data != nil: // a deleted version shows its metadata
	case x.http == nil:
		return buf
	default:
		return appendJSON(buf, object{"errors": errorsOf(o)})
	}
	size := envelopeBytes + answer.Size(x.data) + answer.Size(x.ignored)
	if x.twice {
		size += answer.Size(x.data)
	}
	buf, fits := answer.Grow(r, buf, size) // append would not wipe what it outgrows
	if !fits {
		return buf
	}
	if x.http == nil {
		return appendJSON(buf, x.data)
	}
	envelope := object{
		"request_id": r.ID, "lease_id": "", "renewable": false, "lease_duration": 0,
		"data": x.data, "wrap_info": nil, "warnings": nil, "auth": nil,
	}
	for name, value := range x.beside {
		envelope[name] = value
	}
	if len(x.ignored) > 0 {
		warnings, _ := envelope["warnings"].([]string)
		envelope["warnings"] = append(warnings, "Endpoint ignored these unrecognized parameters: ["+strings.Join(x.ignored, " ")+"]")
	}
	buf = appendJSON(buf, envelope)
	if x.twice {
		buf[len(buf)-1] = ','
		buf = append(buf, x.data.(json.RawMessage)[1:]...)
	}
	return append(buf, '\n')
}

// Send implements pipeline.Protocol.
func (x *exchange) Send(r *pipeline.Request, response []byte) {
	if x.http == nil {
		x.answer, x.outcome = slices.Clone(response), r.Outcome
		return
	}
	send(x.w, r.Outcome.Status, response)
}
