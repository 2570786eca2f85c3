package iam

import (
	"context"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// Document is a policy document in an answer of IAM, where it is percent-encoded (RFC 3986).
type Document string

// XMLText is the document as XML answers carry it.
func (d Document) XMLText() string {
	const hex = "0123456789ABCDEF"
	var b strings.Builder
	b.Grow(encodedSize(string(d)))
	for i := range len(d) {
		if c := d[i]; unreserved(c) {
			b.WriteByte(c)
		} else {
			b.Write([]byte{'%', hex[c>>4], hex[c&15]})
		}
	}
	return b.String()
}

// unreserved tells the characters that stand for themselves in percent-encoded text.
func unreserved(c byte) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '-' || c == '_' || c == '.' || c == '~'
}

// encodedSize is the length of a document as answers carry it.
func encodedSize(document string) int {
	n := len(document)
	for i := range len(document) {
		if !unreserved(document[i]) {
			n += 2
		}
	}
	return n
}

// Role is an IAM role as answers show it.
type Role struct {
	Path                     string            `wire:"Path"`
	RoleName                 string            `wire:"RoleName"`
	RoleID                   string            `wire:"RoleId"`
	ARN                      string            `wire:"Arn"`
	CreateDate               time.Time         `wire:"CreateDate"`
	AssumeRolePolicyDocument Document          `wire:"AssumeRolePolicyDocument"`
	Description              shape.Opt[string] `wire:"Description"`
	MaxSessionDuration       shape.Opt[int32]  `wire:"MaxSessionDuration"`
	PermissionsBoundary      *AttachedBoundary `wire:"PermissionsBoundary"`
	Tags                     []region.IAMTag   `wire:"Tags"`
	// RoleLastUsed is there in GetRole's answer, without content if the role was never used in this region.
	RoleLastUsed *RoleLastUsed `wire:"RoleLastUsed"`
}

// RoleLastUsed says when and where a session of a role made its last request.
type RoleLastUsed struct {
	LastUsedDate shape.Opt[time.Time] `wire:"LastUsedDate"`
	Region       shape.Opt[string]    `wire:"Region"`
}

func (s Service) roleLastUsed(st *fsm.State, i *fsm.Identity) *RoleLastUsed {
	last := s.LastCredentialUse(st, i.ID)
	if last == nil {
		return &RoleLastUsed{}
	}
	return &RoleLastUsed{shape.Some(instant(last.At)), shape.Some(s.Region())}
}

func (s Service) role(i *fsm.Identity) Role {
	r := Role{
		Path: i.Path, RoleName: i.Name, RoleID: i.ID, ARN: s.IdentityARN(i), CreateDate: instant(i.CreatedAt),
		AssumeRolePolicyDocument: Document(i.Trust), MaxSessionDuration: shape.Some(int32(i.MaxSession)),
	}
	if i.Description != "" {
		r.Description = shape.Some(i.Description)
	}
	return r
}

func (s Service) wholeRole(st *fsm.State, i *fsm.Identity) *Role {
	r := s.role(i)
	r.AssumeRolePolicyDocument = Document(s.ShowPolicy(st, i.Trust, i.TrustPrincipals))
	r.PermissionsBoundary, r.Tags = s.boundary(st, i), showTags(i.Tags)
	return &r
}

// CreateRoleInput asks for a new role.
type CreateRoleInput struct {
	Path                     string            `wire:"Path" len:"1..512" pattern:"(\\u002F)|(\\u002F[\\u0021-\\u007E]+\\u002F)" default:"/"`
	RoleName                 string            `wire:"RoleName,required" len:"1..64" pattern:"[\\w+=,.@-]+"`
	AssumeRolePolicyDocument string            `wire:"AssumeRolePolicyDocument,required" len:"1..131072" pattern:"[\\u0009\\u000A\\u000D\\u0020-\\u00FF]+"`
	Description              string            `wire:"Description" len:"0..1000" default:""`
	MaxSessionDuration       shape.Opt[int32]  `wire:"MaxSessionDuration" range:"3600..43200"`
	PermissionsBoundary      shape.Opt[string] `wire:"PermissionsBoundary" len:"20..2048"`
	Tags                     []region.IAMTag   `wire:"Tags"`
}

// Resolve implements Input.
func (in *CreateRoleInput) Resolve(r *region.Resolver) error {
	return resolveNew(r, fsm.IdentityRole, in.Path, in.RoleName, in.PermissionsBoundary, in.Tags)
}

// RoleOutput holds one role.
type RoleOutput struct {
	Role *Role `wire:"Role"`
}

