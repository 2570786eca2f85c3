package vault

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// part sends a part of the request through the pipeline as a request of its own, and returns its data. So
// an item of a batch, or a step in making a key, is decided, counted and recorded like any other.
func (x *exchange) part(ctx context.Context, r route, values map[string]json.RawMessage) (json.RawMessage, error) {
	r.mount = x.route.mount
	p := &exchange{srv: x.srv, token: x.token, route: r}
	p.params = params{values: values, wipe: &p.secrets}
	x.srv.API.Pipeline().Serve(ctx, x.r.Client, p)
	x.ignore(p.ignored)
	if p.outcome.Status >= http.StatusBadRequest {
		f := fault.From(p.outcome.Err)
		return nil, fault.New(f.Code, "%s", f.Message) // with its cause, the pipeline might repeat all parts
	}
	return x.keep(p.answer), nil
}

// kms plans an operation of KMS. answer makes the data of its output; without one the status is 204.
func (x *exchange) kms(operation string, in region.Input, answer func(out any) (any, error)) plan {
	x.call(operation)
	p := plan{kms: x.srv.API.Call(operation, in)}
	if answer != nil {
		p.do = func(_ context.Context, out any) (any, error) { return answer(out) }
	}
	return p
}
