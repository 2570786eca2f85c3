package vaultenrol

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/protocol/vault"
)

// rolePath is the path of the roles that EnrolRole makes. It replaces the trust policy of no other.
const rolePath = "/vault/"

// Login says whose JWTs log in to a role.
type Login struct {
	// Issuer is the URL of an OpenID Connect provider of the account.
	Issuer string
	// Subjects are values of the claim sub, in which * stands for any text.
	Subjects []string
	// Mount names the provider's mount, if it has none yet. The default is jwt.
	Mount string
}

// EnrolRole makes or updates a role for Kubernetes and JWT logins, and returns the path of the login mount.
func (e *Client) EnrolRole(ctx context.Context, c *awsclient.Client, l Login) (string, error) {
	err := e.check()
	switch account, name := vault.SplitLoginMount(cmp.Or(l.Mount, "jwt")); {
	case account != "" || name == "":
		err = fmt.Errorf("%q cannot be the name of a login mount", l.Mount)
	case slices.Contains(l.Subjects, ""):
		err = errors.New("a --subject is empty")
	case l.Issuer == "" || len(l.Subjects) == 0 || len(e.Mounts)+len(e.Keys) == 0 || e.Days != 0:
		err = errors.New("a role needs --issuer, --subject, and --kv or --transit; it has no --days")
	}
	if err != nil {
		return "", exit.Usage(err)
	}
	provider, mount, err := l.mount(ctx, c)
	if err != nil {
		return "", err
	}
	trust := document(members{
		"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity", "Principal": members{"Federated": provider.ARN},
		"Condition": members{"StringLike": members{provider.URL + ":sub": l.Subjects}},
	})
	var role struct {
		ARN  string `xml:"Role>Arn"`
		Path string `xml:"Role>Path"`
	}
	switch err = c.IAM(ctx, "GetRole", url.Values{"RoleName": {e.User}}, &role); {
	case awsclient.IsCode(err, "NoSuchEntity"):
		err = c.IAM(ctx, "CreateRole", url.Values{
			"RoleName": {e.User}, "Path": {rolePath}, "AssumeRolePolicyDocument": {trust}, "MaxSessionDuration": {"43200"},
		}, &role)
	case err != nil:
	case role.Path != rolePath:
		err = fmt.Errorf("there is a role %s already, which enrolment has not made: choose another name", e.User)
	default:
		err = c.IAM(ctx, "UpdateAssumeRolePolicy", url.Values{"RoleName": {e.User}, "PolicyDocument": {trust}}, nil)
	}
	if err == nil {
		err = e.putPolicy(ctx, c, "Role", role.ARN)
	}
	if err != nil {
		return "", err
	}
	return strings.Split(role.ARN, ":")[4] + "-" + mount, nil
}

// mount finds the issuer's provider, and names its mount unless it has one.
func (l *Login) mount(ctx context.Context, c *awsclient.Client) (*awsclient.ProviderDetail, string, error) {
	all, err := c.Providers(ctx)
	if err != nil {
		return nil, "", err
	}
	mountOf := func(p awsclient.ProviderDetail) string {
		for _, t := range p.Tags {
			if t.Key == vault.MountTag {
				return t.Value
			}
		}
		return ""
	}
	i := slices.IndexFunc(all, func(p awsclient.ProviderDetail) bool { return "https://"+p.URL == l.Issuer })
	if i < 0 {
		return nil, "", fmt.Errorf("the account has no provider with exactly the URL %q: 'trent iam providers' lists them, "+
			"and 'aws iam create-open-id-connect-provider' registers one", l.Issuer)
	}
	p, have := &all[i], mountOf(all[i])
	name := cmp.Or(l.Mount, have, "jwt")
	switch {
	case have == name:
		return p, name, nil
	case have != "":
		return nil, "", fmt.Errorf("the provider has the mount %s already: leave out --mount", have)
	case slices.ContainsFunc(all, func(other awsclient.ProviderDetail) bool { return mountOf(other) == name }):
		return nil, "", fmt.Errorf("another provider has the mount %s: choose a name with --mount", name)
	}
	return p, name, c.IAM(ctx, "TagOpenIDConnectProvider", url.Values{
		"OpenIDConnectProviderArn": {p.ARN}, "Tags.member.1.Key": {vault.MountTag}, "Tags.member.1.Value": {name},
	}, nil)
}
