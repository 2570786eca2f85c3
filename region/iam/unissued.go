package iam

import (
	"context"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// What users and accounts can have in AWS but never have here: passwords, second factors, keys of other services. Tools ask for them
// before they delete a user, and accept an empty list or NoSuchEntity.

// UnissuedInput asks for a page of something that no user has; without a name it is about the caller.
type UnissuedInput struct {
	UserName shape.Opt[string] `wire:"UserName" len:"1..128" pattern:"[\\w+=,.@-]+"`
	Marker   shape.Opt[string] `wire:"Marker" len:"1..1024"`
	MaxItems shape.Opt[int32]  `wire:"MaxItems" range:"1..1000"`
}

// Resolve implements Input.
func (in *UnissuedInput) Resolve(r *region.Resolver) error { return resolveUserOrSelf(r, in.UserName) }

// noneOf finds the user: one that does not exist has no empty list. No marker was ever given out.
func noneOf(c *region.Call, user, marker shape.Opt[string]) error {
	if marker.Set {
		return iamfault.ValidationError("Invalid Marker.")
	}
	_, err := self(c, user)
	return err
}

// SSHPublicKeysOutput lists no keys.
type SSHPublicKeysOutput struct {
	SSHPublicKeys []Empty           `wire:"SSHPublicKeys"`
	IsTruncated   bool              `wire:"IsTruncated"`
	Marker        shape.Opt[string] `wire:"Marker"`
}

// ListSSHPublicKeys lists a user's keys for CodeCommit.
func (s Service) ListSSHPublicKeys(_ context.Context, c *region.Call, in *UnissuedInput) (*SSHPublicKeysOutput, error) {
	return &SSHPublicKeysOutput{SSHPublicKeys: []Empty{}}, noneOf(c, in.UserName, in.Marker)
}

// MFADevicesOutput lists no devices.
type MFADevicesOutput struct {
	MFADevices  []Empty           `wire:"MFADevices"`
	IsTruncated bool              `wire:"IsTruncated"`
	Marker      shape.Opt[string] `wire:"Marker"`
}

// ListMFADevices lists a user's second factors.
func (s Service) ListMFADevices(_ context.Context, c *region.Call, in *UnissuedInput) (*MFADevicesOutput, error) {
	return &MFADevicesOutput{MFADevices: []Empty{}}, noneOf(c, in.UserName, in.Marker)
}

// ServiceSpecificCredentialsInput asks for credentials of single services.
type ServiceSpecificCredentialsInput struct {
	Of          UnissuedInput     `wire:",inline"`
	ServiceName shape.Opt[string] `wire:"ServiceName"`
	AllUsers    shape.Opt[bool]   `wire:"AllUsers"`
}

// Resolve implements Input.
func (in *ServiceSpecificCredentialsInput) Resolve(r *region.Resolver) error {
	if in.ofAllUsers() {
		return resolveNamed(r, "user/", region.Conditions{}) // as ListUsers does
	}
	return in.Of.Resolve(r)
}

func (in *ServiceSpecificCredentialsInput) ofAllUsers() bool {
	return in.AllUsers.Or(false) && !in.Of.UserName.Set
}

// VirtualMFADevicesInput asks for a page of the account's virtual devices.
type VirtualMFADevicesInput struct {
	AssignmentStatus shape.Opt[string] `wire:"AssignmentStatus" pattern:"Assigned|Unassigned|Any"`
	Marker           shape.Opt[string] `wire:"Marker" len:"1..1024"`
	MaxItems         shape.Opt[int32]  `wire:"MaxItems" range:"1..1000"`
}

// Resolve implements Input.
func (in *VirtualMFADevicesInput) Resolve(r *region.Resolver) error {
	return r.None(region.Conditions{})
}

// VirtualMFADevicesOutput lists no devices.
type VirtualMFADevicesOutput struct {
	VirtualMFADevices []Empty           `wire:"VirtualMFADevices"`
	IsTruncated       bool              `wire:"IsTruncated"`
	Marker            shape.Opt[string] `wire:"Marker"`
}

// ListVirtualMFADevices lists the account's virtual second factors.
func (s Service) ListVirtualMFADevices(_ context.Context, _ *region.Call, in *VirtualMFADevicesInput) (*VirtualMFADevicesOutput, error) {
	if in.Marker.Set {
		return nil, iamfault.ValidationError("Invalid Marker.")
	}
	return &VirtualMFADevicesOutput{VirtualMFADevices: []Empty{}}, nil
}

// LoginProfileInput names a user; without a name it is the caller.
type LoginProfileInput struct {
	UserName shape.Opt[string] `wire:"UserName" len:"1..128" pattern:"[\\w+=,.@-]+"`
}

// Resolve implements Input.
func (in *LoginProfileInput) Resolve(r *region.Resolver) error {
	return resolveUserOrSelf(r, in.UserName)
}

// LoginProfileOutput would hold a login profile.
type LoginProfileOutput struct {
	LoginProfile *Empty `wire:"LoginProfile"`
}

// GetLoginProfile finds no password: users have none here.
func (s Service) GetLoginProfile(_ context.Context, c *region.Call, in *LoginProfileInput) (*LoginProfileOutput, error) {
	return nil, noLoginProfile(c, in)
}

// DeleteLoginProfile finds no password to delete.
func (s Service) DeleteLoginProfile(_ context.Context, c *region.Call, in *LoginProfileInput) (*region.None, error) {
	return nil, noLoginProfile(c, in)
}

func noLoginProfile(c *region.Call, in *LoginProfileInput) error {
	u, err := self(c, in.UserName)
	if err != nil {
		return err
	}
	return iamfault.NoSuchEntity("Login Profile for User %s cannot be found.", nameOf(u).Value)
}

// AccountAliasesInput asks for a page of the account's aliases.
type AccountAliasesInput struct {
	Marker   shape.Opt[string] `wire:"Marker" len:"1..1024"`
	MaxItems shape.Opt[int32]  `wire:"MaxItems" range:"1..1000"`
}

// Resolve implements Input.
func (in *AccountAliasesInput) Resolve(r *region.Resolver) error { return r.None(region.Conditions{}) }

// AccountAliasesOutput lists no aliases.
type AccountAliasesOutput struct {
	AccountAliases []string          `wire:"AccountAliases"`
	IsTruncated    bool              `wire:"IsTruncated"`
	Marker         shape.Opt[string] `wire:"Marker"`
}

// ListAccountAliases returns an empty list: account aliases name the sign-in page, and there is none.
func (s Service) ListAccountAliases(_ context.Context, _ *region.Call, in *AccountAliasesInput) (*AccountAliasesOutput, error) {
	if in.Marker.Set {
		return nil, iamfault.ValidationError("Invalid Marker.")
	}
	return &AccountAliasesOutput{AccountAliases: []string{}}, nil
}

// PasswordPolicyInput has no members.
type PasswordPolicyInput struct{}

// Resolve implements Input.
func (in *PasswordPolicyInput) Resolve(r *region.Resolver) error { return r.None(region.Conditions{}) }

// PasswordPolicyOutput would hold a password policy.
type PasswordPolicyOutput struct {
	PasswordPolicy *Empty `wire:"PasswordPolicy"`
}

// GetAccountPasswordPolicy finds none: there are no passwords.
func (s Service) GetAccountPasswordPolicy(_ context.Context, c *region.Call, _ *PasswordPolicyInput) (*PasswordPolicyOutput, error) {
	return nil, iamfault.NoSuchEntity("The Password Policy with domain name %s cannot be found.", c.Caller.Account)
}

// AccessKeyLastUsedInput names an access key.
type AccessKeyLastUsedInput struct {
	AccessKeyID string `wire:"AccessKeyId,required" len:"16..128" pattern:"[\\w]+"`
}

// Resolve implements Input: the resource is the user whose key it is.
func (in *AccessKeyLastUsedInput) Resolve(r *region.Resolver) error {
	k := r.Call.State.AccessKey(in.AccessKeyID)
	if k == nil || k.Account != r.Call.Caller.Account || k.Principal == region.RootPrincipal {
		return resolveNamed(r, "user/*", region.Conditions{})
	}
	if u := r.Call.State.Identity(k.Principal); u != nil {
		return resolveIdentity(r, fsm.IdentityUser, u.Name, region.Conditions{})
	}
	return resolveNamed(r, "user/*", region.Conditions{})
}

// AccessKeyLastUsed says when and for what an access key was used last.
type AccessKeyLastUsed struct {
	LastUsedDate shape.Opt[time.Time] `wire:"LastUsedDate"`
	ServiceName  string               `wire:"ServiceName"`
	Region       string               `wire:"Region"`
}

// AccessKeyLastUsedOutput names the user of an access key.
type AccessKeyLastUsedOutput struct {
	UserName          shape.Opt[string]  `wire:"UserName"`
	AccessKeyLastUsed *AccessKeyLastUsed `wire:"AccessKeyLastUsed"`
}

// GetAccessKeyLastUsed tells whose an access key is, and when it signed its last request in this region.
func (s Service) GetAccessKeyLastUsed(_ context.Context, c *region.Call, in *AccessKeyLastUsedInput) (*AccessKeyLastUsedOutput, error) {
	k := c.State.AccessKey(in.AccessKeyID)
	if k == nil || k.Account != c.Caller.Account || region.ServiceOf(k) != "" {
		return nil, iamfault.NoSuchEntity("The Access Key with id %s cannot be found.", in.AccessKeyID)
	}
	used := &AccessKeyLastUsed{ServiceName: "N/A", Region: "N/A"}
	if last := s.LastCredentialUse(c.State, k.ID); last != nil {
		used = &AccessKeyLastUsed{shape.Some(instant(last.At)), last.Service, s.Region()}
	}
	return &AccessKeyLastUsedOutput{UserName: nameOf(c.State.Identity(k.Principal)), AccessKeyLastUsed: used}, nil
}
