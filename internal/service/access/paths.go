package access

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
)

// Path is a way in which a principal can get access that it may not have. Its verdict is that of the
// first step, Action on the first of Via.
type Path struct {
	Kind    string   `wire:"Kind"` // AssumeRole, IAM, or an action on the key such as PutKeyPolicy
	Action  string   `wire:"Action"`
	Via     []string `wire:"Via"`
	Verdict `wire:",inline"`
}

// maxRoles is how many roles are listed for one principal.
const maxRoles = 20

// paths finds indirect access to a key.
type paths struct {
	*study
	doc   *policy.Policy
	roles []*role
	// trusting has the roles by the principals that their trust policies name, "*" among them.
	trusting map[string][]*role
	// sessions has the ARNs of the sessions that policies and grants name, by the unique IDs of their roles.
	sessions map[string][]string
	// partial says that roles are missing.
	partial bool
	// federated are the ARNs of the account's federated users that are named, issuers those of its
	// identity providers, without the scheme.
	federated, issuers []string
	// onSecrets are those of the actions that are about secrets.
	onSecrets []string
	// hasDirect and getsAccess remember the answers of direct and eventually.
	hasDirect, getsAccess map[actor]bool
}

type role struct {
	*fsm.Identity
	trust *policy.Policy
	// The rest is filled in by look.
	looked bool
	// opens says that the role has access, or can give itself access.
	opens bool
	next  []*role // that it can assume
}

// newPaths reads the trust policies of the account. Those whom they name become guests.
func (s *study) newPaths(doc *policy.Policy) *paths {
	f := &paths{
		study: s, doc: doc, trusting: map[string][]*role{}, sessions: map[string][]string{},
		hasDirect: map[actor]bool{}, getsAccess: map[actor]bool{},
	}
	f.onSecrets = slices.DeleteFunc(slices.Clone(s.actions), func(a string) bool { return !policy.OnSecrets(a) })
	start, _ := s.call.Work.Spent()
	for i := range s.call.State.Identities(s.account, fsm.IdentityRole, "") {
		r := &role{Identity: i, trust: s.stored(policy.TrustPolicy, i.Trust, i.TrustPrincipals)}
		if now, _ := s.call.Work.Spent(); r.trust == nil || now-start > maxTrustSteps {
			f.partial = true
			break
		}
		f.roles = append(f.roles, r)
		names := s.meet(r.trust, i.TrustPrincipals)
		if r.trust.Public() {
			names = append(names, anyone)
		}
		for _, name := range names {
			f.trusting[name] = append(f.trusting[name], r)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.guests)) {
		ref, _ := policy.ParsePrincipal(name)
		issuer, isProvider := strings.CutPrefix(name, s.IAMARN(s.account, region.ProviderPrefix))
		switch {
		case isProvider:
			f.issuers = append(f.issuers, issuer)
		case ref.Account != s.account:
		case ref.Type == policy.FederatedUserPrincipal:
			f.federated = append(f.federated, name)
		case ref.Type == policy.SessionPrincipal:
			if i := s.FindIdentity(s.call.State, name); i != nil {
				f.sessions[i.ID] = append(f.sessions[i.ID], name)
			}
		}
	}
	return f
}

// maxTrustSteps leaves more than half of a request's work to the principals.
const maxTrustSteps = 7 << 20

// of returns the paths of a party, and whether there may be more. The costliest search comes last,
// so that it takes nothing from the others.
func (f *paths) of(p *party) (found []Path, more bool) {
	show := func(steps []step) {
		for _, st := range steps {
			found = append(found, Path{st.kind, st.action, []string{st.via}, f.verdict(p, st.action, &st.Analysis)})
		}
	}
	steps := f.becomings(p, f.changes(p), false)
	show(steps)
	chains, more := f.chains(p)
	found = append(found, chains...)
	show(f.becomings(p, steps, true)[len(steps):])
	return found, more || f.partial || f.spent()
}

