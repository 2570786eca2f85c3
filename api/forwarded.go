package api

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/compose"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// Requests that change identities, in a region that is not their home. The node that received one authenticates it on its own region's state
// and forwards it to the home unchanged. The home verifies the signature itself and decides, performs and records it like one of its own.

// forwardedRequest is a request on its way to the home of the identities.
type forwardedRequest struct {
	RequestID string      `json:"requestId"`
	Method    string      `json:"method"`
	URI       string      `json:"uri"`
	Host      string      `json:"host"`
	Header    http.Header `json:"header"`
	// Length and Encoding are what net/http takes out of the headers.
	Length   int64    `json:"length"`
	Encoding []string `json:"encoding,omitempty"`
	Body     []byte   `json:"body"`
	// Remote is the client's address, TLS its connection's; nil without.
	Remote string              `json:"remote"`
	TLS    *forwardedTLS       `json:"tls,omitempty"`
	Via    forwardedDoor       `json:"via"`
	Act    *region.IdentityAct `json:"act,omitempty"` // of an operator; then the other fields are empty
	// Step is set for a part of a composed operation. PartOf and the signed request are those of the
	// whole.
	Step   *compose.Step `json:"step,omitempty"`
	PartOf string        `json:"partOf,omitempty"`
}

type forwardedTLS struct {
	Version uint16      `json:"version"`
	Suite   uint16      `json:"suite"`
	Curve   tls.CurveID `json:"curve"`
}

// forwardedDoor is the endpoint over which a request came. Its policy was asked before the request went on.
type forwardedDoor struct {
	VpceID string `json:"vpceId,omitempty"`
	VpcID  string `json:"vpcId,omitempty"`
	Secure bool   `json:"secure,omitempty"`
}

// forwardedAnswer is the answer for the client.
type forwardedAnswer struct {
	Status int `json:"status"`
	// Code is the name of an error, "" for success.
	Code string `json:"code,omitempty"`
	Body []byte `json:"body,omitempty"`
	// Key and Sealed replace Body if it holds a secret.
	Key    []byte `json:"key,omitempty"`
	Sealed []byte `json:"sealed,omitempty"`
}

// forwarded is the request in the form for another region.
func (x *exchange) forwarded(r *pipeline.Request) *forwardedRequest {
	f := &forwardedRequest{
		RequestID: r.ID, Method: x.r.Method, URI: x.r.URL.RequestURI(), Host: x.r.Host, Header: x.r.Header, Length: x.r.ContentLength,
		Encoding: x.r.TransferEncoding, Body: r.Body, Remote: x.r.RemoteAddr, Via: forwardedDoor{x.via.VpceID, x.via.VpcID, x.via.Secure},
	}
	if t := x.r.TLS; t != nil {
		f.TLS = &forwardedTLS{t.Version, t.CipherSuite, t.CurveID}
	}
	return f
}

// request rebuilds the request as a node of this region would receive it. longest limits its body, in bytes.
func (f *forwardedRequest) request(longest int) (*http.Request, *Endpoint, error) {
	uri, err := url.ParseRequestURI(f.URI)
	if err != nil || !f.valid(longest) {
		return nil, nil, errors.New("unreadable request")
	}
	r := &http.Request{
		Method: f.Method, URL: uri, Host: f.Host, Header: f.Header, ContentLength: f.Length, TransferEncoding: f.Encoding, RemoteAddr: f.Remote,
		RequestURI: f.URI, Body: io.NopCloser(bytes.NewReader(f.Body)),
	}
	if f.TLS != nil {
		r.TLS = &tls.ConnectionState{Version: f.TLS.Version, CipherSuite: f.TLS.Suite, CurveID: f.TLS.Curve}
	}
	return r, &Endpoint{VpceID: f.Via.VpceID, VpcID: f.Via.VpcID, Secure: f.Via.Secure}, nil
}

