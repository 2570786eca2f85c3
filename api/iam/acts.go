package iam

import (
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/policy"
)

// withinPolicies corrects the result for an action of the operator API that no policy can allow.
func withinPolicies(r EvaluationResult) EvaluationResult {
	if !operator.NoPolicyAllows(r.EvalActionName) {
		return r
	}
	if r.EvalDecision == policy.Allowed.String() {
		r.EvalDecision = policy.ImplicitDeny.String()
	}
	r.Steps = append(r.Steps, Step{"Is the action one that policies can allow? (Else it takes the admin socket or a named operator.)", false})
	return r
}
