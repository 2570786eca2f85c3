package enrolment

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/vault"
	"github.com/trentkms/trent/internal/request/compose"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/shape"
)

// enrolledTag marks the users that are made for clients of Vault's API. A path would change their
// ARNs from those of 0.3.0.
var enrolledTag = region.IAMTag{Key: "trent:enrolled", Value: Vault}

// VaultInput asks for a client of Vault's API: a user with a token or, with an issuer, a role.
// Mounts and keys replace those that the client has in the region. Without any, the request only
// adds a token.
type VaultInput struct {
	Name string `wire:"Name,required" len:"1..64" pattern:"[\\w+=,.@-]+"`
	// Mounts are those of KV. Keys are names of transit keys, in which * stands for any text. Those
	// of another mount than transit are MOUNT/NAME, and */* is all of those.
	Mounts []string `wire:"Mounts" size:"0..64" len:"0..256"`
	Keys   []string `wire:"Keys" size:"0..64" len:"0..256"`
	// Write also allows changing secrets, and creating, rotating and deleting keys.
	Write bool `wire:"Write" default:"false"`
	// Days is the life of the token, 0 for no end.
	Days int32 `wire:"Days" default:"0"`
	// ExistingUser allows a user that enrolment has not made.
	ExistingUser bool `wire:"ExistingUser" default:"false"`

	// Issuer is the URL of an OpenID Connect provider of the account.
	Issuer string `wire:"Issuer" len:"0..255" default:""`
	// Subjects are values of the claim sub, in which * stands for any text.
	Subjects []string `wire:"Subjects" size:"0..64" len:"0..1024" pattern:"[\\u0020-\\u00FF]*"`
	// LoginMount names the provider's mount, if it has none yet. The default is jwt.
	LoginMount string `wire:"LoginMount" len:"0..128" default:""`
}

// VaultOutput describes a client. It has a token, or for a role the path of the login mount.
type VaultOutput struct {
	ARN        string       `wire:"Arn" default:""`
	TokenID    string       `wire:"TokenId" default:""`
	Token      shape.Secret `wire:"Token,text"`
	LoginMount string       `wire:"LoginMount" default:""`
	// Address is as in ListenerOutput.
	Address string `wire:"Address" default:""`
}

func (in *VaultInput) isRole() bool { return in.Issuer+in.LoginMount != "" || len(in.Subjects) > 0 }

func (in *VaultInput) setsPolicy() bool { return len(in.Mounts)+len(in.Keys) > 0 }

// Check implements region.Checker.
func (in *VaultInput) Check() error {
	for _, mount := range in.Mounts {
		if vault.KeyringAlias(mount) == "" {
			return invalid("%q cannot be the name of a KV mount", mount)
		}
	}
	if err := in.checkKeys(); err != nil {
		return err
	}
	switch account, name := vault.SplitLoginMount(cmp.Or(in.LoginMount, defaultMount)); {
	case in.Days < 0 || in.Days > 36600:
		return invalid("a token lasts up to 36600 days")
	case !in.isRole():
	case account != "" || name == "":
		return invalid("%q cannot be the name of a login mount", in.LoginMount)
	case slices.Contains(in.Subjects, ""):
		return invalid("a --subject is empty")
	case in.Issuer == "" || len(in.Subjects) == 0 || !in.setsPolicy() || in.Days != 0 || in.ExistingUser:
		return invalid("a role needs --issuer, --subject, and --kv or --transit; it has no --days or --existing-user")
	}
	return nil
}

// isVaultUser reports whether enrolment has made a user. 0.3.0 left no mark but its policy, which
// it also put on the users of people and programs: those have access keys.
func isVaultUser(st *fsm.State, u *fsm.Identity) bool {
	return marked(u) || hasVaultPolicy(u) && !hasAccessKeys(st, u)
}

func marked(u *fsm.Identity) bool {
	return slices.Contains(u.Tags, fsm.Tag{Key: enrolledTag.Key, Value: enrolledTag.Value})
}

// owns refuses somebody else's user or role.
func (in *VaultInput) owns(st *fsm.State, i *fsm.Identity) error {
	switch {
	case i == nil || !in.setsPolicy():
	case in.isRole() && i.Path != rolePath:
		return notMade("role", in.Name, "Vault client: choose another name.")
	case !in.isRole() && !in.ExistingUser && !isVaultUser(st, i):
		return notMade("user", in.Name, "Vault client. Choose another name, or add --existing-user for a token "+
			"with all permissions of that user.")
	}
	return nil
}

func (in *VaultInput) kind() fsm.IdentityType {
	if in.isRole() {
		return fsm.IdentityRole
	}
	return fsm.IdentityUser
}