// chains returns the chains of roles that lead a party to access, and whether it has left some out.
func (f *paths) chains(p *party) (found []Path, more bool) {
	// Breadth first, so that each role is reached by a shortest chain.
	type chain struct {
		first *role
		last  *role
		via   []string
	}
	var queue []chain
	seen := map[*role]bool{}
	reach := func(from chain, roles []*role) {
		for _, r := range roles {
			if f.call.Work.Spend(costLookup); !seen[r] && r.ID != p.subject.Principal.IdentityID {
				seen[r] = true
				next := chain{from.first, r, append(slices.Clip(from.via), f.IdentityARN(r.Identity))}
				if next.first == nil {
					next.first = r
				}
				queue = append(queue, next)
			}
		}
	}
	reach(chain{}, f.promising(p))
	for n := 0; len(queue) > 0 && !f.spent(); queue = queue[1:] {
		c := queue[0]
		if f.look(c.last); c.last.opens && !f.spent() {
			if n++; n > maxRoles {
				return found, true
			}
			action, x := f.assume(p, c.first)
			found = append(found, Path{"AssumeRole", action, c.via, f.verdict(p, action, &x)})
			f.size += len(c.via) * len(c.via[0])
		}
		reach(c, c.last.next)
	}
	return found, false
}

func (f *paths) look(r *role) {
	if r.looked {
		return
	}
	for p := range f.partiesOf(actor{id: r.ID}) {
		r.opens = f.hasAccess(p, f.doc, f.actions...) || len(f.changes(p)) > 0 ||
			len(f.becomings(p, nil, false)) > 0 || len(f.becomings(p, nil, true)) > 0
		r.next = append(r.next, f.promising(p)...)
		if r.opens {
			break
		}
	}
	r.looked = true
}

// promising returns the roles that a party may be able to assume, but those known to lead nowhere.
func (f *paths) promising(p *party) []*role {
	return slices.Collect(f.assumable(p, func(r *role) bool { return r.looked && !r.opens && len(r.next) == 0 }))
}

// assumable yields the roles that a party may be able to assume. skip, unless nil, spares
// questions.
func (f *paths) assumable(p *party, skip func(*role) bool) iter.Seq[*role] {
	return func(yield func(*role) bool) {
		candidates := f.roles
		if p.External || !f.ownPoliciesMay(p, "sts:AssumeRole") {
			candidates = slices.Clone(f.trusting[anyone])
			for _, name := range p.names {
				// A trust policy that names the account leaves the decision to IAM policies.
				if p.External || !strings.HasSuffix(name, ":root") {
					candidates = append(candidates, f.trusting[name]...)
				}
			}
		}
		for _, r := range candidates {
			if skip != nil && skip(r) {
				continue
			}
			if _, x := f.assume(p, r); f.spent() || x.Answer != policy.No && !yield(r) {
				return
			}
		}
	}
}

func (f *paths) assume(p *party, r *role) (action string, x policy.Analysis) {
	if action = "sts:AssumeRole"; p.Type == Provider {
		action = "sts:AssumeRoleWithWebIdentity"
	}
	t := f.identityTarget(r.Identity)
	t.Assumed = true
	q := f.ask(p, action, t, r.trust)
	return action, f.analyze(q, q.open)
}

// step is an action that gives access.
type step struct {
	policy.Analysis
	kind, action, via string
}

// changes returns the actions by which a party can give itself access, each on the first resource
// found.
func (f *paths) changes(p *party) (found []step) {
	for _, l := range followedLeads() {
		if l.onKey == nil || !f.possible(p, l.action) {
			continue
		}
		if x := f.onKey(p, l.action, f.doc); x.Answer != policy.No && l.onKey(f, p) {
			found = append(found, step{x, permissionOf(l.action), l.action, f.keyARN})
		}
	}
	if !f.mayUseIAM(p) {
		return found
	}
	for _, l := range followedLeads() {
		if l.changes == nil || !f.ownPoliciesMay(p, l.action) {
			continue
		}
		for t := range l.changes(f, p) {
			x := f.onIAM(p, l.action, t)
			if f.spent() {
				return found
			}
			if x.Answer != policy.No {
				found = append(found, step{x, "IAM", l.action, t.ARN})
				break
			}
		}
	}
	return found
}

// mayUseIAM is false for the many parties whose policies allow no action of IAM or STS in the
// account.
func (f *paths) mayUseIAM(p *party) bool {
	if p.External || p.Type == FederatedUser {
		return false
	}
	return p.Type == Root || slices.ContainsFunc(p.subject.Identity, func(doc *policy.Policy) bool {
		f.call.Work.Spend(costLookup * (1 + doc.Len()))
		return doc.MayAllowService("iam") || doc.MayAllowService("sts")
	})
}

// onIAM analyzes an action on a resource that has no policy of its own.
func (f *paths) onIAM(p *party, action string, t region.Target) policy.Analysis {
	q := f.ask(p, action, t, nil)
	return f.analyze(q, q.open)
}
