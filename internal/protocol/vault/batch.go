package vault

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"net/http"

	"github.com/trentkms/trent/region/fault"
)

const (
	maxBatch = 1000
	// maxShared bounds the parameters beside a batch, which are read again for each item.
	maxShared = 8 << 10
)

// batch is an operation for each item of batch_input.
type batch struct {
	of    *exchange
	item  route
	items []json.RawMessage
	// shared are the parameters beside batch_input, which apply to all items.
	shared map[string]json.RawMessage
	// partial is the status of a strict batch with good and bad items.
	partial int
}

// batched lets an operation take batch_input.
func batched(prepare func(*exchange) (plan, error)) func(*exchange) (plan, error) {
	return func(x *exchange) (plan, error) {
		if x.params.raw("batch_input") == nil {
			return prepare(x)
		}
		item := x.route
		item.prepare = prepare
		return x.planBatch(item)
	}
}

func (x *exchange) planBatch(item route) (plan, error) {
	b, err := x.readBatch(item)
	return plan{parts: true, do: b.run}, err
}

func (x *exchange) readBatch(item route) (*batch, error) {
	b := &batch{of: x, item: item, shared: maps.Clone(x.params.values), partial: http.StatusBadRequest}
	x.params.decode("batch_input", "a list", &b.items)
	for _, text := range b.items {
		x.keep(text)
	}
	if item.strict {
		if status, _ := x.params.number("partial_failure_response_code"); status != 0 {
			b.partial = int(status)
		}
	}
	for _, name := range []string{"batch_input", "plaintext", "ciphertext", "input"} {
		delete(b.shared, name)
	}
	size := 0
	for name, v := range b.shared {
		size += len(name) + len(v)
	}
	switch {
	case x.params.bad != nil:
		return nil, x.params.bad
	case len(b.items) == 0 || len(b.items) > maxBatch:
		return nil, invalid("batch_input has 1 to %d items", maxBatch)
	case size > maxShared || len(b.shared) > 32:
		return nil, invalid("the parameters beside batch_input are too long: give them in its items")
	case b.partial < 200 || b.partial > 599 || b.partial == http.StatusNotFound:
		return nil, invalid("partial_failure_response_code is a status from 200 to 599, other than 404")
	}
	return b, nil
}

func (b *batch) allHaveContext() bool {
	for _, text := range b.items {
		if _, values, err := b.read(text); err != nil || empty(values["context"]) {
			return false
		}
	}
	return true
}

// read returns the reference and the parameters of an item.
func (b *batch) read(text []byte) (reference string, values map[string]json.RawMessage, err error) {
	p, err := parseParams(text, &b.of.secrets)
	if err != nil {
		return "", nil, invalid("an item of batch_input is no JSON object")
	}
	reference = p.text("reference")
	values = maps.Clone(b.shared)
	maps.Copy(values, p.values)
	delete(values, "reference")
	return reference, values, p.err()
}

func (b *batch) run(ctx context.Context, _ any) (any, error) {
	x := b.of
	results, failed := x.collect('['), 0
	defer results.wipe()
	for _, text := range b.items {
		var data json.RawMessage
		reference, values, err := b.read(text)
		if err == nil {
			data, err = x.part(ctx, b.item, values)
		}
		if err == nil { // the data is an object with members
			err = results.add(appendJSON([]byte(`{"reference":`), reference), []byte{','}, data[1:])
		} else if ofOneItem(err) {
			err = results.add(appendJSON(nil, b.failure(reference, err)))
			failed++
		}
		if err != nil {
			return nil, err
		}
	}
	switch {
	case !b.item.strict || failed == 0:
	case failed < len(b.items):
		x.status = b.partial
	default:
		x.status = http.StatusBadRequest
	}
	return object{"batch_results": results.close(']')}, nil
}

// ofOneItem reports whether the other items can succeed. They cannot after a refusal or an outage,
// or with a key that is missing or has another use.
func ofOneItem(err error) bool {
	return outcomeOf(err).Status == http.StatusBadRequest &&
		!errors.Is(err, fault.NotFoundException) && !errors.Is(err, fault.InvalidKeyUsageException)
}

// failure is the result of a bad item. The status may be 200, so a verification says "not valid".
func (b *batch) failure(reference string, err error) object {
	o := outcomeOf(err)
	result := object{"reference": reference, "error": errorsOf(&o)[0]}
	if b.item.verifies {
		result["valid"] = false
	}
	return result
}
