package region

import (
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/policy"
)

// serviceNamed returns the short name of a service principal, without the region if one follows the name. A policy that is copied to
// another region may go on to name the service of the first.
func (s *Service) serviceNamed(principal string) (name, regional string) {
	name, ok := strings.CutSuffix(principal, ServiceSuffix)
	if !ok && s.cfg.Partition == chinaPartition {
		name, ok = strings.CutSuffix(principal, ServiceSuffix+".cn")
	}
	if !ok {
		return "", ""
	}
	if at := strings.LastIndexByte(name, '.'); at > 0 && arn.ValidRegion(name[at+1:]) {
		regional = name[:at]
	}
	return name, regional
}

// chinaPartition is the partition in which some service principals have another suffix.
const chinaPartition = "aws-cn"

// isService reports whether a policy names a service: one of AWS, or a registered one.
func (s *Service) isService(st *fsm.State, principal string) bool {
	name, regional := s.serviceNamed(principal)
	return policy.KnownService(name) || policy.KnownService(regional) || s.Registered(st, principal)
}

// named returns the user or role that a principal of a policy or grant names, for a role session its role; nil if there is none.
func (s *Service) named(st *fsm.State, p policy.PrincipalRef) *fsm.Identity {
	switch p.Type {
	case policy.UniqueIDPrincipal:
		if i := st.Identity(p.Value); i != nil && (i.Type == fsm.IdentityUser || i.Type == fsm.IdentityRole) {
			return i
		}
	case policy.UserPrincipal, policy.RolePrincipal, policy.SessionPrincipal:
		return s.FindIdentity(st, p.ARN)
	}
	return nil
}

// nameable reports whether a policy may name a principal: accounts, users, roles and their sessions that the region knows, and the
// principals of services.
func (s *Service) nameable(st *fsm.State, p policy.PrincipalRef) bool {
	switch p.Type {
	case policy.AccountPrincipal:
		return st.Account(p.Account) != nil && (p.ARN == arn.Root(s.cfg.Partition, p.Account) || p.Value == p.Account)
	case policy.FederatedUserPrincipal:
		return st.Account(p.Account) != nil // a federated user exists as long as its session
	case policy.ServicePrincipal:
		return s.isService(st, p.Value)
	case policy.ProviderPrincipal:
		return true // as in IAM: tokens of an unknown provider are refused later
	}
	return s.named(st, p) != nil
}

// Bindings are the unique ids of the users and roles that a document names, sorted by ARN. The document is refused if it names anybody who
// does not exist.
func (s *Service) Bindings(st *fsm.State, doc *policy.Policy) ([]fsm.PolicyPrincipal, error) {
	var list []fsm.PolicyPrincipal
	for _, p := range doc.Principals() {
		if !s.nameable(st, p) {
			return nil, policy.UnknownPrincipal(p)
		}
		if i := s.named(st, p); i != nil && p.ARN != "" {
			list = append(list, fsm.PolicyPrincipal{ARN: p.ARN, ID: i.ID})
		}
	}
	slices.SortFunc(list, func(a, b fsm.PolicyPrincipal) int { return strings.Compare(a.ARN, b.ARN) })
	return slices.Compact(list), nil
}

// grantPrincipal finds the principal of a grant. It accepts the principals that a policy may name.
func (s *Service) grantPrincipal(st *fsm.State, name string) (fsm.GrantPrincipal, error) {
	if service := (fsm.GrantPrincipal{ARN: name}); service.Service() {
		if !s.nameable(st, policy.PrincipalRef{Type: policy.ServicePrincipal, Value: name}) {
			return fsm.GrantPrincipal{}, fault.GrantPrincipal(name)
		}
		return service, nil
	}
	ref, err := policy.ParsePrincipal(name)
	if err != nil || !s.nameable(st, ref) {
		return fsm.GrantPrincipal{}, fault.GrantPrincipal(name)
	}
	p := fsm.GrantPrincipal{ARN: ref.ARN}
	switch i := s.named(st, ref); {
	case i == nil:
	case ref.Type == policy.SessionPrincipal:
		p.RoleID = i.ID
	default:
		p.ARN, p.UniqueID = s.IdentityARN(i), i.ID
	}
	return p, nil
}

// principalName is what lists of grants show for a principal: its ARN, or its unique id once it is gone.
func (s *Service) principalName(st *fsm.State, p *fsm.GrantPrincipal) string {
	if p.UniqueID == "" {
		return p.ARN
	}
	return s.nameNow(st, p.UniqueID)
}

// nameNow is the ARN of the user or role with a unique id, or the id once it is gone.
func (s *Service) nameNow(st *fsm.State, id string) string {
	if i := st.Identity(id); i != nil {
		return s.IdentityARN(i)
	}
	return id
}
