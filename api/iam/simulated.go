package iam

import (
	"slices"
	"strings"

	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// subject is whom a simulation is about: the caller that a real call would have, with policies that are assumed beside its own.
type subject struct {
	caller *region.Caller
	facts.Subject
	names []string // of the policies in Identity
	// guardrails are those of the caller's account, with their names.
	guardrails []*policy.Policy
	rails      []string
}

// newSubject compiles the caller's own policies.
func newSubject(c *region.Call, caller *region.Caller) (*subject, error) {
	for _, p := range caller.Standing.Policies {
		if !c.Work.Spend(policy.StoredCost(p.Document)) {
			return nil, tooLarge()
		}
	}
	own, err := facts.SubjectOf(caller)
	if err != nil {
		return nil, err
	}
	w := &subject{caller: caller, Subject: *own}
	w.Identity = slices.Clone(own.Identity)
	for _, p := range caller.Standing.Policies {
		w.names = append(w.names, p.Name)
	}
	return w, nil
}

// guard adds the guard rails of the caller's account.
func (w *subject) guard(c *region.Call) (err error) {
	if l := c.State.AccountLimits(w.caller.Account); l != nil {
		for i := range l.Guardrails {
			if !c.Work.Spend(policy.StoredCost(l.Guardrails[i].Document)) {
				return tooLarge()
			}
			w.rails = append(w.rails, l.Guardrails[i].Name)
		}
	}
	w.guardrails, err = new(facts.Guardrails).Of(c.State, w.caller)
	return err
}

// add adds the policies that the simulation brings. A boundary takes the place of the principal's own.
func (w *subject) add(c *region.Call, in *simulation) error {
	for _, document := range in.policies {
		doc, err := policy.ParseStoredWithin(c.Work, document, policy.IdentityPolicy)
		if err != nil {
			return unreadable("policy PolicyInputList", err)
		}
		w.Identity, w.names = append(w.Identity, doc), append(w.names, "PolicyInputList")
	}
	for _, document := range in.boundary {
		doc, err := policy.ParseWithin(c.Work, document, policy.Boundary)
		if err != nil {
			return unreadable("boundary", err)
		}
		w.Boundary = doc
	}
	return nil
}

// assumed are the condition keys of a simulation that it brings itself.
type assumed struct {
	values  policy.MapContext
	context shape.EncryptionContext // the pairs among them
}

func assume(entries []ContextEntry) *assumed {
	values, pairs := make(map[string][]string), make(map[string]string)
	for _, e := range entries {
		values[strings.ToLower(e.ContextKeyName)] = e.ContextKeyValues // the last of several of a name
		if key, ok := cutFold(e.ContextKeyName, "kms:EncryptionContext:"); ok && len(e.ContextKeyValues) == 1 {
			pairs[key] = e.ContextKeyValues[0]
		}
	}
	a := &assumed{values: policy.NewMapContext(values)}
	if len(pairs) > 0 {
		a.context = shape.EncryptionContextOf(pairs)
	}
	return a
}

// cutFold is strings.CutPrefix without regard to the case of the prefix.
func cutFold(s, prefix string) (string, bool) {
	if len(s) < len(prefix) || !strings.EqualFold(s[:len(prefix)], prefix) {
		return s, false
	}
	return s[len(prefix):], true
}

// conditions are the condition keys of a simulation: what it brings itself, and beside that what a direct call of the principal would
// have here and now.
type conditions struct {
	assumed policy.MapContext
	call    facts.Conditions
}

// Lookup implements policy.Context.
func (c *conditions) Lookup(k *policy.Key) policy.Values {
	if _, ok := c.assumed[k.Name]; ok {
		return c.assumed.Lookup(k)
	}
	return c.call.Lookup(k)
}

// targetOf is what a call with a resource would be about. As in a call, a key id or an alias stands for the key; an action on aliases is
// about the alias itself, and one that is about no key, such as kms:ListKeys, is judged as such. What does not exist is refused as the call
// would be, but for the ARNs of keys, which may be patterns: which no real call could use. Keys of other accounts are not looked up: the
// caller must not learn about their policies.
func targetOf(s service, c *region.Call, action, resource string) (*region.Target, error) {
	t := &region.Target{Permission: strings.TrimPrefix(action, "kms:"), ARN: resource}
	a, isARN := arn.Parse(resource)
	alias := arn.IsAlias(resource)
	_, onAlias := policy.PermissionFor(action, policy.ResourceAlias)
	p, onKey := policy.PermissionFor(action, policy.ResourceKey)
	switch {
	case resource == "*", isARN && (a.Service != "kms" || a.Account != c.Caller.Account):
		return t, nil
	case p.Action != "" && !onKey && !onAlias:
		t.ARN = "*"
		return t, nil
	case isARN && !alias:
		if id, ok := strings.CutPrefix(a.Resource, "key/"); ok {
			t.Key = c.State.Key(a.Account, strings.ToLower(id))
		}
		return t, nil
	case alias && onAlias:
		if !isARN {
			t.ARN = s.AliasARN(c.Caller.Account, resource)
		}
		return t, nil
	}
	r := s.NewResolver(&region.Call{State: c.State, Caller: c.Caller}, t.Permission, true, false)
	found, err := r.Find(resource)
	if err != nil {
		return nil, iamfault.InvalidInput("The resource %s cannot be judged: %s", resource, err.Error())
	}
	return &found, nil
}

// request is the question as the engine takes it. Of a key that exists its properties, tags, aliases and grants count, and its policy if
// the simulation brings none.
func (w *subject) request(s service, c *region.Call, a *assumed, t *region.Target, action, owner string, given *policy.Policy) *policy.Request {
	t.Conditions.EncryptionContext = a.context
	req := &policy.Request{
		Principal: &w.Principal, Action: action, Identity: w.Identity, Boundary: w.Boundary, Session: w.Session, ResourcePolicy: given,
		Guardrails: w.guardrails,
		Resource:   w.resource(t.ARN, owner), Work: c.Work, EncryptionContext: (*facts.ContextPairs)(&t.Conditions.EncryptionContext),
	}
	t.Account = req.Resource.Account
	call := &region.Call{State: c.State, Now: c.Now, Caller: w.caller}
	req.Context = &conditions{a.values, facts.Conditions{Service: s.Service, Call: call, Target: t}}
	if t.Key == nil {
		return req
	}
	t.ARN = s.KeyARN(t.Key)
	if given == nil {
		if doc, err := policy.ParseStored(t.Key.Policy, policy.KeyPolicy); err == nil {
			req.ResourcePolicy = facts.Bind(doc, t.Key.PolicyPrincipals)
		}
	}
	new(facts.Grants).Add(req, s.Partition(), c.State, t)
	return req
}

// resource names a resource for the engine. Its owner is whom the simulation names, or whom the ARN names.
func (w *subject) resource(name, owner string) policy.Resource {
	a, ok := arn.Parse(name)
	if name == "*" || !ok {
		return policy.Resource{Type: policy.ResourceNone}
	}
	r := policy.Resource{Type: policy.ResourceOther, ARN: name, Account: w.Principal.Account}
	if arn.ValidAccount(a.Account) {
		r.Account = a.Account
	}
	if p, ok := arn.Parse(owner); ok && arn.ValidAccount(p.Account) {
		r.Account = p.Account
	}
	switch {
	case a.Service != "kms":
	case strings.HasPrefix(a.Resource, "key/"):
		r.Type = policy.ResourceKey
	case strings.HasPrefix(a.Resource, "alias/"):
		r.Type = policy.ResourceAlias
	}
	return r
}

// result explains one decision.
func (w *subject) result(req *policy.Request, resource string) EvaluationResult {
	r := EvaluationResult{
		EvalActionName: req.Action, EvalResourceName: resource,
		MatchedStatements: []MatchedStatement{}, MissingContextValues: []string{}, Steps: []Step{},
	}
	bounded, railed, missing := allowance{}, allowance{}, make(map[string]bool)
	x := policy.ExplainEach(req, func(st *policy.StatementResult) {
		for i := range st.Conditions {
			if cond := &st.Conditions[i]; cond.Absent && st.Action && st.Resource && !missing[cond.Key] {
				missing[cond.Key] = true
				r.MissingContextValues = append(r.MissingContextValues, cond.Key)
			}
		}
		if !st.Matches {
			return
		}
		source := st.PolicyType.String()
		switch st.PolicyType {
		case policy.IdentityBasedPolicy:
			source = w.names[st.Policy]
		case policy.PermissionsBoundary:
			bounded.add(st.Effect)
		case policy.ServiceControlPolicy:
			source = w.rails[st.Policy]
			railed.add(st.Effect)
		}
		r.MatchedStatements = append(r.MatchedStatements, MatchedStatement{source, "IAM Policy", st.Effect.String(), st.Sid})
	})
	r.EvalDecision = x.Decision.Outcome.String()
	for _, g := range x.Grants {
		if g.Allows {
			r.MatchedStatements = append(r.MatchedStatements, MatchedStatement{"grant " + g.GrantID, "Grant", policy.Allow.String(), ""})
		}
	}
	if w.Boundary != nil {
		r.Boundary = &BoundaryDetail{bounded.allowed && !bounded.denied}
	}
	if len(w.guardrails) > 0 {
		r.Organizations = &OrganizationsDetail{railed.allowed && !railed.denied}
	}
	for _, step := range x.Steps {
		r.Steps = append(r.Steps, Step{step.Question, step.Holds})
	}
	return r
}

// allowance is what the matching statements of the policies of one type say together.
type allowance struct{ allowed, denied bool }

func (a *allowance) add(e policy.Effect) {
	a.allowed, a.denied = a.allowed || e == policy.Allow, a.denied || e == policy.Deny
}
