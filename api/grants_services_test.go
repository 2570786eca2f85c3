package api_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestServiceGrants: a service uses a key by its grant for the resource that the grant names, and for no other, and may retire the grant.
func TestServiceGrants(t *testing.T) {
	l := newGrantLab(t)
	c, ctx := l.as(owner), t.Context()
	ssm, s3 := l.newService("ssm"), l.newService("s3")
	const table, name = "arn:aws:ssm:us-east-1:111122223333:parameter/p", "ssm.amazonaws.com"
	key := l.keyWith(keyPolicy(rootStatement))
	in := func(change func(*kms.CreateGrantInput)) *kms.CreateGrantInput {
		in := &kms.CreateGrantInput{
			KeyId: key, GranteeServicePrincipal: aws.String(name), RetiringServicePrincipal: aws.String(name), Name: aws.String("n"),
			Operations:  []types.GrantOperation{types.GrantOperationDescribeKey, types.GrantOperationEncrypt},
			Constraints: &types.GrantConstraints{SourceArn: aws.String(table), EncryptionContextSubset: map[string]string{"a": "1"}},
		}
		change(in)
		return in
	}
	for what, change := range map[string]func(*kms.CreateGrantInput){
		"two grantees":       func(in *kms.CreateGrantInput) { in.GranteePrincipal = aws.String(rootOf(partner)) },
		"no grantee":         func(in *kms.CreateGrantInput) { in.GranteeServicePrincipal = nil },
		"two who retire":     func(in *kms.CreateGrantInput) { in.RetiringPrincipal = aws.String(rootOf(partner)) },
		"nobody who retires": func(in *kms.CreateGrantInput) { in.RetiringServicePrincipal = nil },
		"no source":          func(in *kms.CreateGrantInput) { in.Constraints.SourceArn = nil },
		"a malformed source": func(in *kms.CreateGrantInput) { in.Constraints.SourceArn = aws.String("parameter/p-of-the-user") },
	} {
		_, err := c.CreateGrant(ctx, in(change))
		wantFailure(t, what, err, "ValidationException…")
	}
	_, err := c.CreateGrant(ctx, in(func(in *kms.CreateGrantInput) {
		in.GranteeServicePrincipal = aws.String("no-such-service.amazonaws.com")
	}))
	if err == nil {
		t.Error("a grant to a service that does not exist")
	}
	same := func(*kms.CreateGrantInput) {}
	grant := testutil.Must(c.CreateGrant(ctx, in(same)))(t)
	if again := testutil.Must(c.CreateGrant(ctx, in(same)))(t); *again.GrantId != *grant.GrantId {
		t.Error("the same named grant was made twice")
	}
	describe := func(c *kms.Client) error {
		_, err := c.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: key})
		return err
	}
	encrypt := func(c *kms.Client, ec map[string]string) error {
		_, err := c.Encrypt(ctx, &kms.EncryptInput{KeyId: key, Plaintext: []byte("x"), EncryptionContext: ec})
		return err
	}
	here := ssm.saying("X-Trent-Source-Arn", table)
	for what, err := range map[string]error{"DescribeKey": describe(here), "Encrypt": encrypt(here, map[string]string{"a": "1"})} {
		if err != nil {
			t.Errorf("%s for the resource: %v", what, err)
		}
	}
	for what, err := range map[string]error{
		"for no resource": describe(ssm.kms), "for another resource": describe(ssm.saying("X-Trent-Source-Arn", table+"2")),
		"another service": describe(s3.saying("X-Trent-Source-Arn", table)), "another context": encrypt(here, nil),
	} {
		wantFailure(t, what, err, "AccessDeniedException…")
	}
	list := testutil.Must(c.ListGrants(ctx, &kms.ListGrantsInput{KeyId: key, GranteeServicePrincipal: aws.String(name)}))(t).Grants
	if len(list) != 1 || aws.ToString(list[0].GranteeServicePrincipal) != name || list[0].GranteePrincipal != nil ||
		aws.ToString(list[0].RetiringServicePrincipal) != name || aws.ToString(list[0].Constraints.SourceArn) != table || len(list[0].Constraints.EncryptionContextSubset) != 1 {
		t.Errorf("listed %+v", list)
	}
	_, err = c.ListRetirableGrants(ctx, &kms.ListRetirableGrantsInput{RetiringServicePrincipal: aws.String(name)})
	wantFailure(t, "a user lists a service's grants", err, "ValidationException…")
	testutil.Must(ssm.kms.RetireGrant(ctx, &kms.RetireGrantInput{KeyId: key, GrantId: grant.GrantId}))(t)
	wantFailure(t, "after the end of the grant", describe(here), "AccessDeniedException…")
}

// TestServiceGrantConditions: each of the three condition keys decides who may be given a grant.
func TestServiceGrantConditions(t *testing.T) {
	l := newGrantLab(t)
	user := l.newUser(owner, "u", "")
	const source, name = "arn:aws:ssm:us-east-1:111122223333:parameter/p", "ssm.amazonaws.com"
	for _, c := range []struct {
		condition string
		want      bool
	}{
		{`{"StringEquals":{"kms:GranteeServicePrincipal":"ssm.amazonaws.com"}}`, true},
		{`{"StringEquals":{"kms:GranteeServicePrincipal":"s3.amazonaws.com"}}`, false},
		{`{"StringEquals":{"kms:RetiringServicePrincipal":"ssm.amazonaws.com"}}`, true},
		{`{"StringEquals":{"kms:RetiringServicePrincipal":"s3.amazonaws.com"}}`, false},
		{`{"ArnLike":{"kms:GrantConstraintSourceArn":"arn:aws:ssm:*:111122223333:*"}}`, true},
		{`{"ArnLike":{"kms:GrantConstraintSourceArn":"arn:aws:ssm:*:444455556666:*"}}`, false},
		{`{"Null":{"kms:GranteePrincipal":"true","kms:RetiringPrincipal":"true"}}`, true},
	} {
		key := l.keyWith(keyPolicy(rootStatement, conditioned(`"*"`, "kms:CreateGrant", c.condition)))
		_, err := user.kms.CreateGrant(t.Context(), &kms.CreateGrantInput{
			KeyId: key, GranteeServicePrincipal: aws.String(name), RetiringServicePrincipal: aws.String(name),
			Operations:  []types.GrantOperation{types.GrantOperationDecrypt},
			Constraints: &types.GrantConstraints{SourceArn: aws.String(source)},
		})
		if (err == nil) != c.want {
			t.Errorf("%s: %v", c.condition, err)
		}
	}
}
