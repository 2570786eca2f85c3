package xksproxy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/internal/base/values"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
)

// maxAAD is the longest associated data in bytes.
const maxAAD = envelope.MaxServedAAD

// request has the members of all operations.
type request struct {
	RequestMetadata *xks.RequestMetadata `json:"requestMetadata"`
	AAD             []byte               `json:"additionalAuthenticatedData"`
	Plaintext       []byte               `json:"plaintext"`
	Algorithm       string               `json:"encryptionAlgorithm"`
	IntegrityBy     string               `json:"ciphertextDataIntegrityValueAlgorithm"`
	xks.Ciphertext
}

// parse reads the body. The caller must wipe the result, even if there is an error.
func (x *exchange) parse() (*request, error) {
	in := new(request)
	if values.CheckJSON(x.body) != nil || json.Unmarshal(x.body, in) != nil {
		return in, refuse(xks.ValidationException, "The request is not the JSON object that it should be.")
	}
	return in, x.check(in)
}

// maxText bounds the texts of the caller's metadata. ARNs may have up to 2,048 characters.
const maxText = 2048

// check checks the members that the operation needs.
func (x *exchange) check(in *request) error {
	invalid := func(text string) error { return refuse(xks.ValidationException, text) }
	m := in.RequestMetadata
	if m == nil || m.KMSRequestID == "" || m.KMSOperation == "" {
		return invalid("requestMetadata with kmsRequestId and kmsOperation is required.")
	}
	for _, text := range []string{m.AWSPrincipalARN, m.AWSSourceVpc, m.AWSSourceVpce, m.KMSKeyARN, m.KMSOperation, m.KMSRequestID, m.KMSViaService} {
		if len(text) > maxText {
			return invalid("A member of requestMetadata is longer than 2048 characters.")
		}
	}
	x.metadata = m
	if x.operation == xks.GetHealthStatus {
		return nil
	}
	if m.AWSPrincipalARN == "" {
		return invalid("requestMetadata needs awsPrincipalArn.")
	}
	if x.operation == xks.GetKeyMetadata {
		return nil
	}
	switch {
	case m.KMSKeyARN == "":
		return invalid("requestMetadata needs kmsKeyArn.")
	case in.Algorithm != xks.AESGCM:
		return invalid("encryptionAlgorithm must be AES_GCM.")
	case x.operation == xks.Encrypt && in.Plaintext == nil:
		return invalid("plaintext is required.")
	case x.operation == xks.Encrypt && in.IntegrityBy != "" && in.IntegrityBy != xks.SHA256:
		return invalid("ciphertextDataIntegrityValueAlgorithm must be SHA_256.")
	case x.operation == xks.Decrypt && (in.Ciphertext.Ciphertext == nil || in.IV == nil || in.Tag == nil):
		return invalid("ciphertext, initializationVector and authenticationTag are required.")
	case len(in.Metadata) > xks.MaxMetadata:
		return invalid("ciphertextMetadata is longer than 20 bytes.")
	}
	return nil
}

// errMethod refuses other methods than POST.
var errMethod = errors.New("the method is not POST")

// refuse returns an error of the specification. The text is for the caller.
func refuse(cause xks.Cause, text string) error { return &xks.Error{Cause: cause, Detail: text} }

// errLate marks a failure that came after the request's deadline.
var errLate = errors.New("the deadline has passed")

func late(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", errLate, err)
	}
	return err
}

// Translate implements pipeline.Protocol. The original error is for the log.
func (x *exchange) Translate(_ *pipeline.Request, err error) pipeline.Outcome {
	cause, text := xks.InternalException, "The key manager failed."
	switch refused, own := errors.AsType[*xks.Error](err); {
	case own:
		cause, text = refused.Cause, refused.Detail
	case errors.Is(err, errMethod):
		return pipeline.Outcome{Status: http.StatusMethodNotAllowed, Err: err}
	case errors.Is(err, fault.RequestEntityTooLargeException): // its signature cannot be checked
		cause, text = xks.UnsupportedOperationException, "The request is larger than this proxy takes."
	case errors.Is(err, fault.RequestAbortedException):
		cause, text = xks.ValidationException, "The request body could not be read."
	case errors.Is(err, pipeline.ErrBusy), errors.Is(err, pipeline.ErrCrowded):
		cause, text = xks.ThrottlingException, "Too many requests are in flight."
	case errors.Is(err, fault.ThrottlingException):
		cause, text = xks.ThrottlingException, fault.From(err).Message
	case errors.Is(err, pipeline.ErrNoState):
		cause, text = xks.DependencyTimeoutException, "The region cannot be read now."
	case errors.Is(err, region.ErrServedCiphertext):
		cause, text = xks.InvalidCiphertextException, "The ciphertext, its metadata or its associated data is not valid."
	case errors.Is(err, pipeline.ErrNoRecord):
		text, x.failed = "The request cannot be recorded.", true
	case errors.Is(err, errLate):
		cause, text, x.failed = xks.DependencyTimeoutException, "The key manager did not answer in time.", true
	default:
		x.failed = true
	}
	return pipeline.Outcome{Status: cause.Status(), Code: cause.String(), AuditCode: cause.String(), Message: text, Err: err}
}

// Encode implements pipeline.Protocol.
func (x *exchange) Encode(r *pipeline.Request, buf []byte) []byte {
	o, out := &r.Outcome, r.Output
	if o.Status == http.StatusMethodNotAllowed {
		return buf
	}
	if o.Err != nil {
		out = &xks.ErrorResponse{Name: o.Code, Message: o.Message}
	}
	body, err := json.Marshal(out)
	if err != nil {
		o.Status = http.StatusInternalServerError
	}
	defer clear(body)
	return append(buf, body...)
}

// Send implements pipeline.Protocol.
func (x *exchange) Send(r *pipeline.Request, response []byte) {
	h := x.w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	if r.Outcome.Status == http.StatusMethodNotAllowed {
		h.Set("Allow", http.MethodPost)
	} else {
		x.report(r)
	}
	x.w.WriteHeader(r.Outcome.Status)
	_, _ = x.w.Write(response)
}

// report counts the request, and logs what went wrong on this side and callers who are not known. The
// metrics name a store only for its own callers, since anybody could fill them with names.
func (x *exchange) report(r *pipeline.Request) {
	s, err := x.srv, r.Outcome.Err
	s.cfg.Metrics.observe(r.Tenant, x.operation, r.Outcome.Code, time.Since(r.Start))
	if x.failed {
		s.cfg.Logger.Error("a request to a served store failed", "path", x.path, "store", r.Tenant, "operation", x.operation, "key", x.key, "error", err)
	} else if err != nil && r.Tenant == "" {
		if told, left := s.unknown.Tell(time.Now(), throttle.Key{}); told {
			s.cfg.Logger.Info("a request to a served store was refused before its caller was known", "from", x.r.RemoteAddr, "error", err, "notShown", left)
		}
	}
}
