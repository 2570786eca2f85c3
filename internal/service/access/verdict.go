package access

import (
	"fmt"
	"slices"
	"strings"

	"github.com/trentkms/trent/region/policy"
)

// The bytes that one verdict, and all of a principal, may take in an answer.
const (
	maxVerdict   = 256 << 10
	maxPrincipal = 2 << 20
)

var unknown = Verdict{Answer: policy.Unknown.String(), Text: "unknown: too many policies, conditions or grants to analyze"}

// verdict puts an analysis into words.
func (s *study) verdict(p *party, action string, x *policy.Analysis) Verdict {
	size := sizeOf(x)
	if x.Answer == policy.Unknown || size > maxVerdict || s.size+size > maxPrincipal {
		return unknown
	}
	s.size += size
	own := Source{Type: "KeyPolicy", Policy: "default", Text: "the key policy"}
	if strings.HasPrefix(action, "sts:") {
		own = Source{Type: "TrustPolicy", Text: "the trust policy"}
	}
	v := Verdict{Answer: x.Answer.String(), Ways: p.clauses(x.Ways, own), Unless: p.clauses(x.Unless, own), Unmet: p.clauses(x.Unmet, own)}
	switch {
	case x.Answer == policy.No:
		v.Text = "no: " + p.refusal(x.Missing, &v, own)
		return v
	case p.proviso != "":
		v.Answer = policy.OnlyIf.String()
		for i := range v.Ways {
			v.Ways[i].Conditions = append(v.Ways[i].Conditions, Condition{Text: p.proviso, Operator: "OwnPolicies"})
		}
	}
	if v.Text = "yes"; len(v.Ways[0].Conditions) > 0 {
		v.Text = "only if " + either(v.Ways)
	}
	if len(v.Unless) > 0 {
		v.Text += ", but not if " + either(v.Unless)
	}
	return v
}

// sizeOf is about how many bytes the verdict of an analysis takes.
func sizeOf(x *policy.Analysis) int {
	n := 256
	for _, c := range slices.Concat(x.Ways, x.Unless, x.Unmet) {
		for _, r := range c.Conditions {
			n += 64 + 3*len(r.Text)
		}
		for _, source := range c.Sources {
			n += 320 + 3*len(source.Sid)
		}
	}
	return n
}

func either(clauses []Clause) string {
	texts := make([]string, len(clauses))
	for i, c := range clauses {
		var all []string
		for _, condition := range c.Conditions {
			all = append(all, condition.Text)
		}
		texts[i] = strings.Join(all, " and ")
	}
	return strings.Join(texts, "; or if ")
}

// refusal says why the answer is No.
func (p *party) refusal(missing policy.PolicyType, v *Verdict, own Source) string {
	if len(v.Unless) > 0 && len(v.Unless[0].Sources) > 0 {
		return "denied by " + v.Unless[0].Sources[0].Text
	}
	text := own.Text + " does not allow this"
	switch {
	case missing == policy.IdentityBasedPolicy:
		text = "none of " + p.Name + "'s IAM policies allows this"
	case missing == policy.PermissionsBoundary:
		text = p.Name + "'s permissions boundary does not allow this"
	case missing == policy.ServiceControlPolicy:
		text = "no guard rail of the account allows this"
	case own.Type == "KeyPolicy":
		text = "neither the key policy nor a grant allows this"
	}
	for _, c := range v.Unmet[:min(len(v.Unmet), 3)] {
		if len(c.Sources) > 0 {
			text += "; " + c.Sources[0].Text + " requires that " + c.Conditions[0].Text
		}
	}
	return text
}

// clauses shows clauses; own is the resource's own policy.
func (p *party) clauses(all []policy.Clause, own Source) (shown []Clause) {
	for _, c := range all {
		clause := Clause{Conditions: []Condition{}, Sources: []Source{}}
		for _, r := range c.Conditions {
			clause.Conditions = append(clause.Conditions, Condition{r.Text, r.Operator, r.Key, r.Values})
		}
		for _, from := range c.Sources {
			if source, ok := p.source(from, own); ok && !slices.Contains(clause.Sources, source) {
				clause.Sources = append(clause.Sources, source)
			}
		}
		shown = append(shown, clause)
	}
	return shown
}

// source names a statement or grant; false for a policy that only stands in.
func (p *party) source(from policy.Source, own Source) (Source, bool) {
	var s Source
	switch d := p.call.Caller.Standing; {
	case from.PolicyType == policy.GrantPolicy:
		return Source{Type: "Grant", Policy: from.Grant.ID, Text: "grant " + from.Grant.ID}, true
	case from.PolicyType == policy.ResourceBasedPolicy:
		s = own
	case from.PolicyType == policy.ServiceControlPolicy:
		name := p.call.State.AccountLimits(p.Account).Guardrails[from.Policy].Name
		s = Source{Type: "Guardrail", Policy: name, Text: "guard rail " + name}
	case p.proviso != "":
		return s, false
	case from.PolicyType == policy.PermissionsBoundary:
		s = Source{Type: "Boundary", Policy: d.Boundary.Name, Text: "permissions boundary " + d.Boundary.Name}
	default:
		name := d.Policies[from.Policy].Name
		s = Source{Type: "IdentityPolicy", Policy: name, Text: "IAM policy " + name}
	}
	s.Statement, s.Sid = int32(from.Statement+1), from.Sid //nolint:gosec // a document has some thousand statements at most
	label := ""
	if s.Sid != "" {
		label = fmt.Sprintf(" (%q)", s.Sid)
	}
	s.Text = fmt.Sprintf("statement %d%s of %s", s.Statement, label, s.Text)
	return s, true
}

// same reports whether two analyses have one verdict.
func same(x, y *policy.Analysis) bool {
	equal := func(a, b []policy.Clause) bool {
		return slices.EqualFunc(a, b, func(c, d policy.Clause) bool {
			return slices.Equal(c.Conditions, d.Conditions) && slices.Equal(c.Sources, d.Sources)
		})
	}
	return x.Answer == y.Answer && x.Missing == y.Missing && equal(x.Ways, y.Ways) && equal(x.Unless, y.Unless) && equal(x.Unmet, y.Unmet)
}
