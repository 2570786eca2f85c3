package stackcmd

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// lab is a node behind a proxy that counts changes, and can lose the answer to one.
type lab struct {
	*clitest.Served
	changes, loseAt atomic.Int32
}

var reads = regexp.MustCompile(`(Action=|\.)(Get|List|Describe)`)

func newLab(t *testing.T) *lab {
	l := &lab{Served: clitest.Serve(t, Command)}
	proxy := httputil.NewSingleHostReverseProxy(testutil.Must(url.Parse(l.URL))(t))
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(strings.NewReader(string(body)))
		if !reads.MatchString(r.Header.Get("X-Amz-Target")+string(body[:min(len(body), 20)])) && l.changes.Add(1) == l.loseAt.Load() {
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			http.Error(w, "lost", http.StatusBadGateway)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	t.Setenv("AWS_ENDPOINT_URL_KMS", front.URL)
	return l
}

// run compares what a command prints, followed by its error, with a pattern.
func (l *lab) run(want string, args ...string) {
	l.T.Helper()
	out, err := l.Trent(l.ID, l.Secret, append([]string{"stack"}, args...)...)
	if err != nil {
		out += fmt.Sprintf("exit %d: %v", exit.Code(err), err)
	}
	if !regexp.MustCompile("(?s)"+want).MatchString(out) || err != nil && !strings.Contains(want, "exit ") {
		l.T.Fatalf("trent stack %q prints\n%s\nwant %q", args, out, want)
	}
}

// idle is run for a command that must change nothing.
func (l *lab) idle(want string, args ...string) {
	l.T.Helper()
	before := l.changes.Load()
	if l.run(want, args...); l.changes.Load() != before {
		l.T.Fatalf("trent stack %q made %d changes, want none", args, l.changes.Load()-before)
	}
}

func (l *lab) file(text string) string {
	path := filepath.Join(l.T.TempDir(), "template")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		l.T.Fatal(err)
	}
	return path
}

// holdings counts what the account has.
func (l *lab) holdings() string {
	t, ctx, keys, identities := l.T, l.T.Context(), l.KMS(), l.IAM(l.ID, l.Secret)
	states, marks := map[string]int{}, 0
	for _, k := range testutil.Must(keys.ListKeys(ctx, &kms.ListKeysInput{}))(t).Keys {
		states[string(testutil.Must(keys.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: k.KeyId}))(t).KeyMetadata.KeyState)]++
		for _, tag := range testutil.Must(keys.ListResourceTags(ctx, &kms.ListResourceTagsInput{KeyId: k.KeyId}))(t).Tags {
			marks += strings.Count(*tag.TagKey, "trent:stack:")
		}
	}
	return fmt.Sprintf("%v, %d marks, %d roles, %d policies", states, marks,
		len(testutil.Must(identities.ListRoles(ctx, &iam.ListRolesInput{}))(t).Roles),
		len(testutil.Must(identities.ListPolicies(ctx, &iam.ListPoliciesInput{Scope: "Local"}))(t).Policies))
}

func (l *lab) has(want string) {
	l.T.Helper()
	if got := l.holdings(); got != want {
		l.T.Fatalf("the account has %s, want %s", got, want)
	}
}

const cdk = "../../client/stack/testdata/cdk.template.json"

