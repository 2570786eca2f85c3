package policy

import (
	"strings"

	"github.com/trentkms/trent/region/work"
)

// evaluation is one run over a request's policies. It lives on the stack of [Decide].
type evaluation struct {
	req *Request
	// row is the action's row in the permission table, -1 if it has none; keys are the restricted condition keys that exist
	// for it.
	row    int
	keys   KeySet
	action string   // in lower case, if it has no row
	arn    arnParts // of the resource
	// hideIAMKeys: the policy being evaluated is a key policy, where some condition keys do not exist.
	hideIAMKeys bool
	// mustName: the policy being evaluated is a keyring's, and the action one on secrets.
	mustName bool
	// readTags, readAliases: a condition asked for the key's tags or aliases.
	readTags, readAliases bool
	trace                 *recorder // nil unless explaining
	subject               subject   // the context value being compared
	work                  *work.Budget
	paired                bool // the pairs of the encryption context are in their index

	endpointDenial, denial, targetDenial                       finding
	endpoint, guardrail, identity, boundary, session, onTarget given
}

// finding is a statement that matches; the zero finding means that none does.
type finding struct {
	statement *statement
	index     int32 // of the policy among those of its type
	position  int32 // of the statement in the policy
	policy    PolicyType
}

func (f *finding) found() bool { return f.statement != nil }

// given is what the Allows in the policies of one type give the caller, with the first statement that gave each.
type given struct {
	standing                standing
	matched, direct, capped finding
}

func (g *given) allowed() bool { return g.standing&standMatched != 0 }

func (g *given) add(st standing, f finding) {
	added := st &^ g.standing
	if added&standMatched != 0 {
		g.matched = f
	}
	if added&standDirect != 0 {
		g.direct = f
	}
	if added&standCapped != 0 {
		g.capped = f
	}
	g.standing |= st
}

func (e *evaluation) begin(req *Request, trace *recorder) {
	e.req, e.trace, e.row, e.keys, e.work = req, trace, -1, ^KeySet(0), req.budget()
	if first := findPermission(req.Action); first >= 0 {
		e.row = permissionRow(first, req.Resource.Type)
		e.keys = permissions[e.row].Keys
	} else {
		e.action = strings.ToLower(req.Action)
	}
	e.arn, _ = splitARN(req.Resource.ARN)
}

// scan evaluates all policies of the request: the explicit denials, and the Allows that the later steps ask for. A Deny
// outside of the endpoint policy settles the request; the rest is then evaluated only to explain it.
func (e *evaluation) scan() {
	req := e.req
	if req.Endpoint != nil {
		e.policy(req.Endpoint, VPCEndpointPolicy, 0, &e.endpoint, &e.endpointDenial)
	}
	e.list(req.Guardrails, ServiceControlPolicy, &e.guardrail)
	e.list(req.Identity, IdentityBasedPolicy, &e.identity)
	e.one(req.Boundary, PermissionsBoundary, &e.boundary)
	e.list(req.Session, SessionBasedPolicy, &e.session)
	e.target()
}

// target evaluates the resource's own policy. The policy of a foreign resource is evaluated even if the request is already refused, since
// it decides what the message may say about the resource.
func (e *evaluation) target() {
	if !e.usesResourcePolicy() || e.denial.found() && e.trace == nil && !e.foreign() {
		return
	}
	e.policy(e.req.ResourcePolicy, ResourceBasedPolicy, 0, &e.onTarget, &e.targetDenial)
	if !e.denial.found() {
		e.denial = e.targetDenial
	}
}

func (e *evaluation) one(p *Policy, t PolicyType, g *given) {
	if p != nil && (!e.denial.found() || e.trace != nil) {
		e.policy(p, t, 0, g, &e.denial)
	}
}

func (e *evaluation) list(ps []*Policy, t PolicyType, g *given) {
	for i, p := range ps {
		if p == nil || e.denial.found() && e.trace == nil {
			continue
		}
		e.policy(p, t, i, g, &e.denial)
	}
}

// usesResourcePolicy reports whether the resource's own policy counts. It does not for actions that only identity policies decide, nor for
// RetireGrant.
func (e *evaluation) usesResourcePolicy() bool {
	if e.req.ResourcePolicy == nil || !e.req.Resource.hasPolicy() {
		return false
	}
	return e.row < 0 || permissions[e.row].KeyPolicy
}

