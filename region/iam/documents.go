package iam

import (
	"errors"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/policy"
)

// levelPolicyIDs is the feature level from which on all nodes read the policy of an identity that has an Id.
const levelPolicyIDs = 14

// checkPolicy validates the new policy of an identity or session.
func checkPolicy(c *region.Call, document string, kind policy.Kind) (*policy.Policy, error) {
	if err := c.Work.Prepare(policy.StoredCost(document)); err != nil {
		return nil, err
	}
	defer c.Work.Yield() // the HSM or another region may be asked next
	doc, err := policy.Parse(document, kind)
	if err != nil {
		return nil, identityPolicyFault(err)
	}
	if doc.ID() != "" && kind != policy.TrustPolicy && c.State.FeatureLevel() < levelPolicyIDs {
		return nil, iamfault.MalformedPolicyDocument("This policy can have an Id once all nodes are upgraded. Remove it.")
	}
	return doc, nil
}

// identityPolicyFault turns the refusal of a document into the error of IAM.
func identityPolicyFault(err error) error {
	refused, _ := errors.AsType[policy.Refusal](err)
	switch e := refused.(type) {
	case *policy.MalformedError:
		if e.Principal != "" {
			return iamfault.MalformedPolicyDocument("Invalid principal in policy: %s", e.Principal)
		}
		return iamfault.MalformedPolicyDocument("%s", e.Message)
	case *policy.InvalidARNError:
		return iamfault.MalformedPolicyDocument("Invalid principal in policy: \"AWS\":%q", e.ARN)
	case *policy.TooLargeError:
		if e.Kind == policy.SessionPolicy {
			return iamfault.PackedPolicyTooLarge("The session policy has %d characters, at most %d are allowed.", e.Size, e.Limit)
		}
		return iamfault.LimitExceeded("Cannot exceed quota for PolicySize: %d", e.Limit)
	case *policy.CharactersError:
		return iamfault.ValidationError("%s", e.Error())
	}
	return fault.Internal(err)
}
