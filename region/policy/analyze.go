package policy

import (
	"math/bits"
	"slices"
	"strings"

	"github.com/trentkms/trent/region/work"
)

// Answer says whether a principal may do something, over all requests that it could make.
type Answer uint8

// Answers. The zero value claims nothing.
const (
	Unknown Answer = iota // the budget ran out, or there are more clauses than anybody could read
	No
	OnlyIf
	Yes
)

// String returns the name of the constant.
func (a Answer) String() string { return [...]string{"Unknown", "No", "OnlyIf", "Yes"}[min(a, Yes)] }

// Analysis is a decision with some condition keys left open: a request is allowed if one of Ways
// holds and none of Unless does.
type Analysis struct {
	Answer Answer
	// Ways are combinations of Allows and grants that suffice. Unless are the Denies.
	Ways, Unless []Clause
	// Unmet are Allows and grants that are meant for the request but for a condition that is known to
	// fail. They explain a No and decide nothing.
	Unmet []Clause
	// Missing is the type of policy whose Allow is lacking, if that is why the answer is No.
	Missing PolicyType
}

// Allows evaluates the remaining conditions on a request that agrees with the analyzed one in all
// that was known. retired is the grant that a kms:RetireGrant ends, nil for other actions.
func (x *Analysis) Allows(req *Request, retired *Grant) bool {
	var e evaluation
	e.begin(req, nil)
	holds := func(effect Effect) func(Clause) bool {
		return func(c Clause) bool {
			return !slices.ContainsFunc(c.Conditions, func(r *Residual) bool { return !r.holds(&e, effect, retired) })
		}
	}
	return slices.ContainsFunc(x.Ways, holds(Allow)) && !slices.ContainsFunc(x.Unless, holds(Deny))
}

// Within reports whether y allows all that x does, as far as the texts of their conditions show. Both
// must come from one [Analyzer].
func (x *Analysis) Within(y *Analysis) bool {
	if x.Answer == Unknown || y.Answer == Unknown {
		return false
	}
	return x.Answer == No || implies(x.Ways, y.Ways) && implies(y.Unless, x.Unless)
}

// Analyzer analyzes requests. It describes each condition once, so that analyses can be compared.
// The zero value is ready; it belongs to one goroutine.
type Analyzer struct {
	byText    map[string]*Residual
	byElement map[any]*Residual
	work      *work.Budget // of the running analysis
}

// input is one of the questions that the algorithm asks of the policies: does an Allow of this sort
// match?
type input uint8

const (
	byEndpoint input = iota
	byGuardrail
	byResourceDirect
	byResourceCapped
	byResourceDelegate
	byIdentity
	byBoundary
	bySession
	byGrantDirect
	byGrantCapped
	byGrantDelegate
	inputs
)

// partial is an evaluation that collects clauses where a decision collects findings.
type partial struct {
	evaluation
	analyzer *Analyzer
	open     func(*Key) bool
	allows   [inputs][]Clause
	// sample is a grant of each sort, for the algorithm to look at.
	sample   [inputs]*Grant
	retiring bool
	tooMany  bool
	out      Analysis
}

// Analyze is [Decide] for all requests that differ from req in the condition keys for which open is
// true. If kms:EncryptionContextKeys is open, so is the context that grants test. The grant that
// kms:CreateGrant makes and the one of req.Grants that kms:RetireGrant ends are always open.
func (a *Analyzer) Analyze(req *Request, open func(*Key) bool) Analysis {
	if !req.complete() {
		return Analysis{Answer: No, Missing: IdentityBasedPolicy}
	}
	p := partial{analyzer: a, open: open, retiring: req.Action == "kms:RetireGrant"}
	p.begin(req, nil)
	a.work = p.work
	p.spend(costAnalysis)
	p.collect(req.Endpoint, VPCEndpointPolicy, 0, byEndpoint)
	for i, doc := range req.Guardrails {
		p.collect(doc, ServiceControlPolicy, i, byGuardrail)
	}
	for i, doc := range req.Identity {
		p.collect(doc, IdentityBasedPolicy, i, byIdentity)
	}
	p.collect(req.Boundary, PermissionsBoundary, 0, byBoundary)
	for i, doc := range req.Session {
		p.collect(doc, SessionBasedPolicy, i, bySession)
	}
	if p.usesResourcePolicy() {
		p.collect(req.ResourcePolicy, ResourceBasedPolicy, 0, byResourceDirect)
	}
	p.collectGrants()
	p.combine()
	if p.exhausted() || p.tooMany {
		return Analysis{}
	}
	return p.out
}

