package api_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestFederatedUsers: a federated user has what the user and the session policy allow together, and what a grant gives it by name.
func TestFederatedUsers(t *testing.T) {
	l := newGrantLab(t)
	ctx := t.Context()
	user := l.newUser(owner, "u", statement("Allow", "sts:GetFederationToken", "*")+"")
	all := l.newUser(owner, "all", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["sts:GetFederationToken","kms:ListKeys","kms:ListAliases"],"Resource":"*"}]}`)
	federated := func(by *login, policy *string) *login {
		out := testutil.Must(by.sts.GetFederationToken(ctx, &sts.GetFederationTokenInput{Name: aws.String("guest"), Policy: policy}))(t)
		if *out.FederatedUser.Arn != "arn:aws:sts::"+owner+":federated-user/guest" || *out.FederatedUser.FederatedUserId != owner+":guest" {
			t.Errorf("%+v", out.FederatedUser)
		}
		return l.login(*out.Credentials.AccessKeyId, *out.Credentials.SecretAccessKey, *out.Credentials.SessionToken)
	}
	list := func(who *login) error {
		_, err := who.kms.ListKeys(ctx, &kms.ListKeysInput{})
		return err
	}
	if err := list(federated(all, aws.String(statement("Allow", "kms:ListKeys", "*")))); err != nil {
		t.Errorf("what both allow: %v", err)
	}
	for what, who := range map[string]*login{
		"no session policy":  federated(all, nil),
		"another permission": federated(all, aws.String(statement("Allow", "kms:ListAliases", "*"))),
		"not the user's":     federated(user, aws.String(statement("Allow", "kms:ListKeys", "*"))),
	} {
		if list(who) == nil {
			t.Errorf("%s: ListKeys is allowed", what)
		}
	}
	guest := federated(user, nil)
	me := testutil.Must(guest.sts.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{}))(t)
	if _, err := guest.sts.GetFederationToken(ctx, &sts.GetFederationTokenInput{Name: aws.String("next")}); err == nil {
		t.Error("a federated user makes another one")
	}
	key := l.key()
	describe := func() error {
		_, err := guest.kms.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: key})
		return err
	}
	if describe() == nil {
		t.Error("a key without a grant is described")
	}
	testutil.Must(l.as(owner).CreateGrant(ctx, &kms.CreateGrantInput{KeyId: key, GranteePrincipal: me.Arn, Operations: []types.GrantOperation{types.GrantOperationDescribeKey}}))(t)
	if err := describe(); err != nil {
		t.Errorf("by a grant to the federated user: %v", err)
	}
}
