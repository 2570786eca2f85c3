package pipeline

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/work"
)

// Request is one request on its way through the pipeline. It belongs to one goroutine, and is reused
// when Serve returns.
type Request struct {
	Client Client
	Start  time.Time
	ID     string // requestID in the audit record
	Body   []byte
	// Name is the operation's name in the audit record. Label is that in the metrics, and never the
	// client's own text.
	Name, Label string
	// Tenant is whose shares the request takes: the caller's account, unless Authenticate names another.
	Tenant  string
	Call    region.Call // of the current attempt
	Output  any
	Outcome Outcome
	// Streamed counts the bytes that Perform has sent by itself.
	Streamed int
	// OutlivesQuota says that a spent quota does not end the request, which so keeps its record.
	OutlivesQuota bool

	p          *Pipeline
	protocol   Protocol
	local      Local // nil for other protocols
	op         Operation
	event      string
	buf        *[]byte // holds Body
	reserved   int64   // bytes of Limits.bodies
	response   reservation
	work       work.Budget
	lock       cluster.Gate  // held for the last attempt
	waits      *atomic.Int64 // counts it among those that wait to be authenticated
	slot       *atomic.Int64 // nil before the request is admitted
	ctx        *requestContext
	kind       fair.Kind // of its seat
	wasShed    bool
	counted    Stage
	allowed    bool
	audited    bool
	unrecorded bool
	room       room
}

// room is what nearly every request needs once: one allocation instead of a dozen.
type room struct {
	targets   [1]region.Target
	decisions [1]region.Decision
	resources [1]region.Resource
	reads     [1]fsm.Read
	decision
	record audit.Record
	tls    audit.TLSDetails
	lines  [1][]byte
}

// decision is the room for the policy engine.
type decision struct {
	subjectOf *region.Caller
	subject   facts.Subject
	policies  [8]*policy.Policy
	context   facts.Conditions
	question  policy.Request
}

var requests = sync.Pool{New: func() any { return new(Request) }}

func (p *Pipeline) newRequest(ctx context.Context, client Client, protocol Protocol) *Request {
	r := requests.Get().(*Request)
	r.p, r.protocol, r.Client, r.Start, r.work = p, protocol, client, time.Now(), work.New(ctx)
	r.local, _ = protocol.(Local)
	r.ctx = &requestContext{lazyDeadline: lazyDeadline{parent: ctx}, seats: p.limits.seats}
	r.ID, r.event = newIDs(r.Start)
	r.ID, r.Label, r.Outcome = cmp.Or(client.RequestID, r.ID), "unknown", success
	return r
}

// finish gives back all that the request holds but its response, which a client can leave unread for a minute.
func (r *Request) finish() {
	r.ctx.unseat()
	r.leave()
	r.dropBody()
	if r.op != nil {
		r.op.Wipe(r.Output)
	}
	r.op, r.Output, r.Call, r.room = nil, nil, region.Call{}, room{}
}

// release ends the request. Goroutines that outlive it only have a context and rows of the state.
func (r *Request) release() {
	r.unreserve() // first, since finish calls the operation, which may panic
	r.ctx.end()
	r.finish()
	*r = Request{}
	requests.Put(r)
}

// logFailure tells the operator of a request that failed. What clients can cause at will comes one a second:
// refusals for overload, requests that were given up, and whatever happens before the caller is known.
func (r *Request) logFailure() {
	o, log, level := &r.Outcome, r.p.cfg.Logger, slog.LevelDebug
	if o.Status >= http.StatusInternalServerError {
		level = slog.LevelError
	}
	if o.Err == nil || !log.Enabled(context.Background(), level) {
		return
	}
	attrs := []any{"operation", r.Label, "requestID", r.ID, "code", o.Code, "fault", o.Err}
	gaveUp := errors.Is(o.Err, context.Canceled) || errors.Is(o.Err, context.DeadlineExceeded)
	if level == slog.LevelError && (gaveUp || r.unrecorded || r.Call.Caller == nil) {
		ok, more := r.p.logged.Tell(time.Now(), throttle.Key{})
		if !ok {
			return
		}
		attrs = append(attrs, "notShown", more)
	}
	log.Log(context.Background(), level, "request failed", attrs...)
}

// Client says where a request came from. It becomes condition keys and parts of the audit record.
type Client struct {
	Addr                     string // with or without a port
	Host, UserAgent, Referer string
	TLS                      *tls.ConnectionState // nil without TLS
	// Secure says that TLS ended at a load balancer that is trusted.
	Secure bool
	// VpceID and VpcID name the private endpoint, "" for a public listener.
	VpceID, VpcID string
	// Foreign says that the listener belongs to another region, which has forwarded the request.
	Foreign bool
	// Policy is the endpoint policy, nil for none.
	Policy *policy.Policy
	// RequestID is set if another region has received the request and given it one.
	RequestID string
	// Follower is that region, if this one decides the request as the identity home.
	Follower string
}

// IP is the client's address without its port.
func (c *Client) IP() string {
	if host, _, ok := strings.Cut(c.Addr, ":"); ok && strings.LastIndexByte(c.Addr, ':') == len(host) {
		return host // IPv4, as nearly always
	}
	if ap, err := netip.ParseAddrPort(c.Addr); err == nil {
		return ap.Addr().Unmap().String()
	}
	return c.Addr
}

// endpoint returns the private endpoint and network that conditions see. Every operator chooses these
// ids freely, so those of another region mean nothing here; only the audit record shows them.
func (c *Client) endpoint() (vpce, vpc string) {
	if c.Foreign {
		return "", ""
	}
	return c.VpceID, c.VpcID
}

// Lookup implements policy.Context for the condition keys about the connection.
func (c *Client) Lookup(k *policy.Key) policy.Values {
	vpce, vpc := c.endpoint()
	switch k.ID {
	case policy.KeySourceIP:
		if c.VpceID == "" {
			return policy.NonEmpty(c.IP())
		}
	case policy.KeyVpcSourceIP:
		if vpce != "" {
			return policy.NonEmpty(c.IP())
		}
	case policy.KeySourceVpce:
		return policy.NonEmpty(vpce)
	case policy.KeySourceVpc:
		return policy.NonEmpty(vpc)
	case policy.KeySecureTransport:
		return policy.Flag(c.TLS != nil || c.Secure)
	case policy.KeyUserAgent:
		return policy.NonEmpty(c.UserAgent)
	case policy.KeyReferer:
		return policy.NonEmpty(c.Referer)
	}
	return policy.Absent()
}

// network stands for the client before its caller is known: its address, of IPv6 the first 64 bits.
func (c *Client) network() string {
	ip := c.IP()
	if !strings.Contains(ip, ":") {
		return ip
	}
	addr, _ := netip.ParseAddr(ip) // what is no address counts as one network
	network, _ := addr.WithZone("").Prefix(64)
	return network.String()
}
