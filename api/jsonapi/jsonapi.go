// Package jsonapi is the form of the operations of JSON services beside KMS: AWS services of the JSON 1.1 protocol with few operations.
// A service is a table of them; how requests are served is in package api.
package jsonapi

import (
	"context"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/compose"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// API is one service.
type API struct {
	// Target stands before the operation's name in X-Amz-Target, its dot included.
	Target string
	// Service is the service in the scope of signatures, and the prefix of permissions.
	Service string
	// Source is the eventSource of records.
	Source string
	// Rate is how many requests a second an account may make at one node.
	Rate float64
	// Operations are the operations by name.
	Operations map[string]*Operation
	// Query is set for a service that speaks Query, JSON 1.0 and RPCv2 CBOR instead of JSON 1.1.
	Query *Query
}

// Query describes a service that began with the Query protocol, and has kept its error codes.
type Query struct {
	Version, Namespace string
	// Shapes are the names that errors have in the newer protocols, by their codes, where they differ.
	Shapes map[string]string
}

// Operation is one operation. It reads, or makes its changes by calls of KMS.
type Operation struct {
	Input, Output *awsjson.Shape
	// Effects says what the operation does. Without any, it is treated as if it might do anything.
	Effects effect.Set
	// Lead says how the operation can lead its caller to a key. It is needed if the operation issues a
	// credential or grants rights.
	Lead effect.Lead
	// Request are the members of the input that the record shows.
	Request *awsjson.Selection
	// Permission is what the caller needs, if it is not the service and the name of the operation.
	Permission string
	// Unrestricted says that every caller may, unless the endpoint policy forbids it.
	Unrestricted bool
	// Response are the members of the output that the record shows; nil for none.
	Response *awsjson.Selection
	// Wipe erases the secrets of an output; nil if it has none.
	Wipe func(out any)
	// New returns an empty input.
	New func() any
	// Do performs the operation for a caller who may.
	Do func(ctx context.Context, c *region.Call, in any) (out any, err error)
	// Change is called instead of Do if it is set. Its output has no shape, and is written by encoding/json.
	Change func(ctx context.Context, kms KMS, in any) (out any, err error)
	// Compose is called instead of Do if it is set, for an operation that is made of others.
	Compose func(ctx context.Context, parts compose.Parts, c *region.Call, in any) (out any, err error)
	// Own, if it is set, returns what is run for a valid input. That names its own permissions, and
	// is metered and recorded in its own way.
	Own func(in any) pipeline.Operation
}

// With declares the operation's effects, and returns the operation.
func (op *Operation) With(effects effect.Set) *Operation {
	op.Effects = effects
	return op
}

// KMS makes a call of KMS as the caller of an operation, and returns its refusal, nil for none.
type KMS func(ctx context.Context, operation string, in region.Input) *fault.Error

// DefineChange is Define for an operation that calls KMS.
func DefineChange[In, Out any](change func(ctx context.Context, kms KMS, in *In) (*Out, error), request ...string) *Operation {
	op := &Operation{Input: awsjson.Compile[In](), New: func() any { return new(In) }}
	op.Request = op.Input.MustSelect(request...)
	op.Lead = effect.Nowhere // the calls of KMS need actions of their own, which have their leads
	op.Change = func(ctx context.Context, kms KMS, in any) (any, error) { return change(ctx, kms, in.(*In)) }
	return op
}

// Define makes an operation of its function. It panics if a shape is wrong.
func Define[In, Out any](do func(ctx context.Context, c *region.Call, in *In) (*Out, error), request ...string) *Operation {
	op := &Operation{Input: awsjson.Compile[In](), Output: awsjson.Compile[Out](), New: func() any { return new(In) }}
	op.Request = op.Input.MustSelect(request...)
	op.Do = func(ctx context.Context, c *region.Call, in any) (any, error) {
		out, err := do(ctx, c, in.(*In))
		if err != nil {
			return nil, err
		}
		return out, nil
	}
	return op
}

// Error is an error that the service's model has for itself; its status is 400.
type Error struct{ Name, Message string }

// Error returns name and message.
func (e *Error) Error() string { return e.Name + ": " + e.Message }
