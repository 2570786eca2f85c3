package pipeline

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/work"
)

// Limits are what the requests of all pipelines of a node share.
type Limits struct {
	memoryShort func() bool
	queue       *fair.Queue
	turns       atomic.Int64 // that queue has given, and not got back
	strain      *fair.Strain
	pace        *fair.Pace
	sessions    bool // the HSM has some to share
	audit       *fair.Audit
	counts      refusalCounts
	// Bodies are shared by the client's network, since they are read before the caller is known. So are
	// the responses to unknown callers, apart from those to accounts.
	bodies, responses, anonymous *fair.Bytes
	questions                    *fair.Bytes // counts the calls of InTurn

	lastTenant atomic.Pointer[string]
	mixedAt    atomic.Int64 // when the tenant last changed, in Unix seconds

	refused *prometheus.CounterVec
	worked  *prometheus.CounterVec
	delayed *prometheus.CounterVec
}

// LimitsConfig describes a node. The zero value is one without limits of memory and audit log.
type LimitsConfig struct {
	// Memory is what the process may use, in bytes. MemoryShort reports whether load must be shed.
	Memory      int64
	MemoryShort func() bool
	Audit       *fair.Audit
	// Sessions is how many calls the HSM takes at a time, 0 for any number.
	Sessions int
	// Processors is how many the node has, 0 for GOMAXPROCS.
	Processors int
	Machine    fair.Machine
}

const (
	// The bytes of all large bodies, and of all large responses that clients have yet to read.
	maxBodies, maxResponses = 256 << 20, 256 << 20
	// largeResponse is the size from which a response counts. The connections bound the smaller ones.
	largeResponse = 16 << 10
	// While memory is short, a tenant keeps some slots and bytes: only one who wants more is refused.
	slotsWhenShort, bytesWhenShort = 16, 2 << 20
	// maxQuestions leaves most of the places of a connection between nodes to read rounds and changes.
	maxQuestions = 256
	// aloneAfter is how many seconds after the last request of another tenant one counts as alone.
	aloneAfter = 10
	// strangers is the tenant of all requests whose caller is not known.
	strangers = "unauthenticated"
)

// NewLimits makes the limits of a node.
func NewLimits(cfg LimitsConfig) *Limits {
	memory := cmp.Or(cfg.Memory, math.MaxInt64)
	strain := &fair.Strain{Machine: cfg.Machine}
	l := &Limits{
		memoryShort: cfg.MemoryShort, audit: cmp.Or(cfg.Audit, fair.NewAudit(0)),
		strain: strain, pace: fair.NewPace(strain), sessions: cfg.Sessions > 0,
		bodies:    fair.NewBytes(min(maxBodies, memory/16)),
		responses: fair.NewBytes(min(maxResponses, memory/16)),
		anonymous: fair.NewBytes(min(maxResponses, memory/16) / 4),
		questions: fair.NewBytes(maxQuestions),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_limit_refused_total",
			Help: "Requests refused because their account (or address, if anonymous) had used up its share of a resource.",
		}, []string{"resource", "account"}),
		worked: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_expensive_seconds_total", Help: "Processor time spent on expensive operations, by account.",
		}, []string{"account"}),
		delayed: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "trent_delayed_seconds_total", Help: "Time that responses were held back while the processors were saturated, by account.",
		}, []string{"account"}),
	}
	if l.memoryShort == nil {
		l.memoryShort = func() bool { return false }
	}
	processors := cmp.Or(cfg.Processors, runtime.GOMAXPROCS(0))
	if l.sessions { // a generation keeps its session for seconds
		processors = min(processors, cfg.Sessions)
	}
	l.queue = fair.NewQueue(processors, func() bool { return l.alone(time.Now()) })
	return l
}

// alone reports whether the node has had a single tenant for a while.
func (l *Limits) alone(now time.Time) bool { return now.Unix()-l.mixedAt.Load() > aloneAfter }

// onBehalf tells the HSM whose turn at its sessions a call takes.
func (l *Limits) onBehalf(ctx context.Context, tenant string) context.Context {
	if !l.sessions {
		return ctx
	}
	return fair.WithTenant(ctx, tenant)
}

