package policy

import "slices"

// Source is a statement or a grant.
type Source struct {
	PolicyType PolicyType
	// Policy is the position of the policy among those of its type, Statement that of the statement in
	// it, -1 for a grant.
	Policy, Statement int
	Sid               string
	Grant             *Grant
}

// Clause holds if all its conditions do, and always if it has none.
type Clause struct {
	Conditions []*Residual
	// Sources are the statements and grants that ask for exactly these conditions, up to 32.
	Sources []Source
}

const (
	maxClauses = 256 // in one list; with more the answer is Unknown
	maxSources = 32

	costAnalysis = 256 // an analysis, or a run of the algorithm in it
	costClause   = 96
)

// sorted puts conditions into the order in which clauses have them, each once.
func sorted(conditions []*Residual) []*Residual {
	slices.SortFunc(conditions, func(a, b *Residual) int { return a.number - b.number })
	return slices.Compact(conditions)
}

// includes reports whether c has every condition of d.
func (c *Clause) includes(d *Clause) bool {
	rest := d.Conditions
	for _, r := range c.Conditions {
		if len(rest) > 0 && rest[0] == r {
			rest = rest[1:]
		}
	}
	return len(rest) == 0
}

// implies reports whether each clause of a includes one of b: if one of a holds, one of b does.
func implies(a, b []Clause) bool {
	for i := range a {
		if !slices.ContainsFunc(b, func(c Clause) bool { return a[i].includes(&c) }) {
			return false
		}
	}
	return true
}

// add adds an alternative to a list in which no clause includes another.
func (p *partial) add(list *[]Clause, c Clause) {
	if !p.spend(costClause + len(*list)*(1+len(c.Conditions))) {
		return
	}
	for i := range *list {
		old := &(*list)[i]
		if !c.includes(old) {
			continue
		}
		for _, s := range c.Sources {
			if len(c.Conditions) == len(old.Conditions) && len(old.Sources) < maxSources && !slices.Contains(old.Sources, s) {
				old.Sources = append(slices.Clip(old.Sources), s)
			}
		}
		return
	}
	*list = append(slices.DeleteFunc(*list, func(old Clause) bool { return old.includes(&c) }), c)
	p.tooMany = p.tooMany || len(*list) > maxClauses
}