// collect turns the statements that can match into clauses.
func (p *partial) collect(doc *Policy, t PolicyType, index int, in input) {
	if doc == nil {
		return
	}
	p.enter(doc, t)
	for i := range doc.statements {
		s := &doc.statements[i]
		if !p.begun(s) {
			return
		}
		if !p.hasAction(s) {
			continue
		}
		st := s.standing(p.req.Principal)
		if st == 0 {
			continue
		}
		left, failed, covers := p.remaining(doc, s)
		if !covers || failed != nil && (s.effect == Deny || len(p.out.Unmet) == maxSources) {
			continue
		}
		c := Clause{left, []Source{{PolicyType: t, Policy: index, Statement: i, Sid: s.sid}}}
		switch {
		case failed != nil:
			p.unmet(failed, c.Sources)
		case s.effect == Deny:
			p.add(&p.out.Unless, c)
		case t == ResourceBasedPolicy:
			p.add(&p.allows[in+strongest(st)], c)
		default:
			p.add(&p.allows[in], c)
		}
	}
}

// strongest numbers the standing that asks least of the caller's own policies: direct, capped, delegate.
func strongest(st standing) input {
	switch {
	case st&standDirect != 0:
		return 0
	case st&standCapped != 0:
		return 1
	}
	return 2
}

// remaining evaluates what can be known of a statement's resources and conditions. It returns what is
// left, or the first condition that fails.
func (p *partial) remaining(doc *Policy, s *statement) (left []*Residual, failed *Residual, covers bool) {
	open := false
	see := func(k *Key) { open = open || p.varies(k) }
	for i := range s.resources.patterns {
		s.resources.patterns[i].eachVariable(see)
	}
	p.spend(len(s.resources.patterns))
	if open {
		left = append(left, p.analyzer.ofResources(doc, s))
	} else if !p.covers(s) {
		return nil, nil, false
	}
	for i := range s.conditions {
		c := &s.conditions[i]
		open = p.varies(c.key)
		for j := range c.values {
			c.values[j].eachVariable(see)
		}
		if !p.spend(costValue * (1 + len(c.values))) {
			return nil, nil, false
		}
		holds := true
		switch {
		case !open:
			holds = c.holds(&p.evaluation, s.effect)
		case p.foreign() && p.varies(c.key) && c.namesOnly(p.req.Resource.Account):
			holds = c.op.negated
		default:
			left = append(left, p.analyzer.ofCondition(doc, c))
		}
		if !holds {
			return nil, p.analyzer.ofCondition(doc, c), true
		}
	}
	return sorted(left), nil, true
}

// varies reports whether a key is open and exists here, as lookup sees it.
func (p *partial) varies(k *Key) bool {
	return !(k.iamOnly && p.hideIAMKeys) && p.keys.Has(k.ID) && p.open(k)
}

var contextKeys = newKey("kms:EncryptionContextKeys")

// collectGrants turns the grants that are meant for the caller into clauses.
func (p *partial) collectGrants() {
	op := p.grantOperation()
	if p.req.Grants == nil || op == 0 && !p.retiring {
		return
	}
	who := p.req.Principal
	for g := range p.req.Grants {
		if !p.spend(costGrant+pairCount(g.Constraint.Pairs)) || p.tooMany {
			return
		}
		if g.KeyARN != p.req.Resource.ARN {
			continue
		}
		in, sources := byGrantDirect, []Source{{PolicyType: GrantPolicy, Statement: -1, Grant: g}}
		var left []*Residual
		switch st := g.Grantee.entry.stand(who); {
		case p.retiring && g.retirableBy(who):
			left = append(left, p.analyzer.ofRetired(g))
		case p.retiring && p.foreign() && g.retirableInAccount(who, &p.req.Resource):
			in, left = byGrantDelegate, append(left, p.analyzer.ofRetired(g))
		case p.retiring || st == 0 || !g.Operations.Has(op):
			continue
		default:
			var failed *Residual
			if left, failed = p.remainingOfGrant(g, op); failed != nil {
				p.unmet(failed, sources)
				continue
			}
			in += strongest(st)
		}
		p.sample[in] = g
		p.add(&p.allows[in], Clause{sorted(left), sources})
	}
}

// remainingOfGrant is remaining for [Grant.covers].
func (p *partial) remainingOfGrant(g *Grant, op GrantOperation) (left []*Residual, failed *Residual) {
	if g.SourceARN != "" {
		if p.open(sourceARN) {
			left = append(left, p.analyzer.ofSource(g))
		} else if !g.onBehalf(p.req) {
			return nil, p.analyzer.ofSource(g)
		}
	}
	c := g.Constraint
	switch {
	case op == grantCreateGrant:
		left = append(left, p.analyzer.ofChild(g))
	case op == grantDescribeKey, c.Type == NoConstraint, c.Type == EncryptionContextSubset && pairCount(c.Pairs) == 0:
	case p.open(contextKeys):
		left = append(left, p.analyzer.ofConstraint(g))
	case !c.Satisfied(p.req.EncryptionContext):
		return nil, p.analyzer.ofConstraint(g)
	}
	return left, nil
}

func (p *partial) unmet(failed *Residual, sources []Source) {
	if len(p.out.Unmet) < maxSources {
		p.out.Unmet = append(p.out.Unmet, Clause{[]*Residual{failed}, sources})
	}
}

