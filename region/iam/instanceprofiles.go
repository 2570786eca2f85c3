package iam

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// Instance profiles give nobody credentials here, since there are no instances. They are kept because
// tools such as Ansible make one with every role.

const maxProfiles = 1000

// OfProfile names an instance profile.
type OfProfile struct {
	InstanceProfileName string `wire:"InstanceProfileName,required" len:"1..128" pattern:"[\\w+=,.@-]+"`
}

func (n OfProfile) identity() (fsm.IdentityType, string) {
	return fsm.IdentityProfile, n.InstanceProfileName
}
func (OfProfile) named(name string) OfProfile { return OfProfile{name} }

// InstanceProfile is an instance profile as answers show it.
type InstanceProfile struct {
	Path                string          `wire:"Path"`
	InstanceProfileName string          `wire:"InstanceProfileName"`
	InstanceProfileID   string          `wire:"InstanceProfileId"`
	ARN                 string          `wire:"Arn"`
	CreateDate          time.Time       `wire:"CreateDate"`
	Roles               []Role          `wire:"Roles"`
	Tags                []region.IAMTag `wire:"Tags"`
}

// profile shows an instance profile as lists do, without its tags.
func (s Service) profile(st *fsm.State, i *fsm.Identity) InstanceProfile {
	p := InstanceProfile{i.Path, i.Name, i.ID, s.IdentityARN(i), instant(i.CreatedAt), []Role{}, nil}
	for _, id := range i.Groups {
		r := s.role(st.Identity(id))
		r.Description, r.MaxSessionDuration = shape.Opt[string]{}, shape.Opt[int32]{}
		p.Roles = append(p.Roles, r)
	}
	return p
}

// ProfileOutput holds one instance profile.
type ProfileOutput struct {
	InstanceProfile *InstanceProfile `wire:"InstanceProfile"`
}

func (s Service) wholeProfile(st *fsm.State, i *fsm.Identity) *ProfileOutput {
	p := s.profile(st, i)
	p.Tags = showTags(i.Tags)
	return &ProfileOutput{&p}
}

func countProfiles(c *region.Call) (n int32) {
	for range c.State.Identities(c.Caller.Account, fsm.IdentityProfile, "") {
		n++
	}
	return n
}

// CreateProfileInput asks for a new instance profile.
type CreateProfileInput struct {
	Of   OfProfile       `wire:",inline"`
	Path string          `wire:"Path" len:"1..512" pattern:"(\\u002F)|(\\u002F[\\u0021-\\u007E]+\\u002F)" default:"/"`
	Tags []region.IAMTag `wire:"Tags"`
}

// Resolve implements Input.
func (in *CreateProfileInput) Resolve(r *region.Resolver) error {
	return resolveNew(r, fsm.IdentityProfile, in.Path, in.Of.InstanceProfileName, shape.Opt[string]{}, in.Tags)
}

// CreateProfile makes an instance profile without a role.
func (s Service) CreateProfile(ctx context.Context, c *region.Call, in *CreateProfileInput) (*ProfileOutput, error) {
	if c.State.FeatureLevel() < fsm.LevelProfiles {
		return nil, iamfault.InvalidInput("Instance profiles are available once all nodes of the region are upgraded.")
	}
	i := fsm.Identity{
		Account: c.Caller.Account, Type: fsm.IdentityProfile, Name: in.Of.InstanceProfileName, Path: in.Path,
		CreatedAt: c.Millis(),
	}
	if err := s.fillIdentity(ctx, c, &i, shape.Opt[string]{}, in.Tags); err != nil {
		return nil, err
	}
	if countProfiles(c) >= maxProfiles {
		return nil, iamfault.LimitExceeded("Cannot exceed quota for InstanceProfilesPerAccount: %d", maxProfiles)
	}
	out := s.wholeProfile(c.State, &i)
	repeat, err := s.putIdentity(ctx, c, nil, i, out)
	if err != nil {
		return nil, err
	}
	if repeat {
		return s.CreateProfileAgain(ctx, c, in)
	}
	return out, nil
}

// CreateProfileAgain answers a repeated CreateInstanceProfile as the first attempt was: without a role.
func (s Service) CreateProfileAgain(_ context.Context, c *region.Call, _ *CreateProfileInput) (*ProfileOutput, error) {
	i, err := s.madeIdentity(c)
	if err != nil {
		return nil, err
	}
	made := *i
	made.Groups = nil
	return s.wholeProfile(c.State, &made), nil
}

// ProfileNameInput names an instance profile.
type ProfileNameInput struct {
	Of OfProfile `wire:",inline"`
}

// Resolve implements Input.
func (in *ProfileNameInput) Resolve(r *region.Resolver) error {
	return resolveOf(r, in.Of, region.Conditions{})
}

// GetProfile describes an instance profile.
func (s Service) GetProfile(_ context.Context, c *region.Call, in *ProfileNameInput) (*ProfileOutput, error) {
	i, err := find(c, in.Of)
	if err != nil {
		return nil, err
	}
	return s.wholeProfile(c.State, i), nil
}

// DeleteProfile removes an instance profile that has no role.
func (s Service) DeleteProfile(ctx context.Context, c *region.Call, in *ProfileNameInput) (*region.None, error) {
	return s.deleteIdentity(ctx, c, fsm.IdentityProfile, in.Of.InstanceProfileName)
}

