package api

import (
	"context"
	"net/http"

	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// What the protocols of other packages take from this one.

// Call binds an operation of KMS to an input that another protocol has made, with all defaults filled in.
// It is checked, decided and recorded like a request to KMS.
func (s *Server) Call(operation string, in region.Input) pipeline.Operation {
	k := &kmsCall{srv: s, op: s.ops[operation], in: in}
	if violated := k.op.input.Validate(in); violated != nil {
		k.invalid = fault.New(fault.ValidationException, "%s", violated.Message)
	}
	return k
}

// Count counts a request of another protocol against the quotas of the operation r.Name, if KMS has one.
func (s *Server) Count(ctx context.Context, r *pipeline.Request, stage pipeline.Stage) error {
	k := kmsCall{srv: s, op: s.ops[r.Name]}
	if k.op == nil {
		return nil
	}
	return k.Throttle(ctx, r, stage)
}

// Client describes where a request over the endpoint came from.
func (e *Endpoint) Client(r *http.Request) pipeline.Client {
	return (&exchange{via: e, r: r}).client()
}
