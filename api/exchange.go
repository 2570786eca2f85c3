package api

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"

	"github.com/trentkms/trent/api/awsjson"
	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/authn"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// exchange is what the protocols of this package share: a request over HTTP, signed with SigV4.
type exchange struct {
	srv *Server
	via *Endpoint
	w   http.ResponseWriter
	r   *http.Request

	sig      sigv4.Request
	bodyHash [sha256.Size]byte
	passed   *passedAnswer // of the region that the request was forwarded to
	// regional says that the operation differs by region, although it is not signed for KMS.
	regional bool
}

// client describes where the request came from.
func (x *exchange) client() pipeline.Client {
	r, via := x.r, x.via
	return pipeline.Client{
		Addr: r.RemoteAddr, Host: r.Host, UserAgent: firstOf(r.Header, "User-Agent"), Referer: firstOf(r.Header, "Referer"),
		TLS: r.TLS, Secure: via.Secure, VpceID: via.VpceID, VpcID: via.VpcID, Policy: via.policy.Load(),
		Foreign: via.from != "",
	}
}

// serve sends the request through the pipeline.
func (x *exchange) serve(p pipeline.Protocol) { x.srv.pipeline.Serve(x.r.Context(), x.client(), p) }

// Read implements pipeline.Protocol.
func (x *exchange) Read(r *pipeline.Request) error {
	if x.r.ContentLength > maxBody {
		return pipeline.TooLarge(maxBody)
	}
	if err := r.ReadBody(x.r.Body, maxBody); err != nil {
		return err
	}
	_ = x.r.Body.Close() // it was read to the end: net/http has nothing to drain
	return nil
}

// readSignature parses the signature; authenticate verifies it.
func (x *exchange) readSignature(body []byte) error {
	if err := x.sig.Read(x.r); err != nil {
		return authn.Fault(err)
	}
	x.bodyHash = sha256.Sum256(body)
	return nil
}

// authenticate finds out who signed the request for a service in a region.
func (x *exchange) authenticate(ctx context.Context, c *region.Call, regionName, service string) (*region.Caller, error) {
	return x.srv.authn.Signer(ctx, c, &x.sig, x.bodyHash, regionName, service)
}

// onlyKMS refuses a registered service: other APIs would give it the rights of others.
func onlyKMS(caller *region.Caller, service, operation string) error {
	if caller.Kind != region.PrincipalService {
		return nil
	}
	return fault.Denied("User: %s is not authorized to perform: %s:%s", caller.ARN, service, operation)
}

// remembered reports whether a change has taken effect before, at an earlier attempt of the same call.
// A new credential is not kept, so each attempt to get one is a change of its own.
func (x *exchange) remembered(c *region.Call, effects effect.Set) bool {
	x.identify(c)
	if effects.May(effect.ReturnsCredential) {
		_, _ = rand.Read(c.CommandID[:]) // never fails
		return false
	}
	first, ok := c.State.Repeat(c.CommandID, c.Attempt, c.Signature)
	if !ok {
		return false
	}
	c.Objects = first.Objects
	return true
}

// identify gives a change the id by which a retry is recognized: caller, operation, the SDK's
// invocation id and the body. Without an invocation id it is random.
func (x *exchange) identify(c *region.Call) {
	sig := sha256.Sum256([]byte(x.sig.Signature()))
	copy(c.Signature[:], sig[:])
	c.Attempt = attemptOf(x.r.Header.Get("Amz-Sdk-Request"))
	invocation := x.r.Header.Get("Amz-Sdk-Invocation-Id")
	if invocation == "" {
		_, _ = rand.Read(c.CommandID[:]) // never fails: crypto/rand ends the program instead
		return
	}
	h := sha256.New()
	for _, part := range []string{"trent/command/1", c.Caller.ARN, c.Caller.PrincipalID, c.Operation, invocation} {
		_, _ = io.WriteString(h, part+"\x00")
	}
	h.Write(x.bodyHash[:])
	copy(c.CommandID[:], h.Sum(nil))
}

// attemptOf reads "attempt=2; max=3"; anything else is a first attempt.
func attemptOf(header string) int {
	for part := range strings.SplitSeq(header, ";") {
		if v, ok := strings.CutPrefix(strings.TrimSpace(part), "attempt="); ok {
			if n, err := strconv.Atoi(v); err == nil && n > 0 {
				return n
			}
		}
	}
	return 1
}

// decodeJSON decodes a body of the JSON protocol. Violated constraints are reported only once the
// caller is known.
func decodeJSON(of *awsjson.Shape, body []byte, in any) (invalid, err error) {
	violated, err := of.Decode(body, in)
	if err != nil {
		return nil, serializationFault(err)
	}
	if violated != nil {
		return fault.New(fault.ValidationException, "%s", violated.Message), nil
	}
	return nil, nil
}

// encodeJSONError appends the error of the JSON protocol.
func (x *exchange) encodeJSONError(r *pipeline.Request, buf []byte) []byte {
	x.w.Header().Set("X-Amzn-Errortype", r.Outcome.Code)
	return awsjson.AppendError(buf, r.Outcome.Code, r.Outcome.Message)
}

// Send implements pipeline.Protocol. What Encode has put into the header stays.
func (x *exchange) Send(r *pipeline.Request, response []byte) {
	h := x.w.Header()
	if x.passed != nil && r.Outcome.Err == nil {
		maps.Copy(h, x.passed.Header)
	} else {
		values := []string{r.ID, strconv.Itoa(len(response))}
		h["X-Amzn-Requestid"], h["Content-Length"], h["Cache-Control"] = values[:1:1], values[1:], noStoreHeader
	}
	if h["Content-Type"] == nil {
		h["Content-Type"] = contentTypeHeader
	}
	x.w.WriteHeader(r.Outcome.Status)
	_, _ = x.w.Write(response)
}

var (
	contentTypeHeader = []string{contentType}
	noStoreHeader     = []string{"no-store"}
)
