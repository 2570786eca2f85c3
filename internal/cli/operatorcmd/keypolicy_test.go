package operatorcmd

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// twoPersons turns the two-person rule on, and returns what runs commands as ann and as bob.
func twoPersons(t *testing.T, s *clitest.Served) (ann, bob func(...string) (string, error)) {
	t.Helper()
	as := func(name string) func(...string) (string, error) {
		id, secret := s.Operator(name)
		return func(args ...string) (string, error) {
			return s.Trent(id, secret, append([]string{"operator"}, args...)...)
		}
	}
	ann, bob = as("ann"), as("bob")
	testutil.Must(ann("confirmations", "require"))(t)
	return ann, bob
}

// waitingID returns the id with which a command was told to wait.
func waitingID(t *testing.T, err error) string {
	t.Helper()
	if err == nil || exit.Code(err) != exit.CodeHeld || !strings.Contains(err.Error(), "confirm act-") {
		t.Fatalf("the command = %v, want it to wait for a second operator", err)
	}
	_, id, _ := strings.Cut(err.Error(), "confirmations confirm ")
	return strings.Trim(id, "'")
}

// TestResetKeyPolicy: a tenant's key whose policy names only a deleted user comes back.
func TestResetKeyPolicy(t *testing.T) {
	s, ctx := clitest.Serve(t, Command), t.Context()
	tenant := testutil.Must(s.Node.Service().CreateAccount(ctx, "444455556666"))(t)
	people := s.IAM(tenant.AccessKeyID, tenant.SecretAccessKey)
	keys := kms.New(kms.Options{Region: s.File.Region, BaseEndpoint: &s.URL, Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: tenant.AccessKeyID, SecretAccessKey: tenant.SecretAccessKey}, nil
	})})
	user := testutil.Must(people.CreateUser(ctx, &iam.CreateUserInput{UserName: new("gone")}))(t).User
	key := testutil.Must(keys.CreateKey(ctx, &kms.CreateKeyInput{
		BypassPolicyLockoutSafetyCheck: true,
		Policy:                         new(`{"Version":"2012-10-17","Statement":{"Sid":"OnlyOne","Effect":"Allow","Principal":{"AWS":"` + *user.Arn + `"},"Action":"kms:*","Resource":"*"}}`),
	}))(t).KeyMetadata
	testutil.Must(people.DeleteUser(ctx, &iam.DeleteUserInput{UserName: user.UserName}))(t)
	works := func() bool {
		return testutil.ErrOf(keys.Encrypt(ctx, &kms.EncryptInput{KeyId: key.Arn, Plaintext: []byte("x")})) == nil
	}

	if _, err := s.Trent(s.ID, s.Secret, "operator", "reset-key-policy", *key.Arn); err == nil || !strings.Contains(err.Error(), "no policy can allow") {
		t.Errorf("reset-key-policy by the first account's root user = %v, want a refusal", err)
	}
	ann, bob := twoPersons(t, s)
	for arg, want := range map[string]string{*key.KeyId: "no key", "alias/x": "alias", "x": "Invalid keyId"} {
		if _, err := ann("reset-key-policy", arg, "--dry-run"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("reset-key-policy %s = %v, want an error with %q", arg, err, want)
		}
	}
	if out, err := ann("reset-key-policy", *key.Arn, "--dry-run"); err != nil || !strings.Contains(out, "OnlyOne") {
		t.Errorf("reset-key-policy --dry-run = %s, %v, want the present policy", out, err)
	}
	id := waitingID(t, testutil.ErrOf(ann("reset-key-policy", *key.Arn)))
	if works() {
		t.Fatal("the key works before the second operator has confirmed")
	}
	testutil.Must(bob("confirmations", "confirm", id))(t)
	if !works() {
		t.Error("the account's root user cannot use the key after the reset")
	}
	s.Stop()
	page := testutil.Must(audit.Search(ctx, s.File.Audit.Dir, audit.Filter{EventName: "ResetKeyPolicy", AccountID: tenant.ID, Key: *key.Arn, Limit: 10}))(t)
	if len(page.Entries) != 1 || !strings.Contains(string(page.Entries[0].Line), "operator/ann") || !strings.Contains(string(page.Entries[0].Line), "OnlyOne") {
		t.Errorf("the tenant's audit log has %d records of the reset, want one with the operator and the old policy", len(page.Entries))
	}
}

// TestWaitingRequestsAreShared: those whom policies allow cannot fill the slots, also not at once.
func TestWaitingRequestsAreShared(t *testing.T) {
	s := clitest.Serve(t, Command)
	ann, _ := twoPersons(t, s)
	service := s.Node.Service()
	var flood sync.WaitGroup
	for i := range 40 {
		flood.Go(func() {
			ctx := region.WithAsker(t.Context(), region.Asker{By: "arn:aws:iam::111122223333:user/" + strings.Repeat("u", i+1)})
			_ = service.HoldAct(ctx, service.State(), "RotateDomainKey", "POST", "/v1/domain-key/rotation", []byte("{}"))
		})
	}
	flood.Wait()
	if n := len(testutil.Must(service.WaitingActs(t.Context()))(t)); n != 8 {
		t.Errorf("%d requests of IAM principals wait, want 8", n)
	}
	_, err := s.Trent(s.ID, s.Secret, "operator", "rotate-domain-key", "--destroy-old", "--yes", "--no-wait")
	if exit.Code(err) != exit.CodeHeld || !strings.Contains(err.Error(), "withdraw") {
		t.Errorf("one more request = %v, want a refusal that says what to do", err)
	}
	waitingID(t, testutil.ErrOf(ann("confirmations", "require", "--off")))
}

// TestRequestsEndWithTheirCaller: nobody can confirm what a removed operator or a deleted user has
// requested, also after somebody else got that name.
func TestRequestsEndWithTheirCaller(t *testing.T) {
	s, ctx := clitest.Serve(t, Command), t.Context()
	ann, bob := twoPersons(t, s)
	service, people := s.Node.Service(), s.IAM(s.ID, s.Secret)
	const body = `{"required":false}`
	hold := func(by string) string {
		t.Helper()
		err := service.HoldAct(region.WithAsker(ctx, region.Asker{By: by}), service.State(), "RequireConfirmations", "PUT", "/v1/confirmations", []byte(body))
		return waitingID(t, exit.Held(err))
	}
	user := testutil.Must(people.CreateUser(ctx, &iam.CreateUserInput{UserName: new("eve")}))(t).User
	ids := []string{
		waitingID(t, testutil.ErrOf(ann("confirmations", "require", "--off"))), hold(*user.Arn),
		hold(service.NamedOperatorARN(s.File.Account, "carl")), // as if 0.2.0 had removed him
	}
	testutil.Must(people.DeleteUser(ctx, &iam.DeleteUserInput{UserName: user.UserName}))(t)
	if err := service.RemoveOperator(ctx, "ann", ""); err != nil {
		t.Fatal(err)
	}
	if service.State().PendingAct(ids[0]) != nil {
		t.Error("a removed operator's request still takes a slot")
	}
	testutil.Must(people.CreateUser(ctx, &iam.CreateUserInput{UserName: user.UserName}))(t)
	s.Operator("carl")
	for i, id := range ids {
		if out, err := bob("confirmations", "confirm", id); err == nil || !service.State().ConfirmationsRequired() {
			t.Fatalf("confirm request %d = %s, %v, want a refusal", i, out, err)
		}
	}
}