func TestTemplateOfCDK(t *testing.T) {
	l, ctx := newLab(t), t.Context()
	l.idle("create  Data\\w+: key .*alias/orders/data", "plan", "Orders", "--template", cdk)
	l.idle("exit 2: rule CheckBootstrapVersion: .*version 6 required", "deploy", "Orders", "--template", cdk, "--parameter", "BootstrapVersion=5")
	file := l.file("")
	l.run("Done.\nDataArn = arn:aws:kms:", "deploy", "Orders", "--template", cdk, "--outputs-file", file)
	l.idle("^No changes.\nDataArn = ", "deploy", "Orders", "--template", cdk)
	l.has("map[Enabled:2], 3 marks, 2 roles, 1 policies")

	var outputs struct{ DataArn, SigningID, WorkerArn string }
	if err := json.Unmarshal(testutil.Must(os.ReadFile(file))(t), &outputs); err != nil {
		t.Fatal(err)
	}
	rotation := testutil.Must(l.KMS().GetKeyRotationStatus(ctx, &kms.GetKeyRotationStatusInput{KeyId: &outputs.DataArn}))(t)
	if days := aws.ToInt32(rotation.RotationPeriodInDays); days != 180 {
		t.Errorf("the key rotates every %d days, want 180", days)
	}
	inline := testutil.Must(l.IAM(l.ID, l.Secret).ListRolePolicies(ctx, &iam.ListRolePoliciesInput{RoleName: aws.String(filepath.Base(outputs.WorkerArn))}))(t)
	if len(inline.PolicyNames) != 1 {
		t.Errorf("the worker has the policies %v, want the one of its grant", inline.PolicyNames)
	}

	testutil.Must(l.KMS().DisableKey(ctx, &kms.DisableKeyInput{KeyId: &outputs.DataArn}))(t)
	l.idle("^drift   Data\\w+: Enabled of the key", "plan", "Orders", "--template", cdk)
	l.run("^drift.*Done", "deploy", "Orders", "--template", cdk)
	l.idle("exit 1: .*orders-admin exists already", "deploy", "Other", "--template", cdk)
	l.idle("retain  Data.*exit 3: nothing was changed", "delete", "Orders")
	l.run("deleted in 7 days.*Done", "delete", "Orders", "--remove-keys")
	l.has("map[Enabled:1 PendingDeletion:1], 1 marks, 0 roles, 0 policies")
	l.idle("^No changes", "delete", "Orders")
}

// TestInterrupted loses the answer to every change in turn. Each run gets one step further.
func TestInterrupted(t *testing.T) {
	l := newLab(t)
	for _, step := range []struct{ command, want string }{
		{"deploy Orders --template " + cdk, "map[Enabled:2], 3 marks, 2 roles, 1 policies"},
		{"delete Orders --remove-keys", "map[Enabled:1 PendingDeletion:1], 1 marks, 0 roles, 0 policies"},
	} {
		// Some steps take two changes, of which the first is repeated.
		for runs := 0; ; runs++ {
			l.loseAt.Store(l.changes.Load() + 1 + int32(runs%2))
			out, err := l.Trent(l.ID, l.Secret, strings.Fields("stack "+step.command)...)
			if err == nil && runs >= 5 {
				break
			} else if err == nil || runs > 50 || !strings.Contains(err.Error(), "lost") {
				t.Fatalf("run %d of %s: %v\n%s", runs, step.command, err, out)
			}
		}
		l.has(step.want)
		l.idle("^No changes", strings.Fields(step.command)...)
	}
}

const byHand = `
AWSTemplateFormatVersion: 2010-09-09
Parameters:
  Stage: {Type: String, AllowedValues: [test, prod]}
Conditions:
  Prod: !Equals [!Ref Stage, prod]
Resources:
  Bucket: {Type: AWS::S3::Bucket}
  Spare: {Type: AWS::KMS::Key, Condition: Prod}
  Key:
    Type: AWS::KMS::Key
    DeletionPolicy: Retain
    Properties:
      Description: !Sub for ${Stage}
      KeySpec: SYMMETRIC_DEFAULT
      KeyPolicy:
        Version: 2012-10-17
        Statement:
          - {Effect: Allow, Principal: {AWS: !Ref "AWS::AccountId"}, Action: ["kms:*"], Resource: "*"}
      Tags: [{Key: !Ref Stage, Value: yes}]
  Alias:
    Type: AWS::KMS::Alias
    Properties: {AliasName: alias/app, TargetKeyId: !If [Prod, !GetAtt Spare.Arn, !Ref Key]}
  Reader:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      PolicyDocument: {Version: 2012-10-17, Statement: [{Sid: !Ref Stage, Effect: Allow, Action: "kms:ListKeys", Resource: "*"}]}
  Role:
    Type: AWS::IAM::Role
    DeletionPolicy: Retain
    Properties:
      Description: !If [Prod, !Ref "AWS::NoValue", for tests]
      AssumeRolePolicyDocument:
        Statement: [{Effect: Allow, Principal: {AWS: !Ref "AWS::AccountId"}, Action: "sts:AssumeRole"}]
      ManagedPolicyArns: [!Ref Reader]
      Policies:
        - PolicyName: !Ref Stage
          PolicyDocument: {Statement: [{Effect: Allow, Action: "kms:Decrypt", Resource: !GetAtt Key.Arn}]}
Outputs:
  Bucket: {Value: !Ref Bucket}
`

