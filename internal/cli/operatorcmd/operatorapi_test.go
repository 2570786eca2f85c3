package operatorcmd

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/iamcmd"
	"github.com/trentkms/trent/region"
)

// TestOperatorAPI: every request to the operator API must be signed, is allowed to a principal of the operator's account by its own action,
// and is recorded.
func TestOperatorAPI(t *testing.T) {
	s := clitest.Serve(t, Command, iamcmd.Command)
	for _, args := range [][]string{{"operator", "status"}, {"operator", "members"}, {"iam", "service", "list"}, {"operator", "operators", "list"}} {
		if out, err := s.Trent(s.ID, s.Secret, args...); err != nil {
			t.Errorf("root, %v: %v, %s", args, err, out)
		}
	}
	named, namedSecret := s.Operator("ann")
	if out, err := s.Trent(named, namedSecret, "iam", "service", "create", "ssm"); err != nil {
		t.Errorf("a named operator registers a service: %v, %s", err, out)
	}
	if _, err := s.Trent(s.ID, "a wrong secret", "operator", "status"); err == nil || !strings.Contains(err.Error(), "InvalidSignature") {
		t.Errorf("a wrong secret: %v", err)
	}
	if out, err := s.Trent(named, namedSecret, "iam", "service", "create", "Not A Name"); err == nil {
		t.Errorf("a bad name is taken: %s", out)
	}

	// The root user of another account has all permissions in that account, but none here.
	const tenant = "444455556666"
	var account region.NewAccount
	if out, err := s.Trent(named, namedSecret, "operator", "account", "create", tenant, "--format", "json"); err != nil || json.Unmarshal([]byte(out), &account) != nil {
		t.Fatal(err, out)
	}
	for id, why := range map[string]string{tenant: "exists already", s.File.Account: "exists already", "44445555666": "12 digits"} {
		if _, err := s.Trent(named, namedSecret, "operator", "account", "create", id); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("account %s: %v", id, err)
		}
	}
	if out, err := s.Trent(s.ID, s.Secret, "operator", "account", "list"); err != nil || !strings.Contains(out, tenant) || strings.Count(out, "true") != 1 {
		t.Errorf("the accounts: %v, %s", err, out)
	}
	tenantKey, tenantSecret := account.AccessKeyID, account.SecretAccessKey
	if out, err := s.Trent(tenantKey, tenantSecret, "iam", "users"); err != nil {
		t.Errorf("the tenant's root user: %v, %s", err, out)
	}
	if _, err := s.Trent(tenantKey, tenantSecret, "operator", "account", "create", "777788889999"); err == nil || !strings.Contains(err.Error(), "AccessDenied") {
		t.Errorf("an account made by a tenant: %v", err)
	}
	if _, err := s.Trent(tenantKey, tenantSecret, "operator", "members"); err == nil || !strings.Contains(err.Error(), "AccessDenied") {
		t.Errorf("a tenant's root user: %v", err)
	}
	// A user may perform the actions that its policies allow, and no others.
	admin := s.IAM(s.ID, s.Secret)
	name, text := "watcher", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"trent:List*","Resource":"arn:aws:trent:*:*:region"}]}`
	if _, err := admin.CreateUser(t.Context(), &iam.CreateUserInput{UserName: &name}); err != nil {
		t.Fatal(err)
	}
	if _, err := admin.PutUserPolicy(t.Context(), &iam.PutUserPolicyInput{UserName: &name, PolicyName: &name, PolicyDocument: &text}); err != nil {
		t.Fatal(err)
	}
	made, err := admin.CreateAccessKey(t.Context(), &iam.CreateAccessKeyInput{UserName: &name})
	if err != nil {
		t.Fatal(err)
	}
	if out, err := s.Trent(*made.AccessKey.AccessKeyId, *made.AccessKey.SecretAccessKey, "operator", "members"); err != nil {
		t.Errorf("a user with trent:List*: %v, %s", err, out)
	}
	if _, err := s.Trent(*made.AccessKey.AccessKeyId, *made.AccessKey.SecretAccessKey, "operator", "step-down"); err == nil || !strings.Contains(err.Error(), "trent:StepDown") {
		t.Errorf("a user without trent:StepDown: %v", err)
	}
	// A service calls KMS and nothing else.
	registered, err := s.Node.Service().RegisterService(t.Context(), "s3")
	if err != nil {
		t.Fatal(err)
	}
	k := registered.AccessKeys[0]
	if _, err := s.Trent(k.AccessKeyID, k.SecretAccessKey, "operator", "members"); err == nil || !strings.Contains(err.Error(), "AccessDenied") {
		t.Errorf("a service: %v", err)
	}

	s.Stop()
	page, err := audit.Search(t.Context(), s.File.Audit.Dir, audit.Filter{Limit: 100})
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]int{}
	for _, e := range page.Entries {
		var r struct{ EventSource, EventName, ErrorCode, RecipientAccountID string }
		if err := json.Unmarshal([]byte(e.Line), &r); err != nil {
			t.Fatal(err)
		}
		if r.EventSource == "trent.amazonaws.com" {
			seen[r.RecipientAccountID+" "+r.EventName+" "+r.ErrorCode]++
		}
	}
	for _, want := range []string{"111122223333 GetStatus ", "111122223333 ListMembers ", "111122223333 CreateService ", "111122223333 CreateAccount ", "111122223333 CreateAccount Conflict", "111122223333 CreateService Bad Request",
		"444455556666 ListMembers AccessDenied"} {
		if seen[want] == 0 {
			t.Errorf("there is no record %q in %v", want, seen)
		}
	}
}