// combine finds the smallest sets of inputs with which the algorithm allows, and multiplies their
// clauses. More Allows never refuse more, so these sets say everything.
func (p *partial) combine() {
	x := &p.out
	if len(x.Unless) > 0 && len(x.Unless[0].Conditions) == 0 {
		x.Answer = No
		return
	}
	var present uint
	for in := range inputs {
		if len(p.allows[in]) > 0 {
			present |= 1 << in
		}
	}
	if d := p.suppose(present); !d.Allowed() {
		x.Answer, x.Missing, x.Unless = No, d.PolicyType, nil
		return
	}
	var enough []uint
	for set := uint(0); ; set = (set - present) & present { // the subsets of present, each after its own
		known := slices.ContainsFunc(enough, func(e uint) bool { return e&set == e })
		if !known && p.suppose(set).Allowed() {
			enough = append(enough, set)
			p.multiply(set)
		}
		if set == present {
			break
		}
	}
	// A condition that holds in an Allow holds in a Deny too.
	p.spend(len(x.Ways) * len(x.Unless))
	x.Ways = slices.DeleteFunc(x.Ways, func(w Clause) bool { return implies([]Clause{w}, x.Unless) })
	switch {
	case len(x.Ways) == 0:
		x.Answer = No
	case len(x.Ways[0].Conditions) == 0 && len(x.Unless) == 0:
		x.Answer, x.Unmet = Yes, nil
	default:
		x.Answer, x.Unmet = OnlyIf, nil
	}
}

// multiply adds a way for each choice of one clause from every input of a set.
func (p *partial) multiply(set uint) {
	ways := []Clause{{}}
	for ; set != 0; set &= set - 1 {
		var next []Clause
		for _, w := range ways {
			for _, c := range p.allows[bits.TrailingZeros(set)] {
				if p.tooMany || !p.spend(costClause+len(w.Conditions)+len(c.Conditions)) {
					return
				}
				p.add(&next, Clause{sorted(slices.Concat(w.Conditions, c.Conditions)), slices.Concat(w.Sources, c.Sources)})
			}
		}
		ways = next
	}
	for _, w := range ways {
		p.add(&p.out.Ways, w)
	}
}

// supposed stands for whichever statement matches.
var supposed = finding{statement: new(statement)}

// suppose runs the algorithm of [Decide] as if no Deny matched, and of the Allows those of a set.
func (p *partial) suppose(set uint) Decision {
	req := *p.req
	e := evaluation{req: &req, row: p.row, work: p.work}
	to := [byGrantDirect]*given{&e.endpoint, &e.guardrail, &e.onTarget, &e.onTarget, &e.onTarget, &e.identity, &e.boundary, &e.session}
	as := [byGrantDirect]standing{byResourceDirect: standDirect, byResourceCapped: standCapped, byResourceDelegate: standDelegate}
	var grants []*Grant
	for in := range inputs {
		switch g := p.sample[in]; {
		case set>>in&1 == 0:
		case in < byGrantDirect:
			to[in].add(standMatched|as[in], supposed)
		default:
			plain := *g
			plain.Constraint, plain.SourceARN = Constraint{}, ""
			grants = append(grants, &plain)
		}
	}
	p.spend(costAnalysis)
	if !p.retiring {
		req.Grants = nil
		if len(grants) > 0 {
			req.Grants, req.NewGrant = slices.Values(grants), &Grant{KeyARN: req.Resource.ARN}
		}
		return e.verdict()
	}
	for _, g := range grants {
		if d := e.verdictOnRetiring(g); d.Allowed() {
			return d
		}
	}
	return e.verdictOnRetiring(&Grant{IssuingAccount: req.Resource.Account})
}

// MayAllow reports whether an Allow of the document has an action, whatever else it asks for. It spares
// analyses that could only say No.
func (p *Policy) MayAllow(action string) bool {
	return p.mayAllow(action, func(arnPattern) bool { return true })
}

// MayAllowOnOthers is [Policy.MayAllow] without the Allows for the caller's own user alone.
func (p *Policy) MayAllowOnOthers(action string) bool {
	return p.mayAllow(action, func(r arnPattern) bool { return !strings.HasSuffix(r.source, "/${aws:username}") })
}

// MayAllowService is false if no Allow of the document has an action of a service, such as "iam".
func (p *Policy) MayAllowService(service string) bool {
	of := func(action string) bool {
		vendor, _, _ := strings.Cut(action, ":")
		return vendor == "*" || strings.EqualFold(vendor, service)
	}
	return slices.ContainsFunc(p.statements, func(s statement) bool {
		return s.effect == Allow && (s.actions.not || slices.ContainsFunc(s.actions.written, of))
	})
}

func (p *Policy) mayAllow(action string, on func(arnPattern) bool) bool {
	var e evaluation
	e.begin(&Request{Action: action}, nil)
	return slices.ContainsFunc(p.statements, func(s statement) bool {
		return s.effect == Allow && e.hasAction(&s) && (s.resources.unset || s.resources.not || slices.ContainsFunc(s.resources.patterns, on))
	}) || e.exhausted()
}

// Public reports whether an Allow of the document has the principal "*".
func (p *Policy) Public() bool {
	return slices.ContainsFunc(p.statements, func(s statement) bool {
		return s.effect == Allow && s.principals != nil && s.principals.any
	})
}
