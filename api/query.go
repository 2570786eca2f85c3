package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/query"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/authn"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/iamfault"
)

// formType is the content type of requests to IAM and STS.
const formType = "application/x-www-form-urlencoded"

// globalRegion is what clients sign for where a service has one endpoint for all regions.
const globalRegion = "us-east-1"

// maxForm bounds the body of a request to IAM or STS, in bytes.
const maxForm = 512 << 10

// presignedLife is how long STS accepts a presigned request, whatever X-Amz-Expires says. Tools that prove an identity to a third party (aws eks
// get-token) rely on it.
const presignedLife = 15 * time.Minute

// isForm accepts the content type of a form with any parameters.
func isForm(v string) bool {
	media, _, _ := strings.Cut(v, ";")
	return strings.EqualFold(strings.TrimSpace(media), formType)
}

// isQuery reports whether a call has its parameters in the URL. A GET without Action is one if it is signed for IAM or STS, which then
// report the missing parameter. KMS has no GET.
func isQuery(r *http.Request) bool {
	if auth := r.Header.Get("Authorization"); r.Method == http.MethodGet && (strings.Contains(auth, "/iam/aws4_request") || strings.Contains(auth, "/sts/aws4_request")) {
		return true
	}
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		if name, _, _ := strings.Cut(pair, "="); name == "Action" || name == "X-Amz-Signature" {
			return true
		}
	}
	return false
}

// queryExchange is the Query protocol of IAM and STS, and its operation.
type queryExchange struct {
	exchange
	api     *query.API
	op      *query.Operation // nil if the request names none
	in      region.Input
	invalid error // what is wrong with the operation or its input
	// relayed is the home's answer to a request about identities that live in another region.
	relayed *forwardedAnswer
}

func (s *Server) newQuery(w http.ResponseWriter, r *http.Request, via *Endpoint) *queryExchange {
	return &queryExchange{exchange: exchange{srv: s, via: via, w: w, r: r}, api: s.queryAPIs[0]}
}

func (s *Server) serveQuery(w http.ResponseWriter, r *http.Request, via *Endpoint) {
	x := s.newQuery(w, r, via)
	x.serve(x)
}

// Decode implements pipeline.Protocol.
func (x *queryExchange) Decode(ctx context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	if len(r.Body) > maxForm {
		return nil, pipeline.TooLarge(maxForm)
	}
	form, err := query.ParseRequest(r.Body, x.r.URL.RawQuery)
	if err != nil {
		return nil, iamfault.ValidationError("%s", err.Error())
	}
	x.decode(r, form)
	if r.Client.Follower != "" && (x.op == nil || !x.op.Write) {
		return x, fault.New(fault.UnsupportedOperationException, "The operation cannot be forwarded from other Regions.")
	}
	if _, bearer := x.in.(iam.Bearer); bearer {
		return x, x.invalid // there is no caller to wait for
	}
	if err := x.readSignature(r.Body); err != nil {
		return x, err
	}
	if x.sig.Presigned && x.api.Service == "sts" {
		x.sig.Expires = presignedLife
	}
	if x.global(x.srv.service.State()) {
		return x, nil
	}
	return x, x.passOn(ctx, r)
}

// decode finds the operation and decodes the form. Errors in either are reported once the caller is known.
func (x *queryExchange) decode(r *pipeline.Request, form *query.Form) {
	for _, api := range x.srv.queryAPIs {
		if api.Version == form.Get("Version") {
			x.api = api
		}
	}
	action := form.Get("Action")
	x.op = x.api.Operations[action]
	if x.op == nil || form.Get("Version") != x.api.Version {
		x.op, x.invalid = nil, &iamfault.Error{
			Name: "InvalidAction", Status: http.StatusBadRequest,
			Message: fmt.Sprintf("Could not find operation %.128s for version %.32s", action, form.Get("Version")),
		}
		r.OmitRecord()
		return
	}
	r.Name, r.Label = action, x.op.Permission()
	in, violated, err := x.op.Decode(form)
	if x.in = in; err != nil {
		x.invalid = iamfault.ValidationError("%s", err.Error())
	} else if violated != nil {
		x.invalid = iamfault.ValidationError("%s", violated.Message)
	}
}

