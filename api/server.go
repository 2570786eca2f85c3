package api

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/mux"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/console"
	"github.com/trentkms/trent/api/iam"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/api/query"
	"github.com/trentkms/trent/api/sts"
	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/rpccbor"
	"github.com/trentkms/trent/internal/request/authn"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/region"
)

// Limits of a request.
const (
	maxBody            = 1 << 20 // bytes
	defaultMaxInFlight = 1024
	defaultTimeout     = 30 * time.Second
)

const (
	contentType  = "application/x-amz-json-1.1"
	targetPrefix = "TrentService."
)

// Config is what a Server is made of.
type Config struct {
	Service *region.Service
	Audit   AuditLog
	Logger  *slog.Logger
	Metrics *Metrics
	Usage   *usage.Store // nil for none
	// MaxInFlight bounds the requests worked on at one time, those that wait to be authenticated apart; more are answered 503 at
	// once. Each account's part of it is bounded too. 1,024 if 0.
	MaxInFlight int
	// Timeout bounds the work on one request. 30 s if 0.
	Timeout time.Duration
	// Quotas are the request quotas of the configuration, nil for none. Lessor leases tokens from the region's leader, which has those too that
	// operators set for an account; without one there are no quotas.
	Quotas *Quotas
	Lessor throttle.Lessor
	// PassOn says that requests that are signed for another federated region are passed on to it, and that such requests are accepted from
	// others.
	PassOn bool
	// Operator is served below OperatorPrefix; nil for none.
	Operator *OperatorAPI
	// FindRecords searches the audit log of the region, for ExplainRefusal; nil if there is none.
	FindRecords func(context.Context, audit.Filter) (records []json.RawMessage, next string, err error)
	// Services are the JSON services beside KMS.
	Services []*jsonapi.API
	// Limits are shared with the node's other servers; nil for some of its own.
	Limits *pipeline.Limits
}

// Server answers the APIs of KMS, IAM and STS, and those that are configured beside them. It is safe for
// concurrent use.
type Server struct {
	service  *region.Service
	log      *slog.Logger
	metrics  *Metrics
	usage    *usage.Store // nil for none
	pipeline *pipeline.Pipeline
	authn    *authn.Authenticator

	ops table
	// unsupported are the operations of the model that are answered with UnsupportedOperationException.
	unsupported map[string]bool
	queryAPIs   []*query.API // IAM, then STS
	services    []*jsonService
	operator    *OperatorAPI

	quotas    *Quotas
	meter     *throttle.Meter // nil without quotas
	throttled throttle.Sampler

	decisions  decisions // for other regions
	passes     bool      // Config.PassOn
	forwarding *forwardSlots
}

// NewServer makes the server of a node.
func NewServer(cfg Config) *Server {
	if cfg.MaxInFlight == 0 {
		cfg.MaxInFlight = defaultMaxInFlight
	}
	if cfg.Timeout == 0 {
		cfg.Timeout = defaultTimeout
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Metrics == nil {
		cfg.Metrics = NewMetrics()
	}
	s := &Server{
		service: cfg.Service, log: cfg.Logger, metrics: cfg.Metrics, usage: cfg.Usage, authn: authn.New(cfg.Service, cfg.Logger),
		ops: newTable(slices.Concat(Operations(), Additions(), []*Operation{explainRefusal(cfg.FindRecords)})), unsupported: make(map[string]bool),
		queryAPIs: []*query.API{iam.API(), sts.API()}, operator: cfg.Operator,
		quotas: cfg.Quotas, passes: cfg.PassOn,
		forwarding: &forwardSlots{max: min(maxForwarded, max(cfg.MaxInFlight/2, 1)), refused: cfg.Metrics.forwarding},
	}
	s.pipeline = pipeline.New(pipeline.Config{
		Service: cfg.Service, Audit: cfg.Audit, Usage: cfg.Usage, Logger: cfg.Logger, Metrics: cfg.Metrics.requests,
		Slots: cfg.MaxInFlight, Timeout: cfg.Timeout, Suits: suits, Limits: cfg.Limits,
	})
	for _, api := range cfg.Services {
		s.services = append(s.services, newJSONService(api))
	}
	if cfg.Lessor != nil {
		s.meter = throttle.NewMeter(cfg.Lessor)
	}
	for _, name := range Unsupported() {
		s.unsupported[name] = true
	}
	return s
}

// Pipeline is for the protocols that Trent serves from other packages: their requests share the slots,
// metrics and audit log of this server.
func (s *Server) Pipeline() *pipeline.Pipeline { return s.pipeline }

// Authenticator is for those protocols too.
func (s *Server) Authenticator() *authn.Authenticator { return s.authn }

// Handler routes the API of a public listener. Paths are taken as they are sent (a cleaned path would answer 301 and lose the POST), and
// refusals of the router are the protocol's.
func (s *Server) Handler() http.Handler { return s.HandlerVia(&Endpoint{}) }

// HandlerVia routes the API as a listener serves it.
func (s *Server) HandlerVia(via *Endpoint) http.Handler {
	r := mux.NewRouter().SkipClean(true)
	d := direct{s, via, r}
	r.Path("/").Methods(http.MethodPost).Handler(d)
	r.Path("/").Methods(http.MethodGet).MatcherFunc(func(r *http.Request, _ *mux.RouteMatch) bool { return isQuery(r) }).
		HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serveQuery(w, r, via) })
	r.PathPrefix(rpccbor.PathPrefix).Methods(http.MethodPost).
		MatcherFunc(func(r *http.Request, _ *mux.RouteMatch) bool { return s.compatibleOf(r) != nil }).
		HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serveCompatible(w, r, via) })
	if s.operator != nil {
		r.PathPrefix(OperatorPrefix + "/").
			HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serveOperator(w, r, via) })
	}
	if via.Console != nil {
		r.Path(strings.TrimSuffix(console.Prefix, "/")).Handler(via.Console)
		r.PathPrefix(console.Prefix).Handler(via.Console.Over(d))
	}
	r.NotFoundHandler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.refuseLacking(w, r) {
			unknownPath(w, r)
		}
	})
	r.MethodNotAllowedHandler = http.HandlerFunc(unknownPath)
	return d
}

