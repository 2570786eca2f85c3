package iam

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
	"github.com/trentkms/trent/region/work"
)

// ContextEntry is a condition key with its values, as a simulation assumes it.
type ContextEntry struct {
	ContextKeyName   string   `wire:"ContextKeyName,required" len:"5..256"`
	ContextKeyValues []string `wire:"ContextKeyValues,required"`
	ContextKeyType   string   `wire:"ContextKeyType,required"`
}

// simulation is what both simulating operations ask.
type simulation struct {
	policies, boundary, actions, resources []string
	resourcePolicy, owner                  string
	context                                []ContextEntry
	marker                                 shape.Opt[string]
	limit                                  shape.Opt[int32]
}

// SimulatePrincipalPolicyInput asks what a user, group or role may do.
type SimulatePrincipalPolicyInput struct {
	_                                  struct{}          `refuse:"PolicyExclusionList,OrderedOrganizationPolicyInputList"`
	PolicySourceARN                    string            `wire:"PolicySourceArn,required" len:"20..2048"`
	PolicyInputList                    []string          `wire:"PolicyInputList"`
	PermissionsBoundaryPolicyInputList []string          `wire:"PermissionsBoundaryPolicyInputList"`
	ActionNames                        []string          `wire:"ActionNames,required" len:"3..128" size:"1..100"`
	ResourceARNs                       []string          `wire:"ResourceArns" len:"1..2048" size:"0..100"`
	ResourcePolicy                     shape.Opt[string] `wire:"ResourcePolicy"`
	ResourceOwner                      shape.Opt[string] `wire:"ResourceOwner" len:"1..2048"`
	CallerARN                          shape.Opt[string] `wire:"CallerArn" len:"1..2048"`
	ContextEntries                     []ContextEntry    `wire:"ContextEntries"`
	Marker                             shape.Opt[string] `wire:"Marker"`
	MaxItems                           shape.Opt[int32]  `wire:"MaxItems" range:"1..1000"`
}

// Resolve implements region.Input: the permission is one on the identity.
func (in *SimulatePrincipalPolicyInput) Resolve(r *region.Resolver) error {
	return iam.ResolvePrincipal(r, in.PolicySourceARN)
}

// SimulateCustomPolicyInput asks what documents allow.
type SimulateCustomPolicyInput struct {
	_                                  struct{}          `refuse:"PolicyExclusionList,OrderedOrganizationPolicyInputList"`
	PolicyInputList                    []string          `wire:"PolicyInputList,required"`
	PermissionsBoundaryPolicyInputList []string          `wire:"PermissionsBoundaryPolicyInputList"`
	ActionNames                        []string          `wire:"ActionNames,required" len:"3..128" size:"1..100"`
	ResourceARNs                       []string          `wire:"ResourceArns" len:"1..2048" size:"0..100"`
	ResourcePolicy                     shape.Opt[string] `wire:"ResourcePolicy"`
	ResourceOwner                      shape.Opt[string] `wire:"ResourceOwner" len:"1..2048"`
	CallerARN                          shape.Opt[string] `wire:"CallerArn" len:"1..2048"`
	ContextEntries                     []ContextEntry    `wire:"ContextEntries"`
	Marker                             shape.Opt[string] `wire:"Marker"`
	MaxItems                           shape.Opt[int32]  `wire:"MaxItems" range:"1..1000"`
}

// Resolve implements region.Input.
func (in *SimulateCustomPolicyInput) Resolve(r *region.Resolver) error {
	return r.None(region.Conditions{})
}

// SimulateOutput is a page of results, one for each action and resource.
type SimulateOutput struct {
	EvaluationResults []EvaluationResult `wire:"EvaluationResults"`
	IsTruncated       bool               `wire:"IsTruncated"`
	Marker            shape.Opt[string]  `wire:"Marker"`
}

// EvaluationResult is the decision on one action and resource, with how it came about.
type EvaluationResult struct {
	EvalActionName       string             `wire:"EvalActionName"`
	EvalResourceName     string             `wire:"EvalResourceName"`
	EvalDecision         string             `wire:"EvalDecision"`
	MatchedStatements    []MatchedStatement `wire:"MatchedStatements"`
	MissingContextValues []string           `wire:"MissingContextValues"`
	Boundary             *BoundaryDetail    `wire:"PermissionsBoundaryDecisionDetail"`
	// Organizations is there if the account has guard rails.
	Organizations *OrganizationsDetail `wire:"OrganizationsDecisionDetail"`
	// Steps are the questions of the evaluation and their answers: an addition of this service.
	Steps []Step `wire:"EvalSteps"`
}

// MatchedStatement names a statement that applied.
type MatchedStatement struct {
	SourcePolicyID   string `wire:"SourcePolicyId"`
	SourcePolicyType string `wire:"SourcePolicyType"`
	Effect           string `wire:"Effect"`
	Sid              string `wire:"Sid"`
}

// BoundaryDetail reports whether the permissions boundary allows.
type BoundaryDetail struct {
	Allowed bool `wire:"AllowedByPermissionsBoundary"`
}

// OrganizationsDetail reports whether the guard rails of the account allow.
type OrganizationsDetail struct {
	Allowed bool `wire:"AllowedByOrganizations"`
}

// Step is one question of the evaluation.
type Step struct {
	Question string `wire:"Question"`
	Holds    bool   `wire:"Holds"`
}

