package enrolment

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/vault"
	"github.com/trentkms/trent/internal/request/compose"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/iam"
	"github.com/trentkms/trent/region/shape"
)

const (
	// rolePath is the path of the roles that are made for logins with a JWT.
	rolePath     = "/vault/"
	defaultMount = "jwt"
	maxSession   = 12 * 60 * 60 // seconds
)

// makeRole names the provider's mount, and makes the role or updates its trust policy. It returns
// the path of the login mount.
func (r *request) makeRole(ctx context.Context, in *VaultInput) (string, error) {
	if err := r.parts.ReadIAM(ctx, "ListOpenIDConnectProviders", &iam.ListProvidersInput{}); err != nil {
		return "", err
	}
	_, mount, err := in.provider(r.service.State(), r.account)
	if err != nil {
		return "", err
	}
	for _, operation := range []string{"TagOpenIDConnectProvider", "CreateRole", "UpdateAssumeRolePolicy"} {
		if err := r.change(ctx, operation); err != nil {
			return "", err
		}
	}
	return r.account + "-" + mount, nil
}

func mountOf(p *fsm.OIDCProvider) string {
	for _, t := range p.Tags {
		if t.Key == vault.MountTag {
			return t.Value
		}
	}
	return ""
}

// provider finds the issuer's provider and the name that its mount has or gets. The provider is nil
// only if there is none.
func (in *VaultInput) provider(st *fsm.State, account string) (*fsm.OIDCProvider, string, error) {
	url, secure := strings.CutPrefix(in.Issuer, "https://")
	p := st.OIDCProvider(account, url)
	if p == nil || !secure {
		return nil, "", invalid("the account has no provider with exactly the URL %q: 'trent iam providers' lists them, "+
			"and 'aws iam create-open-id-connect-provider' registers one", in.Issuer)
	}
	have := mountOf(p)
	name := cmp.Or(in.LoginMount, have, defaultMount)
	switch {
	case have == name:
		return p, name, nil
	case have != "":
		return p, name, invalid("the provider has the mount %s already: leave out --mount", have)
	}
	for other := range st.OIDCProviders(account) {
		if mountOf(other) == name {
			return p, name, invalid("another provider has the mount %s: choose a name with --mount", name)
		}
	}
	return p, name, nil
}

// planRole plans the steps of makeRole. role is nil if there is none yet.
func (in *VaultInput) planRole(s *region.Service, c *region.Call, received string, step compose.Step, role *fsm.Identity) (region.Input, error) {
	p, mount, refusal := in.provider(c.State, c.Caller.Account)
	if p == nil {
		return nil, refusal
	}
	refusal = cmp.Or(refusal, in.owns(c.State, role))
	trust := in.trust(role, received, s.ProviderARN(p), p.URL)
	switch step.Operation {
	case "TagOpenIDConnectProvider":
		if mountOf(p) == mount {
			return nil, nil
		}
		return &iam.TagProviderInput{ARN: s.ProviderARN(p), Tags: []region.IAMTag{{Key: vault.MountTag, Value: mount}}}, refusal
	case "CreateRole":
		if role != nil && refusal == nil {
			return nil, nil
		}
		return &iam.CreateRoleInput{
			RoleName: in.Name, Path: rolePath, AssumeRolePolicyDocument: trust, MaxSessionDuration: shape.Some[int32](maxSession),
		}, refusal
	case "UpdateAssumeRolePolicy":
		if role != nil && role.Trust == trust {
			return nil, nil
		}
		return &iam.UpdateAssumeRolePolicyInput{RoleName: in.Name, PolicyDocument: trust}, refusal
	}
	return nil, noStep(step)
}

const trustSid = "EnrolledIn"

// trustSidOf names the statement of a trust policy that a region's enrolment has written.
func trustSidOf(regionName string) string { return trustSid + strings.ReplaceAll(regionName, "-", "") }

// trust replaces the subjects that were enrolled in one region, and keeps those of others.
func (in *VaultInput) trust(role *fsm.Identity, received, providerARN, providerURL string) string {
	own := members{
		"Sid": trustSidOf(received), "Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity",
		"Principal": members{"Federated": providerARN},
		"Condition": members{"StringLike": members{providerURL + ":sub": in.Subjects}},
	}
	if role == nil {
		return document(own)
	}
	_, statements := parse(role.Trust)
	// The one statement of 0.3.0 has no Sid, and is of the one region in the role's policy.
	if regions := regionsOf(vaultPolicyOf(role)...); len(regions) == 1 && len(statements) == 1 && statements[0]["Sid"] == nil {
		statements[0]["Sid"] = trustSidOf(regions[0])
	}
	statements = slices.DeleteFunc(statements, func(s members) bool {
		sid, _ := s["Sid"].(string)
		return !strings.HasPrefix(sid, trustSid) || sid == own["Sid"]
	})
	return document(append(statements, own)...)
}