// global reports whether a request to IAM is signed for another region with the same identities. It
// means the same here as there.
func (x *queryExchange) global(st *fsm.State) bool {
	return x.srv.passes && x.api.Service == "iam" && st.SharesIdentities(x.sig.Scope().Region)
}

// Authenticate implements pipeline.Protocol. A request that a follower has received was signed for that
// region; the home has the signer's secret, and is the first to know when it ends.
func (x *queryExchange) Authenticate(ctx context.Context, r *pipeline.Request) (*region.Caller, error) {
	if in, ok := x.in.(iam.Bearer); ok {
		account, token := in.Bearer()
		return x.srv.authn.Bearer(ctx, &r.Call, account, token)
	}
	signedIn := cmp.Or(r.Client.Follower, x.srv.service.Region())
	if signed := x.sig.Scope().Region; signed == globalRegion || x.global(r.Call.State) {
		signedIn = signed
	}
	return x.authenticate(ctx, &r.Call, signedIn, x.api.Service)
}

// Resolve implements pipeline.Operation.
func (x *queryExchange) Resolve(ctx context.Context, r *pipeline.Request) error {
	c := &r.Call
	if err := cmp.Or(onlyKMS(c.Caller, x.api.Service, r.Name), x.invalid); err != nil {
		return err
	}
	if err := x.admitSession(c); err != nil {
		return err
	}
	if home := c.State.Home(); home != nil && x.op.Write {
		return x.forward(ctx, r, home, x.forwarded(r))
	}
	if x.op.Write && x.remembered(c, x.op.Effects) {
		return r.Answered(x.op.Again(ctx, x.srv.service, c, x.in))
	}
	if in, ok := x.in.(region.Checker); ok {
		if err := in.Check(); err != nil {
			return err
		}
	}
	return x.op.Resolve(x.srv.service, c, x.in)
}

// noConsoleCredentials is the refusal of a credential that would outlast the revocation of the
// session.
const noConsoleCredentials = "A console session cannot create credentials. " +
	"Sign in again, and do it before you reload the page."

// admitToIAM refuses the credentials of GetSessionToken, which without a second factor are not for
// IAM.
func admitToIAM(caller *region.Caller, service string) error {
	if s := caller.Session; s != nil && s.Console == "" && caller.Kind != region.PrincipalRoleSession && service == "iam" {
		return authn.Fault(sigv4.UnrecognizedClient())
	}
	return nil
}

// admitSession refuses what temporary credentials may not do, whatever their policies say.
func (x *queryExchange) admitSession(c *region.Call) error {
	switch s := c.Caller.Session; {
	case s == nil:
	case s.Console == "":
		return admitToIAM(c.Caller, x.api.Service)
	case x.op.Effects.May(effect.IssuesCredential):
		return iamfault.AccessDenied(noConsoleCredentials)
	case x.op.Write && c.State.Home() != nil:
		// The home cannot know whether the session was revoked.
		return iamfault.AccessDenied("A console session cannot change identities that another region manages. Sign in again, and do it before you reload the page.")
	}
	return nil
}

// Authorize implements pipeline.Guarded: the endpoint policy also applies to operations that need no
// permission.
func (x *queryExchange) Authorize(r *pipeline.Request) error {
	if len(r.Call.Targets) > 0 {
		return nil
	}
	return r.AuthorizeEndpoint(x.op.Permission())
}

// Perform implements pipeline.Operation.
func (x *queryExchange) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	return x.op.Do(ctx, x.srv.service, &r.Call, x.in)
}

// Describe implements pipeline.Operation.
func (x *queryExchange) Describe(r *pipeline.Request, record *audit.Record, out any) {
	record.EventSource, record.ReadOnly = x.api.Source, !x.op.Write
	if t := r.Call.Targets; len(t) > 0 && t[0].Assumed {
		record.Resources = []audit.Resource{{AccountID: t[0].Account, Type: "AWS::IAM::Role", ARN: t[0].ARN}}
	}
	if x.invalid == nil {
		record.RequestParameters = x.op.AppendRequest(nil, x.in)
	}
	record.ResponseElements = x.op.AppendResponse(nil, out)
	record.AdditionalEventData = notesOf(nil, &r.Call, cmp.Or(r.Client.Follower, x.via.from))
}