func simulatePrincipal(s service, _ context.Context, c *region.Call, in *SimulatePrincipalPolicyInput) (*SimulateOutput, error) {
	i := c.Targets[0].Identity
	if i == nil {
		return nil, iamfault.NoSuchEntity("The principal %s cannot be found.", in.PolicySourceARN)
	}
	d := s.Standing(c.State, i, nil)
	caller := &region.Caller{Kind: region.PrincipalUser, Account: i.Account, ARN: d.IdentityARN, PrincipalID: i.ID, UserName: i.Name, Standing: d}
	if i.Type == fsm.IdentityRole {
		caller.Kind, caller.ARN, caller.PrincipalID, caller.UserName = region.PrincipalRoleSession, s.SessionARN(i, "simulation"), i.ID+":simulation", ""
	}
	return simulate(s, c, caller, &simulation{
		in.PolicyInputList, in.PermissionsBoundaryPolicyInputList, in.ActionNames, in.ResourceARNs, in.ResourcePolicy.Value,
		in.ResourceOwner.Value, in.ContextEntries, in.Marker, in.MaxItems,
	})
}

func simulateCustom(s service, _ context.Context, c *region.Call, in *SimulateCustomPolicyInput) (*SimulateOutput, error) {
	account := c.Caller.Account
	me := "arn:" + s.Partition() + ":iam::" + account + ":user/simulation"
	if in.CallerARN.Set {
		p, ok := arn.ParsePrincipal(in.CallerARN.Value)
		if !ok || p.Kind != arn.User {
			return nil, iamfault.InvalidInput("CallerArn must be the ARN of a user.")
		}
		me, account = in.CallerARN.Value, p.Account
	}
	nobody := &region.Standing{Identity: &fsm.Identity{Account: account, Type: fsm.IdentityUser}, IdentityARN: me}
	caller := &region.Caller{Kind: region.PrincipalUser, Account: account, ARN: me, Standing: nobody}
	return simulate(s, c, caller, &simulation{
		in.PolicyInputList, in.PermissionsBoundaryPolicyInputList, in.ActionNames, in.ResourceARNs, in.ResourcePolicy.Value,
		in.ResourceOwner.Value, in.ContextEntries, in.Marker, in.MaxItems,
	})
}

// simulate decides every action on every resource by the code that decides real requests. A page ends early when the request has used
// up its work. Each page reads the documents again.
func simulate(s service, c *region.Call, caller *region.Caller, in *simulation) (*SimulateOutput, error) {
	if len(in.resources) == 0 {
		in.resources = []string{"*"}
	}
	next, err := in.open(c)
	if err != nil {
		return nil, err
	}
	who, given, err := in.read(c, caller)
	if err == nil && caller.Standing.Identity.ID != "" { // documents alone are in no account
		err = who.guard(c)
	}
	if err != nil {
		return nil, err
	}
	a := assume(in.context)
	out := &SimulateOutput{EvaluationResults: []EvaluationResult{}}
	for end := len(in.actions) * len(in.resources); next < end; next++ {
		if len(out.EvaluationResults) == int(in.limit.Or(maxResults)) {
			return in.truncate(c, out, next), nil
		}
		action, resource := in.actions[next/len(in.resources)], in.resources[next%len(in.resources)]
		t, err := targetOf(s, c, action, resource)
		if err != nil {
			return nil, err
		}
		r := withinPolicies(who.result(who.request(s, c, a, t, action, in.owner, given), resource))
		switch err := c.Work.Err(); {
		case err == nil && c.Work.Fits(answer.Size(&r)):
			out.EvaluationResults = append(out.EvaluationResults, r)
		case err != nil && !errors.Is(err, work.ErrSpent):
			return nil, err
		case len(out.EvaluationResults) == 0:
			return nil, tooLarge()
		default:
			return in.truncate(c, out, next), nil
		}
	}
	return out, nil
}

// maxResults is how many results there can be: without MaxItems a page has them all, if one request may do as much.
const maxResults = 100 * 100

// tooLarge is IAM's error for a request that would exceed its work.
func tooLarge() error {
	return iamfault.PolicyEvaluation("The policies take too long to be evaluated. Simulate fewer of them at a time.")
}

// filter is what a marker is bound to.
func (in *simulation) filter() string {
	return strings.Join(in.actions, ",") + " " + strings.Join(in.resources, ",")
}

// open returns the number of the first result that is asked for.
func (in *simulation) open(c *region.Call) (int, error) {
	mark, err := c.OpenMarker(in.filter(), in.marker)
	if err != nil || mark == "" {
		return 0, err
	}
	next, err := strconv.Atoi(mark)
	if err != nil || next <= 0 {
		return 0, iamfault.InvalidInput("Invalid Marker.")
	}
	return next, nil
}

// truncate ends a page before the result of a number.
func (in *simulation) truncate(c *region.Call, out *SimulateOutput, next int) *SimulateOutput {
	out.IsTruncated, out.Marker = true, shape.Some(c.SealMarker(in.filter(), strconv.Itoa(next)))
	return out
}

// read compiles what the simulation is about: the caller with its policies, those that the simulation brings, and the resource's.
func (in *simulation) read(c *region.Call, caller *region.Caller) (who *subject, given *policy.Policy, err error) {
	if who, err = newSubject(c, caller); err == nil {
		err = who.add(c, in)
	}
	if err == nil && in.resourcePolicy != "" {
		if given, err = policy.ParseWithin(c.Work, in.resourcePolicy, policy.KeyPolicy); err != nil {
			err = unreadable("ResourcePolicy", err)
		}
	}
	return who, given, err
}

// unreadable says why a document cannot be simulated.
func unreadable(name string, err error) error {
	if errors.Is(err, work.ErrSpent) {
		return tooLarge()
	}
	if _, refused := errors.AsType[policy.Refusal](err); !refused {
		return err
	}
	return iamfault.InvalidInput("The %s cannot be read: %s", name, err.Error())
}
