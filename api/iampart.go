package api

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/trentkms/trent/internal/request/compose"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/iamfault"
)

// iamPart is a call of IAM that a composed operation makes for its caller, and its operation. Like
// any change of identities it is forwarded to their home, which verifies the signature of the
// whole.
type iamPart struct {
	followerExchange
	whole   *composedExchange
	step    *compose.Step // nil for a part that only reads
	plan    compose.Plan
	refused error // by the plan
}

// iamPart returns nil if IAM has no such operation.
func (x *composedExchange) iamPart(operation string, plan compose.Plan) *iamPart {
	q := &queryExchange{exchange: x.exchange, api: x.srv.queryAPIs[0]}
	q.op = q.api.Operations[operation]
	if q.op == nil {
		return nil
	}
	return &iamPart{followerExchange: followerExchange{queryExchange: q}, whole: x, plan: plan}
}

// stepPart returns nil if the request can have no such step.
func (x *composedExchange) stepPart(received string, step compose.Step) *iamPart {
	in, plans := x.in.(compose.Planner)
	p := x.iamPart(step.Operation, func(c *region.Call) (region.Input, error) {
		return in.Plan(x.srv.service, c, received, step)
	})
	if !plans || p == nil || !p.op.Write {
		return nil
	}
	p.step = &step
	return p
}

// ReadIAM implements compose.Parts.
func (x *composedExchange) ReadIAM(ctx context.Context, operation string, in region.Input) error {
	p := x.iamPart(operation, compose.Always(in))
	x.run(ctx, p)
	_, err := p.result()
	return err
}

// ChangeIAM implements compose.Parts.
func (x *composedExchange) ChangeIAM(ctx context.Context, step compose.Step) ([]byte, error) {
	p := x.stepPart(x.srv.service.Region(), step)
	x.run(ctx, p)
	return p.result()
}

// result is the answer of this region or of the home. The body of a failure is its message.
func (p *iamPart) result() ([]byte, error) {
	a := cmp.Or(p.relayed, &p.answer)
	switch {
	case a.Code == "":
		return a.Body, nil
	case bytes.HasPrefix(a.Body, []byte("<")): // the home has taken the request for one of the Query protocol
		return nil, &iamfault.Error{Name: "UnsupportedOperationException", Status: http.StatusBadRequest,
			Message: "The identity home runs a release before 0.4.0, which does not have this operation. Upgrade it first."}
	}
	return nil, &iamfault.Error{Name: a.Code, Status: a.Status, Message: string(a.Body)}
}

// decideStep decides a part of a request that a follower has received.
func (s *Server) decideStep(ctx context.Context, from string, f *forwardedRequest) ([]byte, error) {
	r, via, err := f.request(maxBody)
	if err != nil {
		return nil, err
	}
	var p *iamPart
	x := s.composedOf(&answerBuffer{header: make(http.Header)}, r, via)
	if x != nil && x.decode(ctx, &pipeline.Request{ID: f.PartOf, Body: f.Body}) == nil && x.invalid == nil {
		p = x.stepPart(from, *f.Step)
	}
	if p == nil || !region.ValidRequestID(f.PartOf) {
		return nil, errors.New("unreadable request")
	}
	client := x.client()
	client.RequestID, client.Follower = f.RequestID, from
	s.pipeline.Serve(ctx, client, p)
	defer clear(p.answer.Body)
	return p.reply(ctx, from, f.RequestID)
}

// Read implements pipeline.Protocol.
func (*iamPart) Read(*pipeline.Request) error { return nil }

// Decode implements pipeline.Protocol.
func (p *iamPart) Decode(_ context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	r.Name, r.Label = p.op.Name, p.op.Permission()
	p.invalid = errors.New("the part has no input yet") // which keeps the input out of the record
	return p, nil
}

// Authenticate implements pipeline.Protocol.
func (p *iamPart) Authenticate(ctx context.Context, r *pipeline.Request) (*region.Caller, error) {
	return p.authenticate(ctx, &r.Call, cmp.Or(r.Client.Follower, p.srv.service.Region()), p.whole.api.Service)
}

// Resolve implements pipeline.Operation.
func (p *iamPart) Resolve(ctx context.Context, r *pipeline.Request) error {
	c := &r.Call
	if err := cmp.Or(onlyKMS(c.Caller, p.api.Service, r.Name), p.admitSession(c)); err != nil {
		return err
	}
	p.in, p.refused = p.plan(c)
	if p.in == nil {
		if p.refused != nil {
			return fault.Internal(p.refused)
		}
		return nothingToDo(r)
	}
	p.invalid = nil
	c.Note(partOfNote, p.whole.request.ID)
	if home := c.State.Home(); home != nil && p.op.Write {
		f := p.forwarded(r)
		f.Body, f.Step = p.whole.request.Body, p.step
		f.PartOf = p.whole.request.ID
		return p.forward(ctx, r, home, f)
	}
	if in, ok := p.in.(region.Checker); ok {
		if err := in.Check(); err != nil {
			return err
		}
	}
	return p.op.Resolve(p.srv.service, c, p.in)
}

// Perform implements pipeline.Operation.
func (p *iamPart) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	if p.refused != nil {
		return nil, p.refused
	}
	return p.queryExchange.Perform(ctx, r)
}

// Encode implements pipeline.Protocol.
func (p *iamPart) Encode(r *pipeline.Request, buf []byte) []byte {
	switch {
	case r.Outcome.Err != nil:
		return append(buf, r.Outcome.Message...)
	case r.Output == nil || p.step == nil:
		return buf
	}
	p.secret = true
	return p.op.AppendJSON(buf, r.ID, r.Output)
}
