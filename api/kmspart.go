package api

import (
	"context"

	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// kmsPart is a call of KMS that another service makes for its caller. It goes through the pipeline as
// a request of its own, with the signature of the whole, so it is decided, counted and recorded like any.
type kmsPart struct {
	whole   *jsonExchange
	name    string
	in      region.Input
	refusal *fault.Error
}

// callKMS implements jsonapi.KMS.
func (x *jsonExchange) callKMS(ctx context.Context, operation string, in region.Input) *fault.Error {
	p := &kmsPart{whole: x, name: operation, in: in}
	x.srv.pipeline.Serve(ctx, x.client(), p)
	return p.refusal
}

// Read implements pipeline.Protocol.
func (*kmsPart) Read(*pipeline.Request) error { return nil }

// Decode implements pipeline.Protocol.
func (p *kmsPart) Decode(_ context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	r.Name, r.Label = p.name, p.name
	return p.whole.srv.Call(p.name, p.in), nil
}

// Authenticate implements pipeline.Protocol.
func (p *kmsPart) Authenticate(ctx context.Context, r *pipeline.Request) (*region.Caller, error) {
	return p.whole.Authenticate(ctx, r)
}

// Translate implements pipeline.Protocol.
func (p *kmsPart) Translate(_ *pipeline.Request, err error) pipeline.Outcome {
	p.refusal = p.whole.srv.ops[p.name].Answer(fault.From(err))
	return pipeline.OutcomeOf(p.refusal)
}

// Encode implements pipeline.Protocol.
func (*kmsPart) Encode(_ *pipeline.Request, buf []byte) []byte { return buf }

// Send implements pipeline.Protocol.
func (*kmsPart) Send(*pipeline.Request, []byte) {}
