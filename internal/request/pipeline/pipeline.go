// Package pipeline takes every request through the same steps, whatever its protocol: admit, read
// the state, authenticate, authorize, throttle, perform, audit, respond. A [Protocol] fills in the
// steps and never calls them, so it cannot leave one out.
//
// The package guarantees:
//   - an operation is performed only for an authenticated caller who holds a slot and is allowed
//     every target, on a state that has every change acknowledged before;
//   - no response to an authenticated caller leaves before its audit record is written; the record
//     of a change is written by every node that applies it;
//   - a tenant gets a fair share of slots, buffers, processors and the audit log, and no more;
//   - a request has a seat at the processors while it computes, and none while it waits;
//   - bodies, inputs and outputs are wiped when the request ends;
//   - a panic while a request is worked on ends only that request.
//
// The admin socket is [Local]: it needs no slot and no quorum, and decides what a full audit log
// means.
package pipeline

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// Config is what a Pipeline is made of.
type Config struct {
	Service *region.Service
	Audit   interface {
		Append(ctx context.Context, records ...[]byte) error
	}
	Logger  *slog.Logger // nil for none
	Metrics *Metrics     // nil for none
	Usage   *usage.Store // nil for none
	Limits  *Limits      // nil for some of its own
	// Slots bounds the authenticated requests in flight, and apart from them those that wait to be
	// authenticated.
	Slots int
	// Timeout bounds the work on one request.
	Timeout time.Duration
	// Suits reports whether the KMS operation of a permission works with keys of a spec and usage.
	Suits func(permission string, spec shape.KeySpec, usage shape.KeyUsageType) bool
}

// Pipeline serves requests. It is safe for concurrent use.
type Pipeline struct {
	cfg     Config
	authz   authorizer
	slots   *slots
	waiting *waiting
	limits  *Limits
	// logged limits the log lines that anyone who reaches the node can cause.
	logged throttle.Sampler
}

// New makes a pipeline.
func New(cfg Config) *Pipeline {
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Metrics == nil {
		cfg.Metrics = NewMetrics()
	}
	if cfg.Limits == nil {
		cfg.Limits = NewLimits(LimitsConfig{})
	}
	return &Pipeline{
		cfg: cfg, authz: authorizer{service: cfg.Service}, limits: cfg.Limits,
		slots: newSlots(int64(cfg.Slots)), waiting: newWaiting(int64(cfg.Slots)),
	}
}

// Serve takes one request from its first byte to its response. ctx ends when the client leaves.
func (p *Pipeline) Serve(ctx context.Context, client Client, protocol Protocol) {
	unseatWhole(ctx)
	r := p.newRequest(ctx, client, protocol)
	defer r.release()
	r.fail(r.run())
	r.fail(r.Audit())
	r.respond()
}

// run has the steps before the audit record.
func (r *Request) run() (err error) {
	defer catch(&err)
	// The body comes first, so that clients that send slowly hold no slot.
	err = r.protocol.Read(r)
	r.ctx.deadline = time.Now().Add(r.p.cfg.Timeout)
	if err != nil {
		return err
	}
	// Other requests that have arrived are read first. They then take each step together, and more of
	// them share a read round and a write of the audit log. In a flood they would be the flood's.
	if !r.p.limits.seats.Flooded() {
		runtime.Gosched()
	}
	if err := r.arrive(); err != nil {
		return err
	}
	ctx := r.p.limits.onBehalf(r.ctx, strangers)
	r.work = work.NewQueued(ctx, (*turns)(r))
	if err := r.decode(ctx); err != nil {
		return err
	}
	return r.retry(ctx)
}

// decode finds the operation. A large body takes milliseconds, which anybody can ask for, so it
// waits for a seat although its caller is not known yet.
func (r *Request) decode(ctx context.Context) (err error) {
	if c := r.ctx; r.local == nil && len(r.Body) > heavyBody {
		if err := r.p.limits.wait(&c.lazyDeadline, c.seats, &c.seat, r.origin(), fair.Heavy); err != nil {
			return err
		}
		defer c.unseat()
	}
	r.op, err = r.protocol.Decode(ctx, r)
	return err
}

// catch turns a panic into InternalFailure; the operator gets the stack.
func catch(err *error) {
	switch p := recover(); p {
	case nil:
	case http.ErrAbortHandler: // an operation has broken off its stream on purpose
		*err = fault.Unavailable(http.ErrAbortHandler)
	default:
		*err = fault.Panicked(fmt.Errorf("panic: %v\n%s", p, debug.Stack()))
	}
}

// attempts is how often a change is decided. The last attempt locks its key, so that no change starves.
const attempts = 3