// forward lets the home decide a request.
func (x *queryExchange) forward(ctx context.Context, r *pipeline.Request, home *fsm.HomeRegion, f *forwardedRequest) error {
	if r.Client.Follower != "" {
		return fault.Unavailable(errors.New("the region is not the home of identities any more"))
	}
	if r.Client.Policy != nil { // the home does not know the endpoint policy
		if err := x.op.Resolve(x.srv.service, &r.Call, x.in); err != nil {
			return err
		}
		if err := r.AuthorizeEndpoint(x.op.Permission()); err != nil {
			return err
		}
	}
	release, err := x.srv.forwarding.take(home.Name, sender{account: r.Call.Caller.Account})
	if err != nil {
		return err
	}
	defer release()
	b, err := json.Marshal(f)
	if err != nil {
		return fault.Internal(err)
	}
	reply, err := x.srv.service.DecideAtHome(ctx, home.Name, b)
	if err != nil {
		return err
	}
	if x.relayed, err = x.srv.openForwarded(ctx, r.ID, home.Name, reply); err != nil {
		return err
	}
	r.OmitRecord() // the home has recorded it
	return pipeline.ErrAnswered
}

// openForwarded reads the home's answer.
func (s *Server) openForwarded(ctx context.Context, id, home string, reply []byte) (*forwardedAnswer, error) {
	var a forwardedAnswer
	if err := json.Unmarshal(reply, &a); err != nil {
		return nil, region.HomeFault(home, fmt.Errorf("unreadable answer: %w", err))
	}
	if len(a.Sealed) == 0 {
		return &a, nil
	}
	st, err := s.service.View(ctx)
	if err != nil {
		return nil, err
	}
	if a.Body, err = s.service.OpenAnswer(ctx, st, []byte(id), a.Key, a.Sealed); err != nil {
		return nil, region.HomeFault(home, err)
	}
	return &a, nil
}

// DecideForwarded decides a request about identities for a region that follows this one, and returns the answer for that region's client. A
// message that arrives twice gets the same answer. An error means that nothing was decided.
func (s *Server) DecideForwarded(ctx context.Context, from string, request []byte) ([]byte, error) {
	reply, err := s.decisions.once(ctx, from, request, func() ([]byte, error) { return s.decideForwarded(ctx, from, request) })
	if broken, ok := errors.AsType[*panicError](err); ok {
		s.log.Error("a change forwarded by another region failed", "region", from, "error", string(broken.stack))
	}
	return reply, err
}

func (s *Server) decideForwarded(ctx context.Context, from string, request []byte) ([]byte, error) {
	var f forwardedRequest
	if err := json.Unmarshal(request, &f); err != nil {
		return nil, errors.New("unreadable request")
	}
	if f.Act != nil {
		return s.service.PerformAct(ctx, from, f.RequestID, f.Act)
	}
	if f.Step != nil {
		return s.decideStep(ctx, from, &f)
	}
	r, via, err := f.request(maxForm)
	if err != nil {
		return nil, err
	}
	x := &followerExchange{queryExchange: s.newQuery(&answerBuffer{header: make(http.Header)}, r, via)}
	client := x.client()
	client.RequestID, client.Follower = f.RequestID, from
	s.pipeline.Serve(ctx, client, x)
	defer clear(x.answer.Body)
	return x.reply(ctx, from, f.RequestID)
}

// maxForwardedHead bounds what a forwarded request has beside its body, in bytes; listeners take less.
const maxForwardedHead = 128 << 10

// maxZone is more than the name of a network interface takes, in bytes.
const maxZone = 64

// vpceID and vpcID match the names of endpoints and their networks (package config).
var (
	vpceID = regexp.MustCompile(`^vpce-[0-9a-f]{17}$`)
	vpcID  = regexp.MustCompile(`^vpc-([0-9a-f]{8}|[0-9a-f]{17})$`)
)