// direct gives serve the requests that the router would give it, without the router, whose context and copy of the http.Request are a good
// part of the cost of a request. All other requests go to the router.
type direct struct {
	server *Server
	via    *Endpoint
	router *mux.Router
}

// ServeHTTP implements http.Handler.
func (d direct) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "//" && r.URL.RawPath == "" { // Vault signs "/" and sends this; AWS takes them for the same
		r = r.Clone(r.Context())
		r.URL.Path = "/"
	}
	if r.URL.Path == "/" && !strings.HasPrefix(firstOf(r.Header, "X-Amz-Target"), targetPrefix) && d.server.refuseLacking(w, r) {
		return
	}
	if r.Method == http.MethodPost && r.URL.Path == "/" {
		d.server.serve(w, r, d.via)
		return
	}
	d.router.ServeHTTP(w, r)
}

// Forget drops what was derived from an access key that a change has replaced or removed: no correctness depends on it, it
// shortens the time that the key of a deleted secret stays in memory. It must be told every event of the state machine.
func (s *Server) Forget(ev fsm.Event) {
	if ev.Kind == fsm.EventAccessKeyChanged {
		s.authn.Forget(ev.ID)
	}
}

// unknownPath answers requests that are no calls of this API.
func unknownPath(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, io.LimitReader(r.Body, maxBody))
	h := w.Header()
	h.Set("X-Amzn-Requestid", pipeline.NewID())
	h.Set("Content-Type", contentType)
	h.Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusNotFound)
	_, _ = io.WriteString(w, "<UnknownOperationException/>\n")
}

// serve answers one call.
func (s *Server) serve(w http.ResponseWriter, r *http.Request, via *Endpoint) {
	if media := firstOf(r.Header, "Content-Type"); !isJSON11(media) {
		if s.compatibleOf(r) != nil {
			s.serveCompatible(w, r, via)
			return
		}
		if isForm(media) || isQuery(r) {
			s.serveQuery(w, r, via)
			return
		}
		unknownPath(w, r)
		return
	}
	if x := s.composedOf(w, r, via); x != nil {
		x.serve(x)
		return
	}
	if other := s.jsonServiceOf(r); other != nil {
		x := &jsonExchange{exchange: exchange{srv: s, via: via, w: w, r: r}, api: other}
		x.serve(x)
		return
	}
	s.serveKMS(w, r, via)
}

// firstOf is Header.Get for a name that is known to be canonical.
func firstOf(h http.Header, name string) string {
	if v := h[name]; len(v) > 0 {
		return v[0]
	}
	return ""
}

// isJSON11 accepts the protocol's content type with any parameters.
func isJSON11(v string) bool {
	media, _, _ := strings.Cut(v, ";")
	return media == contentType || strings.EqualFold(strings.TrimSpace(media), contentType)
}