func (r *request) enrolVault(ctx context.Context, in *VaultInput) (*VaultOutput, error) {
	out := &VaultOutput{Address: r.address(Vault)}
	if in.setsPolicy() {
		if err := r.allowVault(ctx, in, out); err != nil {
			return nil, err
		}
	}
	if in.isRole() {
		return out, nil
	}
	answer, err := r.parts.ChangeIAM(ctx, compose.Step{Operation: "CreateServiceSpecificCredential"})
	defer clear(answer)
	if err != nil {
		return nil, err
	}
	var created struct {
		Response struct {
			Result struct {
				Token struct {
					ID     string `json:"ServiceSpecificCredentialId"`
					Secret []byte `json:"ServiceCredentialSecret"`
				} `json:"ServiceSpecificCredential"`
			} `json:"CreateServiceSpecificCredentialResult"`
		} `json:"CreateServiceSpecificCredentialResponse"`
	}
	if err := json.Unmarshal(answer, &created); err != nil {
		return nil, err
	}
	token := created.Response.Result.Token
	out.TokenID, out.Token = token.ID, shape.NewSecret(token.Secret)
	if u := r.service.State().IdentityNamed(r.account, fsm.IdentityUser, in.Name); u != nil {
		out.ARN = r.service.IdentityARN(u)
	}
	return out, nil
}

// allowVault makes the user or role and the keyrings, and sets the policies of both.
func (r *request) allowVault(ctx context.Context, in *VaultInput, out *VaultOutput) error {
	client, err := r.find(ctx, in.kind(), in.Name)
	err = cmp.Or(err, in.owns(r.service.State(), client))
	if err != nil {
		return err
	}
	if err := in.checkMounts(r.service.State(), r.account); err != nil {
		return err
	}
	keyrings := make([]string, len(in.Mounts))
	for i, mount := range in.Mounts {
		keyrings[i], err = r.keyring(ctx, vault.KeyringAlias(mount))
		if err != nil && !compose.Is(err, "NotFoundException") {
			return err
		}
	}
	if in.isRole() {
		out.LoginMount, err = r.makeRole(ctx, in)
	} else {
		err = r.change(ctx, "CreateUser")
	}
	if err != nil {
		return err
	}
	client, err = r.made(ctx, in.kind(), in.Name)
	if err != nil {
		return err
	}
	if err := in.owns(r.service.State(), client); err != nil {
		return err
	}
	out.ARN = r.service.IdentityARN(client)
	audience := vaultReaders
	if in.Write {
		audience = vaultWriters
	}
	for i, mount := range in.Mounts {
		if keyrings[i] != "" {
			continue
		}
		keyrings[i], err = r.createKeyring(ctx, vault.KeyringAlias(mount), "Keyring of the KV mount "+mount, client, audience)
		if err != nil {
			return err
		}
	}
	if err := r.setKeyrings(ctx, client, audience, keyrings...); err != nil {
		return err
	}
	return r.change(ctx, "Put"+region.IdentityKindOf(in.kind()).Title+"Policy", keyrings...)
}

// Plan implements compose.Planner.
func (in *VaultInput) Plan(s *region.Service, c *region.Call, received string, step compose.Step) (region.Input, error) {
	i := c.State.IdentityNamed(c.Caller.Account, in.kind(), in.Name)
	refusal := in.owns(c.State, i)
	switch op := step.Operation; {
	case op == "CreateServiceSpecificCredential" && !in.isRole():
		token := &iam.CreateTokenInput{UserName: in.Name, ServiceName: iam.TokenService}
		if in.Days > 0 {
			token.CredentialAgeDays = shape.Some(in.Days)
		}
		return token, refusal
	case !in.setsPolicy():
	case op == "Put"+region.IdentityKindOf(in.kind()).Title+"Policy":
		if len(step.Keys) != len(in.Mounts) || !ownKeys(s, c, received, step) {
			break
		}
		policy := in.policy(vaultPolicyOf(i), place{s.Partition(), received, c.Caller.Account}, step.Keys)
		if in.isRole() {
			return &iam.PutInlinePolicyInput[iam.OfRole]{Of: iam.OfRole{RoleName: in.Name}, PolicyName: PolicyName, PolicyDocument: policy}, refusal
		}
		return &iam.PutInlinePolicyInput[iam.OfUser]{Of: iam.OfUser{UserName: in.Name}, PolicyName: PolicyName, PolicyDocument: policy}, refusal
	case in.isRole():
		return in.planRole(s, c, received, step, i)
	case op == "CreateUser":
		if i != nil && refusal == nil {
			return nil, nil
		}
		// As a tag of the request, the mark would need iam:TagUser, which 0.3.0 did not.
		user := &iam.CreateUserInput{UserName: in.Name, Path: "/"}
		return user.WithMark(enrolledTag), refusal
	}
	return nil, noStep(step)
}
