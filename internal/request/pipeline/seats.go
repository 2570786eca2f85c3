package pipeline

import (
	"context"
	"fmt"
	"hash/maphash"
	"math"
	"runtime"
	"strings"
	"time"

	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/work"
)

const (
	// heavyBody is the size beyond which a request is heavy from the start.
	heavyBody = 16 << 10
	// What it costs to read and refuse a request, and each byte of its body.
	refusalCost, byteCost = 100 * time.Microsecond, 10 * time.Nanosecond
)

// origins is into how many tenants the networks of unknown callers are divided.
const origins = 32

// origin is the tenant that stands for the client's network while the caller is not known.
func (r *Request) origin() string {
	return fmt.Sprint(strangers, " ", maphash.String(r.p.waiting.seed, r.Client.network())%origins)
}

// label is a tenant in the metrics, where all origins count as strangers.
func label(tenant string) string {
	name, _, _ := strings.Cut(tenant, " ")
	return name
}

// sit takes a seat for an admitted request, unless it has one.
func (r *Request) sit() error {
	if r.local != nil || r.ctx.seat.Taken() {
		return nil
	}
	flood := r.slot.Load() > int64(r.p.limits.seats.Flood())
	if flood || len(r.Body) > heavyBody {
		r.kind = fair.Heavy
	}
	if err := r.takeSeat(); err != nil {
		return err
	}
	// Most of a small request's work comes before and after its seat, so a flood of them would wait
	// among Go's goroutines, with everybody else behind it. This seat lasts until those have run.
	if flood && r.p.limits.seats.InCompany(r.Tenant) {
		runtime.Gosched()
	}
	return nil
}

func (r *Request) takeSeat() error {
	c := r.ctx
	return r.p.limits.wait(&c.lazyDeadline, c.seats, &c.seat, r.Tenant, r.kind)
}

// KeepSeat says whether the request keeps its seat while it waits under its context. That is for
// waits during which another goroutine computes for it, as when the embedded HSM loads a key.
func (r *Request) KeepSeat(keep bool) { r.ctx.keeps.Store(keep) }

// queueRefusal lets a request that was refused without a seat pay for its work, while other tenants
// need the processors. An answer at once would only bring the next request at once.
func (r *Request) queueRefusal(tenant string, size int) {
	l, c := r.p.limits, r.ctx
	if !l.seats.InCompany(tenant) {
		return
	}
	waited, err := l.seats.Take(&c.lazyDeadline, &c.seat, tenant, fair.Refusal)
	l.delayed.WithLabelValues(tenant).Add(waited.Seconds())
	if err == nil {
		time.Sleep(refusalCost + time.Duration(size)*byteCost) // 40 ms for the largest body
		c.unseat()
	}
}

// wait takes a seat of a queue.
func (l *Limits) wait(ctx context.Context, q *fair.Seats, seat *fair.Seat, tenant string, kind fair.Kind) error {
	waited, err := q.Take(ctx, seat, tenant, kind)
	if waited > 0 {
		l.delayed.WithLabelValues(label(tenant)).Add(waited.Seconds())
	}
	if err != nil {
		l.refused.WithLabelValues("processor", label(tenant)).Inc()
		return fault.Unavailable(fmt.Errorf("waiting for a processor: %w", err))
	}
	return nil
}

// turns is the queue as the budget of a request sees it.
type turns Request

// Wait implements work.Queue.
func (r *turns) Wait(ctx context.Context, long bool) (work.Turn, error) {
	if long {
		return r.p.limits.turn(ctx, r.Tenant, fair.Long)
	}
	r.kind = fair.Heavy
	return r, (*Request)(r).takeSeat()
}

// Done implements work.Turn: the request's own seat is its turn.
func (r *turns) Done() { r.ctx.unseat() }

// Unseat is how the budget yields.
func (r *turns) Unseat() { r.ctx.unseat() }

// turn is a seat for work that is no request's, or can outlive it.
type turn struct {
	of   *fair.Seats
	seat fair.Seat
}

func (l *Limits) turn(ctx context.Context, tenant string, kind fair.Kind) (work.Turn, error) {
	if err := ctx.Err(); err != nil {
		return nil, fault.Unavailable(err)
	}
	t := &turn{of: l.seats}
	if l.generations != nil && fair.IsInHSM(ctx) {
		t.of = l.generations
	}
	unseatWhole(ctx)
	if err := l.wait(ctx, t.of, &t.seat, tenant, kind); err != nil {
		return nil, err
	}
	return t, nil
}

// Done implements work.Turn.
func (t *turn) Done() { t.of.Release(&t.seat) }

// InTurn does expensive work for an account outside its request, which may be on another node. Work
// for the account "" is the node's own, and does not wait.
func (l *Limits) InTurn(ctx context.Context, account string, long bool, do func() error) error {
	if account == "" {
		return do()
	}
	if !l.questions.Take(account, 1, math.MaxInt64) {
		l.refused.WithLabelValues("processor", account).Inc()
		return fault.Unavailable(ErrCrowded)
	}
	defer l.questions.Return(account, 1)
	kind := fair.Heavy
	if long {
		kind = fair.Long
	}
	t, err := l.turn(ctx, account, kind)
	if err != nil {
		return err
	}
	defer t.Done()
	return do()
}

// ConnectionWait returns how long a new connection from an address waits before it is served. That
// is only while a flood is under way.
func (l *Limits) ConnectionWait(addr string) time.Duration {
	if !l.seats.Flooded() {
		return 0
	}
	return l.arrivals.Wait((&Client{Addr: addr}).network())
}

// EndWaiting is for a node that stops. From now on, work that would wait long for a seat gets 503.
func (l *Limits) EndWaiting() {
	l.seats.Close()
	if l.generations != nil {
		l.generations.Close()
	}
}

// load returns how many seats are taken, and how many wait for one.
func (l *Limits) load() (taken, waiting int64) {
	for _, q := range []*fair.Seats{l.seats, l.generations} {
		if q != nil {
			t, w := q.Load()
			taken, waiting = taken+int64(t), waiting+int64(w)
		}
	}
	return taken, waiting
}
