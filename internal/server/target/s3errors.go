package target

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// failure is an error of a bucket. It wraps only its kind: a credentials file that is missing must
// not look like a backup that is missing, nor a wrong key like one that may only write.
type failure struct {
	text string
	kind error
}

func (f *failure) Error() string { return f.text }
func (f *failure) Unwrap() error { return f.kind }

// advice has the next step, by S3's error code.
var advice = map[string]string{ //nolint:gosec // names of errors
	"NoSuchBucket":                 "create the bucket, or correct the target and the endpoint",
	"InvalidAccessKeyId":           "the server does not know the access key; check the credentials and the endpoint",
	"SignatureDoesNotMatch":        "check the secret access key, and that no proxy changes the request",
	"ExpiredToken":                 "renew the credentials",
	"InvalidToken":                 "renew the credentials",
	"RequestTimeTooSkewed":         "set the clocks of this machine and of the server",
	"AuthorizationHeaderMalformed": "set the S3 region to the bucket's",
	"PermanentRedirect":            "set the S3 region to the bucket's",
	"QuotaExceeded":                "raise the bucket's quota",
	"InsufficientCapacity":         "give the server more space",
	"XMinioStorageFull":            "give the server more space",
	"InvalidObjectState":           "the file is archived; restore it to a storage class that can be read at once",
}

// explain turns an error of the SDK into what was tried, the cause and the next step.
func (b *bucket) explain(verb, name, permission string, err error) error {
	if err == nil {
		return nil
	}
	cause, kind := describe(err)
	code := codeOf(err)
	if code == "AccessDenied" || code == "Forbidden" {
		cause += "; the credentials need " + permission
		kind = fs.ErrPermission
	}
	if code == "NoSuchKey" || code == "NoSuchBucket" {
		kind = fs.ErrNotExist
	}
	return &failure{fmt.Sprintf("%s %s: %s", verb, b.Locate(name), cause), kind}
}

// describe returns the cause of an error, and the context's error if that is the cause.
func describe(err error) (cause string, kind error) {
	if own, ok := errors.AsType[*failure](err); ok { // of the credentials
		return own.text, own.kind
	}
	if refusal, ok := errors.AsType[smithy.APIError](err); ok {
		// The server chooses these texts, and they end up on terminals.
		cause = fmt.Sprintf("the server answers %.300q", refusal.ErrorCode()+": "+refusal.ErrorMessage())
		if next := advice[refusal.ErrorCode()]; next != "" {
			cause += "; " + next
		}
		return cause, nil
	}
	if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Sprintf("%v; check the endpoint's name, and give the S3 CA file for a private CA", untrusted), nil
	}
	switch {
	case errors.Is(err, context.Canceled):
		return "canceled", context.Canceled
	case errors.Is(err, os.ErrDeadlineExceeded):
		return "the server has stopped answering; check it and the network", nil
	case errors.Is(err, context.DeadlineExceeded):
		return "no complete answer in time; check the server and the network", context.DeadlineExceeded
	case errors.Is(err, io.ErrUnexpectedEOF):
		return "the connection broke within the answer; try again", nil
	}
	if unsent, ok := errors.AsType[*smithyhttp.RequestSendError](err); ok {
		return fmt.Sprintf("%v; check the endpoint and the network", unsent.Err), nil
	}
	return fmt.Sprintf("%.500s", err), nil
}

// codeOf returns S3's code for an error, "" if it has none.
func codeOf(err error) string {
	if refusal, ok := errors.AsType[smithy.APIError](err); ok {
		return refusal.ErrorCode()
	}
	return ""
}

// regionIn returns the bucket's region, if an error names it.
func regionIn(err error) string {
	answer, ok := errors.AsType[interface {
		error
		HTTPResponse() *smithyhttp.Response
	}](err)
	if !ok || answer.HTTPResponse() == nil || answer.HTTPResponse().Response == nil {
		return ""
	}
	response := answer.HTTPResponse()
	named := response.Header.Get("X-Amz-Bucket-Region")
	if response.StatusCode >= http.StatusInternalServerError || !regionName.MatchString(named) {
		return ""
	}
	return named
}