// Wipe implements pipeline.Operation.
func (x *queryExchange) Wipe(out any) {
	if x.in != nil {
		x.op.Wipe(x.in)
		x.in = nil
	}
	if out != nil && x.op.Effects.May(effect.ReturnsCredential|effect.ReleasesPlaintext) {
		x.op.WipeOutput(out)
	}
}

// renamed are the errors that have another name in the Query protocol, with their status there.
var renamed = map[fault.Code]iamfault.Error{
	fault.AccessDeniedException:               {Name: "AccessDenied", Status: http.StatusForbidden},
	fault.ValidationException:                 {Name: "ValidationError", Status: http.StatusBadRequest},
	fault.InvalidMarkerException:              {Name: "ValidationError", Status: http.StatusBadRequest, Message: "Invalid Marker."},
	fault.MissingAuthenticationTokenException: {Name: "MissingAuthenticationToken", Status: http.StatusForbidden},
	fault.IncompleteSignatureException:        {Name: "IncompleteSignature", Status: http.StatusBadRequest},
	fault.InvalidSignatureException:           {Name: "SignatureDoesNotMatch", Status: http.StatusForbidden},
	fault.UnrecognizedClientException:         {Name: "InvalidClientTokenId", Status: http.StatusForbidden},
	fault.ExpiredTokenException:               {Name: "ExpiredToken", Status: http.StatusForbidden},
	fault.ThrottlingException:                 {Name: "Throttling", Status: http.StatusBadRequest},
	fault.KMSInternalException:                {Name: "ServiceFailure", Status: http.StatusInternalServerError},
	fault.InternalFailure:                     {Name: "ServiceFailure", Status: http.StatusInternalServerError},
	fault.DependencyTimeoutException:          {Name: "ServiceUnavailable", Status: http.StatusServiceUnavailable},
}

// Translate implements pipeline.Protocol: an error of IAM stays as it is.
func (x *queryExchange) Translate(_ *pipeline.Request, err error) pipeline.Outcome {
	if errors.Is(err, region.ErrStorageFull) {
		err = iamfault.LimitExceeded("%s", fault.From(err).Message)
	}
	if e, own := errors.AsType[*iamfault.Error](err); own {
		return pipeline.Outcome{Status: e.Status, Code: e.Name, AuditCode: e.Name, Message: e.Message, Err: e}
	}
	f := fault.From(err)
	o := pipeline.OutcomeOf(f)
	if e, ok := renamed[f.Code]; ok {
		o.Status, o.Code, o.Message = e.Status, e.Name, cmp.Or(f.Message, e.Message)
	}
	o.AuditCode = o.Code
	return o
}

// Encode implements pipeline.Protocol. Some clients of STS ask for JSON.
func (x *queryExchange) Encode(r *pipeline.Request, buf []byte) []byte {
	if x.passed != nil && r.Outcome.Err == nil {
		return x.encodePassed(r, buf)
	}
	o, h := &r.Outcome, x.w.Header()
	sender := o.Status < http.StatusInternalServerError
	if x.api.Service == "sts" && strings.Contains(strings.ToLower(x.r.Header.Get("Accept")), "application/json") {
		h.Set("Content-Type", "application/json")
		if o.Err != nil {
			return query.AppendJSONError(buf, r.ID, o.Code, o.Message, sender)
		}
		return x.op.AppendJSON(buf, r.ID, r.Output)
	}
	h.Set("Content-Type", query.ContentType)
	switch {
	case o.Err != nil:
		return query.AppendError(buf, x.api.Namespace, r.ID, o.Code, o.Message, sender)
	case x.relayed != nil:
		body := x.relayed.Body
		x.relayed.Body = nil
		defer clear(body)
		o.Status, o.Code = x.relayed.Status, cmp.Or(x.relayed.Code, o.Code)
		return append(buf, body...)
	}
	return query.AppendAnswer(buf, x.api.Namespace, r.Name, r.ID, r.Output)
}
