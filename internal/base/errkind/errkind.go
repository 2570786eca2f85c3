// Package errkind makes errors that carry their status in the operator API. A refusal means that
// nothing was done and that the same request would be refused again; every other error is answered
// as a failure of the node, which may pass.
package errkind

import (
	"errors"
	"fmt"
)

// Kind is why a request is refused. Its value is the HTTP status.
type Kind int

// The kinds of refusals.
const (
	Invalid   Kind = 400 // the request is wrong in itself
	Forbidden Kind = 403 // another caller could do it
	NotFound  Kind = 404 // what it names does not exist
	Conflict  Kind = 409 // the operator has to do something first; commands exit with code 3
)

// unavailable is the status of an error that is no refusal.
const unavailable = 503

type refusal struct {
	error
	kind Kind
}

func (r *refusal) Unwrap() error { return r.error }

// New returns a refusal, formatted like fmt.Errorf. Errors that wrap it keep its status.
func (k Kind) New(format string, a ...any) error { return &refusal{fmt.Errorf(format, a...), k} }

// Status returns the HTTP status of an error: that of the outermost refusal in it.
func Status(err error) int {
	if r, ok := errors.AsType[*refusal](err); ok {
		return int(r.kind)
	}
	return unavailable
}
