package pipeline

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/region/fault"
)

// Limits are what the requests of all pipelines of a node share.
type Limits struct {
	memoryShort func() bool
	seats       *fair.Seats
	generations *fair.Seats // of keys in an HSM with sessions; nil for the embedded HSM
	arrivals    *fair.Arrivals
	audit       *fair.Audit
	counts      refusalCounts
	// Bodies are shared by the client's network, since they are read before the caller is known. So are
	// the responses to unknown callers, apart from those to accounts.
	bodies, responses, anonymous *fair.Bytes
	questions                    *fair.Bytes // counts the calls of InTurn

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
	// strangers is the tenant of all requests whose caller is not known.
	strangers = "unauthenticated"
)

// NewLimits makes the limits of a node.
func NewLimits(cfg LimitsConfig) *Limits {
	memory := cmp.Or(cfg.Memory, math.MaxInt64)
	processors := cmp.Or(cfg.Processors, runtime.GOMAXPROCS(0))
	l := &Limits{
		memoryShort: cfg.MemoryShort, audit: cmp.Or(cfg.Audit, fair.NewAudit(0)),
		seats: fair.NewSeats(processors), arrivals: fair.NewArrivals(processors),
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
			Name: "trent_delayed_seconds_total", Help: "Time that requests have waited for a processor, by account.",
		}, []string{"account"}),
	}
	if l.memoryShort == nil {
		l.memoryShort = func() bool { return false }
	}
	l.seats.Worked = func(tenant string, took time.Duration) {
		l.worked.WithLabelValues(label(tenant)).Add(took.Seconds())
	}
	if cfg.Sessions > 0 {
		// A generation keeps its session for seconds, and SoftHSM2 a processor too.
		l.generations = fair.NewSeats(min(processors, cfg.Sessions))
		l.generations.Worked = l.seats.Worked
	}
	return l
}

// onBehalf tells the HSM whose turn at its sessions a call takes.
func (l *Limits) onBehalf(ctx context.Context, tenant string) context.Context {
	if l.generations == nil {
		return ctx
	}
	return fair.WithTenant(ctx, tenant)
}

// Register adds the metrics to a registry.
func (l *Limits) Register(r prometheus.Registerer) {
	gauge := func(name, help string, value func() int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 { return float64(value()) })
	}
	r.MustRegister(l.refused, l.worked, l.delayed,
		gauge("trent_expensive_waiting", "Requests that wait for a processor.", func() int64 {
			_, waiting := l.load()
			return waiting
		}),
		gauge("trent_request_body_bytes", "Memory of large request bodies.", l.bodies.Taken),
		gauge("trent_response_unsent_bytes", "Memory of large responses that clients have yet to read.",
			func() int64 { return l.responses.Taken() + l.anonymous.Taken() }),
	)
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
	r.wasShed = true
	return fault.Unavailable(fmt.Errorf("%w (%s)", cause, resource))
}
