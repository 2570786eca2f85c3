package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// jsonService is a service with what counts its requests.
type jsonService struct {
	*jsonapi.API
	meter *throttle.Meter
	limit throttle.Limit
}

func newJSONService(api *jsonapi.API) *jsonService {
	limit, err := throttle.PerSecond(api.Rate)
	if err != nil {
		panic("api: the rate of " + api.Service + ": " + err.Error())
	}
	return &jsonService{api, throttle.NewMeter(ownLedger{throttle.NewLedger(), limit}), limit}
}

// ownLedger leases tokens of a limit that each node keeps by itself.
type ownLedger struct {
	ledger *throttle.Ledger
	limit  throttle.Limit
}

// Lease implements throttle.Lessor.
func (o ownLedger) Lease(_ context.Context, a throttle.Ask) (throttle.Grant, error) {
	return o.ledger.Take(time.Now(), o.limit, 1, a), nil
}

// Nodes implements throttle.Lessor.
func (ownLedger) Nodes() int { return 1 }

// operationOf returns the operation that a target names, if it is of this service. Some SDKs leave out the
// namespace that stands before the service's name.
func (s *jsonService) operationOf(target string) (string, bool) {
	if name, ok := strings.CutPrefix(target, s.Target); ok {
		return name, true
	}
	namespace := strings.LastIndexByte(strings.TrimSuffix(s.Target, "."), '.') + 1
	return strings.CutPrefix(target, s.Target[namespace:])
}

// jsonServiceOf is the service that a request's target names, nil for KMS.
func (s *Server) jsonServiceOf(r *http.Request) *jsonService {
	t := r.Header["X-Amz-Target"]
	if len(s.services) == 0 || len(t) != 1 || strings.HasPrefix(t[0], targetPrefix) {
		return nil
	}
	for _, api := range s.services {
		if _, ok := api.operationOf(t[0]); ok {
			return api
		}
	}
	return nil
}

// jsonExchange is the protocol of a JSON service beside KMS, and its operation.
type jsonExchange struct {
	exchange
	api     *jsonService
	op      *jsonapi.Operation
	in      any
	invalid error
}

// Decode implements pipeline.Protocol.
func (x *jsonExchange) Decode(_ context.Context, r *pipeline.Request) (_ pipeline.Operation, err error) {
	name, _ := x.api.operationOf(x.r.Header.Get("X-Amz-Target"))
	if x.op = x.api.Operations[name]; x.op == nil {
		return nil, fault.New(fault.UnknownOperationException, "")
	}
	r.Name, r.Label, x.in = name, x.api.Service+":"+name, x.op.New()
	if x.invalid, err = decodeJSON(x.op.Input, r.Body, x.in); err != nil {
		return x, err
	}
	if x.op.Own != nil && x.invalid == nil {
		return x.op.Own(x.in), x.readSignature(r.Body)
	}
	return x, x.readSignature(r.Body)
}

// Authenticate implements pipeline.Protocol.
func (x *jsonExchange) Authenticate(ctx context.Context, r *pipeline.Request) (*region.Caller, error) {
	caller, err := x.authenticate(ctx, &r.Call, x.srv.service.Region(), x.api.Service)
	if err != nil {
		return nil, err
	}
	return caller, onlyKMS(caller, x.api.Service, r.Name)
}

// Throttle implements pipeline.Metered.
func (x *jsonExchange) Throttle(ctx context.Context, r *pipeline.Request, stage pipeline.Stage) error {
	k := throttle.Key{Scope: r.Call.Caller.Account, Quota: r.Label}
	if stage != pipeline.CallerQuotas || x.api.meter.Allow(ctx, k, x.api.limit) {
		return nil
	}
	return x.srv.throttle(r, "Rate exceeded")
}

// Resolve implements pipeline.Operation.
func (x *jsonExchange) Resolve(_ context.Context, r *pipeline.Request) error {
	if err := admitToIAM(r.Call.Caller, x.api.Service); err != nil {
		return err
	}
	// A transient row is judged elsewhere: a console session refuses to begin another, and each step
	// of a composed operation is a call of its own.
	outlasts := x.op.Effects.May(effect.IssuesCredential) && !x.op.Effects.Has(effect.Transient)
	if s := r.Call.Caller.Session; outlasts && s != nil && s.Console != "" {
		return fault.Denied(noConsoleCredentials)
	}
	if !x.op.Unrestricted {
		r.Call.Targets = append(r.Call.Targets, region.Target{Permission: cmp.Or(x.op.Permission, r.Label), ARN: "*"})
	}
	return nil
}

// Authorize implements pipeline.Guarded: the endpoint policy also applies to operations that need no permission.
func (x *jsonExchange) Authorize(r *pipeline.Request) error {
	if !x.op.Unrestricted {
		return nil
	}
	return r.AuthorizeEndpoint(r.Label)
}

// Perform implements pipeline.Operation. These services check the permission before the input.
func (x *jsonExchange) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	if x.invalid != nil {
		return nil, x.invalid
	}
	if x.op.Change != nil {
		r.Call.Work.Yield() // each call takes turns of its own
		return x.op.Change(ctx, x.callKMS, x.in)
	}
	return x.op.Do(ctx, &r.Call, x.in)
}

// Describe implements pipeline.Operation.
func (x *jsonExchange) Describe(_ *pipeline.Request, record *audit.Record, out any) {
	record.EventSource, record.ReadOnly = x.api.Source, x.op.Effects.ReadOnly()
	if x.op.Effects == 0 { // a row from before effects were declared
		record.ReadOnly = x.op.Change == nil
	}
	if x.invalid == nil {
		record.RequestParameters = x.op.Request.Append(nil, x.in)
	}
	if x.op.Response != nil && out != nil {
		record.ResponseElements = x.op.Response.Append(nil, out)
	}
}

// Wipe implements pipeline.Operation.
func (x *jsonExchange) Wipe(out any) {
	if x.op.Wipe != nil && out != nil {
		x.op.Wipe(out)
	}
	x.op.Input.Wipe(x.in)
	x.in = nil
}

// Translate implements pipeline.Protocol.
func (x *jsonExchange) Translate(_ *pipeline.Request, err error) pipeline.Outcome {
	if e, own := errors.AsType[*jsonapi.Error](err); own {
		return pipeline.Outcome{Status: http.StatusBadRequest, Code: e.Name, AuditCode: e.Name, Message: e.Message, Err: e}
	}
	return pipeline.OutcomeOf(fault.From(err))
}

// Encode implements pipeline.Protocol.
func (x *jsonExchange) Encode(r *pipeline.Request, buf []byte) []byte {
	if r.Outcome.Err != nil {
		return x.encodeJSONError(r, buf)
	}
	if x.op.Change != nil {
		text, _ := json.Marshal(r.Output) // texts and numbers
		return append(buf, text...)
	}
	return x.op.Output.Append(buf, r.Output)
}
