package vault

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/iamfault"
)

// errAbsent is the cause of a 404 for what is no secret, errUnsupported that of a 405.
var (
	errAbsent      = errors.New("it does not exist")
	errUnsupported = errors.New("unsupported")
)

func invalid(format string, args ...any) error {
	return fault.New(fault.ValidationException, format, args...)
}

// errMalformed is the cause of a 400 that Vault gives too.
var errMalformed = errors.New("the request is malformed")

func malformed(format string, args ...any) error {
	return fault.Wrap(fault.ValidationException, errMalformed, format, args...)
}

func exists(format string, args ...any) error {
	return fault.New(fault.AlreadyExistsException, format, args...)
}

func absent(what string) error {
	return fault.Wrap(fault.NotFoundException, errAbsent, "%s", what)
}

// outcomeOf gives a fault Vault's status. Audit records and metrics keep the names of KMS.
func outcomeOf(err error) pipeline.Outcome {
	if e, ok := errors.AsType[*iamfault.Error](err); ok {
		o := pipeline.Outcome{Status: http.StatusBadRequest, Code: e.Name, AuditCode: e.Name, Message: e.Message, Err: err}
		if e.Name == "AccessDenied" {
			o.Status = http.StatusForbidden
		} else if e.Name == "IDPCommunicationError" || !e.SenderFault() {
			o.Status = http.StatusServiceUnavailable
		}
		return o
	}
	f := fault.From(err)
	o := pipeline.OutcomeOf(f)
	switch {
	case errors.Is(err, secrets.ErrNotFound), errors.Is(err, errAbsent):
		o.Status = http.StatusNotFound
	case errors.Is(err, errUnsupported):
		o.Status = http.StatusMethodNotAllowed
	case f.Code == fault.AccessDeniedException, f.Code == fault.UnrecognizedClientException:
		o.Status = http.StatusForbidden
	case f.Code == fault.DisabledException, f.Code == fault.KMSInvalidStateException, f.Code == fault.LimitExceededException:
		o.Status = http.StatusForbidden // the request is good, and no other would do better
	case f.Code == fault.ThrottlingException:
		o.Status = http.StatusTooManyRequests
	case f.Code == fault.DependencyTimeoutException, f.Code == fault.KeyUnavailableException:
		o.Status = http.StatusServiceUnavailable
	case o.Status == http.StatusNotFound:
		o.Status = http.StatusBadRequest
	}
	return o
}

// notStored is outcomeOf for the write of a secret. OpenStack's Castellan takes every status but
// 403 and some of 5xx for success, so only what Vault refuses too may have another.
func notStored(err error) pipeline.Outcome {
	o := outcomeOf(err)
	switch {
	case o.Status == http.StatusTooManyRequests:
		o.Status = http.StatusServiceUnavailable
	case o.Status < http.StatusInternalServerError && !errors.Is(err, errMalformed):
		o.Status = http.StatusForbidden
	}
	return o
}

// errorsOf words a failure. Clients look for "permission denied", and for an empty list in a 404.
// Agent logs in again if it reads "invalid token".
func errorsOf(o *pipeline.Outcome) []string {
	text := cmp.Or(o.Message, o.Code)
	switch {
	case o.Status == http.StatusNotFound:
		return []string{}
	case o.Status == http.StatusForbidden && errors.Is(o.Err, fault.UnrecognizedClientException):
		text = "permission denied: invalid token: " + text
	case o.Status == http.StatusForbidden:
		text = "permission denied: " + text
	case errors.Is(o.Err, fault.InvalidCiphertextException), errors.Is(o.Err, fault.IncorrectKeyException):
		text = "cipher: message authentication failed: the ciphertext is damaged, has another key, context or " +
			"associated_data, or was made by Vault with a key that 'trent vault copy' has not moved"
	}
	return []string{text}
}
