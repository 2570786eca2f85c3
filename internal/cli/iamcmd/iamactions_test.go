package iamcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli/clitest"
)

func TestActionsOf(t *testing.T) {
	for _, c := range []struct {
		written []string
		want    string // joined, or the end of the error
	}{
		{[]string{"kms:Decrypt", "KMS:decrypt", "sts:tagsession"}, "kms:Decrypt sts:TagSession"},
		{[]string{"kms:ReEncrypt*", "iam:GetUser", "trent:GetStatus"}, "kms:ReEncryptFrom kms:ReEncryptTo iam:GetUser trent:GetStatus"},
		{[]string{"kms:Decrypt", "kms:Bogus"}, `there is no action "kms:Bogus"`},
		{[]string{"kms:ReEncrypt"}, "; there are kms:ReEncryptFrom, kms:ReEncryptTo"},
		{[]string{"s3:GetObject"}, "; the services are kms, iam, sts and trent"},
		{[]string{"Decrypt"}, "; kms:Decrypt is one"},
		{[]string{"bogus"}, "; they are written as in policies, such as kms:Decrypt"},
		{[]string{"kms:[a-z]"}, `there is no action "kms:[a-z]"`},
		{[]string{""}, `there is no action ""; they are written as in policies, such as kms:Decrypt`},
	} {
		got, err := ActionsOf(c.written)
		said := strings.Join(got, " ")
		if err != nil {
			said = err.Error()
		}
		if err == nil && said != c.want || err != nil && !strings.HasSuffix(said, c.want) {
			t.Errorf("%q: %s", c.written, said)
		}
	}
	if all, err := ActionsOf([]string{"*"}); err != nil || len(all) < 150 || !slices.IsSorted(all) {
		t.Errorf("all are %d, %v", len(all), err)
	}
}

// TestSimulateCommand: the command evaluates a key's policy however the key is named, refuses actions that do not exist, and prints text
// from a tenant's policies without letting the terminal interpret it.
func TestSimulateCommand(t *testing.T) {
	s := clitest.Serve(t, Command)
	credentials := aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: s.ID, SecretAccessKey: s.Secret}, nil
	})
	keys := kms.New(kms.Options{Region: s.File.Region, BaseEndpoint: &s.URL, Credentials: credentials})
	people := iam.New(iam.Options{Region: s.File.Region, BaseEndpoint: &s.URL, Credentials: credentials})
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	_, err := people.CreateUser(ctx, &iam.CreateUserInput{UserName: aws.String("ann")})
	must(err)
	_, err = people.PutUserPolicy(ctx, &iam.PutUserPolicyInput{UserName: aws.String("ann"), PolicyName: aws.String("p"), PolicyDocument: aws.String(
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},
		{"Effect":"Allow","Action":"*","Resource":"*","Condition":{"StringEquals":{"aws:RequestTag/a\nkms:Decrypt on *: allowed\u009b":"b"}}}]}`)})
	must(err)
	ann := fmt.Sprintf("arn:aws:iam::%s:user/ann", s.File.Account)
	made, err := keys.CreateKey(ctx, &kms.CreateKeyInput{Policy: aws.String(fmt.Sprintf(`{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::%s:root"},"Action":"kms:*","Resource":"*"},
		{"Effect":"Deny","Principal":{"AWS":%q},"Action":"kms:Decrypt","Resource":"*"}]}`, s.File.Account, ann))})
	must(err)
	_, err = keys.CreateAlias(ctx, &kms.CreateAliasInput{AliasName: aws.String("alias/app"), TargetKeyId: made.KeyMetadata.KeyId})
	must(err)
	simulate := func(action, resource string) (string, error) {
		return s.Trent(s.ID, s.Secret, "iam", "simulate", "--principal", ann, "--action", action, "--resource", resource)
	}
	for _, name := range []string{*made.KeyMetadata.Arn, *made.KeyMetadata.KeyId, "alias/app"} {
		out, err := simulate("kms:Decrypt", name)
		if first, _, _ := strings.Cut(out, "\n"); !errors.Is(err, ErrNotAllowed) || first != "kms:Decrypt on "+name+": explicitDeny" {
			t.Errorf("%v: %s", err, out)
		}
		if out, err := simulate("kms:Encrypt", name); err != nil || !terminal.PlainText(out, "\n") || strings.Contains(out, "\nkms:Decrypt") || !strings.Contains(out, `aws:RequestTag/a\nkms:Decrypt on *: allowed\u009b`) {
			t.Errorf("%v: %s", err, out)
		}
	}
	if out, err := simulate("kms:*", "alias/app"); !errors.Is(err, ErrNotAllowed) || strings.Count(out, ": explicitDeny\n") != 1 || strings.Contains(out, "implicitDeny") ||
		strings.Count(out, " on alias/app: allowed\n") < 50 {
		t.Errorf("all actions, of which one is denied: %v, %s", err, out)
	}
	for action, warned := range map[string]bool{"kms:Decrypt": true, "kms:ListKeys": false, "iam:GetUser": false} {
		if out, err := simulate(action, "*"); err != nil || strings.Contains(out, "no key policy was evaluated") != warned {
			t.Errorf("%s without a key: %v, %s", action, err, out)
		}
	}
	if out, err := simulate("kms:Bogus", "alias/app"); err == nil || exit.Code(err) != exit.CodeUsage || out != "" {
		t.Errorf("an action that does not exist: %v, %s", err, out)
	}
	if out, err := simulate("kms:Encrypt", "alias/none"); err == nil || !strings.Contains(err.Error(), "alias/none is not found") || out != "" {
		t.Errorf("an alias that does not exist: %v, %s", err, out)
	}
}
