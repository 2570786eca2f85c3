package access

import (
	"iter"
	"slices"

	"github.com/trentkms/trent/region/policy"
)

// actor is somebody as whom a principal can come to act.
type actor struct {
	// id is the unique ID of a user or role, guest the ARN of a federated user or an identity
	// provider.
	id, guest string
	reach     reach
}

// reach says where a credential is accepted.
type reach uint8

const (
	anyAPI    reach = iota
	vaultOnly       // keys and secrets, but neither IAM nor STS
	kmipOnly        // secrets
)

// partiesOf yields the parties that an actor stands for. Who assumes a role chooses the session's
// name, and so gets what is given to that session.
func (f *paths) partiesOf(a actor) iter.Seq[*party] {
	return func(yield func(*party) bool) {
		if a.guest != "" {
			yield(f.guest(a.guest, ""))
			return
		}
		if !yield(f.member(f.call.State.Identity(a.id))) {
			return
		}
		for _, name := range f.sessions[a.id] {
			if f.spent() || !yield(f.guest(name, a.id)) {
				return
			}
		}
	}
}

// direct reports whether an actor has access as it is.
func (f *paths) direct(a actor) bool {
	has, known := f.hasDirect[a]
	if known {
		return has
	}
	actions := f.actions
	if a.reach == kmipOnly {
		actions = f.onSecrets
	}
	if whole := (actor{id: a.id}); a.reach == anyAPI || f.direct(whole) {
		for p := range f.partiesOf(a) {
			has = f.hasAccess(p, f.doc, actions...)
			if has {
				break
			}
		}
	}
	f.hasDirect[a] = has
	return has
}

// lacksDirect is true if direct is known to be false.
func (f *paths) lacksDirect(a actor) bool {
	has, known := f.hasDirect[actor{id: a.id, guest: a.guest}]
	return known && !has
}

// eventually reports whether an actor has access or can get it, also as further actors.
func (f *paths) eventually(start actor) bool {
	if gets, known := f.getsAccess[start]; known {
		return gets
	}
	seen := map[actor]bool{start: true}
	skip := func(a actor) bool { return seen[a] || f.leadsNowhere(a) }
	for queue := []actor{start}; len(queue) > 0 && !f.spent(); queue = queue[1:] {
		a := queue[0]
		gets := f.getsAccess[a] || f.direct(a)
		if !gets && a.reach == anyAPI {
			gets = f.explore(a, skip, func(next actor) {
				seen[next] = true
				queue = append(queue, next)
			})
		}
		if gets {
			f.getsAccess[start] = true
			return true
		}
	}
	for a := range seen {
		f.getsAccess[a] = false
	}
	return false
}

// leadsNowhere is true if eventually is known to be false.
func (f *paths) leadsNowhere(a actor) bool {
	gets, known := f.getsAccess[a]
	return known && !gets || a.reach != anyAPI && f.lacksDirect(a)
}

// explore reports whether an actor can give itself access. If not, visit gets those that it can
// become.
func (f *paths) explore(a actor, skip func(actor) bool, visit func(actor)) bool {
	for p := range f.partiesOf(a) {
		if len(f.changes(p)) > 0 {
			return true
		}
		for r := range f.assumable(p, func(r *role) bool { return skip(actor{id: r.ID}) }) {
			visit(actor{id: r.ID})
		}
		for l := range f.impersonations(p) {
			for t, next := range l.becomes(f, p) {
				if !skip(next) && f.onIAM(p, l.action, t).Answer != policy.No && !f.spent() {
					visit(next)
				}
			}
		}
	}
	return false
}

// impersonations yields the actions by which a party may be able to act as somebody else.
func (f *paths) impersonations(p *party) iter.Seq[lead] {
	return func(yield func(lead) bool) {
		if !f.mayUseIAM(p) {
			return
		}
		for _, l := range followedLeads() {
			if l.becomes != nil && f.ownPoliciesMayOnOthers(p, l.action) && !yield(l) {
				return
			}
		}
	}
}

// becomings adds the actions by which a party can act as somebody with access, each on the first
// resource found. With deep, that somebody may need further steps. Actions that are found stay as
// they are.
func (f *paths) becomings(p *party, found []step, deep bool) []step {
	for l := range f.impersonations(p) {
		if slices.ContainsFunc(found, func(st step) bool { return st.action == l.action }) {
			continue
		}
		for t, a := range l.becomes(f, p) {
			useless, leads := f.lacksDirect, f.direct
			if deep || a.guest != "" { // there are few guests, and a provider has no access but by roles
				useless, leads = f.leadsNowhere, f.eventually
			}
			if useless(a) {
				continue
			}
			x := f.onIAM(p, l.action, t)
			opens := x.Answer != policy.No && leads(a)
			if f.spent() {
				return found
			}
			if opens {
				found = append(found, step{x, "IAM", l.action, t.ARN})
				break
			}
		}
	}
	return found
}
