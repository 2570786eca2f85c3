package region

import (
	"context"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// policyName is the one name that a key policy has. sharedPolicy is that of the policy by which AWS RAM shares a key: nothing is shared in that way
// here, so no key has it.
const (
	policyName   = "default"
	sharedPolicy = "AWS_RAM"
)

// GetKeyPolicyInput names a key policy.
type GetKeyPolicyInput struct {
	KeyID      string `wire:"KeyId,required" is:"KeyIdType"`
	PolicyName string `wire:"PolicyName" is:"PolicyNameType" default:"default"`
}

// Resolve implements Input.
func (in *GetKeyPolicyInput) Resolve(r *Resolver) error {
	return r.Key(in.KeyID, Conditions{PolicyName: in.PolicyName})
}

// GetKeyPolicyOutput is a key policy.
type GetKeyPolicyOutput struct {
	Policy     string `wire:"Policy"`
	PolicyName string `wire:"PolicyName"`
}

// GetKeyPolicy returns the key policy as it was put, except for principals that were deleted or renamed.
func (s *Service) GetKeyPolicy(_ context.Context, c *Call, in *GetKeyPolicyInput) (*GetKeyPolicyOutput, error) {
	if in.PolicyName != policyName {
		return nil, fault.NoSuchPolicy()
	}
	k := c.Key()
	return &GetKeyPolicyOutput{Policy: s.ShowPolicy(c.State, k.Policy, k.PolicyPrincipals), PolicyName: policyName}, nil
}

// PutKeyPolicyInput replaces a key policy.
type PutKeyPolicyInput struct {
	KeyID                          string          `wire:"KeyId,required" is:"KeyIdType"`
	PolicyName                     string          `wire:"PolicyName" is:"PolicyNameType" default:"default"`
	Policy                         string          `wire:"Policy,required" is:"PolicyType"`
	BypassPolicyLockoutSafetyCheck shape.Opt[bool] `wire:"BypassPolicyLockoutSafetyCheck"`
}

// Resolve implements Input.
func (in *PutKeyPolicyInput) Resolve(r *Resolver) error {
	return r.Key(in.KeyID, Conditions{BypassLockout: in.BypassPolicyLockoutSafetyCheck, PolicyName: in.PolicyName})
}

// PutKeyPolicy replaces the whole key policy, after the checks of the document and against locking everybody out.
func (s *Service) PutKeyPolicy(ctx context.Context, c *Call, in *PutKeyPolicyInput) (*None, error) {
	switch in.PolicyName {
	case policyName:
	case sharedPolicy:
		return nil, fault.New(fault.ValidationException, "The AWS_RAM policy can only be managed by the RAM service.")
	default:
		return nil, fault.Unsupported()
	}
	next := *c.Key()
	next.Policy = in.Policy
	if err := s.CheckKeyPolicy(c, &next, in.BypassPolicyLockoutSafetyCheck.Or(false)); err != nil {
		return nil, err
	}
	return s.Change(ctx, c, &fsm.PutKeyPolicy{Key: keyRef(c.Key()), Policy: in.Policy, Principals: next.PolicyPrincipals})
}

// ListKeyPoliciesInput asks for the names of a key's policies.
type ListKeyPoliciesInput struct {
	KeyID  string            `wire:"KeyId,required" is:"KeyIdType"`
	Limit  shape.Opt[int32]  `wire:"Limit" is:"LimitType"`
	Marker shape.Opt[string] `wire:"Marker" is:"MarkerType"`
}

// Resolve implements Input.
func (in *ListKeyPoliciesInput) Resolve(r *Resolver) error { return r.Key(in.KeyID, Conditions{}) }

// ListKeyPoliciesOutput holds the one name there is.
type ListKeyPoliciesOutput struct {
	PolicyNames []string          `wire:"PolicyNames"`
	NextMarker  shape.Opt[string] `wire:"NextMarker"`
	Truncated   bool              `wire:"Truncated"`
}

// ListKeyPolicies always returns the one policy name. It never hands out a marker, so none is valid.
func (s *Service) ListKeyPolicies(_ context.Context, _ *Call, in *ListKeyPoliciesInput) (*ListKeyPoliciesOutput, error) {
	if in.Marker.Set {
		return nil, fault.InvalidMarker()
	}
	return &ListKeyPoliciesOutput{PolicyNames: []string{policyName}}, nil
}

// Recorded is the input with the effective default that the audit record shows.
func (in *PutKeyPolicyInput) Recorded() Input {
	full := *in
	full.BypassPolicyLockoutSafetyCheck = shape.Some(in.BypassPolicyLockoutSafetyCheck.Or(false))
	return &full
}
