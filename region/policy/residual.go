package policy

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Residual is a condition that an analysis could not settle: one of a statement, a Resource with a
// variable, or what a grant asks of a call.
type Residual struct {
	// Operator, Key and Values are as the document writes them. Grants have the operators
	// EncryptionContextSubset, EncryptionContextEquals, WithinGrant and IsGrant.
	Operator, Key string
	Values        []string
	// Text says it in words, such as "encryption context tenant = acme".
	Text string

	number    int
	condition *condition
	holds     func(e *evaluation, effect Effect, retired *Grant) bool
}

// Confines reports whether the condition, in an Allow, admits only callers that it names, or calls
// through an endpoint or for a resource that it names.
func (r *Residual) Confines() bool {
	c := r.condition
	if c == nil || !c.compares() || c.op.negated || c.ifExists || c.set == setAllValues {
		return false
	}
	switch c.key.ID {
	case KeyCallerAccount, KeyPrincipalAccount, KeyPrincipalArn, KeyUserID, KeySourceAccount, KeySourceArn, KeySourceVpc,
		KeySourceVpce, KeyPrincipalServiceName:
		return !slices.ContainsFunc(r.Values, func(v string) bool { return !literal(ownerPart(c.key, v)) })
	}
	return false
}

func (c *condition) compares() bool { return c.op.family == familyString || c.op.family == familyARN }

// namesOnly reports whether the condition compares the caller with nothing but an account or its
// principals, so that no caller of another account equals a value.
func (c *condition) namesOnly(account string) bool {
	ofARN := c.key.ID == KeyPrincipalArn
	if !c.compares() || c.set != setNone || !ofARN && (c.op.family == familyARN || c.key.ID != KeyCallerAccount && c.key.ID != KeyPrincipalAccount) {
		return false
	}
	return !slices.ContainsFunc(c.values, func(o operand) bool {
		head, _, _ := strings.Cut(o.written, account)
		return ownerPart(c.key, o.written) != account || strings.ContainsAny(head, "*?") || strings.Contains(o.written, "$")
	})
}

// ownerPart is the part of a key's value that says whose it is.
func ownerPart(k *Key, value string) string {
	switch k.ID {
	case KeyPrincipalArn, KeySourceArn:
		if parts, missing := splitARN(value); missing == 0 {
			return parts[4]
		}
		return ""
	case KeyUserID:
		value, _, _ = strings.Cut(value, ":")
	}
	return value
}

func literal(s string) bool { return s != "" && !strings.ContainsAny(s, "*?$") }

// describe returns the residual of an element. Those with the same text and the same reading are one.
func (a *Analyzer) describe(element any, build func() (r *Residual, reading string)) *Residual {
	if r := a.byElement[element]; r != nil {
		return r
	}
	if a.byElement == nil {
		a.byElement, a.byText = map[any]*Residual{}, map[string]*Residual{}
	}
	r, reading := build()
	text := fmt.Sprintf("%q %q %q %s", r.Operator, strings.ToLower(r.Key), slices.Sorted(slices.Values(r.Values)), reading)
	a.work.Spend(costObject + 8*len(text)) // about a step for each byte that describing takes
	if a.byText[text] == nil {
		r.number, a.byText[text] = len(a.byText), r
	}
	a.byElement[element] = a.byText[text]
	return a.byText[text]
}

// reading tells apart documents in which the same values mean different things.
func reading(doc *Policy, values []string) string {
	if !slices.ContainsFunc(values, func(v string) bool { return strings.Contains(v, "$") }) {
		return ""
	}
	return doc.version + strconv.FormatBool(kinds[doc.kind].keyPolicyKeys)
}

func (a *Analyzer) ofCondition(doc *Policy, c *condition) *Residual {
	return a.describe(c, func() (*Residual, string) {
		r := &Residual{Operator: c.written, Key: c.key.written, condition: c}
		for i := range c.values {
			r.Values = append(r.Values, c.values[i].written)
		}
		r.Text = c.words(r.Values)
		r.holds = func(e *evaluation, effect Effect, _ *Grant) bool {
			e.hideIAMKeys = kinds[doc.kind].keyPolicyKeys
			return c.holds(e, effect)
		}
		return r, reading(doc, r.Values) + strconv.FormatBool(c.key.iamOnly && kinds[doc.kind].keyPolicyKeys)
	})
}

func (a *Analyzer) ofResources(doc *Policy, s *statement) *Residual {
	return a.describe(s, func() (*Residual, string) {
		r, verb := &Residual{Operator: "Resource"}, "matches "
		if s.resources.not {
			r.Operator, verb = "NotResource", "does not match "
		}
		for i := range s.resources.patterns {
			r.Values = append(r.Values, s.resources.patterns[i].source)
		}
		r.Text = "the resource " + verb + alternatives(r.Values)
		r.holds = func(e *evaluation, _ Effect, _ *Grant) bool {
			e.hideIAMKeys = kinds[doc.kind].keyPolicyKeys
			return e.covers(s)
		}
		return r, reading(doc, r.Values) + s.effect.String()
	})
}

