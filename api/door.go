package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"runtime/debug"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/work"
)

// door has what is particular to one kind of request in the steps that all have in common. There are doors for requests to KMS, to IAM and
// STS, and to the operator API.
type door interface {
	// run works on the request from the first step to the last. It returns the client's error, nil for success.
	run(ctx context.Context) error
	// fail records the error that the client gets instead of an output; nil is success.
	fail(err error)
	// audits reports whether the door writes a record before the answer, writeRecord writes it.
	audits() bool
	writeRecord(ctx context.Context) error
	// answer writes the answer and ends the event.
	answer(w http.ResponseWriter)
}

// pass takes a request through its door.
func (x *exchange) pass(w http.ResponseWriter, d door) {
	defer x.leave()
	// The body comes first: a request counts as in flight once it is here, so that clients that send slowly hold no place.
	err := x.readBody(w)
	// Other requests that have arrived are read first. They then take each step together: they find its code in the processor's caches, and
	// more of them share a read round and a write of the audit log. A request that is alone goes on at once.
	runtime.Gosched()
	if err == nil && !x.arrive() {
		err = fault.Unavailable(errors.New("too many requests in flight"))
	}
	if err != nil {
		x.work = work.New(x.r.Context()) // the zero budget would count as spent
		d.fail(err)
		d.answer(w)
		return
	}
	ctx := withDeadline(x.r.Context(), x.srv.timeout)
	defer ctx.end()
	x.settle(ctx, d)
	d.answer(w)
}

// settle works on the request and writes its record: without a record there is no answer.
func (x *exchange) settle(ctx context.Context, d door) {
	x.work = work.New(ctx)
	d.fail(protected(ctx, d))
	if d.audits() {
		// A client that disconnects does not undo what was done: the record is written in any case.
		if err := d.writeRecord(context.Background()); err != nil {
			d.fail(recordFault(err))
		}
	}
}

// protected turns a panic into InternalFailure, so that one request cannot take the node down; the operator gets the stack.
func protected(ctx context.Context, d door) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fault.Panicked(fmt.Errorf("panic: %v\n%s", p, debug.Stack()))
		}
	}()
	return d.run(ctx)
}

// attempts is how often a change is decided in total. The last attempt holds back other changes of the key, so that no
// change starves.
const attempts = 3

// retry performs the operation, and decides again on a newer state when a change met another one.
func (x *exchange) retry(ctx context.Context, attempt func(context.Context) error) (err error) {
	release := func() {}
	defer func() { release() }()
	for n := 1; ; n++ {
		err = attempt(ctx)
		if _, met := errors.AsType[*region.RetryError](err); !met {
			return err
		}
		if n == attempts {
			return fault.Unavailable(fmt.Errorf("decided %d times, the last time undisturbed: %w", n, err))
		}
		if n == attempts-1 && len(x.call.Targets) > 0 {
			gate, through, err := x.srv.service.Hold(ctx, x.call.Targets[0].ARN)
			if err != nil {
				return fault.Unavailable(err)
			}
			x.gate, release = gate, through
		}
	}
}

// begin reads the state that an attempt is decided on; all attempts are one event.
func (x *exchange) begin(ctx context.Context, e region.Edge) error {
	st, err := x.srv.service.View(ctx)
	if err != nil {
		return err
	}
	if x.event == "" {
		x.event = newID()
	}
	x.call = region.Call{
		SourceVpc: x.via.VpcID, SourceVpce: x.via.VpceID,
		State: st, Now: x.srv.service.Now(), RequestID: x.id, EventID: x.event, Operation: x.target, Edge: e, Gate: x.gate, Work: &x.work,
		Targets: x.room.targets[:0], Decisions: x.room.decisions[:0], Resources: x.room.resources[:0],
	}
	return nil
}

// authenticate finds out who signed the request, for a service in a region.
func (x *exchange) authenticate(ctx context.Context, want scope) error {
	c := &x.call
	caller, err := x.srv.authn.authenticate(ctx, c.State, x.sig, x.bodyHash, c.Now, want)
	if err != nil {
		return err
	}
	c.Caller = caller
	x.srv.service.NoteCaller(caller, want.service, c.Now)
	return nil
}

// remembered reports whether a change has taken effect before, at the first attempt of the same call.
func (x *exchange) remembered() bool {
	c := &x.call
	x.identify()
	first, ok := c.State.Repeat(c.CommandID, c.Attempt, c.Signature)
	if !ok {
		return false
	}
	c.Objects = first.Objects
	return true
}

// authorize decides every target of the call. After a refusal there are decisions on those before the refused one.
func (x *exchange) authorize() error {
	c := &x.call
	for i := range c.Targets {
		d, err := x.srv.authz.decide(x, &c.Targets[i])
		if err != nil {
			return err
		}
		c.Decisions = append(c.Decisions, d)
	}
	return nil
}

// common fills in what the records of all doors have in common.
func (x *exchange) common() audit.Record {
	c := &x.call
	return audit.Record{
		UserIdentity: identityOf(c.Caller), EventTime: c.Now, EventName: x.target, AWSRegion: x.srv.service.Region(),
		SourceIPAddress: clientIP(x.r.RemoteAddr), UserAgent: firstOf(x.r.Header, "User-Agent"), RequestID: c.RequestID, EventID: c.EventID,
		RecipientAccountID: c.Caller.Account, TLSDetails: x.tlsDetails(), VPCEndpointID: x.via.VpceID,
	}
}
