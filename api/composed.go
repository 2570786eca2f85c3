package api

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/trentkms/trent/internal/request/compose"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/iamfault"
)

// composedExchange is an operation of a JSON service that is made of parts. It implements
// compose.Parts.
type composedExchange struct {
	jsonExchange
	request *pipeline.Request
}

// composedOf returns the exchange for a request, nil if its operation is not made of parts.
func (s *Server) composedOf(w http.ResponseWriter, r *http.Request, via *Endpoint) *composedExchange {
	api := s.jsonServiceOf(r)
	if api == nil {
		return nil
	}
	name, _ := api.operationOf(r.Header.Get("X-Amz-Target"))
	if op := api.Operations[name]; op == nil || op.Compose == nil {
		return nil
	}
	return &composedExchange{jsonExchange: jsonExchange{exchange: exchange{srv: s, via: via, w: w, r: r, regional: true}, api: api}}
}

// Decode implements pipeline.Protocol.
func (x *composedExchange) Decode(ctx context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	if err := x.decode(ctx, r); err != nil {
		return x, err
	}
	return x, x.passOn(ctx, r)
}

// decode reads input and signature. What is wrong with the input is reported once the caller is
// known.
func (x *composedExchange) decode(ctx context.Context, r *pipeline.Request) error {
	x.request = r
	if _, err := x.jsonExchange.Decode(ctx, r); err != nil {
		return err
	}
	if in, ok := x.in.(region.Checker); ok && x.invalid == nil {
		x.invalid = in.Check()
	}
	return nil
}

// Authorize implements pipeline.Guarded: all policies are asked about each part.
func (*composedExchange) Authorize(*pipeline.Request) error { return nil }

// Perform implements pipeline.Operation.
func (x *composedExchange) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	if x.invalid != nil {
		return nil, x.invalid
	}
	return x.op.Compose(ctx, x, &r.Call, x.in)
}

// Translate implements pipeline.Protocol: the error of a part stays as it is.
func (x *composedExchange) Translate(r *pipeline.Request, err error) pipeline.Outcome {
	if e, ok := errors.AsType[*iamfault.Error](err); ok {
		return pipeline.Outcome{Status: e.Status, Code: e.Name, AuditCode: e.Name, Message: e.Message, Err: e}
	}
	return x.jsonExchange.Translate(r, err)
}

// Encode implements pipeline.Protocol.
func (x *composedExchange) Encode(r *pipeline.Request, buf []byte) []byte {
	if x.passed != nil && r.Outcome.Err == nil {
		return x.encodePassed(r, buf)
	}
	return x.jsonExchange.Encode(r, buf)
}

// Host implements compose.Parts.
func (x *composedExchange) Host() string {
	if x.via.from != "" {
		return ""
	}
	return (&url.URL{Host: x.r.Host}).Hostname()
}

// KMS implements compose.Parts.
func (x *composedExchange) KMS(ctx context.Context, operation string, plan compose.Plan) (any, error) {
	p := &plannedKMS{kmsPart: kmsPart{whole: &x.jsonExchange, name: operation}, plan: plan, of: x.request.ID}
	x.run(ctx, p)
	if f := p.refusal; f != nil {
		return nil, &iamfault.Error{Name: f.Code.Name(), Status: f.Code.HTTPStatus(), Message: f.Message}
	}
	return p.output, nil
}

// run sends a part through the pipeline, where it takes turns at the processor of its own.
func (x *composedExchange) run(ctx context.Context, part pipeline.Protocol) {
	x.request.Call.Work.Yield()
	x.srv.pipeline.Serve(ctx, x.client(), part)
}

// partOfNote is the member of a part's record that has the request ID of the whole.
const partOfNote = "partOfRequest"

// nothingToDo is what Resolve returns for a part without an input.
func nothingToDo(r *pipeline.Request) error {
	r.OmitRecord()
	return pipeline.ErrAnswered
}

// plannedKMS is a kmsPart whose input is planned at each attempt, and its operation.
type plannedKMS struct {
	kmsPart
	*kmsCall
	plan    compose.Plan
	of      string
	refused error // by the plan
	output  any
}

// Decode implements pipeline.Protocol.
func (p *plannedKMS) Decode(_ context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	r.Name, r.Label = p.name, p.name
	s := p.whole.srv
	op := s.ops[p.name]
	p.kmsCall = &kmsCall{srv: s, op: op, in: op.newInput()}
	return p, nil
}

// Resolve implements pipeline.Operation.
func (p *plannedKMS) Resolve(ctx context.Context, r *pipeline.Request) error {
	in, refusal := p.plan(&r.Call)
	if in == nil {
		return nothingToDo(r)
	}
	p.kmsCall.in, p.refused = in, refusal
	if violated := p.op.input.Validate(in); violated != nil {
		return fault.New(fault.ValidationException, "%s", violated.Message)
	}
	r.Call.Note(partOfNote, p.of)
	return p.kmsCall.Resolve(ctx, r)
}

// Perform implements pipeline.Operation.
func (p *plannedKMS) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	if p.refused != nil {
		return nil, p.refused
	}
	return p.kmsCall.Perform(ctx, r)
}

// Encode implements pipeline.Protocol.
func (p *plannedKMS) Encode(r *pipeline.Request, buf []byte) []byte {
	p.output = r.Output
	return buf
}
