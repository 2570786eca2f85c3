package region

import (
	"context"
	"crypto/x509"
	"encoding/base32"
	"errors"
	"net"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/arn"
)

// IAMConditions are the request's values of the condition keys of IAM and STS operations. Zero values are absent.
type IAMConditions struct {
	PolicyARN           string // iam:PolicyARN
	PermissionsBoundary string // iam:PermissionsBoundary
	ExternalID          string // sts:ExternalId
	RoleSessionName     string // sts:RoleSessionName
	SourceIdentity      string // sts:SourceIdentity
	TransitiveTagKeys   []string
	AWSServiceName      string // iam:AWSServiceName
	PassedToService     string // iam:PassedToService
}

// BuiltInPolicy is a managed policy that every account can attach and none can change.
type BuiltInPolicy struct {
	ID, Name, Path, ARN, Description, Document string
	// ServiceRole: it belongs to a service-linked role and cannot be attached elsewhere.
	ServiceRole bool
}

// IdentityKind has the words and limits that differ between users, groups and roles.
type IdentityKind struct {
	Title, Resource, Prefix string
	InlineLimit             int // characters of all inline policies
	Quota                   string
}

// IdentityKinds are the kinds of users, groups and roles.
var IdentityKinds = [...]IdentityKind{
	fsm.IdentityUser:  {"User", "user", "AIDA", 2048, "PoliciesPerUser"},
	fsm.IdentityGroup: {"Group", "group", "AGPA", 5120, "PoliciesPerGroup"},
	fsm.IdentityRole:  {"Role", "role", "AROA", 10240, "PoliciesPerRole"},
}

// IdentityKindOf is the kind of a type. Instance profiles are not in IdentityKinds, whose length is
// part of a released type.
func IdentityKindOf(t fsm.IdentityType) IdentityKind {
	if t == fsm.IdentityProfile {
		return IdentityKind{Title: "InstanceProfile", Resource: "instance-profile", Prefix: "AIPA"}
	}
	return IdentityKinds[t]
}

// IdentityARN is the ARN of a user, group or role.
func (s *Service) IdentityARN(i *fsm.Identity) string {
	return s.IAMARN(i.Account, IdentityKindOf(i.Type).Resource+i.Path+i.Name)
}

// PolicyARN is the ARN of a customer managed policy.
func (s *Service) PolicyARN(p *fsm.ManagedPolicy) string {
	return s.IAMARN(p.Account, "policy"+p.Path+p.Name)
}

// IAMARN is the ARN of a resource of IAM.
func (s *Service) IAMARN(account, resource string) string {
	return "arn:" + s.cfg.Partition + ":iam::" + account + ":" + resource
}

// FederatedUserARN is the ARN of a federated user.
func (s *Service) FederatedUserARN(account, name string) string {
	return arn.Principal{Kind: arn.FederatedUser, Partition: s.cfg.Partition, Account: account, Name: name}.String()
}

// FindIdentity returns the user or role of an ARN, nil if there is none or it has another path or case.
func (s *Service) FindIdentity(st *fsm.State, name string) *fsm.Identity {
	p, ok := arn.ParsePrincipal(name)
	if !ok || p.Partition != s.cfg.Partition {
		return nil
	}
	of := fsm.IdentityUser
	switch p.Kind {
	case arn.User:
	case arn.Role, arn.AssumedRole:
		of = fsm.IdentityRole
	default:
		return nil
	}
	i := st.IdentityNamed(p.Account, of, p.Name)
	if i == nil || i.Name != p.Name || p.Kind != arn.AssumedRole && i.Path != p.Path {
		return nil
	}
	return i
}

// NewUniqueID draws the id of an identity or policy: a prefix, of four letters in IAM, and 17 more in base 32.
func (s *Service) NewUniqueID(ctx context.Context, prefix string) (string, error) {
	return s.newID(ctx, prefix, 17)
}

func (s *Service) newID(ctx context.Context, prefix string, length int) (string, error) {
	random := make([]byte, 16)
	if err := s.cfg.HSM.Random(ctx, random); err != nil {
		return "", hsmFault(err)
	}
	return prefix + base32.StdEncoding.EncodeToString(random)[:length], nil
}

// ManagedPolicy is a customer managed policy or a built-in one.
type ManagedPolicy struct {
	Row     *fsm.ManagedPolicy
	BuiltIn *BuiltInPolicy
}

// AsRow is the policy as a row of the state, which a built-in one is not.
func (m ManagedPolicy) AsRow(st *fsm.State) *fsm.ManagedPolicy {
	b := m.BuiltIn
	if b == nil {
		return m.Row
	}
	v := fsm.PolicyVersion{Number: 1, Document: b.Document}
	if r := st.Region(); r != nil {
		v.CreatedAt = r.CreatedAt
	}
	return &fsm.ManagedPolicy{ID: b.ID, Name: b.Name, Path: b.Path, Versions: []fsm.PolicyVersion{v}, Default: 1, Last: 1}
}

// FindPolicy returns the policy of an ARN of the account or of a built-in one.
func (s *Service) FindPolicy(st *fsm.State, account, arn string) (ManagedPolicy, bool) {
	if b := s.builtIn[arn]; b != nil {
		return ManagedPolicy{BuiltIn: b}, true
	}
	rest, ok := strings.CutPrefix(arn, s.IAMARN(account, "policy/"))
	if !ok {
		return ManagedPolicy{}, false
	}
	p := st.ManagedPolicyNamed(account, rest[strings.LastIndexByte(rest, '/')+1:])
	if p == nil || s.PolicyARN(p) != arn {
		return ManagedPolicy{}, false
	}
	return ManagedPolicy{Row: p}, true
}

// OperatorAccount returns the account that the region was made with, "" before the region is made. Its identities administer the region.
func (s *Service) OperatorAccount(st *fsm.State) string {
	r := st.Region()
	if r == nil {
		return ""
	}
	if r.Operator != "" {
		return r.Operator
	}
	for a := range st.Accounts("") {
		if a.CreatedAt == r.CreatedAt {
			return a.ID
		}
	}
	return ""
}

// OperatorARN is the resource of the operator API's actions: the region, which belongs to the operator's account.
func (s *Service) OperatorARN(account string) string {
	return arn.ARN{Partition: s.cfg.Partition, Service: "trent", Region: s.cfg.Region, Account: account, Resource: "region"}.String()
}

// IAMTag is a tag of a user, role or policy.
type IAMTag struct {
	Key   string `wire:"Key,required" len:"1..128" pattern:"[\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]+"`
	Value string `wire:"Value,required" len:"0..256" pattern:"[\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]*"`
}

// ProviderPrefix begins the resource in the ARN of an OpenID Connect provider.
const ProviderPrefix = "oidc-provider/"

// Reach is xks.Client.Reach of the node: how an account reaches a host that its identity provider names.
func (s *Service) Reach(account, host string) (func(context.Context, string, string) (net.Conn, error), *x509.CertPool) {
	if s.cfg.ExternalStores == nil {
		return func(context.Context, string, string) (net.Conn, error) {
			return nil, errors.New("this node connects to no host that a tenant names")
		}, nil
	}
	return s.cfg.ExternalStores.Reach(account, host)
}

// ProviderARN is the ARN of an OpenID Connect provider.
func (s *Service) ProviderARN(p *fsm.OIDCProvider) string {
	return s.IAMARN(p.Account, ProviderPrefix+p.URL)
}
