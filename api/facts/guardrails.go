package facts

import (
	"fmt"
	"sync"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/policy"
)

// Guardrails compiles the guard rails of accounts, once for each row of the state. It is safe for concurrent use.
type Guardrails struct {
	m sync.Map // account -> *guarded
}

// guarded are an account's guard rails with the row that they were made of.
type guarded struct {
	row      *fsm.AccountLimits
	policies []*policy.Policy
}

// Of returns the guard rails that limit a caller: those of its account, the root user included. Services, bearers of providers' tokens and
// named operators belong to no account, and service-linked roles are not limited.
func (g *Guardrails) Of(st *fsm.State, c *region.Caller) ([]*policy.Policy, error) {
	switch c.Kind {
	case region.PrincipalService, region.PrincipalWebIdentity, region.PrincipalOperator:
		return nil, nil
	}
	row := st.AccountLimits(c.Account)
	if row == nil || len(row.Guardrails) == 0 || c.Standing != nil && iam.OnlyForService(c.Standing.Identity) {
		return nil, nil
	}
	if v, ok := g.m.Load(c.Account); ok && v.(*guarded).row == row {
		return v.(*guarded).policies, nil
	}
	made := &guarded{row: row, policies: make([]*policy.Policy, len(row.Guardrails))}
	for i := range row.Guardrails {
		doc, err := policy.ParseStored(row.Guardrails[i].Document, policy.Guardrail)
		if err != nil {
			return nil, fmt.Errorf("the stored guard rail %s of account %s does not compile: %w", row.Guardrails[i].Name, c.Account, err)
		}
		made.policies[i] = doc
	}
	g.m.Store(c.Account, made)
	return made.policies, nil
}
