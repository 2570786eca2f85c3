// Package compose lets one operation be made of operations of KMS and IAM, its parts. Each part
// goes through the pipeline as a request of its own, with the signature of the whole: it needs its
// own permission and has its own audit record.
//
// The input of a part is planned on the state that decides the part, and planned again if the
// change meets another one. So a part can edit a document without losing what others write
// meanwhile.
package compose

import (
	"context"
	"errors"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iamfault"
)

// Plan makes the input of a part from c.State. Without an input there is nothing to do. A refusal
// comes with an input, and only a caller who is allowed that input learns of it.
type Plan func(c *region.Call) (in region.Input, refusal error)

// Always plans an input that does not depend on the state.
func Always(in region.Input) Plan {
	return func(*region.Call) (region.Input, error) { return in, nil }
}

// Step names a change of identities. The identity home does not trust the region that asks, so a
// step carries no input: the home plans that from the request that the client has signed.
type Step struct {
	// Operation is an operation of IAM.
	Operation string `json:"operation"`
	// Keys are the ARNs of keys in the region that received the request.
	Keys []string `json:"keys,omitempty"`
}

// Planner is the input of an operation that changes identities.
type Planner interface {
	// Plan is a [Plan] for a step of a request that was received in a region. It makes all checks
	// itself, since steps can be asked for in any order.
	Plan(s *region.Service, c *region.Call, received string, step Step) (in region.Input, refusal error)
}

// Parts runs the parts of one request. The error of a part is an *iamfault.Error.
type Parts interface {
	// KMS calls an operation of KMS whose output has no secret. The output is nil if there was
	// nothing to do.
	KMS(ctx context.Context, operation string, plan Plan) (output any, err error)
	// ReadIAM calls an operation of IAM that changes nothing.
	ReadIAM(ctx context.Context, operation string, in region.Input) error
	// ChangeIAM takes a step in the identity home, and returns once this region has the change. The
	// answer is that of the Query protocol in JSON, and the caller wipes it.
	ChangeIAM(ctx context.Context, step Step) (answer []byte, err error)
	// Host is the host by which the client has reached this node, "" if it has reached another.
	Host() string
}

// Is reports whether a part has failed with an error code.
func Is(err error, code string) bool {
	e, ok := errors.AsType[*iamfault.Error](err)
	return ok && e.Name == code
}
