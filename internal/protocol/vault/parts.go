package vault

import (
	"context"
	"encoding/json"
	"maps"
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

const (
	maxBatch = 1000
	// maxShared bounds the parameters beside a batch, which are read again for each item.
	maxShared = 8 << 10
)

// batch plans the route's operation for each item of batch_input. Parameters beside it apply to all items.
func (x *exchange) batch(item route) (plan, error) {
	var items []json.RawMessage
	x.params.decode("batch_input", "a list", &items)
	for _, text := range items {
		x.keep(text)
	}
	partial, _ := x.params.number("partial_failure_response_code")
	shared, size := maps.Clone(x.params.values), 0
	for _, name := range []string{"batch_input", "partial_failure_response_code", "plaintext", "ciphertext", "input"} {
		delete(shared, name)
		x.params.raw(name)
	}
	for name, v := range shared {
		size += len(name) + len(v)
		x.params.read = append(x.params.read, name)
	}
	switch {
	case x.params.bad != nil:
		return plan{}, x.params.bad
	case len(items) == 0 || len(items) > maxBatch:
		return plan{}, invalid("batch_input has 1 to %d items", maxBatch)
	case size > maxShared || len(shared) > 32:
		return plan{}, invalid("the parameters beside batch_input are too long: give them in its items")
	case partial != 0 && (partial < 200 || partial > 599 || partial == http.StatusNotFound):
		return plan{}, invalid("partial_failure_response_code is a status from 200 to 599, other than 404")
	}
	return plan{parts: true, do: func(ctx context.Context, _ any) (any, error) {
		results, failed := x.collect('['), 0
		defer results.wipe()
		for _, text := range items {
			reference, data, err := x.batchItem(ctx, item, shared, text)
			if err == nil { // the data is an object with members
				err = results.add(appendJSON([]byte(`{"reference":`), reference), []byte{','}, data[1:])
			} else if o := outcomeOf(err); o.Status == http.StatusBadRequest { // a refusal or an outage is no fault of one item
				err = results.add(appendJSON(nil, object{"reference": reference, "error": errorsOf(&o)[0]}))
				failed++
			}
			if err != nil {
				return nil, err
			}
		}
		if failed > 0 {
			x.status = http.StatusBadRequest
		}
		if failed > 0 && failed < len(items) && partial != 0 {
			x.status = int(partial)
		}
		return object{"batch_results": results.close(']')}, nil
	}}, nil
}

func (x *exchange) batchItem(ctx context.Context, item route, shared map[string]json.RawMessage, text []byte) (reference string, data json.RawMessage, err error) {
	p, err := parseParams(text, &x.secrets)
	if err != nil {
		return "", nil, err
	}
	if reference = p.text("reference"); p.bad != nil {
		return "", nil, p.bad
	}
	values := maps.Clone(shared)
	maps.Copy(values, p.values)
	delete(values, "reference")
	data, err = x.part(ctx, item, values)
	return reference, data, err
}
