package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/api/query"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
)

// Question is what the policy engine is asked about one permission of a call.
type Question struct {
	Action  string
	ARN     string
	Request *policy.Request // good while the question is looked at
}

// Questions resolves a call of an operation as the pipeline does, and shows each question that it puts to the policy engine. Of the members
// the input has those that the operation knows.
func (s *Server) Questions(c region.Call, service, operation string, members map[string]any, look func(Question)) error {
	x := &questionsExchange{caller: c.Caller, ask: func(r *pipeline.Request) error {
		c.Edge, r.Name = r.Call.Edge, operation
		r.Call = c
		if err := s.resolve(&r.Call, service, operation, members); err != nil {
			return err
		}
		for i := range r.Call.Targets {
			t := &r.Call.Targets[i]
			req, err := r.Question(t)
			if err != nil {
				return err
			}
			look(Question{req.Action, t.ARN, req})
		}
		return pipeline.ErrAnswered
	}}
	s.pipeline.Serve(context.Background(), pipeline.Client{Addr: "192.0.2.1:1"}, x)
	return x.err
}

// questionsExchange is a protocol that stops when its request is resolved.
type questionsExchange struct {
	regionExchange
	caller *region.Caller
	ask    func(*pipeline.Request) error
	err    error
}

func (x *questionsExchange) Decode(_ context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	r.OmitRecord()
	return x, nil
}

func (x *questionsExchange) Authenticate(context.Context, *pipeline.Request) (*region.Caller, error) {
	return x.caller, nil
}

func (*questionsExchange) Throttle(context.Context, *pipeline.Request, pipeline.Stage) error {
	return nil
}
func (x *questionsExchange) Resolve(_ context.Context, r *pipeline.Request) error { return x.ask(r) }
func (x *questionsExchange) Send(r *pipeline.Request, _ []byte)                   { x.err = r.Outcome.Err }

// resolve decodes the members as the operation's protocol does, and finds what they are about.
func (s *Server) resolve(c *region.Call, service, operation string, members map[string]any) error {
	known := s.MembersOf(service, operation, members)
	if service == "kms" {
		op := s.ops[operation]
		body, err := json.Marshal(known)
		if err != nil {
			return err
		}
		in := op.newInput()
		if invalid, err := op.input.Decode(body, in); err != nil || invalid != nil {
			return fmt.Errorf("%v, %v", invalid, err)
		}
		r := s.service.NewResolver(c, op.Name, op.Aliases, op.CrossAccount)
		return in.Resolve(&r)
	}
	op, values := s.door(service).Operations[operation], url.Values{}
	for name, v := range known {
		AddForm(values, name, v)
	}
	form, err := query.ParseForm([]byte(values.Encode()))
	if err != nil {
		return err
	}
	in, invalid, err := op.Decode(form)
	if err != nil || invalid != nil {
		return fmt.Errorf("%v, %v", invalid, err)
	}
	return op.Resolve(s.service, c, in)
}

func (s *Server) door(service string) *query.API {
	return s.queryAPIs[slices.IndexFunc(s.queryAPIs, func(a *query.API) bool { return a.Service == service })]
}

// MembersOf are those of the members that an operation has.
func (s *Server) MembersOf(service, operation string, members map[string]any) map[string]any {
	if service == "kms" {
		return membersOf(s.ops[operation].input.Type(), members)
	}
	return membersOf(s.door(service).Operations[operation].Input(), members)
}

// membersOf are those of the members that a struct type has.
func membersOf(t reflect.Type, members map[string]any) map[string]any {
	out := make(map[string]any)
	for field := range t.Fields() {
		wire := field.Tag.Get("wire")
		if wire == awsjson.Inline {
			for name, v := range membersOf(field.Type, members) {
				out[name] = v
			}
			continue
		}
		name, _, _ := strings.Cut(wire, ",")
		if v, ok := members[name]; ok {
			out[name] = v
		}
	}
	return out
}

// AddForm adds a value as the Query protocol spells it.
func AddForm(values url.Values, name string, v any) {
	switch v := v.(type) {
	case []any:
		for i, item := range v {
			AddForm(values, fmt.Sprintf("%s.member.%d", name, i+1), item)
		}
	case map[string]any:
		for member, inner := range v {
			AddForm(values, name+"."+member, inner)
		}
	default:
		values.Set(name, fmt.Sprint(v))
	}
}

// MembersIn describes what a request of a KMS operation has.
func MembersIn(op *Operation) []awsjson.Member { return op.input.Members() }