// CreateRole makes a role. Its trust policy says who may assume it.
func (s Service) CreateRole(ctx context.Context, c *region.Call, in *CreateRoleInput) (*RoleOutput, error) {
	i := fsm.Identity{
		Account: c.Caller.Account, Type: fsm.IdentityRole, Name: in.RoleName, Path: in.Path, CreatedAt: c.Millis(),
		Description: in.Description, MaxSession: int(in.MaxSessionDuration.Or(defaultSession)),
	}
	if err := s.trust(c, &i, in.AssumeRolePolicyDocument); err != nil {
		return nil, err
	}
	if err := s.fillIdentity(ctx, c, &i, in.PermissionsBoundary, in.Tags); err != nil {
		return nil, err
	}
	out := &RoleOutput{Role: s.newRole(c.State, in, &i)}
	repeat, err := s.putIdentity(ctx, c, nil, i, out)
	if err != nil {
		return nil, err
	}
	if repeat {
		return s.CreateRoleAgain(ctx, c, in)
	}
	return out, nil
}

// trust checks a trust policy and gives it to a role.
func (s Service) trust(c *region.Call, i *fsm.Identity, document string) error {
	if err := checkDocumentSize(document, trustPolicyLimit, "ACLSizePerRole"); err != nil {
		return err
	}
	doc, err := checkPolicy(c, document, policy.TrustPolicy)
	if err != nil {
		return err
	}
	principals, err := s.Bindings(c.State, doc)
	if err != nil {
		return identityPolicyFault(err)
	}
	i.Trust, i.TrustPrincipals = document, principals
	return nil
}

// newRole shows a role as CreateRole answers: with the length of its sessions only if that was asked for.
func (s Service) newRole(st *fsm.State, in *CreateRoleInput, i *fsm.Identity) *Role {
	r := s.wholeRole(st, i)
	r.MaxSessionDuration = in.MaxSessionDuration
	return r
}

// CreateRoleAgain answers a repeated CreateRole.
func (s Service) CreateRoleAgain(_ context.Context, c *region.Call, in *CreateRoleInput) (*RoleOutput, error) {
	i, err := s.madeIdentity(c)
	if err != nil {
		return nil, err
	}
	return &RoleOutput{Role: s.newRole(s.State(), in, i)}, nil
}

// RoleNameInput names a role.
type RoleNameInput struct {
	RoleName string `wire:"RoleName,required" len:"1..64" pattern:"[\\w+=,.@-]+"`
}

// Resolve implements Input.
func (in *RoleNameInput) Resolve(r *region.Resolver) error {
	return resolveIdentity(r, fsm.IdentityRole, in.RoleName, region.Conditions{})
}

// GetRole describes a role.
func (s Service) GetRole(_ context.Context, c *region.Call, in *RoleNameInput) (*RoleOutput, error) {
	i, err := identityOf(c, fsm.IdentityRole, in.RoleName)
	if err != nil {
		return nil, err
	}
	r := s.wholeRole(c.State, i)
	r.RoleLastUsed = s.roleLastUsed(c.State, i)
	return &RoleOutput{Role: r}, nil
}

// DeleteRole removes a role without policies; its sessions end with it.
func (s Service) DeleteRole(ctx context.Context, c *region.Call, in *RoleNameInput) (*region.None, error) {
	return s.deleteIdentity(ctx, c, fsm.IdentityRole, in.RoleName)
}

// ListRolesInput asks for a page of roles.
type ListRolesInput struct {
	PathPrefix string            `wire:"PathPrefix" len:"1..512" pattern:"\\u002F[\\u0021-\\u007F]*" default:"/"`
	Marker     shape.Opt[string] `wire:"Marker" len:"1..1024"`
	MaxItems   shape.Opt[int32]  `wire:"MaxItems" range:"1..1000"`
}

// Resolve implements Input.
func (in *ListRolesInput) Resolve(r *region.Resolver) error {
	return resolveNamed(r, "role"+in.PathPrefix, region.Conditions{})
}

// ListRolesOutput is a page of roles.
type ListRolesOutput struct {
	Roles       []Role            `wire:"Roles"`
	IsTruncated bool              `wire:"IsTruncated"`
	Marker      shape.Opt[string] `wire:"Marker"`
}

// ListRoles lists the account's roles by name.
func (s Service) ListRoles(_ context.Context, c *region.Call, in *ListRolesInput) (*ListRolesOutput, error) {
	out := &ListRolesOutput{Roles: []Role{}}
	var err error
	out.Marker, out.IsTruncated, err = listIdentities(c, fsm.IdentityRole, in.PathPrefix, page{in.Marker, in.MaxItems}, func(i *fsm.Identity) {
		out.Roles = append(out.Roles, s.role(i))
	})
	return out, err
}

