package access

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/trentkms/trent/api/facts"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// party is a principal with the call that it would make.
type party struct {
	Principal
	call       region.Call
	subject    facts.Subject
	guardrails []*policy.Policy
	// names are those under which policies and grants may name it.
	names []string
	// proviso is what must hold beside the policies that the analysis may read.
	proviso string
}

// The names of the guests that "*" stands for. They sort before all others.
const (
	anyone     = "*"
	anyService = "*" + region.ServiceSuffix
)

// everything stands in for the policies that the analysis may not read.
var everything = sync.OnceValue(func() []*policy.Policy {
	doc, _ := policy.ParseStored(policy.FullAWSAccessDocument, policy.IdentityPolicy) // a constant
	return []*policy.Policy{doc}
})

func (s *study) newParty(shown Principal, caller *region.Caller) *party {
	shown.External = shown.Account != s.account
	p := &party{Principal: shown, call: region.Call{State: s.call.State, Now: s.call.Now, Caller: caller}}
	s.call.Work.Spend(costRow)
	if d := caller.Standing; d != nil {
		for i := range d.Policies {
			s.charge(d.Policies[i].Document)
		}
		if d.Boundary != nil {
			s.charge(d.Boundary.Document)
		}
	}
	if s.spent() {
		return p
	}
	err := p.subject.Load(s.call.Work, caller)
	if err == nil && !p.External {
		p.guardrails, err = facts.GuardrailsOf(s.call.Work, s.call.State, caller)
	}
	if err != nil {
		s.fail(err)
		p.subject = facts.Subject{}
		return p
	}
	who := &p.subject.Principal
	p.names = append([]string{who.ARN, who.IdentityARN, who.IdentityID}, who.ServiceNames...)
	if who.Account != "" {
		p.names = append(p.names, arn.Root(s.Partition(), who.Account))
	}
	slices.Sort(p.names)
	p.names = slices.Compact(p.names)
	switch {
	case p.External && who.Account != "":
		p.subject.Identity, p.subject.Session, p.proviso = everything(), everything(), "their own account allows it"
	case p.Type == FederatedUser:
		p.subject.Session, p.proviso = everything(), "the policies of the session and of its creator allow it"
	}
	return p
}

// root stands for an account: no principal that is not named gets more than its root user.
func (s *study) root(shown Principal, account string) *party {
	return s.newParty(shown, &region.Caller{Kind: region.PrincipalRoot, Account: account, ARN: shown.ARN, PrincipalID: account})
}

func (s *study) ownRoot() *party {
	return s.root(Principal{Type: Root, ARN: arn.Root(s.Partition(), s.account), Name: "root", Account: s.account}, s.account)
}

// member is a user or role of the account.
func (s *study) member(i *fsm.Identity) *party {
	return s.withStanding(s.Standing(s.call.State, i, nil), "")
}

// withStanding is a user, a role, or the session of a role that has an ARN.
func (s *study) withStanding(d *region.Standing, session string) *party {
	i := d.Identity
	shown := Principal{Type: User, ARN: d.IdentityARN, Name: i.Name, Account: i.Account}
	caller := &region.Caller{Kind: region.PrincipalUser, Account: i.Account, ARN: d.IdentityARN, PrincipalID: i.ID, UserName: i.Name, Standing: d}
	if i.Type == fsm.IdentityRole {
		shown.Type, caller.Kind, caller.ARN, caller.UserName = Role, region.PrincipalRoleSession, s.SessionARN(i, "*"), ""
	}
	if session != "" {
		_, name, _ := strings.Cut(session, "/")
		shown.Type, shown.ARN, shown.Name, caller.ARN = Session, session, name, session
	}
	return s.newParty(shown, caller)
}