func TestChanges(t *testing.T) {
	l := newLab(t)
	deploy := func(stage string, edits ...string) []string {
		text := strings.NewReplacer(edits...).Replace(byHand)
		return []string{"deploy", "app", "--skip-unsupported", "--template", l.file(text), "--parameter", "Stage=" + stage}
	}
	l.idle(`exit 2: .*Bucket \(AWS::S3::Bucket\)`, "deploy", "app", "--template", l.file(byHand), "--parameter", "Stage=test")
	l.idle("exit 2: .*AllowedValues", deploy("other")...)
	l.idle("exit 1: .*property Keyspec", deploy("test", "KeySpec", "Keyspec")...)
	l.idle("exit 1: .*attribute Deletionpolicy", deploy("test", "DeletionPolicy", "Deletionpolicy")...)
	l.idle("exit 1: .*depends on itself", deploy("test", "for ${Stage}", "${Role.Arn}")...)
	l.run("skip    Bucket.*skip    the output Bucket.*Done", deploy("test")...)
	l.idle("No changes", deploy("test")...)

	l.idle("exit 1: .*KeySpec of the key .* cannot change", deploy("test", "SYMMETRIC_DEFAULT", "RSA_2048")...)
	l.idle("exit 3: .*keys would leave the stack: Key ", deploy("test", "  Key:\n", "  New:\n", "Ref Key", "Ref New", "Key.Arn", "New.Arn")...)
	l.run("change  Alias: TargetKeyId.*gets for prod.*Tags.*delete  Role: the policy test.*Done", deploy("prod")...)
	l.idle("No changes", deploy("prod")...)
	l.has("map[Enabled:2], 3 marks, 1 roles, 1 policies")

	// A key that somebody has scheduled for deletion is not replaced unasked.
	spare := testutil.Must(l.KMS().DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: aws.String("alias/app")}))(t).KeyMetadata.KeyId
	testutil.Must(l.KMS().ScheduleKeyDeletion(t.Context(), &kms.ScheduleKeyDeletionInput{KeyId: spare}))(t)
	l.idle("is pending deletion.*exit 3", deploy("prod")...)
	l.run("Done", append(deploy("prod"), "--remove-keys")...)
	l.idle("No changes", deploy("prod")...)
	l.has("map[Enabled:2 PendingDeletion:1], 5 marks, 1 roles, 1 policies")

	// One that the stack has scheduled comes back if that is cancelled.
	spare = testutil.Must(l.KMS().DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: aws.String("alias/app")}))(t).KeyMetadata.KeyId
	l.run("delete  Spare.*Done", append(deploy("test"), "--remove-keys")...)
	testutil.Must(l.KMS().CancelKeyDeletion(t.Context(), &kms.CancelKeyDeletionInput{KeyId: spare}))(t)
	l.run("Enabled of the key "+*spare+".*Done", deploy("prod")...)
	l.has("map[Enabled:2 PendingDeletion:1], 5 marks, 1 roles, 1 policies")
}

// TestPlanCountsSecrets: the deletion of a keyring is shown with the number of its secrets.
func TestPlanCountsSecrets(t *testing.T) {
	l := newLab(t)
	l.run("Done", "deploy", "Ring", "--template", l.file(`
Resources:
  Ring:
    Type: AWS::KMS::Key
    Properties:
      KeyPolicy:
        Version: "2012-10-17"
        Statement: {Effect: Allow, Principal: {AWS: !Ref "AWS::AccountId"}, Action: ["kms:*", "secrets:*"], Resource: "*"}
`))
	ring := testutil.Must(l.KMS().ListKeys(t.Context(), &kms.ListKeysInput{}))(t).Keys[0].KeyId
	body := fmt.Sprintf(`{"KeyId":%q,"NumberOfBytes":32}`, *ring)
	if err := l.JSON(l.ID, l.Secret, "kms", "TrentService.CreateSecret", body, &struct{}{}); err != nil {
		t.Fatal(err)
	}
	l.idle(`delete  Ring: its secrets \(1\).*exit \d: nothing was changed`, "delete", "Ring")
}
