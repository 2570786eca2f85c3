package enrolment

import (
	"context"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/kmip"
	"github.com/trentkms/trent/internal/request/compose"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/iamfault"
	"github.com/trentkms/trent/region/shape"
)

// RemoveInput names a client.
type RemoveInput struct {
	Protocol string `wire:"Protocol,required" pattern:"kmip|vault"`
	Name     string `wire:"Name,required" len:"1..64" pattern:"[\\w+=,.@-]+"`
	// Role says that the client is a role, which can have the name of a user.
	Role bool `wire:"Role" default:"false"`
}

// RemoveOutput says whether the user or role is gone. A user stays if enrolment has not made it, or
// if it has other credentials, policies or groups.
type RemoveOutput struct {
	ARN     string `wire:"Arn" default:""`
	Deleted bool   `wire:"Deleted" default:"false"`
}

func (in *RemoveInput) kind() fsm.IdentityType {
	if in.Role {
		return fsm.IdentityRole
	}
	return fsm.IdentityUser
}

// remove takes the credentials first, which ends the client in all regions. What says that it is a
// client goes last, so that a removal that broke off can be repeated.
func (r *request) remove(ctx context.Context, in *RemoveInput) (*RemoveOutput, error) {
	client, err := r.find(ctx, in.kind(), in.Name)
	if err != nil {
		return nil, err
	}
	if client == nil || !isClient(client, in.Protocol) {
		if in.Protocol == KMIP {
			return nil, iamfault.NoSuchEntity("There is no KMIP client %s.", in.Name)
		}
		return nil, iamfault.NoSuchEntity("No %s %s is a Vault client. 'trent vault list' shows them; a role needs --role.",
			region.IdentityKindOf(in.kind()).Resource, in.Name)
	}
	revoke, named := "DeleteServiceSpecificCredential", vaultReaders
	rest := []string{"TagUser", "DeleteUserPolicy", "DeleteUser"}
	if in.Role {
		rest = []string{"DeleteRolePolicy", "DeleteRole"}
	} else if in.Protocol == KMIP {
		revoke, named = "DeleteSigningCertificate", kmipClients
		rest = []string{"DeleteUser", "UntagUser"}
	}
	for range credentials(client, credentialKinds[in.Protocol]) {
		if err := r.change(ctx, revoke); err != nil {
			return nil, err
		}
	}
	if err := r.setKeyrings(ctx, client, named); err != nil {
		return nil, err
	}
	for _, operation := range rest {
		if err := r.change(ctx, operation); err != nil {
			return nil, err
		}
	}
	st, err := r.service.View(ctx)
	if err != nil {
		return nil, err
	}
	left := st.Identity(client.ID)
	if left != nil && len(credentials(left, credentialKinds[in.Protocol])) > 0 {
		return nil, iamfault.DeleteConflict("The client %s has got a new credential meanwhile. Remove it again.", in.Name)
	}
	return &RemoveOutput{ARN: r.service.IdentityARN(client), Deleted: left == nil}, nil
}

// unused reports whether a user has nothing but some inline policies.
func unused(st *fsm.State, u *fsm.Identity, policies int) bool {
	return len(u.Inline) == policies && len(u.Credentials)+len(u.Attached)+len(u.Groups) == 0 && !hasAccessKeys(st, u)
}

// Plan implements compose.Planner.
func (in *RemoveInput) Plan(_ *region.Service, c *region.Call, _ string, step compose.Step) (region.Input, error) {
	i := c.State.IdentityNamed(c.Caller.Account, in.kind(), in.Name)
	switch {
	case i == nil || !isClient(i, in.Protocol):
		return nil, nil
	case in.Role:
		return planRoleRemoval(i, step.Operation), nil
	case in.Protocol == KMIP:
		return planKMIPRemoval(c.State, i, step.Operation), nil
	}
	return planVaultRemoval(c.State, i, step.Operation), nil
}

func planKMIPRemoval(st *fsm.State, u *fsm.Identity, operation string) region.Input {
	var tags []string
	for _, t := range u.Tags {
		if kmip.IsKeyringTag(t) {
			tags = append(tags, t.Key)
		}
	}
	switch have := credentials(u, fsm.CredentialCertificate); {
	case operation == "DeleteSigningCertificate" && have != nil:
		return &iam.CertificateInput{UserName: shape.Some(u.Name), CertificateID: have[0].ID}
	case operation == "DeleteUser" && u.Path == KMIPPath && unused(st, u, 0):
		return &iam.DeleteUserInput{UserName: u.Name}
	case operation == "UntagUser" && tags != nil:
		return &iam.UntagIdentityInput[iam.OfUser]{Of: iam.OfUser{UserName: u.Name}, TagKeys: tags}
	}
	return nil
}

func planVaultRemoval(st *fsm.State, u *fsm.Identity, operation string) region.Input {
	user := iam.OfUser{UserName: u.Name}
	switch have := credentials(u, fsm.CredentialToken); {
	case operation == "DeleteServiceSpecificCredential" && have != nil:
		return &iam.DeleteTokenInput{UserName: shape.Some(u.Name), ID: have[0].ID}
	case operation == "TagUser" && hasVaultPolicy(u) && unused(st, u, 1) && len(u.Tags) == 0 && u.Path == "/" && u.Boundary == "":
		// This is a user as 0.3.0 made them. Without its policy, only the mark says so.
		return &iam.TagIdentityInput[iam.OfUser]{Of: user, Tags: []region.IAMTag{enrolledTag}}
	case operation == "DeleteUserPolicy" && hasVaultPolicy(u):
		return &iam.InlinePolicyInput[iam.OfUser]{Of: user, PolicyName: PolicyName}
	case operation == "DeleteUser" && marked(u) && unused(st, u, 0):
		return &iam.DeleteUserInput{UserName: u.Name}
	}
	return nil
}

// planRoleRemoval never leaves the role, since its subjects could go on logging in.
func planRoleRemoval(role *fsm.Identity, operation string) region.Input {
	switch hasPolicy := slices.ContainsFunc(role.Inline, func(p fsm.InlinePolicy) bool { return p.Name == PolicyName }); {
	case operation == "DeleteRolePolicy" && hasPolicy:
		return &iam.InlinePolicyInput[iam.OfRole]{Of: iam.OfRole{RoleName: role.Name}, PolicyName: PolicyName}
	case operation == "DeleteRole":
		return &iam.RoleNameInput{RoleName: role.Name}
	}
	return nil
}