// UpdateRoleInput changes a role's description or session length.
type UpdateRoleInput struct {
	RoleName           string            `wire:"RoleName,required" len:"1..64" pattern:"[\\w+=,.@-]+"`
	Description        shape.Opt[string] `wire:"Description" len:"0..1000"`
	MaxSessionDuration shape.Opt[int32]  `wire:"MaxSessionDuration" range:"3600..43200"`
}

// Resolve implements Input.
func (in *UpdateRoleInput) Resolve(r *region.Resolver) error {
	return resolveIdentity(r, fsm.IdentityRole, in.RoleName, region.Conditions{})
}

// Empty is an answer that has a result without members.
type Empty struct{}

// UpdateRole changes what is given.
func (s Service) UpdateRole(ctx context.Context, c *region.Call, in *UpdateRoleInput) (*Empty, error) {
	i, err := identityOf(c, fsm.IdentityRole, in.RoleName)
	if err != nil {
		return nil, err
	}
	session := int(in.MaxSessionDuration.Or(int32(i.MaxSession))) //nolint:gosec // at most 43,200
	if ServiceLinked(i) && session != i.MaxSession {
		return nil, unmodifiable(i)
	}
	_, err = s.labelIdentity(ctx, c, i, func(n *fsm.Identity) {
		n.Description, n.MaxSession = in.Description.Or(n.Description), session
	})
	return &Empty{}, err
}

// UpdateRoleAgain answers a repeated UpdateRole.
func (s Service) UpdateRoleAgain(context.Context, *region.Call, *UpdateRoleInput) (*Empty, error) {
	return &Empty{}, nil
}

// UpdateRoleDescriptionInput changes a role's description.
type UpdateRoleDescriptionInput struct {
	RoleName    string `wire:"RoleName,required" len:"1..64" pattern:"[\\w+=,.@-]+"`
	Description string `wire:"Description,required" len:"0..1000"`
}

// Resolve implements Input.
func (in *UpdateRoleDescriptionInput) Resolve(r *region.Resolver) error {
	return resolveIdentity(r, fsm.IdentityRole, in.RoleName, region.Conditions{})
}

// UpdateRoleDescription changes a role's description and shows the role.
func (s Service) UpdateRoleDescription(ctx context.Context, c *region.Call, in *UpdateRoleDescriptionInput) (*RoleOutput, error) {
	i, err := identityOf(c, fsm.IdentityRole, in.RoleName)
	if err != nil {
		return nil, err
	}
	next := *i
	next.Description = in.Description
	out := &RoleOutput{Role: s.wholeRole(c.State, &next)}
	_, err = s.putIdentity(ctx, c, i, next, out)
	return out, err
}

// UpdateRoleDescriptionAgain answers a repeated UpdateRoleDescription.
func (s Service) UpdateRoleDescriptionAgain(_ context.Context, c *region.Call, _ *UpdateRoleDescriptionInput) (*RoleOutput, error) {
	i, err := s.madeIdentity(c)
	if err != nil {
		return nil, err
	}
	return &RoleOutput{Role: s.wholeRole(s.State(), i)}, nil
}

// UpdateAssumeRolePolicyInput replaces a trust policy.
type UpdateAssumeRolePolicyInput struct {
	RoleName       string `wire:"RoleName,required" len:"1..64" pattern:"[\\w+=,.@-]+"`
	PolicyDocument string `wire:"PolicyDocument,required" len:"1..131072" pattern:"[\\u0009\\u000A\\u000D\\u0020-\\u00FF]+"`
}

// Resolve implements Input.
func (in *UpdateAssumeRolePolicyInput) Resolve(r *region.Resolver) error {
	return resolveIdentity(r, fsm.IdentityRole, in.RoleName, region.Conditions{})
}

// UpdateAssumeRolePolicy replaces a trust policy; sessions that exist go on.
func (s Service) UpdateAssumeRolePolicy(ctx context.Context, c *region.Call, in *UpdateAssumeRolePolicyInput) (*region.None, error) {
	i, err := identityOf(c, fsm.IdentityRole, in.RoleName)
	if err != nil {
		return nil, err
	}
	if ServiceLinked(i) {
		return nil, unmodifiable(i)
	}
	next := *i
	if err := s.trust(c, &next, in.PolicyDocument); err != nil {
		return nil, err
	}
	_, err = s.putIdentity(ctx, c, i, next, nil)
	return &region.None{}, err
}
