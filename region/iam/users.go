package iam

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// User is an IAM user as answers show it.
type User struct {
	Path                string            `wire:"Path"`
	UserName            string            `wire:"UserName"`
	UserID              string            `wire:"UserId"`
	ARN                 string            `wire:"Arn"`
	CreateDate          time.Time         `wire:"CreateDate"`
	PermissionsBoundary *AttachedBoundary `wire:"PermissionsBoundary"`
	Tags                []region.IAMTag   `wire:"Tags"`
}

// user shows an identity; lists leave boundary and tags out.
func (s Service) user(i *fsm.Identity) User {
	return User{Path: i.Path, UserName: i.Name, UserID: i.ID, ARN: s.IdentityARN(i), CreateDate: instant(i.CreatedAt)}
}

func (s Service) wholeUser(st *fsm.State, i *fsm.Identity) *User {
	u := s.user(i)
	u.PermissionsBoundary, u.Tags = s.boundary(st, i), showTags(i.Tags)
	return &u
}

// CreateUserInput asks for a new user.
type CreateUserInput struct {
	Path                string            `wire:"Path" len:"1..512" pattern:"(\\u002F)|(\\u002F[\\u0021-\\u007E]+\\u002F)" default:"/"`
	UserName            string            `wire:"UserName,required" len:"1..64" pattern:"[\\w+=,.@-]+"`
	PermissionsBoundary shape.Opt[string] `wire:"PermissionsBoundary" len:"20..2048"`
	Tags                []region.IAMTag   `wire:"Tags"`

	marks []region.IAMTag `wire:"-"` // see WithMark
}

// WithMark adds a tag that the server chooses, not the caller, and that needs no permission.
func (in *CreateUserInput) WithMark(tag region.IAMTag) *CreateUserInput {
	in.marks = append(in.marks, tag)
	return in
}

// Resolve implements Input.
func (in *CreateUserInput) Resolve(r *region.Resolver) error {
	return resolveNew(r, fsm.IdentityUser, in.Path, in.UserName, in.PermissionsBoundary, in.Tags)
}

// resolveNew adds the targets of an operation that makes a user or role. The boundary is the one that it is to have.
func resolveNew(r *region.Resolver, of fsm.IdentityType, path, name string, boundary shape.Opt[string], tags []region.IAMTag) error {
	cond := region.Conditions{RequestTags: requestTags(tags), IAM: &region.IAMConditions{PermissionsBoundary: boundary.Value}}
	return resolveMade(r, region.IdentityKindOf(of).Resource+path+name, "iam:Tag"+region.IdentityKindOf(of).Title, cond)
}

// UserOutput holds one user.
type UserOutput struct {
	User *User `wire:"User"`
}

// CreateUser makes a user without credentials and permissions.
func (s Service) CreateUser(ctx context.Context, c *region.Call, in *CreateUserInput) (*UserOutput, error) {
	i := fsm.Identity{Account: c.Caller.Account, Type: fsm.IdentityUser, Name: in.UserName, Path: in.Path, CreatedAt: c.Millis()}
	if err := s.fillIdentity(ctx, c, &i, in.PermissionsBoundary, slices.Concat(in.Tags, in.marks)); err != nil {
		return nil, err
	}
	out := &UserOutput{User: s.wholeUser(c.State, &i)}
	repeat, err := s.putIdentity(ctx, c, nil, i, out)
	if err != nil {
		return nil, err
	}
	if repeat {
		return s.CreateUserAgain(ctx, c, in)
	}
	return out, nil
}

// fillIdentity gives a new identity its id, boundary and tags, after the checks.
func (s Service) fillIdentity(ctx context.Context, c *region.Call, i *fsm.Identity, boundary shape.Opt[string], tags []region.IAMTag) (err error) {
	if err := nameFree(c, i.Type, i.Name, nil); err != nil {
		return err
	}
	if i.Tags, err = iamTags(tags); err != nil {
		return err
	}
	if boundary.Set {
		if i.Boundary, err = s.attachable(c, boundary.Value); err != nil {
			return err
		}
	}
	i.ID, err = s.NewUniqueID(ctx, region.IdentityKindOf(i.Type).Prefix)
	return err
}

// CreateUserAgain answers a repeated CreateUser.
func (s Service) CreateUserAgain(_ context.Context, c *region.Call, _ *CreateUserInput) (*UserOutput, error) {
	i, err := s.madeIdentity(c)
	if err != nil {
		return nil, err
	}
	return &UserOutput{User: s.wholeUser(s.State(), i)}, nil
}

