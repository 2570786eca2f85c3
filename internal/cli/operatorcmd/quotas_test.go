package operatorcmd

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli/clitest"
)

// TestQuotasCommand: an operator sees the quotas and changes the adjustable ones, which then apply.
func TestQuotasCommand(t *testing.T) {
	s := clitest.Serve(t, Command)
	out, err := s.Trent(s.ID, s.Secret, "operator", "quotas")
	if err != nil || !strings.Contains(out, "KMS keys                         100000") || !strings.Contains(out, "On-demand rotations per KMS key") {
		t.Errorf("%v\n%s", err, out)
	}
	for _, want := range []string{"Stored MiB per account           256", "Stored MiB per Region            512"} {
		if !strings.Contains(out, want) {
			t.Errorf("the quotas of a new region lack %q:\n%s", want, out)
		}
	}
	for _, args := range [][]string{{"Key policy document size", "1"}, {"Stored MiB per Region", "0"}, {"Stored MiB per Region", "9", "--account", s.File.Account}, {"KMS keys", "0"}, {"KMS locks", "5"}, {"KMS keys", "many"}} {
		if out, err := s.Trent(s.ID, s.Secret, append([]string{"operator", "quotas", "set"}, args...)...); err == nil {
			t.Errorf("%v is accepted: %s", args, out)
		}
	}
	for _, value := range []string{"NaN", "Inf", "1e400"} {
		if _, err := s.Trent(s.ID, s.Secret, "operator", "quotas", "set", "KMS keys", value); err == nil || exit.Code(err) != exit.CodeUsage || !strings.Contains(err.Error(), "is not a number") {
			t.Errorf("%s: %v", value, err)
		}
	}
	if out, err := s.Trent(s.ID, s.Secret, "operator", "quotas", "set", "KMS keys", "1"); err != nil {
		t.Fatal(err, out)
	}
	client := s.KMS()
	for i := range 2 {
		_, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{})
		if i == 0 && err != nil || i == 1 && (err == nil || !strings.Contains(err.Error(), "LimitExceededException")) {
			t.Errorf("key %d: %v", i+1, err)
		}
	}

	quotas := func(args ...string) string {
		t.Helper()
		out, err := s.Trent(s.ID, s.Secret, append([]string{"operator", "quotas"}, args...)...)
		if err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
		return out
	}
	quotas("set", "KMS keys", "2", "--account", s.File.Account)
	quotas("set", "listkeys request rate", "0.001", "--account", s.File.Account)
	if out := quotas("--account", s.File.Account); !strings.Contains(out, "KMS keys                         2") || !strings.Contains(out, "ListKeys request rate            0.001") {
		t.Errorf("the account has\n%s", out)
	}
	if out := quotas(); !strings.Contains(out, "KMS keys                         1") || strings.Contains(out, "ListKeys") {
		t.Errorf("others have\n%s", out)
	}
	if _, err := client.CreateKey(t.Context(), &kms.CreateKeyInput{}); err != nil {
		t.Errorf("within the account's own quota: %v", err)
	}
	for i := range 2 {
		_, err := client.ListKeys(t.Context(), &kms.ListKeysInput{})
		if i == 0 && err != nil || i == 1 && (err == nil || !strings.Contains(err.Error(), "ThrottlingException")) {
			t.Errorf("list %d: %v", i+1, err)
		}
	}
	quotas("set", "ListKeys request rate", "default", "--account", s.File.Account)
	if _, err := client.ListKeys(t.Context(), &kms.ListKeysInput{}); err != nil {
		t.Errorf("after the quota was taken back: %v", err)
	}
	if out, err := s.Trent(s.ID, s.Secret, "operator", "quotas", "set", "ListKeys request rate", "5"); err == nil || !strings.Contains(out+err.Error(), "quota_profile") {
		t.Errorf("a request quota of all accounts: %v %s", err, out)
	}
}
