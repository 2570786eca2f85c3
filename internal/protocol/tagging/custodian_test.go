package tagging_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/operatorcmd"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/testing/testutil"
)

const target = "ResourceGroupsTaggingAPI_20170126."

// change returns the error of a call, or the codes of the resources that have failed.
func change(s *clitest.Served, id, secret, operation, body string) string {
	var out struct {
		FailedResourcesMap map[string]struct{ ErrorCode string }
	}
	if err := s.JSON(id, secret, "tagging", target+operation, body, &out); err != nil {
		return err.Error()
	}
	return fmt.Sprint(out.FailedResourcesMap)
}

// TestCallsOfCloudCustodian replays what Cloud Custodian sends for the resource kms-key with the filters
// key-rotation-status, cross-account and last-rotation, and the actions set-rotation, mark-for-op, remove-tag and
// schedule-deletion. The calls are those of c7n/resources/kms.py and c7n/tags.py in its repository.
func TestCallsOfCloudCustodian(t *testing.T) {
	s := clitest.Serve(t, operatorcmd.Command)
	key := testutil.Must(s.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{}))(t).KeyMetadata
	testutil.Must(s.KMS().CreateAlias(t.Context(), &kms.CreateAliasInput{AliasName: new("alias/a"), TargetKeyId: key.KeyId}))(t)
	testutil.Must(s.Trent(s.ID, s.Secret, "--help"))(t) // which sets the environment
	client := testutil.Must(awsclient.New(s.URL))(t)
	const mark = "Resource does not meet policy: schedule-deletion@2030/01/02"
	fill := strings.NewReplacer("$ID", *key.KeyId, "$ARN", *key.Arn, "$MARK", mark).Replace
	for _, c := range []struct{ operation, body, want string }{
		{"ListKeys", `{}`, "KeyArn:$ARN KeyId:$ID"},
		{"DescribeKey", `{"KeyId": "$ARN"}`, "KeyManager:CUSTOMER"},
		{"ListAliases", `{}`, "TargetKeyId:$ID"},
		{"GetResources", `{"ResourceARNList": ["$ARN"]}`, "ResourceTagMappingList:[]"},
		{"GetKeyRotationStatus", `{"KeyId": "$ID"}`, "KeyRotationEnabled:false"},
		{"GetKeyPolicy", `{"KeyId": "$ID", "PolicyName": "default"}`, "Statement"},
		{"ListKeyRotations", `{"KeyId": "$ID"}`, "Rotations:[]"},
		{"EnableKeyRotation", `{"KeyId": "$ID"}`, ""},
		{"GetKeyRotationStatus", `{"KeyId": "$ID"}`, "KeyRotationEnabled:true"},
		{"TagResources", `{"ResourceARNList": ["$ARN"], "Tags": {"maid_status": "$MARK"}}`, "FailedResourcesMap:map[]"},
		{"GetResources", `{"ResourceARNList": ["$ARN"]}`, "ResourceARN:$ARN Tags:[map[Key:maid_status Value:$MARK]]"},
		{"UntagResources", `{"ResourceARNList": ["$ARN"], "TagKeys": ["maid_status"]}`, "FailedResourcesMap:map[]"},
		{"GetResources", `{"ResourceARNList": ["$ARN"]}`, "ResourceTagMappingList:[]"},
		{"ScheduleKeyDeletion", `{"KeyId": "$ID", "PendingWindowInDays": 30}`, "KeyState:PendingDeletion"},
	} {
		service, prefix := "kms", "TrentService."
		if strings.HasSuffix(c.operation, "Resources") {
			service, prefix = "tagging", target
		}
		var out map[string]any
		answer, err := client.JSON(t.Context(), service, prefix+c.operation, []byte(fill(c.body)))
		if err == nil && len(answer) > 0 {
			err = json.Unmarshal(answer, &out)
		}
		if got := fmt.Sprint(out); err != nil || !strings.Contains(got, fill(c.want)) {
			t.Errorf("%s %s = %s, %v; want %s", c.operation, c.body, got, err, c.want)
		}
	}
}

// TestChangesAskKMS: a change needs the permissions of both services, and each key fails by itself.
func TestChangesAskKMS(t *testing.T) {
	s := clitest.Serve(t, operatorcmd.Command)
	key := *testutil.Must(s.KMS().CreateKey(t.Context(), &kms.CreateKeyInput{}))(t).KeyMetadata.Arn
	gone := key[:len(key)-36] + "00000000-0000-4000-8000-000000000000"
	logins := map[string][2]string{"root": {s.ID, s.Secret}}
	for name, action := range map[string]string{"tagger": "tag:*", "keeper": "kms:*"} {
		id, secret := s.User(name, action)
		logins[name] = [2]string{id, secret}
	}
	id, secret := s.Tenant("444455556666")
	logins["tenant"] = [2]string{id, secret}
	fill := strings.NewReplacer("$KEY", key, "$GONE", gone).Replace
	for _, c := range []struct{ who, operation, arns, rest, want string }{
		{"root", "TagResources", `"$KEY","$GONE","arn:aws:s3:::b"`, `"Tags":{"a":"1"}`, "map[$GONE:{NotFoundException} arn:aws:s3:::b:{InvalidParameterException}]"},
		{"root", "TagResources", `"$KEY"`, `"Tags":{"b":"&"}`, "map[$KEY:{TagException}]"},
		{"root", "TagResources", `"$KEY"`, `"Tags":{"":"1"}`, "map[$KEY:{ValidationException}]"},
		{"root", "TagResources", `"$KEY"`, `"Tags":{}`, "InvalidParameterException"},
		{"root", "TagResources", `"$KEY","key"`, `"Tags":{"b":"1"}`, "InvalidParameterException"},
		{"keeper", "TagResources", `"$KEY"`, `"Tags":{"b":"1"}`, "AccessDenied"},
		{"tagger", "TagResources", `"$KEY"`, `"Tags":{"b":"1"}`, "map[$KEY:{AccessDeniedException}]"},
		{"tagger", "UntagResources", `"$KEY"`, `"TagKeys":["a"]`, "map[$KEY:{AccessDeniedException}]"},
		{"tenant", "UntagResources", `"$KEY"`, `"TagKeys":["a"]`, "map[$KEY:{"},
	} {
		body := fill(`{"ResourceARNList":[` + c.arns + `],` + c.rest + `}`)
		if got := change(s, logins[c.who][0], logins[c.who][1], c.operation, body); !strings.HasPrefix(got, fill(c.want)) {
			t.Errorf("%s of %s with %s = %s, want %s", c.operation, c.who, body, got, fill(c.want))
		}
	}
	tags := testutil.Must(s.KMS().ListResourceTags(t.Context(), &kms.ListResourceTagsInput{KeyId: &key}))(t).Tags
	if len(tags) != 1 || *tags[0].TagKey != "a" {
		t.Errorf("the key has %d tags, want only that of the first call", len(tags))
	}
}
