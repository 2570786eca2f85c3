package api_test

import (
	"encoding/json"
	"regexp"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestOvertakenAttempts: an SDK has given up waiting and sends a call again. The first attempt takes effect while the second is under way.
// That one gets the first one's answer, and so does a third.
func TestOvertakenAttempts(t *testing.T) {
	l := newGrantLab(t)
	ctx, k, c := t.Context(), l.as(owner), l.root(owner).iam
	key, ending := l.key(), l.key()
	policy := testutil.Must(c.CreatePolicy(ctx, &iam.CreatePolicyInput{PolicyName: aws.String("q"), PolicyDocument: aws.String(emptyPolicy)}))(t).Policy.Arn
	trust := statement("Allow", "sts:AssumeRole", "", `"Principal":{"AWS":"`+rootOf(owner)+`"}`)
	ofKMS := func(attempt string) func(*kms.Options) { return kms.WithAPIOptions(sameInvocation(attempt)) }
	ofIAM := func(attempt string) func(*iam.Options) { return iam.WithAPIOptions(sameInvocation(attempt)) }
	token := regexp.MustCompile(`"GrantToken":"[^"]*",`) // each attempt gets its own

	for name, call := range map[string]func(attempt string) (any, error){
		"CreateKey": func(a string) (any, error) { return k.CreateKey(ctx, &kms.CreateKeyInput{}, ofKMS(a)) },
		"CreateGrant": func(a string) (any, error) {
			return k.CreateGrant(ctx, &kms.CreateGrantInput{KeyId: key, GranteePrincipal: aws.String(rootOf(partner)), Operations: []types.GrantOperation{types.GrantOperationDecrypt}}, ofKMS(a))
		},
		"ScheduleKeyDeletion": func(a string) (any, error) {
			return k.ScheduleKeyDeletion(ctx, &kms.ScheduleKeyDeletionInput{KeyId: ending}, ofKMS(a))
		},
		"CreateUser": func(a string) (any, error) {
			return c.CreateUser(ctx, &iam.CreateUserInput{UserName: aws.String("u")}, ofIAM(a))
		},
		"CreateGroup": func(a string) (any, error) {
			return c.CreateGroup(ctx, &iam.CreateGroupInput{GroupName: aws.String("g")}, ofIAM(a))
		},
		"CreateRole": func(a string) (any, error) {
			return c.CreateRole(ctx, &iam.CreateRoleInput{RoleName: aws.String("r"), AssumeRolePolicyDocument: &trust}, ofIAM(a))
		},
		"CreateServiceLinkedRole": func(a string) (any, error) {
			return c.CreateServiceLinkedRole(ctx, &iam.CreateServiceLinkedRoleInput{AWSServiceName: aws.String("batch.amazonaws.com")}, ofIAM(a))
		},
		"CreatePolicy": func(a string) (any, error) {
			return c.CreatePolicy(ctx, &iam.CreatePolicyInput{PolicyName: aws.String("p"), PolicyDocument: aws.String(emptyPolicy)}, ofIAM(a))
		},
		"CreatePolicyVersion": func(a string) (any, error) {
			return c.CreatePolicyVersion(ctx, &iam.CreatePolicyVersionInput{PolicyArn: policy, PolicyDocument: aws.String(allKMS)}, ofIAM(a))
		},
	} {
		answer := func(attempt string) string {
			out, err := call(attempt)
			if err != nil {
				t.Errorf("%s, %s: %v", name, attempt, err)
				return ""
			}
			return token.ReplaceAllString(string(testutil.Must(json.Marshal(out))(t)), "")
		}
		var first string
		l.mu.Lock()
		l.before = func() {
			l.ahead.Add(int64(2 * time.Second)) // answers with the time of the second attempt would differ
			first = answer("attempt=1; max=3")
		}
		l.mu.Unlock()
		second := answer("attempt=2; max=3")
		if third := answer("attempt=3; max=3"); first == "" || second != first || third != first {
			t.Errorf("%s\nfirst  %s\nsecond %s\nthird  %s", name, first, second, third)
		}
	}
}
