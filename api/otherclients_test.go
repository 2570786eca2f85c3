package api_test

import (
	"crypto/sha256"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestGrantAsTerraformMakesIt: aws_kms_grant has no members for services, and wants back what it has sent.
func TestGrantAsTerraformMakesIt(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	c, ctx, key, ssm := l.as(owner), t.Context(), l.keyWith(keyPolicy(rootStatement)), l.newService("ssm")
	const name = "ssm.us-east-1.amazonaws.com"
	grant := testutil.Must(c.CreateGrant(ctx, &kms.CreateGrantInput{
		KeyId: key, GranteePrincipal: aws.String(name), RetiringPrincipal: aws.String(name),
		Operations: []types.GrantOperation{types.GrantOperationDescribeKey},
	}))(t)
	list := testutil.Must(c.ListGrants(ctx, &kms.ListGrantsInput{KeyId: key, GranteePrincipal: aws.String(name)}))(t).Grants
	if len(list) != 1 || aws.ToString(list[0].GranteePrincipal) != name || aws.ToString(list[0].RetiringPrincipal) != name ||
		list[0].GranteeServicePrincipal != nil || list[0].RetiringServicePrincipal != nil {
		t.Errorf("ListGrants = %+v, want %s as GranteePrincipal and RetiringPrincipal", list, name)
	}
	describe := &kms.DescribeKeyInput{KeyId: key}
	wantFailure(t, "the service", second(ssm.kms.DescribeKey(ctx, describe)), "")
	wantFailure(t, "another service", second(l.newService("s3").kms.DescribeKey(ctx, describe)), "AccessDeniedException…")
	wantFailure(t, "retire", second(ssm.kms.RetireGrant(ctx, &kms.RetireGrantInput{KeyId: key, GrantId: grant.GrantId})), "")
}

// TestLinkedRoleAsTerraformKeepsIt: tags and description change, and a deletion's name ends in a UUID.
func TestLinkedRoleAsTerraformKeepsIt(t *testing.T) {
	t.Parallel()
	c, ctx := newGrantLab(t).root(owner).iam, t.Context()
	name := testutil.Must(c.CreateServiceLinkedRole(ctx, &iam.CreateServiceLinkedRoleInput{AWSServiceName: aws.String("imagebuilder.amazonaws.com")}))(t).Role.RoleName
	tags := []iamtypes.Tag{{Key: aws.String("a"), Value: aws.String("1")}, {Key: aws.String("b"), Value: aws.String("2")}}
	testutil.Must(c.TagRole(ctx, &iam.TagRoleInput{RoleName: name, Tags: tags}))(t)
	testutil.Must(c.UntagRole(ctx, &iam.UntagRoleInput{RoleName: name, TagKeys: []string{"a"}}))(t)
	testutil.Must(c.UpdateRole(ctx, &iam.UpdateRoleInput{RoleName: name, Description: aws.String("mine")}))(t)
	role := testutil.Must(c.GetRole(ctx, &iam.GetRoleInput{RoleName: name}))(t).Role
	if *role.RoleName != "AWSServiceRoleForImageBuilder" || aws.ToString(role.Description) != "mine" || len(role.Tags) != 1 {
		t.Errorf("GetRole = %s, %v, %v, want AWSServiceRoleForImageBuilder with a description and a tag", *role.RoleName, role.Description, role.Tags)
	}
	task := *testutil.Must(c.DeleteServiceLinkedRole(ctx, &iam.DeleteServiceLinkedRoleInput{RoleName: name}))(t).DeletionTaskId
	if !regexp.MustCompile(`ImageBuilder/\w{8}-\w{4}-4\w{3}-\w{4}-\w{12}$`).MatchString(task) {
		t.Errorf("the deletion is %s, want a UUID at its end", task)
	}
}

// TestRefusalsOfAWS: what AWS refuses is refused with its text, and what it takes is taken.
func TestRefusalsOfAWS(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	c, admin, ctx, key := l.as(owner), l.root(owner).iam, t.Context(), l.key()
	for text, want := range map[string]string{"R&D": "TagException: Invalid tag", "a,b": "TagException: Invalid tag", "Größe 1+-=._:/@": ""} {
		for _, tag := range []types.Tag{{TagKey: &text, TagValue: aws.String("")}, {TagKey: aws.String("k"), TagValue: &text}} {
			wantFailure(t, "TagResource "+text, second(c.TagResource(ctx, &kms.TagResourceInput{KeyId: key, Tags: []types.Tag{tag}})), want)
			wantFailure(t, "CreateKey "+text, second(c.CreateKey(ctx, &kms.CreateKeyInput{Tags: []types.Tag{tag}})), want)
		}
	}
	old := testutil.Must(c.CreateKey(ctx, &kms.CreateKeyInput{}))(t).KeyMetadata.KeyId
	l.propose(&fsm.TagKey{Key: fsm.KeyRef{Account: owner, ID: *old}, Tags: []fsm.Tag{{Key: "R&D"}}})
	for _, want := range []int{1, 0} {
		if tags := testutil.Must(c.ListResourceTags(ctx, &kms.ListResourceTagsInput{KeyId: old}))(t).Tags; len(tags) != want {
			t.Errorf("a key with a tag of an earlier release has %d tags, want %d", len(tags), want)
		}
		testutil.Must(c.UntagResource(ctx, &kms.UntagResourceInput{KeyId: old, TagKeys: []string{"R&D"}}))(t)
	}
	nobody := keyPolicy(`{"Effect":"Allow","Action":"kms:*","Resource":"*"}`)
	wantFailure(t, "no principal", second(c.CreateKey(ctx, &kms.CreateKeyInput{Policy: &nobody})),
		"MalformedPolicyDocumentException: Policy contains a statement with no principal.")
	wantFailure(t, "a managed policy with an Id", second(admin.CreatePolicy(ctx, &iam.CreatePolicyInput{
		PolicyName:     aws.String("p"),
		PolicyDocument: aws.String(`{"Version":"2012-10-17","Id":"p1","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*"}}`),
	})), "")
}

// TestOtherSpellings: requests as other programs send them.
func TestOtherSpellings(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	who := l.root(owner)
	const form, lacks = "application/x-www-form-urlencoded; charset=utf-8", "Trent does not have the service "
	for _, c := range []struct{ what, service, signed, sent, media, target, body, want string }{
		{"Vault's AWS login", "sts", "/", "//", form, "", "Action=GetCallerIdentity&Version=2011-06-15", "<Account>" + owner},
		{"SNS", "sns", "/", "/", form, "", "Action=ListTopics&Version=2010-03-31", "InvalidAction</Code><Message>" + lacks},
		{"DynamoDB", "dynamodb", "/", "/", "application/x-amz-json-1.0", "DynamoDB_20120810.ListTables", "{}", lacks + "'dynamodb'"},
		{"SSM", "ssm", "/", "/", "application/x-amz-json-1.1", "AmazonSSM.GetParameter", "{}", lacks + "'ssm'"},
		{"S3", "s3", "/b", "/b", "text/plain", "", "", "<Error><Code>NotImplemented</Code><Message>" + lacks},
		{"Lambda", "lambda", "/2015-03-31/functions", "/2015-03-31/functions", "application/json", "", "{}", lacks + "'lambda'"},
	} {
		r := testutil.Must(http.NewRequestWithContext(t.Context(), http.MethodPost, l.url+c.signed, strings.NewReader(c.body)))(t)
		if r.Header.Set("Content-Type", c.media); c.target != "" {
			r.Header.Set("X-Amz-Target", c.target)
		}
		signer := testutil.Must(sigv4.NewSigner(sigv4.Credentials{AccessKeyID: who.id, SecretAccessKey: []byte(who.secret)}, "us-east-1", c.service))(t)
		if err := signer.Sign(r, sha256.Sum256([]byte(c.body)), time.Now()); err != nil {
			t.Fatal(err)
		}
		r.URL.Path = c.sent
		resp := testutil.Must(http.DefaultClient.Do(r))(t)
		body := string(testutil.Must(io.ReadAll(resp.Body))(t))
		if _ = resp.Body.Close(); !strings.Contains(body, c.want) {
			t.Errorf("%s: %s %s, want %s", c.what, resp.Status, body, c.want)
		}
	}
}

// TestAuthorizedParty: tokens like those of Google's hybrid apps, at a new provider and at one of release 0.2.0.
func TestAuthorizedParty(t *testing.T) {
	needThumbprints(t)
	l, p := newGrantLab(t), newIDP(t)
	arn := l.register(owner, p)
	role := l.newFederatedRole("r", arn, `{"StringEquals":{"`+p.url()+`:aud":"sts.amazonaws.com","`+p.url()+`:oaud":"web"}}`, "")
	token := p.token(map[string]any{"azp": "sts.amazonaws.com", "aud": "web"})
	const refused = "InvalidIdentityToken: Incorrect token audience"
	wantFailure(t, "azp is registered", second(l.bear(role, token)), "")
	wantFailure(t, "only aud is registered", second(l.bear(role, p.token(map[string]any{"azp": "web"}))), refused)

	old := *l.service.State().OIDCProvider(owner, p.url())
	l.propose(&fsm.DeleteOIDCProvider{Account: owner, URL: old.URL, Was: old.Version})
	old.ID = "OIDC" + old.ID[4:]
	l.propose(&fsm.PutOIDCProvider{Provider: old})
	wantFailure(t, "azp at an old provider", second(l.bear(role, token)), refused)
	wantFailure(t, "aud at an old provider", second(l.bear(l.newFederatedRole("any", arn, "", ""), p.token(map[string]any{"azp": "web"}))), "")
}
