package access

import (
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
	Kind    string   `wire:"Kind"` // AssumeRole, PutKeyPolicy, CreateGrant or IAM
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
	// direct tells, by unique ID, whether a user or role has access.
	direct map[string]bool
}

type role struct {
	*fsm.Identity
	trust *policy.Policy
	// The rest is filled in by look.
	party *party
	// opens says that the role has access, or can give itself access.
	opens bool
	next  []*role // that it can assume
}

// newPaths reads the trust policies of the account. Those whom they name become guests.
func (s *study) newPaths(doc *policy.Policy) *paths {
	f := &paths{study: s, doc: doc, trusting: map[string][]*role{}, sessions: map[string][]string{}, direct: map[string]bool{}}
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
		if ref, _ := policy.ParsePrincipal(name); ref.Type == policy.SessionPrincipal && ref.Account == s.account {
			if i := s.FindIdentity(s.call.State, name); i != nil {
				f.sessions[i.ID] = append(f.sessions[i.ID], name)
			}
		}
	}
	return f
}

// maxTrustSteps leaves more than half of a request's work to the principals.
const maxTrustSteps = 7 << 20

// of returns the paths of a party, and whether there may be more.
func (f *paths) of(p *party) (found []Path, more bool) {
	for _, st := range f.steps(p) {
		found = append(found, Path{st.kind, st.action, []string{st.via}, f.verdict(p, st.action, &st.Analysis)})
	}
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
	reach(chain{}, f.assumable(p))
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
	return found, f.partial || f.spent()
}

func (f *paths) look(r *role) {
	if r.party != nil {
		return
	}
	as := func(p *party) {
		r.opens = f.hasAccess(p, f.doc, f.actions...) || len(f.steps(p)) > 0
		r.next = append(r.next, f.assumable(p)...)
	}
	r.party = f.member(r.Identity)
	as(r.party)
	// Who assumes a role chooses the session's name, and so gets what is given to that session.
	for _, name := range f.sessions[r.ID] {
		if r.opens || f.spent() {
			break
		}
		as(f.guest(name, r.ID))
	}
}

// assumable returns the roles that a party may be able to assume.
func (f *paths) assumable(p *party) (roles []*role) {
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
		if r.party != nil && !r.opens && len(r.next) == 0 && r.party != p {
			continue // it is known to lead nowhere
		}
		if _, x := f.assume(p, r); x.Answer != policy.No && !f.spent() {
			roles = append(roles, r)
		}
	}
	return roles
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

// steps returns the actions by which a party can give itself access, each on the first resource found.
func (f *paths) steps(p *party) (found []step) {
	for _, kind := range []string{"PutKeyPolicy", "CreateGrant"} {
		if action := "kms:" + kind; f.possible(p, action) {
			if x := f.onKey(p, action, f.doc); x.Answer != policy.No {
				found = append(found, step{x, kind, action, f.keyARN})
			}
		}
	}
	if p.External || p.Type == FederatedUser {
		return found
	}
	for _, e := range escalations {
		if !f.ownPoliciesMay(p, e.action) || e.ofPolicies && !f.couldGain(p) {
			continue
		}
		for t := range e.targets(f, p) {
			q := f.ask(p, e.action, t, nil)
			x := f.analyze(q, q.open)
			if f.spent() {
				return found
			}
			if x.Answer != policy.No && (e.ofPolicies || f.opensKey(t.Identity)) {
				found = append(found, step{x, "IAM", e.action, t.ARN})
				break
			}
		}
	}
	return found
}

// couldGain reports whether other IAM policies could give a party an action that it lacks.
func (f *paths) couldGain(p *party) bool {
	return slices.ContainsFunc(f.actions, func(action string) bool {
		q := f.ask(p, action, f.keyTarget(), f.doc)
		q.Identity, q.Boundary = everything(), nil
		best := f.analyze(q, q.open)
		if best.Answer == policy.No {
			return false
		}
		now := f.onKey(p, action, f.doc)
		return !best.Within(&now)
	})
}

// opensKey reports whether a user or role has access.
func (f *paths) opensKey(i *fsm.Identity) bool {
	has, known := f.direct[i.ID]
	if !known {
		has = f.hasAccess(f.member(i), f.doc, f.actions...)
		f.direct[i.ID] = has
	}
	return has
}