// retry decides again on a newer state when a change has met another one.
func (r *Request) retry(ctx context.Context) error {
	unlock := func() {}
	defer func() { unlock() }()
	for n := 1; ; n++ {
		err := r.attempt(ctx)
		r.dropPolicies()
		if _, met := errors.AsType[*region.RetryError](err); !met {
			return err
		}
		r.ctx.unseat()
		if n == attempts {
			return fault.Unavailable(fmt.Errorf("decided %d times, the last time undisturbed: %w", n, err))
		}
		if n == attempts-1 && len(r.Call.Targets) > 0 {
			lock, release, err := r.p.cfg.Service.HoldFor(ctx, &r.Call)
			if err != nil {
				return fault.Unavailable(err)
			}
			r.lock, unlock = lock, release
		}
	}
}

// attempt decides and performs the operation on one state.
func (r *Request) attempt(ctx context.Context) (err error) {
	if err := r.readState(ctx); err != nil {
		return err
	}
	r.Call.Caller, err = r.protocol.Authenticate(ctx, r)
	if c := r.Call.Caller; c != nil && c.Web != nil {
		r.Tenant = c.Account + "/web" // a provider gives tokens to strangers too, who must not take the account's share
	} else if c != nil {
		r.Tenant = cmp.Or(r.Tenant, c.Account)
	}
	if err != nil {
		return err
	}
	if err := r.admit(); err != nil {
		return err
	}
	if err := r.sit(); err != nil {
		return err
	}
	ctx = r.p.limits.onBehalf(ctx, r.Tenant)
	if err := r.throttle(ctx, CallerQuotas); err != nil {
		return err
	}
	if err := r.op.Resolve(ctx, r); err != nil {
		return err
	}
	if err := r.authorize(); err != nil {
		return err
	}
	if err := r.throttle(ctx, TargetQuotas); err != nil {
		return err
	}
	if err := r.sit(); err != nil { // again, if it has waited meanwhile
		return err
	}
	r.allowed = true
	r.Output, err = r.op.Perform(ctx, r)
	if r.response.refused {
		return r.shed("responses", ErrCrowded)
	}
	return err
}

// readState begins an attempt. All attempts are one event with one budget.
func (r *Request) readState(ctx context.Context) error {
	service := r.p.cfg.Service
	st, err := r.view(ctx)
	if err != nil {
		return fault.Unavailable(fmt.Errorf("%w: %w", ErrNoState, errors.Unwrap(err)))
	}
	vpce, vpc := r.Client.endpoint()
	r.Call = region.Call{
		Operation: r.Name, State: st, Now: service.Now(), RequestID: r.ID, EventID: r.event,
		SourceVpc: vpc, SourceVpce: vpce, Edge: (*edge)(r), Gate: r.lock, Work: &r.work,
		Targets: r.room.targets[:0], Decisions: r.room.decisions[:0], Resources: r.room.resources[:0],
	}
	return nil
}

// longestRead is well above cluster.Config.ReadTimeout.
const longestRead = 10 * time.Second

func (r *Request) view(ctx context.Context) (*fsm.State, error) {
	if r.local != nil {
		return r.p.cfg.Service.State(), nil
	}
	// A read round gives up by itself long before the usual deadline, which then needs no timer.
	if r.slot == nil && r.p.cfg.Timeout >= longestRead {
		ctx = r.ctx.parent
	}
	return r.p.cfg.Service.View(ctx)
}

// throttle counts the request against the quotas of a stage, at the first attempt that gets there.
func (r *Request) throttle(ctx context.Context, stage Stage) error {
	op, metered := r.op.(Metered)
	if !metered || r.counted >= stage {
		return nil
	}
	r.counted = stage
	return op.Throttle(ctx, r, stage)
}

// fail makes an error the outcome of the request; nil changes nothing.
func (r *Request) fail(err error) {
	if err != nil && !errors.Is(err, ErrAnswered) {
		r.Outcome = r.protocol.Translate(r, err)
	}
}

// respond counts the request and sends its response.
func (r *Request) respond() {
	buf := responseBuffers.get()
	defer responseBuffers.wipe(buf)
	if r.Outcome.Err == nil && r.response.bytes > 0 && r.slot != nil {
		_ = r.work.Expensive() // a large page; it was performed and recorded, so it is sent in any case
	}
	*buf = r.encode(*buf)
	r.conclude(len(*buf))
	r.protocol.Send(r, *buf)
}

// conclude counts a request whose response has size bytes, and gives back all but that response.
func (r *Request) conclude(size int) {
	if r.local != nil {
		r.logFailure()
		r.finish()
		return
	}
	latency := r.p.cfg.Metrics.served(r, size+r.Streamed)
	r.count()
	r.logFailure()
	tenant, read := r.Tenant, len(r.Body)
	if r.Call.Caller == nil {
		tenant = strangers
	}
	refused := r.Outcome.Err != nil && (r.slot == nil || r.wasShed)
	r.finish()
	if refused {
		r.queueRefusal(tenant, read)
	}
	latency.Observe(time.Since(r.Start).Seconds())
}
