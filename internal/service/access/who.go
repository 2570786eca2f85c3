package access

import (
	"context"
	"fmt"
	"slices"

	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
)

// GetKeyAccessInput asks who may use a key.
type GetKeyAccessInput struct {
	KeyID   string   `wire:"KeyId,required" is:"KeyIdType"`
	Actions []string `wire:"Actions" len:"1..128" size:"0..100"`
	// Principal is the name or ARN of the only principal that is wanted.
	Principal       string `wire:"Principal" len:"0..2048" default:""`
	IncludeNoAccess bool   `wire:"IncludeNoAccess"`
	Paging          `wire:",inline"`
}

// Resolve implements region.Input.
func (in *GetKeyAccessInput) Resolve(r *region.Resolver) error { return resolveKey(r, in.KeyID) }

// readIAM is the permission that shows all IAM policies of an account.
const readIAM = "iam:GetAccountAuthorizationDetails"

// resolveKey asks for the permissions to read what an analysis of a key is made of.
func resolveKey(r *region.Resolver, keyID string) error {
	r.Permission = "GetKeyPolicy"
	if err := r.Key(keyID, region.Conditions{PolicyName: "default"}); err != nil {
		return err
	}
	grants := r.Call.Targets[0]
	grants.Permission = "ListGrants"
	r.Call.Targets = append(r.Call.Targets, grants, region.Target{Permission: readIAM, ARN: "*"})
	return nil
}

// GetKeyAccessOutput is a page of principals.
type GetKeyAccessOutput struct {
	KeyARN      string            `wire:"KeyArn"`
	Actions     []string          `wire:"Actions"`
	Assumptions []string          `wire:"Assumptions"`
	Warnings    []Warning         `wire:"Warnings"` // on the first page
	Principals  []PrincipalAccess `wire:"Principals"`
	Page        `wire:",inline"`
}

// PrincipalAccess is what one principal may do with a key.
type PrincipalAccess struct {
	Principal Principal      `wire:"Principal"`
	Access    []ActionAccess `wire:"Access"`
	Indirect  []Path         `wire:"Indirect"`
	// MoreIndirect says that there are, or may be, further paths.
	MoreIndirect bool `wire:"MoreIndirect"`
}

// ActionAccess is the verdict on some actions.
type ActionAccess struct {
	Actions []string `wire:"Actions"`
	Verdict `wire:",inline"`
}

var assumptions = []string{
	"No session policy and no endpoint policy narrows the call.",
	"The policies of other accounts are not read.",
	"The key's state and the principal's credentials are not considered.",
}

// GetKeyAccess tells for each principal and action whether it is allowed on a key.
func GetKeyAccess(svc *region.Service, _ context.Context, c *region.Call, in *GetKeyAccessInput) (out *GetKeyAccessOutput, err error) {
	s := newStudy(svc, c)
	s.about(c.Key())
	if s.actions, err = actionsOn(c, s.key, in.Actions); err != nil {
		return nil, err
	}
	doc := s.keyPolicy()
	out = &GetKeyAccessOutput{KeyARN: s.keyARN, Actions: s.actions, Assumptions: slices.Concat(assumptions, s.guardAssumptions(), pathsAssumptions())}
	if !in.Marker.Set {
		out.Warnings = s.warnings(doc)
	}
	paths := s.newPaths(doc)
	if paths.partial && !in.Marker.Set {
		out.Warnings = append(out.Warnings, Warning{Code: "Incomplete", Message: "There are too many trust policies to read: indirect access is missing."})
	}
	filter := fmt.Sprintf("%s %q %q %t", s.key.ID, in.Actions, in.Principal, in.IncludeNoAccess)
	out.Principals, out.Page, err = fill(s, in.Paging, filter, in.Principal, func(p *party) (PrincipalAccess, bool) {
		row := PrincipalAccess{Principal: p.Principal}
		shown := in.IncludeNoAccess || in.Principal != "" || s.hasAccess(p, doc, s.actions...)
		if shown {
			row.Access = s.accessOf(p, doc)
		}
		row.Indirect, row.MoreIndirect = paths.of(p)
		if !shown && (len(row.Indirect) > 0 || s.spent()) {
			shown, row.Access = true, s.accessOf(p, doc)
		}
		return row, shown
	})
	if err == nil && in.Principal != "" && len(out.Principals) == 0 && !out.Truncated && !in.Marker.Set {
		err = fault.New(fault.NotFoundException, "%q is not a user or role of the account, and no policy or grant names it.", in.Principal)
	}
	return out, err
}

// accessOf analyzes every action, and groups those with the same verdict.
func (s *study) accessOf(p *party, doc *policy.Policy) (groups []ActionAccess) {
	var seen []policy.Analysis
	for _, action := range s.actions {
		x := s.onKey(p, action, doc)
		i := slices.IndexFunc(seen, func(y policy.Analysis) bool { return same(&x, &y) })
		if i < 0 {
			i, seen = len(seen), append(seen, x)
			groups = append(groups, ActionAccess{Verdict: s.verdict(p, action, &x)})
		}
		groups[i].Actions = append(groups[i].Actions, action)
		s.size += len(action) + 3
	}
	return groups
}
