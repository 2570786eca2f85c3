package facts

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/work"
)

// Subject is a caller as the policy engine sees it: its principal and its compiled policies.
type Subject struct {
	Principal policy.Principal
	// Identity has the policies of the caller's standing, in their order.
	Identity []*policy.Policy
	Boundary *policy.Policy
	Session  []*policy.Policy
}

// errCompiling makes clients try again.
var errCompiling = errors.New("the caller has more policies than one request may compile; the next ones go on, if the caches have room for all of them")

// SubjectOf returns what decides about a caller; see Load.
func SubjectOf(c *region.Caller) (*Subject, error) {
	s := new(Subject)
	if err := s.Load(nil, c); err != nil {
		return nil, err
	}
	return s, nil
}

// Load makes s the subject of a caller, in the room that s.Identity has. A compiled policy can take some hundred
// times the memory of its document, and a user can have a hundred of them: what would cost more than one request
// may is compiled over several, and the caller is told to try again.
func (s *Subject) Load(budget *work.Budget, c *region.Caller) (err error) {
	*s = Subject{Principal: policy.Principal{ARN: c.ARN, Account: c.Account}, Identity: s.Identity[:0]}
	p := &s.Principal
	switch c.Kind {
	case region.PrincipalRoot:
		p.Kind = policy.Root
	case region.PrincipalUser, region.PrincipalOperator: // of the latter endpoint policies alone decide
		p.Kind = policy.User
	case region.PrincipalRoleSession:
		p.Kind = policy.RoleSession
	case region.PrincipalFederatedUser:
		p.Kind = policy.FederatedUser
	case region.PrincipalService:
		p.Kind, p.Account, p.ServiceNames = policy.Service, "", c.ServiceNames
	case region.PrincipalWebIdentity:
		p.Kind, p.Account = policy.WebIdentity, ""
	}
	d := c.Standing
	if d == nil {
		return nil
	}
	p.IdentityID, p.IdentityARN = d.Identity.ID, d.IdentityARN
	steps := 0
	compile := func(kind policy.Kind, of *region.StandingPolicy) (compiled *policy.Policy) {
		text := cmp.Or(of.Document, nothing)
		compiled, known := policies.Get(document{kind: kind, text: text})
		if known || err != nil {
			return compiled
		}
		if cost := policy.StoredCost(text); steps > 0 && steps+cost > work.Steps {
			err = fault.Unavailable(errCompiling)
		} else {
			steps += cost
			if compiled, err = Compile(budget, c.Account, kind, text, nil); errors.Is(err, fault.KMSInternalException) {
				err = fault.Internal(fmt.Errorf("policy %s: %w", of.Name, errors.Unwrap(err)))
			}
		}
		return compiled
	}
	for i := range d.Policies {
		s.Identity = append(s.Identity, compile(policy.IdentityPolicy, &d.Policies[i]))
	}
	if d.Boundary != nil {
		s.Boundary = compile(policy.Boundary, d.Boundary)
	}
	for i := range d.Session {
		s.Session = append(s.Session, compile(policy.SessionPolicy, &d.Session[i]))
	}
	return err
}

// nothing is a policy that allows nothing. It stands in for a missing one: a deleted boundary must not count as none.
const nothing = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"none:None","Resource":"*"}}`
