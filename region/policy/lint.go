package policy

import (
	"fmt"
	"slices"
	"strings"

	"github.com/trentkms/trent/region/work"
)

// Flaw is something in a valid document that cannot be what its author meant.
type Flaw struct {
	Code      string // UnknownAction, UnknownConditionKey, NoEffect or SecretsOpen
	Statement int    // counted from 1
	Message   string
}

// Lint finds the flaws of a document. actions are all actions that exist; those of other services are
// no flaw, except in a key policy. keyARN is the key of a key policy, "" if it is not known. The list
// is incomplete if the budget runs out.
func (p *Policy) Lint(budget *work.Budget, actions []string, keyARN string) []Flaw {
	l := linter{doc: p, actions: actions}
	l.begin(&Request{Resource: Resource{Type: ResourceKey, ARN: keyARN}, Work: budget}, nil)
	for _, a := range actions {
		l.lower = append(l.lower, strings.ToLower(a))
	}
	for i := range p.statements {
		s := &p.statements[i]
		l.number = i + 1
		l.checkActions(s)
		l.checkEffect(s)
		l.checkSecrets(s)
		for j := range s.conditions {
			l.checkCondition(s, &s.conditions[j])
		}
	}
	return l.flaws
}

type linter struct {
	evaluation
	doc            *Policy
	together       []*Policy // all documents that decide with doc, nil if they are not known
	actions, lower []string
	number         int
	flaws          []Flaw
}

func (l *linter) flaw(code, format string, a ...any) {
	if l.spend(costObject) {
		l.flaws = append(l.flaws, Flaw{code, l.number, fmt.Sprintf("Statement %d ", l.number) + fmt.Sprintf(format, a...)})
	}
}

func (l *linter) checkActions(s *statement) {
	for i, written := range s.actions.written {
		if !l.spend(len(l.actions) * len(written)) {
			return
		}
		if slices.ContainsFunc(l.lower, s.actions.patterns[i].matchPlain) {
			continue
		}
		name := strings.ToLower(written)
		service, _, _ := strings.Cut(name, ":")
		ours := slices.ContainsFunc(l.lower, func(a string) bool { return strings.HasPrefix(a, service+":") })
		if !ours && l.doc.kind != KeyPolicy {
			continue
		}
		hint := ""
		if at := slices.IndexFunc(l.lower, func(a string) bool { return strings.HasPrefix(a, name) || oneSlip(a, name) }); at >= 0 {
			hint = " Did you mean " + l.actions[at] + "?"
		}
		l.flaw("UnknownAction", "names %s, which is no action here.%s", quote(written), hint)
	}
}

// oneSlip reports whether two texts differ by one letter, or by two that are swapped.
func oneSlip(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 1 && len(b) <= 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}

func (l *linter) checkEffect(s *statement) {
	switch {
	case len(s.actions.written) == 0:
		l.flaw("NoEffect", "has no Action, so this %s has no effect.", s.effect)
	case s.inert:
		l.flaw("NoEffect", `has no Resource, so this %s has no effect. Add "Resource": "*".`, s.effect)
	case l.doc.kind != KeyPolicy:
	case s.actions.known != actionBits{} && !s.actions.not && !s.hasRow(func(p *Permission) bool { return p.KeyPolicy }):
		l.flaw("NoEffect", "has no effect: a key policy decides none of its actions.")
	case !s.resources.not && !slices.ContainsFunc(s.resources.patterns, l.mayCover):
		l.flaw("NoEffect", `has no effect: its Resource is not this key. Write "*".`)
	}
}

// hasRow reports whether one of the statement's actions has a row of some sort in the table.
func (s *statement) hasRow(is func(*Permission) bool) bool {
	for row := range permissions {
		if s.actions.known.has(row) != s.actions.not && is(&permissions[row]) {
			return true
		}
	}
	return false
}

func (l *linter) mayCover(p arnPattern) bool {
	if p.any || p.variables {
		return true
	}
	if l.req.Resource.ARN == "" {
		return p.part(0).matchPlain("arn") && !strings.Contains(p.source, ":alias/")
	}
	matched, _ := l.resource(&p)
	return matched
}

func (l *linter) checkCondition(s *statement, c *condition) {
	k := c.key
	whenAbsent := c.absent(s.effect)
	if c.op.family == familyNull {
		whenAbsent = c.null(Absent(), s.effect)
	}
	ofKMS := strings.HasPrefix(k.Name, "kms:")
	switch {
	case k.ID == KeyUnknown && (ofKMS || strings.HasPrefix(k.Name, "aws:")):
		l.flaw("UnknownConditionKey", "tests %s, which no request has.", quote(k.written))
	case whenAbsent:
	case k.iamOnly && kinds[l.doc.kind].keyPolicyKeys:
		l.flaw("NoEffect", "has no effect: %s exists in IAM policies only.", quote(k.written))
	case ofKMS && s.actions.known != actionBits{} && !s.hasRow(func(p *Permission) bool { return p.Keys.Has(k.ID) }):
		l.flaw("NoEffect", "has no effect: none of its actions has the condition key %s.", quote(k.written))
	case s.effect == Allow && !slices.ContainsFunc(c.values, func(o operand) bool { return !o.invalid }):
		l.flaw("NoEffect", "has no effect: %s is no value for %s.", quote(c.values[0].written), c.written)
	}
}
