package kmip

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/region/fault"
)

// reason is a Result Reason.
type reason int64

const (
	itemNotFound                reason = 0x01
	responseTooLarge            reason = 0x02
	authenticationNotSuccessful reason = 0x03
	invalidMessage              reason = 0x04
	operationNotSupported       reason = 0x05
	missingData                 reason = 0x06
	invalidField                reason = 0x07
	featureNotSupported         reason = 0x08
	cryptographicFailure        reason = 0x0A
	illegalOperation            reason = 0x0B
	permissionDenied            reason = 0x0C
	keyFormatTypeNotSupported   reason = 0x10
	encodingOptionError         reason = 0x12
	generalFailure              reason = 0x100
)

var reasonNames = map[reason]string{
	itemNotFound: "ItemNotFound", responseTooLarge: "ResponseTooLarge", authenticationNotSuccessful: "AuthenticationNotSuccessful",
	invalidMessage: "InvalidMessage", operationNotSupported: "OperationNotSupported", missingData: "MissingData",
	invalidField: "InvalidField", featureNotSupported: "FeatureNotSupported", cryptographicFailure: "CryptographicFailure",
	permissionDenied: "PermissionDenied", keyFormatTypeNotSupported: "KeyFormatTypeNotSupported", generalFailure: "GeneralFailure",
	illegalOperation: "IllegalOperation", encodingOptionError: "EncodingOptionError",
}

// failure is an error in KMIP's words.
type failure struct {
	reason  reason
	message string
}

func (f *failure) Error() string {
	return cmp.Or(reasonNames[f.reason], fmt.Sprintf("reason 0x%X", int64(f.reason))) + ": " + f.message
}

func fail(r reason, format string, args ...any) error {
	return &failure{r, fmt.Sprintf(format, args...)}
}

// translate puts an error into KMIP's words. Item Not Found is only for a secret that a usable state
// lacks: a client that hears it makes a new key, or starts without one.
func translate(err error) (reason, pipeline.Outcome) {
	if f, ok := errors.AsType[*failure](err); ok {
		name := reasonNames[f.reason]
		return f.reason, pipeline.Outcome{Status: http.StatusBadRequest, Code: name, AuditCode: name, Message: f.message, Err: err}
	}
	f, r := fault.From(err), generalFailure
	switch f.Code {
	case fault.UnrecognizedClientException:
		r = authenticationNotSuccessful
	case fault.AccessDeniedException, fault.DisabledException, fault.KMSInvalidStateException, fault.InvalidKeyUsageException:
		r = permissionDenied
	case fault.ValidationException, fault.AlreadyExistsException:
		r = invalidField
	}
	if errors.Is(err, secrets.ErrNotFound) {
		r = itemNotFound
	}
	o := pipeline.OutcomeOf(f)
	o.Code, o.Message = reasonNames[r], cmp.Or(o.Message, o.Code) // the record keeps the code of KMS, which says more
	return r, o
}
