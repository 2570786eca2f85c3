package policy

import (
	"slices"
	"strings"

	"github.com/trentkms/trent/region/work"
)

// OpenSecrets finds the statements that keep callers from kms:Decrypt and not from secrets, which
// have actions of their own. docs are all documents of one kind that decide together, such as an
// account's guard rails; the result has the flaws of each, and is incomplete if the budget runs
// out.
//
// Conditions are compared by their text, so a gap that only reasoning about values closes is
// reported.
func OpenSecrets(budget *work.Budget, docs ...*Policy) [][]Flaw {
	all := make([][]Flaw, len(docs))
	for i, doc := range docs {
		l := linter{doc: doc, together: docs}
		l.begin(&Request{Resource: Resource{Type: ResourceKey}, Work: budget}, nil)
		for j := range doc.statements {
			l.number = j + 1
			l.checkSecrets(&doc.statements[j])
		}
		all[i] = l.flaws
	}
	return all
}

var (
	decryptRow = findPermission("kms:Decrypt")
	// readingRows are the counterparts of kms:Decrypt among the actions on secrets.
	readingRows = []int{findPermission(SecretsPrefix + "GetSecretValue"), findPermission(SecretsPrefix + "UseSecret")}
)

func (s *statement) hasActionRow(row int) bool {
	return !s.inert && s.actions.known.has(row) != s.actions.not
}

// checkSecrets looks at a Deny that lists kms:Decrypt, and at an Allow whose NotAction does. A Deny
// with NotAction spares secrets only where its author has named them.
func (l *linter) checkSecrets(s *statement) {
	withholds := !s.inert && s.actions.known.has(decryptRow) && s.actions.not == (s.effect == Allow)
	if !withholds || l.doc.kind == TrustPolicy || !s.resources.not && !slices.ContainsFunc(s.resources.patterns, l.mayCover) {
		return
	}
	allOfKMS := true
	for row := range permissions {
		allOfKMS = allOfKMS && (s.actions.known.has(row) || OnSecrets(permissions[row].Action))
	}
	var open []string
	for row := range permissions {
		action := permissions[row].Action
		if OnSecrets(action) && (allOfKMS || slices.Contains(readingRows, row)) && l.leavesOpen(s, row) {
			open = append(open, `"`+action+`"`)
		}
	}
	switch {
	case len(open) == 0:
		return
	case allOfKMS:
		open = []string{`"` + SecretsPrefix + `*"`}
	}
	add := strings.Join(open, " and ")
	if s.effect == Deny {
		l.flaw("SecretsOpen", "denies kms:Decrypt but not the secrets of KV mounts and KMIP clients. Add %s to its Action.", add)
		return
	}
	l.flaw("SecretsOpen", "leaves out kms:Decrypt but allows the secrets of KV mounts and KMIP clients. Add %s to its NotAction.", add)
}

// leavesOpen reports whether an action on secrets can be allowed for requests that s is meant for.
func (l *linter) leavesOpen(s *statement, row int) bool {
	if s.actions.known.has(row) || slices.ContainsFunc(s.conditions, func(c condition) bool { return c.neverHolds(s.effect, row) }) {
		return false
	}
	allows := func(t *statement) bool {
		return t.effect == Allow && t.hasActionRow(row) && (l.doc.kind != KeyPolicy || t.actions.named.has(row))
	}
	allowed := allows(s)
	if s.effect == Deny && l.together == nil {
		allowed = l.doc.kind == IdentityPolicy || l.doc.kind == Guardrail // another document may allow
	}
	docs := l.together
	if docs == nil {
		docs = []*Policy{l.doc}
	}
	for _, doc := range docs {
		for i := range doc.statements {
			t := &doc.statements[i]
			if !l.spend(1) || t.hasActionRow(row) && !l.spend(s.size()*t.size()) {
				return false
			}
			if t.effect == Deny && t.hasActionRow(row) && t.includes(s) {
				return false
			}
			allowed = allowed || s.effect == Deny && allows(t) && !t.excludes(s)
		}
	}
	return allowed
}

// size counts the values that comparing the statement with another one reads.
func (s *statement) size() int {
	n := 1 + len(s.resources.patterns)
	if s.principals != nil {
		n += len(s.principals.entries)
	}
	for i := range s.conditions {
		n += len(s.conditions[i].values)
	}
	return n
}

// neverHolds reports whether the condition needs a key that an action lacks.
func (c *condition) neverHolds(effect Effect, row int) bool {
	switch {
	case permissions[row].Keys.Has(c.key.ID):
		return false
	case c.op.family == familyNull:
		return !c.null(Absent(), effect)
	}
	return !c.absent(effect)
}

// includes reports whether s, a Deny, is meant for every request that t is meant for, actions
// aside.
func (s *statement) includes(t *statement) bool {
	for i := range s.conditions {
		if !slices.ContainsFunc(t.conditions, s.conditions[i].followsFrom) {
			return false
		}
	}
	return s.resources.includes(&t.resources) && (s.principals == nil || s.principals.includes(t.principals))
}

func (r *resourceSet) includes(o *resourceSet) bool {
	if !r.not && slices.ContainsFunc(r.patterns, func(p arnPattern) bool { return p.any }) {
		return true
	}
	return r.not == o.not && wider(r.patterns, o.patterns, r.not, func(p *arnPattern) string { return p.source })
}

func (s *principalSet) includes(o *principalSet) bool {
	if s.any || o.any {
		return s.any && !s.not
	}
	return s.not == o.not && wider(s.entries, o.entries, s.not, func(e *entry) string { return e.Value })
}

// followsFrom reports whether c holds wherever o does.
func (c *condition) followsFrom(o condition) bool {
	return c.op == o.op && c.set == o.set && (c.ifExists || !o.ifExists) && c.key.Name == o.key.Name &&
		wider(c.values, o.values, c.op.negated, (*operand).source)
}

func (o *operand) source() string { return o.written }

// wider reports whether list a matches all that b does. A negated list matches more the less it
// has.
func wider[T any](a, b []T, negated bool, text func(*T) string) bool {
	if negated {
		a, b = b, a
	}
	for i := range b {
		if !slices.ContainsFunc(a, func(v T) bool { return text(&v) == text(&b[i]) }) {
			return false
		}
	}
	return true
}

// excludes reports whether no request is one for both s, an Allow, and deny: they are for different
// users and roles, or s requires the value whose absence deny refuses.
func (s *statement) excludes(deny *statement) bool {
	for i := range s.conditions {
		if slices.ContainsFunc(deny.conditions, s.conditions[i].contradicts) {
			return true
		}
	}
	a, b := s.principals, deny.principals
	if a == nil || !a.onlyIdentities() || !b.onlyIdentities() {
		return false
	}
	return !slices.ContainsFunc(a.entries, func(e entry) bool {
		return slices.ContainsFunc(b.entries, func(o entry) bool { return e.ARN == o.ARN })
	})
}

func (c *condition) contradicts(o condition) bool {
	plain := c.set == setNone && o.set == setNone && !c.ifExists && !c.key.Multi
	opposite := !c.op.negated && o.op.negated && c.op.family == o.op.family && c.op.relation == o.op.relation
	return plain && opposite && c.key.Name == o.key.Name && wider(o.values, c.values, false, (*operand).source)
}

func (s *principalSet) onlyIdentities() bool {
	return !s.any && !s.not && !slices.ContainsFunc(s.entries, func(e entry) bool {
		return e.Type != UserPrincipal && e.Type != RolePrincipal
	})
}
