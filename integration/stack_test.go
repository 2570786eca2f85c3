package integration_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

const replicaTemplate = `
Parameters:
  Primary: {Type: String}
  Text: {Type: String}
Resources:
  Replica:
    Type: AWS::KMS::ReplicaKey
    Properties:
      PrimaryKeyArn: !Ref Primary
      Description: !Ref Text
      KeyPolicy:
        Version: 2012-10-17
        Statement: [{Effect: Allow, Principal: {AWS: !Ref "AWS::AccountId"}, Action: "kms:*", Resource: "*"}]
  Alias:
    Type: AWS::KMS::Alias
    Properties: {AliasName: alias/of-stack, TargetKeyId: !Ref Replica}
`

// stackOfReplica takes a stack with an AWS::KMS::ReplicaKey through its life, in another region than the first.
func stackOfReplica(t *testing.T, s *trenttest.Server, in map[string]*kms.Client) {
	ctx, here, there := t.Context(), in[s.Region], in["eu-west-1"]
	key := do(here.CreateKey(ctx, &kms.CreateKeyInput{MultiRegion: aws.Bool(true)})).ok(t).KeyMetadata
	file := filepath.Join(t.TempDir(), "replica.yaml")
	if err := os.WriteFile(file, []byte(replicaTemplate), 0o600); err != nil {
		t.Fatal(err)
	}
	env := testutil.Must(s.Environ(os.Environ(), trenttest.StartTrap(t).URL))(t)
	env = append(env, "AWS_REGION=eu-west-1", "AWS_ENDPOINT_URL_KMS="+*there.Options().BaseEndpoint)
	stack := func(want string, args ...string) {
		t.Helper()
		cmd := exec.CommandContext(ctx, testutil.Must(trenttest.Binary())(t), append([]string{"stack"}, args...)...)
		cmd.Env = env
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
			t.Fatalf("trent stack %q: %v\n%s\nwant %q", args, err, out, want)
		}
	}
	deploy := func(want, text string) {
		t.Helper()
		stack(want, "deploy", "eu", "--template", file, "--primary-endpoint", s.Endpoint, "--parameter", "Primary="+*key.Arn, "--parameter", "Text="+text)
	}
	deploy("replica of "+*key.Arn, "first")
	deploy("No changes.", "first")
	deploy("Description", "second")
	sealed := do(there.Encrypt(ctx, &kms.EncryptInput{KeyId: aws.String("alias/of-stack"), Plaintext: []byte("hello")})).ok(t).CiphertextBlob
	if opened := do(here.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: sealed})).ok(t); *opened.KeyId != *key.Arn {
		t.Errorf("the replica's ciphertext is decrypted by %s, want %s", *opened.KeyId, *key.Arn)
	}
	stack("Done.", "delete", "eu", "--remove-keys")
	replica := do(there.DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: key.KeyId})).ok(t).KeyMetadata
	if replica.KeyState != types.KeyStatePendingDeletion || *replica.Description != "second" {
		t.Errorf("the replica is %s and described as %q, want PendingDeletion and second", replica.KeyState, *replica.Description)
	}
}