// GetUserInput names a user; without a name it is the caller.
type GetUserInput struct {
	UserName shape.Opt[string] `wire:"UserName" len:"1..128" pattern:"[\\w+=,.@-]+"`
}

// Resolve implements Input.
func (in *GetUserInput) Resolve(r *region.Resolver) error { return resolveUserOrSelf(r, in.UserName) }

// resolveUserOrSelf adds the named user, or the caller itself: a user or the root user.
func resolveUserOrSelf(r *region.Resolver, name shape.Opt[string]) error {
	caller := r.Call.Caller
	switch {
	case name.Set:
		return resolveIdentity(r, fsm.IdentityUser, name.Value, region.Conditions{})
	case caller.Kind == region.PrincipalUser:
		return resolveIdentity(r, fsm.IdentityUser, caller.UserName, region.Conditions{})
	case caller.Kind == region.PrincipalRoot:
		return resolveNamed(r, "root", region.Conditions{})
	}
	return iamfault.ValidationError("Must specify userName when calling with non-User credentials")
}

// self is the user that an operation with an optional name is about, nil for the root user.
func self(c *region.Call, name shape.Opt[string]) (*fsm.Identity, error) {
	if !name.Set && c.Caller.Kind == region.PrincipalRoot {
		return nil, nil
	}
	return identityOf(c, fsm.IdentityUser, name.Or(c.Caller.UserName))
}

// GetUser describes a user. The root user has no name.
func (s Service) GetUser(_ context.Context, c *region.Call, in *GetUserInput) (*UserOutput, error) {
	i, err := self(c, in.UserName)
	if err != nil {
		return nil, err
	}
	if i != nil {
		return &UserOutput{User: s.wholeUser(c.State, i)}, nil
	}
	root := &User{UserID: c.Caller.Account, ARN: arn.Root(s.Partition(), c.Caller.Account)}
	if a := c.State.Account(c.Caller.Account); a != nil {
		root.CreateDate = instant(a.CreatedAt)
	}
	return &UserOutput{User: root}, nil
}

// ListUsersInput asks for a page of users.
type ListUsersInput struct {
	PathPrefix string            `wire:"PathPrefix" len:"1..512" pattern:"\\u002F[\\u0021-\\u007F]*" default:"/"`
	Marker     shape.Opt[string] `wire:"Marker" len:"1..1024"`
	MaxItems   shape.Opt[int32]  `wire:"MaxItems" range:"1..1000"`
}

// Resolve implements Input.
func (in *ListUsersInput) Resolve(r *region.Resolver) error {
	return resolveNamed(r, "user"+in.PathPrefix, region.Conditions{})
}

// ListUsersOutput is a page of users.
type ListUsersOutput struct {
	Users       []User            `wire:"Users"`
	IsTruncated bool              `wire:"IsTruncated"`
	Marker      shape.Opt[string] `wire:"Marker"`
}

// ListUsers lists the account's users by name.
func (s Service) ListUsers(_ context.Context, c *region.Call, in *ListUsersInput) (*ListUsersOutput, error) {
	out := &ListUsersOutput{Users: []User{}}
	var err error
	out.Marker, out.IsTruncated, err = listIdentities(c, fsm.IdentityUser, in.PathPrefix, page{in.Marker, in.MaxItems}, func(i *fsm.Identity) {
		out.Users = append(out.Users, s.user(i))
	})
	return out, err
}

// listIdentities passes on a page of the account's identities of a type under a path.
func listIdentities(c *region.Call, of fsm.IdentityType, prefix string, p page, add func(*fsm.Identity)) (shape.Opt[string], bool, error) {
	after, err := c.OpenMarker(prefix, p.marker)
	if err != nil {
		return shape.Opt[string]{}, false, err
	}
	next, more := region.FillPage(c, prefix, under(c.State.Identities(c.Caller.Account, of, after), prefix), p.limit(), func(i *fsm.Identity) string {
		add(i)
		return i.Name
	})
	return next, more, nil
}

// under skips identities outside a path.
func under(rows func(func(*fsm.Identity) bool), prefix string) func(func(*fsm.Identity) bool) {
	return func(yield func(*fsm.Identity) bool) {
		rows(func(i *fsm.Identity) bool { return !strings.HasPrefix(i.Path, prefix) || yield(i) })
	}
}

