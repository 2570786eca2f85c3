package api

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	//lint:ignore SA1019 OperatorAPI.Act of release 0.2.0 has its type from there
	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// OperatorPrefix begins the paths of the operator API on a listener; what follows is the path of OperatorAPI.Handler.
const OperatorPrefix = operator.PathPrefix

// operatorService is the service in the scope of signatures for the operator API, and the prefix of its actions.
const operatorService = "trent"

// operatorSource is the eventSource of its records.
const operatorSource = operator.EventSource

// OperatorAPI is the API with which operators manage a node and its region.
type OperatorAPI struct {
	Handler http.Handler
	// Act is the act that a request is for, nil if there is nothing at its path.
	//
	// Deprecated: leave it nil, and the table of the operator API decides.
	Act func(*http.Request) *acts.Act
	// TrustRoot makes the root user of the operator's account count as a named operator.
	TrustRoot bool
}

// operatorExchange is the protocol of the operator API, and its operation. A request must be signed for
// the service trent, by a named operator or by a principal of the account that the region was made with.
type operatorExchange struct {
	exchange
	api      *OperatorAPI
	inner    *http.Request       // with the path below OperatorPrefix
	op       *operator.Operation // nil if there is nothing at the path
	response operator.Response
}

func (s *Server) serveOperator(w http.ResponseWriter, r *http.Request, via *Endpoint) {
	x := &operatorExchange{exchange: exchange{srv: s, via: via, w: w, r: r}, api: s.operator, inner: r.Clone(r.Context())}
	x.inner.URL.Path, x.inner.URL.RawPath = strings.TrimPrefix(r.URL.Path, OperatorPrefix), ""
	x.response.ResponseWriter = w
	x.serve(x)
}

// Decode implements pipeline.Protocol.
func (x *operatorExchange) Decode(_ context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	x.op = x.api.find(x.inner)
	if x.op != nil {
		r.Name = x.op.Action
	}
	return x, x.readSignature(r.Body)
}

// Authenticate implements pipeline.Protocol. Only callers who are known learn which paths exist.
func (x *operatorExchange) Authenticate(ctx context.Context, r *pipeline.Request) (*region.Caller, error) {
	caller, err := x.srv.authn.Operator(ctx, &r.Call, &x.sig, x.bodyHash, operatorService)
	if err != nil {
		return nil, err
	}
	if r.Name != "" {
		r.Label = operator.ActionPrefix + r.Name
	}
	if err := onlyKMS(caller, operatorService, r.Name); err != nil || x.op != nil && x.op.Level != operator.Socket {
		return caller, err
	}
	if x.op == nil { // an attempt at what only the socket serves is recorded
		r.OmitRecord()
	}
	return caller, fault.New(fault.UnknownOperationException, "There is nothing at %s %s.", x.r.Method, x.inner.URL.Path)
}

// Resolve implements pipeline.Operation. A named operator needs no policies.
func (x *operatorExchange) Resolve(_ context.Context, r *pipeline.Request) error {
	s, c := x.srv.service, &r.Call
	if c.Caller.Kind == region.PrincipalOperator {
		return nil
	}
	account := s.OperatorAccount(c.State)
	if account == "" { // an action on nobody's resource would be allowed to administrators of every account
		return fault.Unavailable(errors.New("the region has no operator's account"))
	}
	c.Targets = append(c.Targets, region.Target{Permission: r.Label, Account: account, ARN: s.OperatorARN(account)})
	return nil
}

// Authorize implements pipeline.Guarded: what no policy can allow takes a named operator.
func (x *operatorExchange) Authorize(r *pipeline.Request) error {
	caller, permission := r.Call.Caller, r.Label
	beyond := x.op.NeedsNamed(x.inner.URL.Path, r.Body, r.Call.State)
	if caller.Kind == region.PrincipalOperator {
		if beyond && x.sig.Presigned { // anyone who has seen such a request could repeat it for days
			return fault.Denied("%s is not allowed to a presigned request: sign it in the header Authorization.", permission)
		}
		return r.AuthorizeEndpoint(permission)
	}
	if s := caller.Session; s != nil && s.Console != "" && !x.op.ReadOnly() {
		// A browser stores it, and a snapshot or a removed node would outlast its revocation.
		return fault.Denied("%s is not allowed to a console session, which can only read the operator API.", permission)
	}
	if !beyond || x.api.TrustRoot && caller.Kind == region.PrincipalRoot && caller.Session == nil {
		return nil
	}
	return fault.Denied("User: %s is not authorized to perform: %s on resource: "+
		"%s because no policy can allow access to key material or other accounts. Use a node's admin socket, "+
		"or a named operator's credentials from 'trent operator operators add NAME'.",
		caller.ARN, permission, r.Call.Targets[0].ARN)
}

// Perform implements pipeline.Operation.
func (x *operatorExchange) Perform(_ context.Context, r *pipeline.Request) (any, error) {
	caller := r.Call.Caller
	q := x.inner.WithContext(region.WithAsker(x.r.Context(), region.Asker{By: caller.ARN, AccessKeyID: caller.AccessKeyID, RequestID: r.ID}))
	r.Call.Work.Yield() // the handler waits under a context of its own
	x.response.Perform(r, x.api.Handler, q)
	return nil, nil
}

// Describe implements pipeline.Operation.
func (x *operatorExchange) Describe(r *pipeline.Request, record *audit.Record, _ any) {
	x.op.Describe(record, x.inner, r.Body)
}

// Wipe implements pipeline.Operation: the input is the body.
func (*operatorExchange) Wipe(any) {}

// Translate implements pipeline.Protocol.
func (*operatorExchange) Translate(_ *pipeline.Request, err error) pipeline.Outcome {
	o := pipeline.OutcomeOf(fault.From(err))
	switch {
	case errors.Is(err, fault.UnknownOperationException):
		o.Status = http.StatusNotFound
	case errors.Is(err, fault.ThrottlingException):
		o.Status = http.StatusTooManyRequests
	case o.Status < http.StatusInternalServerError:
		o.Status = http.StatusForbidden
	}
	o.Code = strconv.Itoa(o.Status)
	return o
}

// Encode implements pipeline.Protocol.
func (*operatorExchange) Encode(r *pipeline.Request, buf []byte) []byte {
	if r.Outcome.Err == nil {
		return buf
	}
	return operator.AppendError(buf, r.Outcome.Err.Error())
}

// Send implements pipeline.Protocol.
func (x *operatorExchange) Send(r *pipeline.Request, response []byte) { x.response.Finish(r, response) }