type targets func(*paths, *party) func(func(region.Target) bool)

// escalations are the IAM actions that change a principal's own policies, or let it act as another.
var escalations = []struct {
	action     string
	ofPolicies bool
	targets    targets
}{
	{"iam:PutUserPolicy", true, own(fsm.IdentityUser)},
	{"iam:AttachUserPolicy", true, own(fsm.IdentityUser)},
	{"iam:DeleteUserPolicy", true, limited(own(fsm.IdentityUser))},
	{"iam:DetachUserPolicy", true, limited(own(fsm.IdentityUser))},
	{"iam:PutUserPermissionsBoundary", true, limited(own(fsm.IdentityUser))},
	{"iam:DeleteUserPermissionsBoundary", true, limited(own(fsm.IdentityUser))},
	{"iam:PutGroupPolicy", true, own(fsm.IdentityGroup)},
	{"iam:AttachGroupPolicy", true, own(fsm.IdentityGroup)},
	{"iam:DeleteGroupPolicy", true, limited(own(fsm.IdentityGroup))},
	{"iam:DetachGroupPolicy", true, limited(own(fsm.IdentityGroup))},
	{"iam:RemoveUserFromGroup", true, limited(own(fsm.IdentityGroup))},
	{"iam:AddUserToGroup", true, others(fsm.IdentityGroup)},
	{"iam:PutRolePolicy", true, own(fsm.IdentityRole)},
	{"iam:AttachRolePolicy", true, own(fsm.IdentityRole)},
	{"iam:DeleteRolePolicy", true, limited(own(fsm.IdentityRole))},
	{"iam:DetachRolePolicy", true, limited(own(fsm.IdentityRole))},
	{"iam:PutRolePermissionsBoundary", true, limited(own(fsm.IdentityRole))},
	{"iam:DeleteRolePermissionsBoundary", true, limited(own(fsm.IdentityRole))},
	{"iam:CreatePolicyVersion", true, ownPolicies},
	{"iam:SetDefaultPolicyVersion", true, ownPolicies},
	{"iam:CreateAccessKey", false, others(fsm.IdentityUser)},
	{"iam:UpdateAssumeRolePolicy", false, others(fsm.IdentityRole)},
}

// own are the party's user, role or groups.
func own(of fsm.IdentityType) targets {
	return func(f *paths, p *party) func(func(region.Target) bool) {
		return func(yield func(region.Target) bool) {
			d := p.call.Caller.Standing
			if d == nil {
				return
			}
			for _, i := range append([]*fsm.Identity{d.Identity}, d.Groups...) {
				if i.Type == of && !yield(f.identityTarget(i)) {
					return
				}
			}
		}
	}
}

// limited leaves the targets to parties whose policies would allow something if a limit were removed.
func limited(all targets) targets {
	return func(f *paths, p *party) func(func(region.Target) bool) {
		if !slices.ContainsFunc(f.actions, func(action string) bool { return f.possible(p, action) }) {
			return func(func(region.Target) bool) {}
		}
		return all(f, p)
	}
}

func ownPolicies(f *paths, p *party) func(func(region.Target) bool) {
	return func(yield func(region.Target) bool) {
		d := p.call.Caller.Standing
		if d == nil {
			return
		}
		all := d.Policies
		if d.Boundary != nil {
			all = append(slices.Clip(all), *d.Boundary)
		}
		for _, doc := range all {
			if doc.Row != nil && !yield(region.Target{Policy: doc.Row, Account: f.account, ARN: doc.Name}) {
				return
			}
		}
	}
}

// others are the identities of a type except the party's own. Only users join groups.
func others(of fsm.IdentityType) targets {
	return func(f *paths, p *party) func(func(region.Target) bool) {
		return func(yield func(region.Target) bool) {
			if of == fsm.IdentityGroup && p.Type != User {
				return
			}
			for i := range f.call.State.Identities(f.account, of, "") {
				if i.ID != p.subject.Principal.IdentityID && !yield(f.identityTarget(i)) {
					return
				}
			}
		}
	}
}
