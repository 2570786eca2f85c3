package access

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// CompareKeyPoliciesInput asks what a new policy would change for a key.
type CompareKeyPoliciesInput struct {
	KeyID  string `wire:"KeyId,required" is:"KeyIdType"`
	Policy string `wire:"Policy,required" is:"PolicyType"`
	// OldPolicy takes the place of the policy in force.
	OldPolicy shape.Opt[string] `wire:"OldPolicy" is:"PolicyType"`
	Actions   []string          `wire:"Actions" len:"1..128" size:"0..100"`
	Paging    `wire:",inline"`
}

// Resolve implements region.Input.
func (in *CompareKeyPoliciesInput) Resolve(r *region.Resolver) error { return resolveKey(r, in.KeyID) }

// CompareKeyPoliciesOutput is a page of the principals for whom something changes.
type CompareKeyPoliciesOutput struct {
	KeyARN      string             `wire:"KeyArn"`
	Assumptions []string           `wire:"Assumptions"`
	Warnings    []Warning          `wire:"Warnings"` // about the new policy, on the first page
	Principals  []PrincipalChanges `wire:"Principals"`
	Page        `wire:",inline"`
}

// PrincipalChanges is what changes for one principal.
type PrincipalChanges struct {
	Principal Principal `wire:"Principal"`
	Changes   []Change  `wire:"Changes"`
}

// Change is how the verdict on some actions changes.
type Change struct {
	Actions []string `wire:"Actions"`
	// Change is Gains, Loses, Changes (the conditions differ, and it may do both) or Unknown.
	Change string   `wire:"Change"`
	Before *Verdict `wire:"Before"`
	After  *Verdict `wire:"After"`
}

// CompareKeyPolicies tells who gains and who loses what if a key gets another policy.
func CompareKeyPolicies(svc *region.Service, _ context.Context, c *region.Call, in *CompareKeyPoliciesInput) (*CompareKeyPoliciesOutput, error) {
	s := newStudy(svc, c)
	s.about(c.Key())
	after, err := parse(c, in.Policy, policy.KeyPolicy)
	if err != nil {
		return nil, err
	}
	var before *policy.Policy
	if !in.OldPolicy.Set {
		before = s.keyPolicy()
	} else if before, err = parse(c, in.OldPolicy.Value, policy.KeyPolicy); err != nil {
		return nil, err
	} else {
		s.note(before, nil)
	}
	s.note(after, nil)
	if s.actions, err = actionsOn(c, s.key, in.Actions); err != nil {
		return nil, err
	}
	out := &CompareKeyPoliciesOutput{KeyARN: s.keyARN, Assumptions: append(slices.Concat(assumptions, s.guardAssumptions()),
		"Whoever can assume a role gains and loses with it.")}
	if !in.Marker.Set {
		out.Warnings = slices.Concat(s.unknownPrincipals(after), s.callerLockout(after), s.warnings(after))
	}
	filter := fmt.Sprintf("%s %q %q %q", s.key.ID, in.Actions, in.Policy, in.OldPolicy.Value)
	out.Principals, out.Page, err = fill(s, in.Paging, filter, "", func(p *party) (PrincipalChanges, bool) {
		changes := s.changesOf(p, before, after)
		return PrincipalChanges{p.Principal, changes}, len(changes) > 0
	})
	return out, err
}

// parse reads a document of the request. Its principals stay unbound, and match by their ARNs: binding
// them would tell which users of other accounts exist.
func parse(c *region.Call, text string, kind policy.Kind) (*policy.Policy, error) {
	doc, err := policy.ParseWithin(c.Work, text, kind)
	if _, refused := errors.AsType[policy.Refusal](err); refused || errors.Is(err, work.ErrSpent) {
		return nil, fault.New(fault.MalformedPolicyDocumentException, "%s", err.Error())
	}
	return doc, err
}

func (s *study) changesOf(p *party, before, after *policy.Policy) (changes []Change) {
	var seen [][2]policy.Analysis
	for _, action := range s.actions {
		if !s.possible(p, action) {
			continue
		}
		x, y := s.onKey(p, action, before), s.onKey(p, action, after)
		change := "Changes"
		switch grows, shrinks := x.Within(&y), y.Within(&x); {
		case x.Answer == policy.Unknown || y.Answer == policy.Unknown:
			change = "Unknown"
		case grows && shrinks:
			continue
		case grows:
			change = "Gains"
		case shrinks:
			change = "Loses"
		}
		i := slices.IndexFunc(seen, func(old [2]policy.Analysis) bool { return same(&x, &old[0]) && same(&y, &old[1]) })
		if i < 0 {
			from, to := s.verdict(p, action, &x), s.verdict(p, action, &y)
			i, seen, changes = len(seen), append(seen, [2]policy.Analysis{x, y}), append(changes, Change{Change: change, Before: &from, After: &to})
		}
		changes[i].Actions = append(changes[i].Actions, action)
		s.size += len(action) + 3
	}
	return changes
}