// valid checks that what another region says of a request has the form of a real one: it becomes values of condition keys and parts of records.
func (f *forwardedRequest) valid(longest int) bool {
	head := len(f.URI) + len(f.Host)
	for name, values := range f.Header {
		for _, v := range values {
			head += len(name) + len(v)
		}
		head += len(name)
	}
	remote, err := netip.ParseAddrPort(f.Remote)
	switch {
	case !region.ValidRequestID(f.RequestID), f.Method != http.MethodPost && f.Method != http.MethodGet, head > maxForwardedHead, len(f.Body) > longest:
		return false
	case f.Length != -1 && f.Length != int64(len(f.Body)), len(f.Encoding) > 1 || len(f.Encoding) == 1 && f.Encoding[0] != "chunked":
		return false
	case err != nil, len(remote.Addr().Zone()) > maxZone, strings.ContainsFunc(f.Remote, func(r rune) bool { return r <= ' ' || r > '~' }):
		return false
	case f.TLS != nil && f.TLS.Version != tls.VersionTLS12 && f.TLS.Version != tls.VersionTLS13:
		return false
	}
	return (f.Via.VpceID == "" || vpceID.MatchString(f.Via.VpceID)) && (f.Via.VpcID == "" || f.Via.VpceID != "" && vpcID.MatchString(f.Via.VpcID))
}

// followerExchange is the Query protocol for a request that a follower has forwarded to its home.
type followerExchange struct {
	*queryExchange
	answer forwardedAnswer
	busy   bool // nothing was decided
	secret bool // the answer must not cross to the follower as it is
}

// Encode implements pipeline.Protocol.
func (x *followerExchange) Encode(r *pipeline.Request, buf []byte) []byte {
	x.secret = r.Outcome.Err == nil && x.op.Effects.May(effect.ReturnsCredential|effect.ReleasesPlaintext)
	return x.queryExchange.Encode(r, buf)
}

// Send implements pipeline.Protocol.
func (x *followerExchange) Send(r *pipeline.Request, response []byte) {
	x.answer = forwardedAnswer{Status: r.Outcome.Status, Body: bytes.Clone(response)}
	if err := r.Outcome.Err; err != nil {
		x.answer.Code, x.busy = r.Outcome.Code, errors.Is(err, pipeline.ErrBusy)
	}
}

// reply returns the answer for the follower's client.
func (x *followerExchange) reply(ctx context.Context, from, id string) ([]byte, error) {
	a, s := x.answer, x.srv
	if x.busy {
		return nil, pipeline.ErrBusy
	}
	if x.secret {
		st, err := s.service.View(ctx)
		if err != nil {
			return nil, errors.New("the region cannot read its state now")
		}
		if a.Key, a.Sealed, err = s.service.SealAnswer(ctx, st, from, []byte(id), a.Body); err != nil {
			s.log.Error("an answer with a secret could not be sent to the region that asked, but the change was made", "region", from, "error", err)
			return nil, errors.New("the response cannot be encrypted now")
		}
		a.Body = nil
	}
	return json.Marshal(&a)
}

// SynchronizedIdentitiesRecord renders the record of taking over identities from their home.
func SynchronizedIdentitiesRecord(regionName string, now func() time.Time) func(c *fsm.SyncIdentities, rows int) []byte {
	return func(c *fsm.SyncIdentities, rows int) []byte {
		told := fmt.Appendf(audit.AppendString([]byte(`{"homeRegion":`), c.Home), `,"position":%d,"changes":%d,"followers":[`, c.Position, rows)
		for i, f := range c.Followers {
			if i > 0 {
				told = append(told, ',')
			}
			told = audit.AppendString(told, f.Name)
		}
		r := audit.Record{
			UserIdentity: audit.InternalIdentity(c.Operator), EventTime: now(), EventSource: operatorSource, EventName: "SynchronizeIdentities", AWSRegion: regionName,
			SourceIPAddress: audit.InternalCaller, UserAgent: audit.InternalCaller, RequestID: pipeline.NewID(), EventID: pipeline.NewID(), RecipientAccountID: c.Operator,
			ResponseElements: append(told, "]}"...),
		}
		return r.AppendJSON(nil)
	}
}
