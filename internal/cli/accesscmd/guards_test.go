package accesscmd

import (
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/service/access"
)

// TestWhoKnowsTheGuard compares the answers about a guarded keyring with real calls.
func TestWhoKnowsTheGuard(t *testing.T) {
	l := newLab(t)
	destroy, someID := allow("secrets:DestroySecret"), when("StringEquals", "kms:EncryptionContext:SecretId", "db")
	for _, tt := range []struct {
		user, answer string
		statements   []string
	}{
		{"kms-only", "no", []string{allow("kms:*")}},
		{"secrets-only", "no", []string{destroy}},
		{"one-secret", "no", []string{allow("kms:*"), destroy + someID}},
		{"both", "yes", []string{allow("kms:*"), destroy}},
		{"all-but-one", "yes", []string{allow("*"), strings.Replace(destroy, "Allow", "Deny", 1) + someID}},
		{"conditions", "only if", []string{
			allow("kms:*") + when("IpAddress", "aws:SourceIp", "127.0.0.0/8"),
			destroy + when("DateGreaterThan", "aws:CurrentTime", "2020-01-01T00:00:00Z"),
		}},
	} {
		l.user(tt.user, tt.statements...)
		as, alias := l.client(l.accessKey(tt.user)), "alias/"+tt.user
		_, _ = l.Trent(l.ID, l.Secret, "help") // puts the root user back into the environment
		key := l.keyring(alias, allow("secrets:*")+`,"Principal":{"AWS":"IAM:root"}`)
		l.kms("CreateSecret", request{"KeyId": key, "SecretId": "db", "NumberOfBytes": 32})
		for operation, in := range map[string]request{"DeleteAlias": {"AliasName": alias}, "ScheduleKeyDeletion": {"KeyId": key}} {
			var out access.GetKeyAccessOutput
			question := request{"KeyId": key, "Actions": []string{operation}, "Principal": tt.user}
			l.check(pages(t.Context(), "GetKeyAccess", question, func(page *access.GetKeyAccessOutput) access.Page {
				out = *page
				return page.Page
			}))
			v := out.Principals[0].Access[0].Verdict
			if !strings.HasPrefix(v.Text, tt.answer) || tt.answer == "only if" && len(v.Ways[0].Conditions) != 2 {
				t.Errorf("access who says of %s by %s: %s; want %s, by both permissions", operation, tt.user, v.Text, tt.answer)
			}
			err := as.KMS(t.Context(), operation, in, nil)
			if tt.answer == "no" && !awsclient.IsCode(err, "AccessDeniedException") || tt.answer != "no" && err != nil {
				t.Errorf("%s by %s = %v, want what %q says", operation, tt.user, err, tt.answer)
			}
		}
		l.run(0, "access who "+key, "Note: The keyring is guarded.")
	}
	l.run(0, "access who "+l.key+" --action ScheduleKeyDeletion", "user/kms-only", "!guarded")
}

func TestWhyListsChangesByTheirEffects(t *testing.T) {
	l := newLab(t)
	l.user("ann")
	err := l.client(l.accessKey("ann")).KMS(t.Context(), "DescribeKey", request{"KeyId": l.key}, nil)
	if !awsclient.IsCode(err, "AccessDeniedException") {
		t.Fatalf("DescribeKey = %v, want AccessDeniedException", err)
	}
	why := "access why " + l.lastEvent("DescribeKey")
	other := l.keyring("alias/other")
	l.kms("GuardKeyring", request{"KeyId": l.key})
	l.kms("UpdateKeyDescription", request{"KeyId": l.key, "Description": "new"})
	l.kms("TagResource", request{"KeyId": l.key, "Tags": []request{{"TagKey": "team", "TagValue": "shop"}}})
	l.kms("UpdateAlias", request{"AliasName": "alias/other", "TargetKeyId": other})
	l.kms("DisableKey", request{"KeyId": other})
	l.iam("TagUser", "UserName", "ann", "Tags.member.1.Key", "team", "Tags.member.1.Value", "shop")
	id, _ := l.accessKey("ann")
	l.iam("UpdateAccessKey", "UserName", "ann", "AccessKeyId", id, "Status", "Inactive")
	l.iam("DeleteAccessKey", "UserName", "ann", "AccessKeyId", id)
	id, secret := l.Operator("olga")
	_, err = l.Trent(id, secret, "operator", "guardrail", "put", l.File.Account, "all", l.file(allow("*")))
	l.check(err)
	l.run(3, why, "GuardKeyring by", "TagResource by", "UpdateAlias by", "TagUser by", "PutGuardrail by",
		"!UpdateKeyDescription", "!DisableKey", "!AccessKey")
}
