package region

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"

	"github.com/trentkms/trent/fsm"
)

// Operators' changes of identities in a region that is not their home. The home performs them. The region that received the request has
// authorized it. The home records which region that was, and who asked there, as that region reports it.

// IdentityAct is an operator's change of identities.
type IdentityAct struct {
	// Name is CreateAccount, CreateService, DeleteService, or CreateServiceLinkedRole for a role of KMS.
	Name        string `json:"name"`
	Account     string `json:"account,omitempty"`
	Service     string `json:"service,omitempty"`
	AccessKeyID string `json:"accessKeyId,omitempty"`
	// Asker is who asked for it, nil if the region does not say.
	Asker *Asker `json:"asker,omitempty"`
}

// Asker is the operator who asked for something, as known to the node that received the request.
type Asker struct {
	// By is the ARN of the caller, or says over which admin socket it came.
	By string `json:"by"`
	// AccessKeyID is that of the caller, RequestID that of its request, whose record that region has.
	// An admin socket has no access key.
	AccessKeyID string `json:"accessKeyId,omitempty"`
	RequestID   string `json:"requestId,omitempty"`
}

// askerKey is where a context has its Asker.
type askerKey struct{}

// WithAsker returns a context that carries the asker.
func WithAsker(ctx context.Context, a Asker) context.Context {
	return context.WithValue(ctx, askerKey{}, &a)
}

// maxAsker limits Asker.By, in bytes. It exceeds the longest ARN of a principal.
const maxAsker = 1024

var (
	// actID matches the id of an act on its way; requestID matches the id of a client's request (x-amzn-RequestId).
	actID       = regexp.MustCompile(`^ACT[A-Z2-7]{17}$`)
	requestID   = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	accessKeyID = regexp.MustCompile(`^[A-Z0-9]{16,128}$`)
)

// ValidRequestID reports whether an id has the form of a request id.
func ValidRequestID(id string) bool { return requestID.MatchString(id) }

// valid checks the form of an asker that another region reports.
func (a *Asker) valid() bool {
	text := !strings.ContainsFunc(a.By, func(r rune) bool { return r < ' ' || r > unicode.MaxASCII })
	return a.By != "" && len(a.By) <= maxAsker && text && (a.AccessKeyID == "" || accessKeyID.MatchString(a.AccessKeyID)) && (a.RequestID == "" || ValidRequestID(a.RequestID))
}

// origin is the region that received a request which the home of the identities performs. The zero value is this region.
type origin struct {
	region string
	asker  *Asker
}

// notes adds the origin to the details of a record.
func (o origin) notes(details []Note) []Note {
	if o.region == "" {
		return details
	}
	details = append(details, Note{"receivedInRegion", o.region})
	if a := o.asker; a != nil {
		details = append(details, Note{"requestedBy", a.By})
		if a.AccessKeyID != "" {
			details = append(details, Note{"requestedByAccessKeyId", a.AccessKeyID})
		}
		if a.RequestID != "" {
			details = append(details, Note{"receivedRequestId", a.RequestID})
		}
	}
	return details
}

// actRequest is an act on its way; package api reads it too.
type actRequest struct {
	RequestID string       `json:"requestId"`
	Act       *IdentityAct `json:"act"`
}

// actAnswer is the answer to an act. Key and Sealed hold the result, which has a secret.
type actAnswer struct {
	Error  string `json:"error,omitempty"`
	Key    []byte `json:"key,omitempty"`
	Sealed []byte `json:"sealed,omitempty"`
}

// actErrors are the errors of acts that callers tell apart. Regions of different versions match them
// by their text, so it must not change.
var actErrors = []error{ErrAccountID, ErrAccountExists, ErrServiceName, ErrNoService, ErrServiceKeys}

// askHome asks the home to perform an act and reads its result, if there is one.
func (s *Service) askHome(ctx context.Context, st *fsm.State, act *IdentityAct, result any) error {
	id, err := s.NewUniqueID(ctx, "ACT")
	if err != nil {
		return err
	}
	act.Asker, _ = ctx.Value(askerKey{}).(*Asker)
	b, err := json.Marshal(actRequest{id, act})
	if err != nil {
		return err
	}
	reply, err := s.DecideAtHome(ctx, st.Home().Name, b)
	if err != nil {
		return err
	}
	var a actAnswer
	if err := json.Unmarshal(reply, &a); err != nil {
		return fmt.Errorf("the answer of region %s: %w", st.Home().Name, err)
	}
	if a.Error != "" {
		for _, known := range actErrors {
			if a.Error == known.Error() {
				return known
			}
		}
		return fmt.Errorf("region %s: %s", st.Home().Name, a.Error)
	}
	if result == nil {
		return nil
	}
	plain, err := s.OpenAnswer(ctx, s.State(), []byte(id), a.Key, a.Sealed)
	if err != nil {
		return err
	}
	defer clear(plain)
	return json.Unmarshal(plain, result)
}

// PerformAct performs an act for a region that follows this one and returns the answer. An error means that nothing was done.
func (s *Service) PerformAct(ctx context.Context, from, requestID string, act *IdentityAct) ([]byte, error) {
	if !actID.MatchString(requestID) || act.Asker != nil && !act.Asker.valid() {
		return nil, errors.New("unreadable request")
	}
	st, err := s.View(ctx)
	if err != nil {
		return nil, errors.New("the region cannot read its state now")
	}
	if st.Home() != nil {
		return nil, errors.New("the region is not the home of identities any more")
	}
	by := origin{from, act.Asker}
	var result any
	switch act.Name {
	case "CreateAccount":
		result, err = s.createAccount(ctx, st, act.Account, by)
	case "CreateService":
		result, err = s.registerService(ctx, st, act.Service, by)
	case "DeleteService":
		err = s.deleteService(ctx, st, act.Service, act.AccessKeyID, by)
	case "CreateServiceLinkedRole":
		err = s.createOwnRole(ctx, st, act.Account, act.Service, by)
	default:
		return nil, errors.New("the region does not support this operation: upgrade it")
	}
	if err != nil {
		return json.Marshal(actAnswer{Error: err.Error()})
	}
	var a actAnswer
	if result != nil {
		plain, err := json.Marshal(result)
		if err != nil {
			return nil, err
		}
		defer clear(plain)
		if a.Key, a.Sealed, err = s.SealAnswer(ctx, st, from, []byte(requestID), plain); err != nil {
			return nil, errors.New("the change was made, but its response cannot be encrypted now")
		}
	}
	return json.Marshal(a)
}
