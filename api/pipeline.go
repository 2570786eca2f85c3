package api

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// exchange is one request on its way through the pipeline. It belongs to one goroutine.
type exchange struct {
	srv   *Server
	via   *Endpoint
	r     *http.Request
	start time.Time
	id    string // x-amzn-RequestId, the same as requestID in the audit record
	event string // eventID in the audit record; all attempts are one event
	// from is the region that has received a request which this one decides as the home of the identities, "" for its own.
	from string

	body     []byte  // in buf; wiped at the end, since it carries plaintext
	buf      *[]byte // pooled
	bodyHash [sha256.Size]byte
	reserved int64 // bytes of Server.bodyMemory

	target string     // the operation's name as the client sent it
	op     *Operation // nil for operations that this service does not perform
	in     region.Input
	// invalid is the ValidationException that decoding found; it is answered after authentication.
	invalid error
	sig     *sigv4.Request
	call    region.Call
	out     any
	fault   *fault.Error
	work    work.Budget   // of all attempts together
	gate    cluster.Gate  // what is held for a change that was refused twice
	waits   bool          // counts among those that wait to be authenticated
	place   *atomic.Int64 // the account's requests in flight, this one among them; nil before it is admitted
	charged bool          // against the quotas of its keys
	// passed is the answer of the region that the request was passed on to.
	passed *passedAnswer
	// unrecorded refusals are not in the audit log, but in the operator's log and in the metrics.
	unrecorded bool

	room room
}

// exchanges keeps exchanges between requests: they are 2 KiB each.
var exchanges = sync.Pool{New: func() any { return new(exchange) }}

func newExchange(s *Server, via *Endpoint, r *http.Request) *exchange {
	x := exchanges.Get().(*exchange)
	x.srv, x.via, x.r, x.start = s, via, r, time.Now()
	x.id, x.event = newIDs()
	return x
}

// release forgets the request. Nothing refers to the exchange or its memory any more: goroutines that outlive the request only
// have a context and rows of the state.
func (x *exchange) release() {
	*x = exchange{}
	exchanges.Put(x)
}

// run works on the request from the first step to the last. It returns the client's error, nil for success with x.out.
func (x *exchange) run(ctx context.Context) error {
	if err := x.decode(); err != nil {
		return err
	}
	if err := x.room.sig.Read(x.r); err != nil {
		return signatureFault(err)
	}
	x.sig = &x.room.sig
	if to := x.elsewhere(); to != "" {
		return x.passOn(ctx, to)
	}
	x.bodyHash = sha256.Sum256(x.body)
	return x.retry(ctx, x.attempt)
}

// attempt decides and performs the operation on one state.
func (x *exchange) attempt(ctx context.Context) error {
	if err := x.begin(ctx, (*edge)(x)); err != nil {
		return err
	}
	if err := x.authenticate(ctx, scope{x.srv.service.Region(), signedService}); err != nil {
		return err
	}
	if x.call.Caller.Kind == region.PrincipalService {
		if err := x.serviceCall(ctx, x.call.State, x.call.Now); err != nil {
			return err
		}
	}
	if err := x.admit(ctx); err != nil {
		return err
	}
	switch {
	case x.op == nil:
		return fault.New(fault.UnsupportedOperationException, "%s is not supported in this Region.", x.target)
	case x.invalid != nil:
		return x.invalid
	}
	if x.op.Class == Write && !x.op.isDryRun(x.in) && x.remembered() {
		var err error
		x.out, err = x.op.again(x.srv.service, ctx, &x.call, x.in)
		return err
	}
	return x.decideAndDo(ctx)
}

// decideAndDo is the part of an attempt behind authentication.
func (x *exchange) decideAndDo(ctx context.Context) (err error) {
	c, op := &x.call, x.op
	c.DryRun = op.isDryRun(x.in)
	if in, ok := x.in.(region.Checker); ok {
		if err := in.Check(); err != nil {
			return err
		}
	}
	if in, ok := x.in.(region.Tokened); ok {
		if c.TokenGrants, err = x.srv.service.OpenGrantTokens(ctx, c.State, in.Tokens()); err != nil {
			return err
		}
	}
	x.room.resolver = x.srv.service.NewResolver(c, op.Name, op.Aliases, op.CrossAccount)
	if err := x.resolve(ctx); err != nil {
		return err
	}
	if err := x.authorize(); err != nil {
		return err
	}
	if err := x.charge(ctx); err != nil {
		return err
	}
	if err := x.checkKeys(); err != nil {
		return err
	}
	if x.out, err = op.do(x.srv.service, ctx, c, x.in); err != nil {
		return err
	}
	if c.DryRun {
		x.wipeOutput()
		return fault.DryRun()
	}
	return nil
}

// resolve finds what the request is about. An AWS managed key that is not there yet is made, once.
func (x *exchange) resolve(ctx context.Context) error {
	err := x.in.Resolve(&x.room.resolver)
	missing, ok := errors.AsType[*region.ManagedKeyError](err)
	if !ok {
		return err
	}
	if missing.Direct {
		planned := x.srv.service.PlannedTarget(x.call.State, x.op.Name, missing)
		if _, err := x.srv.authz.decide(x, &planned); err != nil {
			return err
		}
	}
	if err := x.srv.service.MakeManagedKey(ctx, missing); err != nil {
		return err
	}
	c := &x.call
	if c.State, err = x.srv.service.View(ctx); err != nil {
		return err
	}
	c.Targets, c.Resources = c.Targets[:0], c.Resources[:0]
	err = x.in.Resolve(&x.room.resolver)
	if _, ok := errors.AsType[*region.ManagedKeyError](err); ok {
		return fault.Unavailable(err) // another change came in between, and a retry finds the key
	}
	return err
}

// checkKeys checks usage, then state, of the keys.
func (x *exchange) checkKeys() error {
	c, op := &x.call, x.op
	if op.Class == Crypto {
		c.NoteStores()
	}
	for i := range c.Targets {
		t := &c.Targets[i]
		if t.Key == nil {
			continue
		}
		if err := keyspec.CheckUsage(op.Name, op.Usage, t.ARN, shape.KeyUsageType(t.Key.Usage)); err != nil {
			return err
		}
	}
	for i := range c.Targets {
		t := &c.Targets[i]
		if t.Key == nil {
			continue
		}
		facts := region.FactsIn(c.State, t.Key, c.Now)
		if err := op.States.Check(facts, t.ARN); err != nil {
			return err
		}
		if op.StateOfFirst {
			break
		}
	}
	return nil
}

func (x *exchange) wipeOutput() {
	if x.out != nil {
		x.op.output.Wipe(x.out)
		x.out = nil
	}
}
