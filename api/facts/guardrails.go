package facts

import (
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/work"
)

// Guardrails finds the guard rails of accounts. It is safe for concurrent use.
type Guardrails struct{}

// Of is GuardrailsOf for work that has no budget.
func (*Guardrails) Of(st *fsm.State, c *region.Caller) ([]*policy.Policy, error) {
	return GuardrailsOf(nil, st, c)
}

// GuardrailsOf returns the guard rails that limit a caller: those of its account, the root user included. Services, bearers of providers' tokens and
// named operators belong to no account, and service-linked roles are not limited.
func GuardrailsOf(budget *work.Budget, st *fsm.State, c *region.Caller) (all []*policy.Policy, err error) {
	switch c.Kind {
	case region.PrincipalService, region.PrincipalWebIdentity, region.PrincipalOperator:
		return nil, nil
	}
	row := st.AccountLimits(c.Account)
	if row == nil || len(row.Guardrails) == 0 || c.Standing != nil && iam.OnlyForService(c.Standing.Identity) {
		return nil, nil
	}
	all = make([]*policy.Policy, len(row.Guardrails))
	for i := range all {
		if all[i], err = Compile(budget, c.Account, policy.Guardrail, row.Guardrails[i].Document, nil); err != nil {
			return nil, err
		}
	}
	return all, nil
}