// giveWay lets the goroutines that wait for a processor go first. How long that takes shows how busy the node is.
func (r *Request) giveWay() {
	before := time.Since(r.Start)
	runtime.Gosched()
	r.waited = time.Since(r.Start) - before
}

// pace returns for how long a response of size bytes is held back, so that its tenant leaves processor time
// to others.
func (r *Request) pace(size int) time.Duration {
	l, tenant := r.p.limits, r.Tenant
	switch {
	case r.Call.Caller == nil && r.Outcome.Err != nil:
		tenant = strangers
	case r.Call.Caller == nil || l.alone(r.Start): // another region has served it, or nobody would gain
		return 0
	}
	delay := l.pace.Served(tenant, len(r.Body)+size, r.waited)
	if delay > 0 {
		l.delayed.WithLabelValues(tenant).Add(delay.Seconds())
	}
	return delay
}

// Register adds the metrics to a registry.
func (l *Limits) Register(r prometheus.Registerer) {
	gauge := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value()) })
	}
	r.MustRegister(l.refused, l.worked, l.delayed,
		gauge("trent_expensive_waiting", "Requests queued for expensive operations.",
			func() int64 { return int64(l.queue.Waiting()) }),
		gauge("trent_request_body_bytes", "Memory of large request bodies.", l.bodies.Taken),
		gauge("trent_response_unsent_bytes", "Memory of large responses that clients have yet to read.",
			func() int64 { return l.responses.Taken() + l.anonymous.Taken() }),
	)
}

// saw notes the tenant of a request.
func (l *Limits) saw(tenant string, at time.Time) {
	if last := l.lastTenant.Load(); last == nil || *last != tenant {
		l.lastTenant.Store(new(tenant))
		if last != nil && l.mixedAt.Load() != at.Unix() {
			l.mixedAt.Store(at.Unix())
		}
	}
}

// take gives a tenant bytes of a buffer.
func (l *Limits) take(of *fair.Bytes, tenant string, n int) bool {
	if l.memoryShort() {
		return of.Take(tenant, int64(n), bytesWhenShort)
	}
	return of.Take(tenant, int64(n), math.MaxInt64)
}

// shed counts a request that is refused for a resource, and returns its error.
func (r *Request) shed(resource string, cause error) error {
	r.p.limits.refused.WithLabelValues(resource, r.Tenant).Inc()
	r.OmitRecord() // a flood must not fill the audit log
	return fault.Unavailable(fmt.Errorf("%w (%s)", cause, resource))
}

// turns is the queue for expensive work as a request sees it.
type turns Request

// Wait implements work.Queue.
func (r *turns) Wait(ctx context.Context, long bool) (work.Turn, error) {
	return r.p.limits.wait(ctx, r.Tenant, long)
}

func (l *Limits) wait(ctx context.Context, tenant string, long bool) (work.Turn, error) {
	t, err := l.queue.Wait(ctx, tenant, long)
	if err != nil {
		l.refused.WithLabelValues("processor", tenant).Inc()
		return nil, fault.Unavailable(fmt.Errorf("waiting for a turn at expensive work: %w", err))
	}
	l.turns.Add(1)
	return &turn{t, l, tenant}, nil
}

// InTurn does expensive work for an account outside its request, which may be on another node and must
// not hold a turn meanwhile. Work for the account "" is the node's own, and does not wait.
func (l *Limits) InTurn(ctx context.Context, account string, long bool, do func() error) error {
	if account == "" {
		return do()
	}
	if !l.questions.Take(account, 1, math.MaxInt64) {
		l.refused.WithLabelValues("processor", account).Inc()
		return fault.Unavailable(ErrCrowded)
	}
	defer l.questions.Return(account, 1)
	l.saw(account, time.Now())
	t, err := l.wait(ctx, account, long)
	if err != nil {
		return err
	}
	defer t.Done()
	return do()
}

// turn can outlive its request.
type turn struct {
	*fair.Turn
	limits *Limits
	tenant string
}

// Done implements work.Turn.
func (t *turn) Done() {
	if !t.limits.alone(time.Now()) {
		t.Rest(t.limits.strain.Rest(t.Took()))
	}
	t.limits.worked.WithLabelValues(t.tenant).Add(t.Turn.Done().Seconds())
	t.limits.turns.Add(-1)
}