// guest is a principal that a policy or grant names. Nothing is looked up of other accounts.
func (s *study) guest(name, id string) *party {
	ref, _ := policy.ParsePrincipal(name) // services and providers have no type
	p, _ := arn.ParsePrincipal(name)
	stand := &region.Standing{IdentityARN: name, Identity: &fsm.Identity{Account: ref.Account, Type: fsm.IdentityRole, ID: id, Name: p.Name}}
	switch ref.Type {
	case policy.AccountPrincipal:
		return s.root(Principal{Type: Account, ARN: name, Name: ref.Account, Account: ref.Account}, ref.Account)
	case policy.FederatedUserPrincipal:
		return s.newParty(Principal{Type: FederatedUser, ARN: name, Name: p.Name, Account: ref.Account},
			&region.Caller{Kind: region.PrincipalFederatedUser, Account: ref.Account, ARN: name})
	case policy.SessionPrincipal:
		if role := s.FindIdentity(s.call.State, name); ref.Account == s.account && role != nil {
			return s.withStanding(s.Standing(s.call.State, role, nil), name)
		}
		stand.IdentityARN = s.IAMARN(ref.Account, "role/"+p.Name)
		return s.withStanding(stand, name)
	case policy.UserPrincipal, policy.RolePrincipal, policy.UniqueIDPrincipal:
		if ref.Type == policy.UserPrincipal || strings.HasPrefix(name, "AIDA") {
			stand.Identity.Type = fsm.IdentityUser
		}
		if ref.Type == policy.UniqueIDPrincipal {
			stand.Identity.Account, stand.Identity.Name = anyone, name
		}
		return s.withStanding(stand, "")
	}
	switch short, isService := strings.CutSuffix(name, region.ServiceSuffix); {
	case name == anyone:
		return s.root(Principal{Type: Anyone, ARN: anyone, Name: "anybody in any account"}, anyone)
	case isService:
		return s.service(strings.TrimSuffix(short, "."+s.Region()))
	}
	_, issuer, _ := strings.Cut(name, region.ProviderPrefix)
	if issuer == "" {
		issuer = name
	}
	return s.newParty(Principal{Type: Provider, ARN: name, Name: issuer}, &region.Caller{
		Kind: region.PrincipalWebIdentity, ARN: name, Web: &region.WebIdentity{ProviderARN: name, Provider: &fsm.OIDCProvider{URL: issuer}},
	})
}

func (s *study) service(short string) *party {
	name := region.ServicePrincipal(short)
	shown := Principal{Type: Service, ARN: name, Name: name}
	if name == anyService {
		shown.Type, shown.Name = AnyService, "any service"
	}
	p := s.newParty(shown, &region.Caller{
		Kind: region.PrincipalService, ARN: name, PrincipalID: name, ServiceNames: []string{name, s.ServiceName(short)},
	})
	p.call.Service = &region.ServiceFacts{Name: short}
	return p
}

// A place in the order of parties begins with its part. The digit "0" is before all.
const (
	atStart  = "0"
	atGuests = "1"
	atRoot   = "2"
	atUsers  = "3"
	atRoles  = "4"
)

// parties yields the parties after a place, each with its place. With only, it yields those that have
// this name or ARN.
func (s *study) parties(after, only string) iter.Seq2[string, *party] {
	wanted := func(names ...string) bool {
		return only == "" || slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, only) })
	}
	return func(yield func(string, *party) bool) {
		for _, name := range slices.Sorted(maps.Keys(s.guests)) {
			ref, _ := policy.ParsePrincipal(name)
			if atGuests+name > after && wanted(name, ref.Account) && !yield(atGuests+name, s.guest(name, s.guests[name])) {
				return
			}
		}
		if after < atRoot && wanted("root", arn.Root(s.Partition(), s.account)) && !yield(atRoot, s.ownRoot()) {
			return
		}
		for place, i := range s.identities(after) {
			if wanted(i.Name, s.IdentityARN(i)) && !yield(place, s.member(i)) {
				return
			}
		}
	}
}

// identities yields the users and roles after a place, each with its place.
func (s *study) identities(after string) iter.Seq2[string, *fsm.Identity] {
	return func(yield func(string, *fsm.Identity) bool) {
		for _, part := range []struct {
			at string
			of fsm.IdentityType
		}{{atUsers, fsm.IdentityUser}, {atRoles, fsm.IdentityRole}} {
			from, within := strings.CutPrefix(after, part.at)
			if !within && after > part.at {
				continue
			} else if !within {
				from = ""
			}
			for i := range s.call.State.Identities(s.account, part.of, from) {
				if !yield(part.at+i.Name, i) {
					return
				}
			}
		}
	}
}

// fill makes a page of the rows that parties give. A party that uses up the budget is left to the next
// page, unless it had a page to itself: then its row says what is unknown.
func fill[Row any](s *study, in Paging, filter, only string, row func(*party) (Row, bool)) (rows []Row, page Page, err error) {
	after, err := s.call.OpenMarker(filter, in.Marker)
	if err != nil {
		return nil, page, err
	}
	rows, last := []Row{}, max(after, atStart)
	for place, p := range s.parties(after, only) {
		page.Truncated = len(rows) == int(in.Limit.Or(100))
		if !page.Truncated {
			s.size = 0
			r, shown := row(p)
			full := shown && !s.call.Work.Fits(answer.Size(&r))
			page.Truncated = s.spent() || full
			if !page.Truncated || last == after {
				if last = place; shown {
					rows = append(rows, r)
				}
			}
		}
		if page.Truncated {
			page.NextMarker = shape.Some(s.call.SealMarker(filter, last))
			break
		}
	}
	return rows, page, s.failure()
}