// UpdateUserInput renames or moves a user.
type UpdateUserInput struct {
	UserName    string            `wire:"UserName,required" len:"1..128" pattern:"[\\w+=,.@-]+"`
	NewPath     shape.Opt[string] `wire:"NewPath" len:"1..512" pattern:"(\\u002F)|(\\u002F[\\u0021-\\u007E]+\\u002F)"`
	NewUserName shape.Opt[string] `wire:"NewUserName" len:"1..64" pattern:"[\\w+=,.@-]+"`
}

// Resolve implements Input.
func (in *UpdateUserInput) Resolve(r *region.Resolver) error {
	return resolveRenamed(r, fsm.IdentityUser, in.UserName, in.NewPath, in.NewUserName)
}

// resolveRenamed adds an identity under its old and its new name: whoever renames needs the permission on both.
func resolveRenamed(r *region.Resolver, of fsm.IdentityType, name string, path, next shape.Opt[string]) error {
	if err := resolveIdentity(r, of, name, region.Conditions{}); err != nil {
		return err
	}
	if i := r.Call.Targets[0].Identity; i != nil && (path.Set || next.Set) {
		return resolveNamed(r, region.IdentityKindOf(of).Resource+path.Or(i.Path)+next.Or(i.Name), region.Conditions{})
	}
	return nil
}

// UpdateUser renames or moves a user; it stays the same principal.
func (s Service) UpdateUser(ctx context.Context, c *region.Call, in *UpdateUserInput) (*region.None, error) {
	return s.rename(ctx, c, fsm.IdentityUser, in.UserName, in.NewPath, in.NewUserName)
}

func (s Service) rename(ctx context.Context, c *region.Call, of fsm.IdentityType, name string, path, next shape.Opt[string]) (*region.None, error) {
	i, err := identityOf(c, of, name)
	if err != nil {
		return nil, err
	}
	if err := nameFree(c, of, next.Or(i.Name), i); err != nil {
		return nil, err
	}
	return s.changeIdentity(ctx, c, i, func(n *fsm.Identity) { n.Name, n.Path = next.Or(n.Name), path.Or(n.Path) })
}

// DeleteUserInput names a user.
type DeleteUserInput struct {
	UserName string `wire:"UserName,required" len:"1..128" pattern:"[\\w+=,.@-]+"`
}

// Resolve implements Input.
func (in *DeleteUserInput) Resolve(r *region.Resolver) error {
	return resolveIdentity(r, fsm.IdentityUser, in.UserName, region.Conditions{})
}

// DeleteUser removes a user without access keys, groups and policies.
func (s Service) DeleteUser(ctx context.Context, c *region.Call, in *DeleteUserInput) (*region.None, error) {
	return s.deleteIdentity(ctx, c, fsm.IdentityUser, in.UserName)
}

func (s Service) deleteIdentity(ctx context.Context, c *region.Call, of fsm.IdentityType, name string) (*region.None, error) {
	i, err := identityOf(c, of, name)
	if err != nil {
		return nil, err
	}
	if err := deletable(c.State, i); err != nil {
		return nil, err
	}
	if ServiceLinked(i) {
		return nil, unmodifiable(i)
	}
	return s.Change(ctx, c, &fsm.DeleteIdentity{ID: i.ID, Was: i.Version})
}

// deletable returns an error that names what prevents the deletion of an identity.
func deletable(st *fsm.State, i *fsm.Identity) error {
	for range st.AccessKeysOf(i.Account, i.ID) {
		return iamfault.DeleteConflict("Cannot delete entity, must delete access keys first.")
	}
	switch {
	case len(certificatesOf(i)) > 0:
		return iamfault.DeleteConflict("Cannot delete entity, must delete signing certificates first.")
	case len(i.Credentials) > 0:
		return iamfault.DeleteConflict("Cannot delete entity, must delete tokens first.")
	case i.Type == fsm.IdentityRole && i.Members > 0, i.Type == fsm.IdentityProfile && len(i.Groups) > 0:
		return iamfault.DeleteConflict("Cannot delete entity, must remove roles from instance profile first.")
	case i.Members > 0:
		return iamfault.DeleteConflict("Cannot delete entity, must remove users from group first.")
	case len(i.Groups) > 0:
		return iamfault.DeleteConflict("Cannot delete entity, must remove user from groups first.")
	case len(i.Attached) > 0:
		return iamfault.DeleteConflict("Cannot delete entity, must detach all policies first.")
	case len(i.Inline) > 0:
		return iamfault.DeleteConflict("Cannot delete entity, must delete policies first.")
	}
	return nil
}
