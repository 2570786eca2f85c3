package pipeline

import (
	"cmp"
	"context"
	"errors"
	"net/http"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// Protocol is one request as its protocol sees it. The methods are called in the order in which they
// are declared, so a protocol chooses its order of errors by where it reports each.
type Protocol interface {
	// Read takes the message off the wire with [Request.ReadBody].
	Read(r *Request) error
	// Decode finds the operation in the protocol's table, binds it to its input, and sets r.Name and
	// r.Label. An operation that comes with an error is only wiped.
	Decode(ctx context.Context, r *Request) (Operation, error)
	// Authenticate finds the caller in r.Call.State. A caller that comes with an error is known and
	// refused, which is recorded.
	Authenticate(ctx context.Context, r *Request) (*region.Caller, error)
	// Translate puts an error of any step into the protocol's words.
	Translate(r *Request, err error) Outcome
	// Encode appends the response to buf: the error of r.Outcome if there is one, else r.Output. It is called
	// again with an error if there is no room for the response. buf has room for r.Output; a protocol
	// that answers with something else grows buf by answer.Grow.
	Encode(r *Request, buf []byte) []byte
	// Send writes the response, and must not keep it. The request has no slot, body, call or output any more.
	Send(r *Request, response []byte)
}

// Operation is a row of a protocol's table, bound to the input of one request. If a change meets
// another one, Authenticate, Resolve and Perform are called again on a newer state.
type Operation interface {
	// Resolve checks the input, and appends each permission that it needs to r.Call.Targets.
	Resolve(ctx context.Context, r *Request) error
	// Perform does the work, once every target is allowed.
	Perform(ctx context.Context, r *Request) (output any, err error)
	// Describe completes the audit record, which has caller, client and error already. output is nil
	// after a failure.
	Describe(r *Request, record *audit.Record, output any)
	// Wipe overwrites the secrets of input and output, and lets go of both.
	Wipe(output any)
}

// Guarded is an operation with a rule of its own, which is asked after the policies. An operation
// that names no target is refused unless it has one.
type Guarded interface {
	Authorize(r *Request) error
}

// Metered is an operation with request quotas. Throttle is called once for each stage.
type Metered interface {
	Throttle(ctx context.Context, r *Request, stage Stage) error
}

// Stage says which quotas a request is counted against.
type Stage uint8

const (
	// CallerQuotas are counted right after authentication.
	CallerQuotas Stage = iota + 1
	// TargetQuotas are counted after authorization, so that a caller who may not use a key does not
	// learn its type.
	TargetQuotas
)

// Local is the protocol of an operator on the node's own machine, who must get in whatever
// condition node and region are in. Its requests see the state that the node has applied, without a
// read round. They take nothing that tenants share, so the listener has to bound them, and they
// count in no usage or metric of the API.
type Local interface {
	// Record writes the audit record, which it must not keep. An error withholds the response.
	Record(record *audit.Record) error
}

// Prover is a protocol whose requests another region can authenticate by itself.
type Prover interface {
	// Proof is the request as the client signed it.
	Proof(r *Request) []byte
}

// ErrAnswered, from Decode or Resolve, says that nothing is left to perform: another region has
// served the request, or it repeats a change that has taken effect.
var ErrAnswered = errors.New("pipeline: the request has its answer")

// Answered is what Resolve returns for a repeat, given the first attempt's output.
func (r *Request) Answered(output any, err error) error {
	r.Output = output
	return cmp.Or(err, ErrAnswered)
}

// The causes of the pipeline's own refusals. Each comes in a fault with the code ServiceUnavailable.
var (
	ErrBusy     = errors.New("too many requests in flight")
	ErrCrowded  = errors.New("too many requests of this account in flight")
	ErrNoState  = errors.New("the state cannot be read")
	ErrNoRecord = errors.New("the audit log cannot be written")
)

// Outcome is how a request ended, in its protocol's words.
type Outcome struct {
	// Status is the HTTP status, or the nearest one. From 500 on, a failure is logged as an error.
	Status int
	// Code is the name of the error for the client and the metrics, AuditCode that in the record.
	Code, AuditCode string
	Message         string
	// Err is the cause for the node's log, nil for success.
	Err error
}

var success = Outcome{Status: http.StatusOK, Code: "OK"}

// OutcomeOf is a fault in the words of KMS.
func OutcomeOf(f *fault.Error) Outcome {
	return Outcome{f.Code.HTTPStatus(), f.Code.Name(), f.Code.AuditCode(), f.Message, f}
}
