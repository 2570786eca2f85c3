package auditcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/operatorcmd"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

func static(id, secret, token string) aws.CredentialsProviderFunc {
	return func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: id, SecretAccessKey: secret, SessionToken: token}, nil
	}
}

// TestNamesAtHand: every search takes the names that people have, also of what is deleted, and refuses
// those that name nothing.
func TestNamesAtHand(t *testing.T) {
	s := clitest.Serve(t, Command, operatorcmd.Command)
	ctx, root, admin := t.Context(), s.KMS(), s.IAM(s.ID, s.Secret)
	as := func(id, secret, token string) *kms.Client {
		return kms.New(root.Options(), func(o *kms.Options) { o.Credentials = static(id, secret, token) })
	}
	orders := testutil.Must(root.CreateKey(ctx, &kms.CreateKeyInput{}))(t).KeyMetadata
	other := testutil.Must(root.CreateKey(ctx, &kms.CreateKeyInput{}))(t).KeyMetadata
	for _, name := range []string{"alias/orders", "alias/old/orders"} {
		testutil.Must(root.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: &name, TargetKeyId: orders.KeyId}))(t)
	}
	testutil.Must(root.DeleteAlias(ctx, &kms.DeleteAliasInput{AliasName: new("alias/old/orders")}))(t)
	encrypt := &kms.EncryptInput{KeyId: new("alias/orders"), Plaintext: []byte("a")}
	blob := testutil.Must(root.Encrypt(ctx, encrypt))(t).CiphertextBlob
	_, _ = root.Decrypt(ctx, &kms.DecryptInput{KeyId: other.KeyId, CiphertextBlob: blob})
	_, _ = root.Decrypt(ctx, &kms.DecryptInput{KeyId: other.KeyId, CiphertextBlob: []byte("not a ciphertext")})

	// A user and a role that stay, and two that are deleted, are each refused once.
	const trust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}]}`
	for _, name := range []string{"Stays", "Goes"} {
		user, role := name+"User", name+"Role"
		testutil.Must(admin.CreateUser(ctx, &iam.CreateUserInput{UserName: &user, Path: new("/team/")}))(t)
		key := testutil.Must(admin.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: &user}))(t).AccessKey
		made := testutil.Must(admin.CreateRole(ctx, &iam.CreateRoleInput{RoleName: &role, Path: new("/team/"), AssumeRolePolicyDocument: new(trust)}))(t)
		tokens := sts.New(sts.Options{Region: s.File.Region, BaseEndpoint: &s.URL, Credentials: static(*key.AccessKeyId, *key.SecretAccessKey, "")})
		c := testutil.Must(tokens.AssumeRole(ctx, &sts.AssumeRoleInput{RoleArn: made.Role.Arn, RoleSessionName: new("job")}))(t).Credentials
		_, _ = as(*key.AccessKeyId, *key.SecretAccessKey, "").Encrypt(ctx, encrypt)
		_, _ = as(*c.AccessKeyId, *c.SecretAccessKey, *c.SessionToken).Encrypt(ctx, encrypt)
		if name == "Stays" {
			if out, err := s.Trent(*key.AccessKeyId, *key.SecretAccessKey, "audit", "usage"); err == nil || !strings.Contains(err.Error(), "cloudtrail:LookupEvents") {
				t.Errorf("audit usage without the permission = %v, want a refusal\n%s", err, out)
			}
			continue
		}
		testutil.Must(admin.DeleteAccessKey(ctx, &iam.DeleteAccessKeyInput{UserName: &user, AccessKeyId: key.AccessKeyId}))(t)
		testutil.Must(admin.DeleteUser(ctx, &iam.DeleteUserInput{UserName: &user}))(t)
		testutil.Must(admin.DeleteRole(ctx, &iam.DeleteRoleInput{RoleName: &role}))(t)
	}
	const deleted = "deadbeef-12ab-34cd-56ef-1234567890ab"
	if err := s.Node.Audit().Append(ctx, api.InternalRecord(s.File.Region, region.InternalEvent{
		Name: "DeleteKey", At: time.Now(), Key: &fsm.Key{Account: s.File.Account}, KeyARN: strings.Replace(*orders.Arn, *orders.KeyId, deleted, 1),
	})); err != nil {
		t.Fatal(err)
	}

	const refused = -1
	for _, c := range []struct {
		args string
		want int
	}{
		{"--event ENCRYPT --key alias/orders", 5}, {"--event kms:encrypt --key orders", 5}, {"--event Encrypt --key alias/old/orders", 5},
		{"--event Encrypt --key " + *orders.Arn, 5}, {"--event Encrypt --key " + strings.ToUpper((*orders.KeyId)[:8]), 5},
		{"--event Encrypt --key arn:aws:kms:us-east-1:111122223333:alias/orders", 5}, {"--event Decrypt --key " + *other.KeyId, 2},
		{"--key " + deleted, 1}, {"--key deadbeef --event deletekey", 1}, {"--event Sign", 0},
		{"--event Encrypt --principal StaysRole", 1}, {"--event Encrypt --principal user/staysuser", 1}, {"--event Encrypt --principal root", 1},
		{"--principal role/GoesRole", 1}, {"--event Encrypt --principal goesuser", 1},
		{"--key alias/ordres", refused}, {"--key 00000000-12ab-34cd-56ef-1234567890ab", refused}, {"--key key/", refused},
		{"--key " + strings.Replace(*orders.Arn, "us-east-1", "eu-west-1", 1), refused},
		{"--event Decrpyt", refused}, {"--principal nobody", refused}, {"--principal arn:aws:iam::111122223333:user/nobody", refused},
	} {
		for _, command := range []string{"lookup", "events", "search " + s.File.Audit.Dir} {
			out, err := s.Trent(s.ID, s.Secret, strings.Fields("audit "+command+" "+c.args)...)
			got := strings.Count(out, `{"eventVersion"`)
			if err != nil && strings.Contains(err.Error(), "its audit log knows") {
				got, err = refused, nil
			}
			if got != c.want || err != nil {
				t.Errorf("audit %s %s: %d records, %v; want %d", command, c.args, got, err, c.want)
			}
		}
	}

	ann, annSecret := s.Operator("ann")
	var tenant struct{ AccessKeyID, SecretAccessKey string }
	if err := json.Unmarshal([]byte(testutil.Must(s.Trent(ann, annSecret, "operator", "account", "create", "444455556666", "--format", "json"))(t)), &tenant); err != nil {
		t.Fatal(err)
	}
	stranger := as(tenant.AccessKeyID, tenant.SecretAccessKey, "")
	for _, args := range []string{"events --key orders", "events --key " + *orders.Arn, "events --principal StaysRole", "events --key deadbeef", "usage --key " + *orders.Arn,
		"events --key arn:aws:kms:us-east-1:111122223333:alias/orders", "events --principal arn:aws:iam::111122223333:root", "events --access-key-id " + s.ID} {
		if out, err := s.Trent(tenant.AccessKeyID, tenant.SecretAccessKey, strings.Fields("audit "+args)...); err == nil || !strings.Contains(err.Error(), "NotFoundException") {
			t.Errorf("audit %s in another account = %v, want NotFoundException\n%s", args, err, out)
		}
	}
	theirs := testutil.Must(stranger.CreateKey(ctx, &kms.CreateKeyInput{Policy: new(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["444455556666","111122223333"]},"Action":"kms:*","Resource":"*"}]}`)}))(t).KeyMetadata
	testutil.Must(stranger.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: new("alias/orders"), TargetKeyId: theirs.KeyId}))(t)
	testutil.Must(root.Encrypt(ctx, &kms.EncryptInput{KeyId: theirs.Arn, Plaintext: []byte("a")}))(t)
	_, _ = stranger.Encrypt(ctx, &kms.EncryptInput{KeyId: orders.Arn, Plaintext: []byte("a")}) // refused, and not counted for the key
	testutil.Must(root.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: orders.Arn}))(t)          // no use

	for _, c := range []struct{ id, secret, args, want string }{
		{s.ID, s.Secret, "uses alias/orders", "is ambiguous"},
		{s.ID, s.Secret, "uses arn:aws:kms:us-east-1:111122223333:alias/orders", "Encrypt 1 1 arn:aws:iam::111122223333:role/team/StaysRole"},
		{s.ID, s.Secret, "lookup --account 111122223333 --key orders --limit 1", "Stopped at --limit"},
		{s.ID, s.Secret, "lookup --error incorrectkey", `"errorCode":"IncorrectKeyException"`},
		{s.ID, s.Secret, "lookup --user GOESUSER --source sts", `"eventName":"AssumeRole"`},
		{s.ID, s.Secret, "lookup --account 999999999999", "is not an account"},
		{s.ID, s.Secret, "usage --key orders", "by arn:aws:iam::111122223333:root (Encrypt). Last refused"},
		{s.ID, s.Secret, "usage --key orders", "FAILED Encrypt 1 4 0 0 0 BUSIEST CALLERS"},
		{s.ID, s.Secret, "usage --key orders --from 30d", "role/team/GoesRole 0 1 0 0 0"},
		{s.ID, s.Secret, "usage --event decrypt", "FAILED Decrypt 0 0 0 2 0 BUSIEST KEYS"},
		{s.ID, s.Secret, "usage --key deadbeef", "No use since"},
		{s.ID, s.Secret, "usage --from 7d --period 1m", "choose a longer period"},
		{s.ID, s.Secret, "usage --key " + *theirs.Arn, "its own account"},
		{tenant.AccessKeyID, tenant.SecretAccessKey, "usage --key orders --format json", `"Callers":[{"Name":"arn:aws:iam::111122223333:root","Succeeded":1,`},
	} {
		out, err := s.Trent(c.id, c.secret, strings.Fields("audit "+c.args)...)
		if got := strings.Join(strings.Fields(fmt.Sprint(out, err)), " "); !strings.Contains(got, c.want) {
			t.Errorf("audit %s = %s, want %q in it", c.args, got, c.want)
		}
	}
}