// policy evaluates the statements of one policy, in their order, and stops at the first Deny that matches.
func (e *evaluation) policy(p *Policy, t PolicyType, index int, g *given, denial *finding) {
	e.enter(p, t)
	for i := range p.statements {
		s := &p.statements[i]
		if !e.begun(s) {
			return
		}
		var have standing // what earlier Allows have given already
		if s.effect == Allow {
			have = g.standing
		}
		if e.trace != nil {
			e.trace.begin(t, index, i, s)
		}
		st := e.statement(s, have)
		if st == 0 {
			continue
		}
		f := finding{statement: s, policy: t, index: int32(index), position: int32(i)}
		switch {
		case s.effect == Allow:
			g.add(st, f)
		case !denial.found():
			*denial = f
		}
		if s.effect == Deny && e.trace == nil {
			return
		}
	}
}

// enter notes how the statements of a policy are to be read.
func (e *evaluation) enter(p *Policy, t PolicyType) {
	e.hideIAMKeys = kinds[p.kind].keyPolicyKeys
	e.mustName = t == ResourceBasedPolicy && e.row >= 0 && OnSecrets(e.req.Action)
}

// hasAction reports whether a statement is about the request's action.
func (e *evaluation) hasAction(s *statement) bool {
	return !s.inert && e.acts(&s.actions) && (!e.mustName || s.effect == Deny || s.actions.named.has(e.row))
}

// begun charges what a statement costs before its values are compared, and reports whether it may be evaluated.
func (e *evaluation) begun(s *statement) bool {
	steps := costStatement
	if s.principals != nil {
		steps += len(s.principals.entries)
	}
	if e.trace != nil {
		steps += costExplained
	}
	return e.spend(steps)
}

// statement returns how the caller stands to a matching statement, 0 if it does not match or would add nothing to have. While explaining,
// all elements are evaluated, whatever the others said.
func (e *evaluation) statement(s *statement, have standing) standing {
	explain := e.trace != nil
	acts := e.hasAction(s)
	if !acts && !explain {
		return 0
	}
	st := s.standing(e.req.Principal)
	if st&^have == 0 && !explain {
		return 0
	}
	covers := !s.inert && e.covers(s)
	if !covers && !explain {
		return 0
	}
	holds := e.conditions(s)
	matches := acts && st != 0 && covers && holds
	if explain {
		e.trace.end(st, acts, covers, holds, matches)
	}
	if !matches {
		return 0
	}
	return st
}

// standing returns how the caller stands to the statement. A statement without principals applies to the identity that it is attached to.
func (s *statement) standing(p *Principal) standing {
	switch {
	case s.principals == nil:
		return standMatched
	case s.effect == Allow:
		return s.principals.allow(p)
	case s.principals.deny(p):
		return standMatched
	}
	return 0
}

func (e *evaluation) conditions(s *statement) bool {
	all := true
	for i := range s.conditions {
		c := &s.conditions[i]
		holds := c.holds(e, s.effect)
		if e.trace != nil {
			e.trace.condition(c, e.lookup(c.key), holds)
		} else if !holds {
			return false
		}
		all = all && holds
	}
	return all
}

// lookup asks the context for a key that exists for this action and in this kind of policy.
func (e *evaluation) lookup(k *Key) Values {
	if e.req.Context == nil || k.iamOnly && e.hideIAMKeys || !e.keys.Has(k.ID) || !e.spend(1) {
		return Absent() // once the budget is spent, the request is refused in any case
	}
	switch k.ID {
	case KeyEncryptionContext, KeyEncryptionContextKeys:
		if pairs := e.req.EncryptionContext; pairs != nil && !e.spend(e.pairCost(pairs.Len())) {
			return Absent()
		}
	case KeyResourceTag:
		e.readTags = true
	case KeyRequestTag: // UntagResource sends keys only: the values are the key's own
		e.readTags = e.readTags || e.req.Action == "kms:UntagResource"
	case KeyResourceAliases:
		e.readAliases = true
	}
	return e.req.Context.Lookup(k)
}

// pairCost is the work of looking up a condition key among the pairs of an encryption context: [PairIndex] compares few pairs each time and
// sorts many once.
func (e *evaluation) pairCost(n int) int {
	switch {
	case n <= fewPairs:
		return n
	case e.paired:
		return 1
	}
	e.paired = true
	return n * costIndexed
}
