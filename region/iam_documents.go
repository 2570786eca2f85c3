package region

import (
	"errors"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
)

// ShowPolicy renders a document whose principals are bound to unique ids: deleted principals appear by their ids.
func (s *Service) ShowPolicy(st *fsm.State, document string, principals []fsm.PolicyPrincipal) string {
	if len(principals) == 0 {
		return document
	}
	shown, err := policy.Rewrite(document, func(ref policy.PrincipalRef) string {
		at := slices.IndexFunc(principals, func(p fsm.PolicyPrincipal) bool { return p.ARN == ref.Value })
		if at < 0 || ref.Type == policy.SessionPrincipal {
			return ref.Value
		}
		return s.nameNow(st, principals[at].ID)
	})
	if err != nil { // it was parsed when it was put
		return document
	}
	return shown
}

// CheckKeyPolicy validates the new policy of a key and, unless bypass, checks that the caller could still change it afterwards. It sets the
// key's PolicyPrincipals.
func (s *Service) CheckKeyPolicy(c *Call, k *fsm.Key, bypass bool) error {
	if quota := c.State.Quotas().PolicyBytes; len(k.Policy) > quota {
		return fault.PolicyTooLarge(quota)
	}
	if err := c.Work.Prepare(policy.StoredCost(k.Policy)); err != nil {
		return err
	}
	defer c.Work.Yield() // an HSM may be asked next
	doc, err := policy.Parse(k.Policy, policy.KeyPolicy)
	if err == nil {
		k.PolicyPrincipals, err = s.Bindings(c.State, doc)
	}
	if err == nil && !bypass {
		err = c.Edge.CheckLockout(c, k, doc)
	}
	return keyPolicyFault(err)
}

// keyPolicyFault turns the refusal of a document into the error of KMS.
func keyPolicyFault(err error) error {
	if err == nil || errors.Is(err, fault.ServiceUnavailable) || errors.Is(err, fault.DependencyTimeoutException) {
		return err
	}
	refused, _ := errors.AsType[policy.Refusal](err)
	switch e := refused.(type) {
	case *policy.MalformedError:
		return fault.New(fault.MalformedPolicyDocumentException, "%s", e.Message)
	case *policy.InvalidARNError:
		return fault.New(fault.InvalidArnException, "%s", e.Error())
	case *policy.TooLargeError:
		return fault.PolicyTooLarge(e.Limit)
	case *policy.CharactersError:
		return fault.New(fault.ValidationException, "%s", e.Error())
	}
	return fault.Internal(err)
}