// ProfileRoleInput names an instance profile and a role.
type ProfileRoleInput struct {
	Of   OfProfile `wire:",inline"`
	Role OfRole    `wire:",inline"`
}

// Resolve implements Input. Adding a role passes it to EC2, which takes a permission of its own.
func (in *ProfileRoleInput) Resolve(r *region.Resolver) error {
	if err := resolveOf(r, in.Of, region.Conditions{}); err != nil || r.Call.Operation != "AddRoleToInstanceProfile" {
		return err
	}
	passed := region.Conditions{IAM: &region.IAMConditions{PassedToService: "ec2" + region.ServiceSuffix}}
	if err := resolveOf(r, in.Role, passed); err != nil {
		return err
	}
	r.Call.Targets[len(r.Call.Targets)-1].Permission = "iam:PassRole"
	return nil
}

// AddRoleToProfile gives an instance profile its one role.
func (s Service) AddRoleToProfile(ctx context.Context, c *region.Call, in *ProfileRoleInput) (*region.None, error) {
	i, err := find(c, in.Of)
	switch role := c.Targets[1].Identity; {
	case err != nil:
		return nil, err
	case role == nil:
		return nil, noIdentity(in.Role.identity())
	case ServiceLinked(role):
		return nil, unmodifiable(role)
	case len(i.Groups) > 0:
		return nil, iamfault.LimitExceeded("Cannot exceed quota for InstanceSessionsPerInstanceProfile: 1")
	default:
		return s.changeIdentity(ctx, c, i, func(n *fsm.Identity) { n.Groups = []string{role.ID} })
	}
}

// RemoveRoleFromProfile takes the role from an instance profile.
func (s Service) RemoveRoleFromProfile(ctx context.Context, c *region.Call, in *ProfileRoleInput) (*region.None, error) {
	i, err := find(c, in.Of)
	if err != nil {
		return nil, err
	}
	role := c.State.IdentityNamed(i.Account, fsm.IdentityRole, in.Role.RoleName)
	if role == nil || !slices.Contains(i.Groups, role.ID) {
		return nil, noIdentity(in.Role.identity())
	}
	return s.changeIdentity(ctx, c, i, func(n *fsm.Identity) { n.Groups = nil })
}

// ProfilesOutput is a page of instance profiles.
type ProfilesOutput struct {
	InstanceProfiles []InstanceProfile `wire:"InstanceProfiles"`
	IsTruncated      bool              `wire:"IsTruncated"`
	Marker           shape.Opt[string] `wire:"Marker"`
}

// AnswerSize implements region.Sized.
func (p InstanceProfile) AnswerSize() (n int) {
	for _, r := range p.Roles {
		n += region.ItemBytes + len(r.Path) + encodedSize(string(r.AssumeRolePolicyDocument))
	}
	return n + 2*len(p.Path)
}

// profilePage fills a page from rows, which yields the instance profiles after a name.
func (s Service) profilePage(c *region.Call, filter string, p page, rows func(after string) iter.Seq[*fsm.Identity]) (*ProfilesOutput, error) {
	after, err := c.OpenMarker(filter, p.marker)
	if err != nil {
		return nil, err
	}
	shown := func(yield func(InstanceProfile) bool) {
		rows(after)(func(i *fsm.Identity) bool { return yield(s.profile(c.State, i)) })
	}
	out := &ProfilesOutput{InstanceProfiles: []InstanceProfile{}}
	out.Marker, out.IsTruncated = region.FillPage(c, filter, shown, p.limit(), func(p InstanceProfile) string {
		out.InstanceProfiles = append(out.InstanceProfiles, p)
		return p.InstanceProfileName
	})
	return out, nil
}

// ListProfilesInput asks for a page of instance profiles.
type ListProfilesInput ListRolesInput

// Resolve implements Input.
func (in *ListProfilesInput) Resolve(r *region.Resolver) error {
	return resolveNamed(r, "instance-profile"+in.PathPrefix, region.Conditions{})
}

// ListProfiles lists the account's instance profiles by name.
func (s Service) ListProfiles(_ context.Context, c *region.Call, in *ListProfilesInput) (*ProfilesOutput, error) {
	return s.profilePage(c, in.PathPrefix, page{in.Marker, in.MaxItems}, func(after string) iter.Seq[*fsm.Identity] {
		return under(c.State.Identities(c.Caller.Account, fsm.IdentityProfile, after), in.PathPrefix)
	})
}

// profilesOf yields the instance profiles of a role after a name.
func profilesOf(c *region.Call, role *fsm.Identity, after string) iter.Seq[*fsm.Identity] {
	return func(yield func(*fsm.Identity) bool) {
		left := role.Members
		for p := range c.State.Identities(role.Account, fsm.IdentityProfile, after) {
			if left == 0 {
				return
			}
			c.Work.Spend(1) // the page ends when the budget is used up
			if slices.Contains(p.Groups, role.ID) {
				if left--; !yield(p) {
					return
				}
			}
		}
	}
}

// ListProfilesOfRole lists the instance profiles that have a role.
func (s Service) ListProfilesOfRole(_ context.Context, c *region.Call, in *PageInput[OfRole]) (*ProfilesOutput, error) {
	role, err := find(c, in.Of)
	if err != nil {
		return nil, err
	}
	return s.profilePage(c, role.ID, in.page(), func(after string) iter.Seq[*fsm.Identity] { return profilesOf(c, role, after) })
}