// grantPart names one of the conditions of a grant.
type grantPart struct {
	grant *Grant
	part  string
}

func (a *Analyzer) ofConstraint(g *Grant) *Residual {
	return a.describe(grantPart{g, "constraint"}, func() (*Residual, string) {
		r := &Residual{Operator: g.Constraint.Type.String()}
		for i := range pairCount(g.Constraint.Pairs) {
			k, v := g.Constraint.Pairs.Pair(i)
			r.Values = append(r.Values, word(k)+" = "+word(v))
		}
		r.Text = "encryption context " + strings.Join(r.Values, " and ")
		switch {
		case len(r.Values) == 0:
			r.Text = "there is no encryption context"
		case g.Constraint.Type == EncryptionContextEquals:
			r.Text += ", with no other pair"
		}
		r.holds = func(e *evaluation, _ Effect, _ *Grant) bool { return g.Constraint.Satisfied(e.req.EncryptionContext) }
		return r, "grant"
	})
}

func (a *Analyzer) ofSource(g *Grant) *Residual {
	return a.describe(grantPart{g, "source"}, func() (*Residual, string) {
		return &Residual{
			Operator: "StringEquals", Key: sourceARN.written, Values: []string{g.SourceARN}, Text: "the call is for " + word(g.SourceARN),
			holds: func(e *evaluation, _ Effect, _ *Grant) bool { return g.onBehalf(e.req) },
		}, "grant"
	})
}

func (a *Analyzer) ofChild(g *Grant) *Residual {
	return a.describe(grantPart{g, "child"}, func() (*Residual, string) {
		return &Residual{
			Operator: "WithinGrant", Values: []string{g.ID}, Text: "the new grant allows no more than grant " + g.ID,
			holds: func(e *evaluation, _ Effect, _ *Grant) bool {
				return e.req.NewGrant != nil && g.AllowsChild(e.req.NewGrant)
			},
		}, "grant"
	})
}

func (a *Analyzer) ofRetired(g *Grant) *Residual {
	return a.describe(grantPart{g, "retired"}, func() (*Residual, string) {
		return &Residual{
			Operator: "IsGrant", Values: []string{g.ID}, Text: "the grant is " + g.ID,
			holds: func(_ *evaluation, _ Effect, retired *Grant) bool { return retired != nil && retired.ID == g.ID },
		}, "grant"
	})
}

// keyWords are the names of common condition keys for people. Others stay as they are written.
var keyWords = map[KeyID]string{
	KeyEncryptionContext: "encryption context", KeyEncryptionContextKeys: "encryption context keys", KeySourceIP: "source address",
	KeyViaService: "calling service", KeyCurrentTime: "time", KeyPrincipalTag: "principal tag", KeyResourceTag: "resource tag",
	KeyRequestTag: "request tag", KeyRequestAlias: "alias in the request", KeyCallerAccount: "caller's account",
	KeyPrincipalAccount: "caller's account", KeyPrincipalArn: "caller", KeySourceVpce: "endpoint", KeySTSExternalID: "external ID",
}

// words is the condition as a sentence.
func (c *condition) words(values []string) string {
	subject := c.key.written
	if name, ok := keyWords[c.key.ID]; ok {
		if subject = name; c.key.Variable != "" {
			_, rest, _ := strings.Cut(c.key.written, ":")
			subject += " " + word(rest[strings.IndexAny(rest, ":/")+1:])
		}
	}
	if c.op.family == familyNull && len(values) == 1 && !c.values[0].invalid {
		if c.values[0].flag {
			return subject + " is absent"
		}
		return subject + " is present"
	}
	text := [...]string{setAnyValue: "one of ", setAllValues: "each (if any) of "}[c.set] + subject + " " + c.op.verb() + " " + alternatives(values)
	if c.op.relation == relEqualFold {
		text += " (in any case)"
	}
	if c.ifExists {
		text += " (if present)"
	}
	return text
}

func (o *operator) verb() string {
	verbs := [2]string{"=", "is not"}
	switch {
	case o.family == familyNull:
		return "is absent:"
	case o.family == familyIP:
		verbs = [2]string{"is in", "is not in"}
	case o.relation == relLike:
		verbs = [2]string{"matches", "does not match"}
	case o.relation >= relLess:
		return [...]string{"<", "<=", ">", ">="}[o.relation-relLess]
	}
	if o.negated {
		return verbs[1]
	}
	return verbs[0]
}

func alternatives(values []string) string {
	if len(values) == 1 {
		return word(values[0])
	}
	words := make([]string, len(values))
	for i, v := range values {
		words[i] = word(v)
	}
	return "any of (" + strings.Join(words, ", ") + ")"
}

// word quotes a text that could be mistaken for a part of the sentence around it.
func word(s string) string {
	if s != "" && within(s, "_-+./:@*?${}") {
		return s
	}
	return strconv.Quote(s)
}
