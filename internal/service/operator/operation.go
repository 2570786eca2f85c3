// Package operator is the operator API: a table with one typed row for each operation, the handler
// that serves the rows, and the call with which clients send them. Every row has a privilege level,
// and no policy can allow what leads to key material or to other accounts.
//
// The rows stand in one file for each subject, beside their request and response types.
package operator

import (
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/base/values"
)

const (
	// ActionPrefix begins the API's actions in policies.
	ActionPrefix = "trent:"
	// PathPrefix begins the API's paths on a listener. The admin socket has none.
	PathPrefix = "/trent"
)

// Level is the privilege level of an operation. Choose it by what a hostile caller could do with
// the result. The zero value is none, and no policy can allow it.
type Level uint8

const (
	// Policy is for managing the region: policies of the operator's account can allow it.
	Policy Level = iota + 1
	// Named is for what leads to key material or to other accounts: it takes a named operator or the
	// admin socket.
	Named
	// Socket is for what only the admin socket serves.
	Socket
)

// Operation is a row of the table, without its types.
type Operation struct {
	Pattern string // as http.ServeMux takes it, with one wildcard at most
	Action  string // the name in policies and audit records, without ActionPrefix
	Level   Level
	Effects effect.Set
	Command string // the command that sends it, for the reference page
	// Escalates reports whether a request of the level Policy needs a named operator after all. It
	// may be nil.
	Escalates func(path string, body []byte, st *fsm.State) bool
	// Irreversible reports whether a request falls under the two-person rule. It is nil if none does.
	Irreversible func(body []byte) bool
	// Admits says that the operation lets a node or a region in. Its requests through a listener fall
	// under the two-person rule, except dry runs.
	Admits bool

	request, response reflect.Type
	token             func(request any) string // the secret that a request brings; nil if there is none
	optionalBody      bool                     // no body means {}
	needsCluster      bool                     // only a node with a cluster block serves it
	long              bool                     // it may take LongTimeout
	run               func(ctx context.Context, b *Backend, request any) (any, error)
}

// ReadOnly reports whether the operation only reads metadata. It is false for nil. A row of
// package acts has no effects, and goes by its method.
func (o *Operation) ReadOnly() bool {
	if o == nil {
		return false
	}
	return o.Effects == effect.ReadsMetadata || o.Effects == 0 && strings.HasPrefix(o.Pattern, "GET ")
}

// Input is the type of the request.
func (o *Operation) Input() reflect.Type { return o.request }

// NeedsNamed reports whether no policy can allow a request.
func (o *Operation) NeedsNamed(path string, body []byte, st *fsm.State) bool {
	return o.Level != Policy || o.Escalates != nil && o.Escalates(path, body, st)
}

// Row is an operation with the types of its request and response.
//
// A field of the request with the tag `path:"name"` is the pattern's wildcard, one with
// `query:"name"` a query parameter (a string or a bool). All other fields are the JSON body.
type Row[Request, Response any] struct{ *Operation }

// None is the request or response of an operation that has none.
type None struct{}

// ByName is a request about what has a name.
type ByName struct {
	Name string `json:"-" path:"name"`
}

// Stream is a response that is not one JSON value. It is called once the operation has succeeded,
// and sets its own time limits.
type Stream func(http.ResponseWriter, *http.Request)

var (
	table  []*Operation
	routes = http.NewServeMux() // of the table's patterns, for Find
)

// row adds an operation to the table. The program does not start if two patterns conflict.
func row[Request, Response any](pattern, action string, level Level, effects effect.Set, command string,
	f func(context.Context, *Backend, Request) (Response, error)) Row[Request, Response] {
	o := &Operation{
		Pattern: pattern, Action: action, Level: level, Effects: effects, Command: command,
		request: reflect.TypeFor[Request](), response: reflect.TypeFor[Response](),
		run: func(ctx context.Context, b *Backend, in any) (any, error) { return f(ctx, b, *in.(*Request)) },
	}
	table = append(table, o)
	routes.Handle(pattern, http.NotFoundHandler())
	return Row[Request, Response]{o}
}

// irreversibleIf puts the requests for which is holds under the two-person rule.
func (r Row[Request, Response]) irreversibleIf(is func(Request) bool) Row[Request, Response] {
	r.Irreversible = func(body []byte) bool { return unreadableOr(body, is) }
	return r
}

func (r Row[Request, Response]) admitting() Row[Request, Response] {
	r.Admits = true
	return r
}

func (r Row[Request, Response]) withToken(of func(Request) string) Row[Request, Response] {
	r.token = func(in any) string { return of(*in.(*Request)) }
	return r
}

func always[Request any](Request) bool { return true }

// unreadableOr fails closed: what cannot be read is refused either way.
func unreadableOr[Request any](body []byte, is func(Request) bool) bool {
	var in Request
	return values.CheckJSON(body) != nil || json.Unmarshal(body, &in) != nil || is(in)
}

func (r Row[Request, Response]) escalatesIf(is func(path string, body []byte, st *fsm.State) bool) Row[Request, Response] {
	r.Escalates = is
	return r
}

func (r Row[Request, Response]) withOptionalBody() Row[Request, Response] {
	r.optionalBody = true
	return r
}

func (r Row[Request, Response]) withCluster() Row[Request, Response] {
	r.needsCluster = true
	return r
}

func (r Row[Request, Response]) takingLong() Row[Request, Response] {
	r.long = true
	return r
}

// All returns the table.
func All() []*Operation { return table }

// Find returns the operation that a request is for, or nil. The path is without PathPrefix.
func Find(r *http.Request) *Operation {
	_, pattern := routes.Handler(r)
	if i := slices.IndexFunc(table, func(o *Operation) bool { return o.Pattern == pattern }); i >= 0 {
		return table[i]
	}
	return nil
}

// NoPolicyAllows reports whether no policy can allow an action, given with its prefix in any case.
func NoPolicyAllows(action string) bool {
	return slices.ContainsFunc(table, func(o *Operation) bool {
		return o.Level != Policy && strings.EqualFold(ActionPrefix+o.Action, action)
	})
}
