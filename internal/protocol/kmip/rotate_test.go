package kmip_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/testing/testutil"
)

func TestRekeyAndRevokeCommands(t *testing.T) {
	l := newLab(t)
	l.environment(l.api.Credentials.AccessKeyID, string(l.api.Credentials.SecretAccessKey))
	c, _, dir := l.enrol("grid")
	s := l.connect(dir, 4)
	s.want(createAES+" | Activate", created+" | ok UID=$1")
	key := s.ask("Get UID=$1")

	second, _ := l.trent("", "", "kmip", "rekey", "alias/kmip/grid", s.ids[0])
	s.ids = append(s.ids, strings.TrimSpace(second))
	s.want("Locate @Name='k | GetAttributes AttributeName='State", "ok UID=$2 | ok UID=$2 @State=e2")
	l.trent("error: .*replaced already, by "+s.ids[1], "", "kmip", "rekey", c.Keyring, s.ids[0])
	l.trent("", "", "kmip", "rekey", c.Keyring, "--name", "k")
	s.want("Locate @Name='k", "ok UID=$3")
	s.want("Get UID=$1", key)
	s.want("ReKey UID=$1", "ok UID=$4") // as in 0.3.0
	l.trent("error: .*no key .*nobody", "", "kmip", "rekey", c.Keyring, "--name", "nobody")
	l.trent("error: .*ID or --name", "", "kmip", "rekey", c.Keyring)
	l.trent("error: NotFoundException", "", "kmip", "rekey", c.Keyring, "none")
	l.kms("CreateSecret", map[string]any{"KeyId": c.Keyring, "SecretId": "pw", "Type": "SecretData", "NumberOfBytes": 8}, nil)
	l.trent("error: PermissionDenied: Only a symmetric key", "", "kmip", "rekey", c.Keyring, "pw")

	l.trent("Deactivated", "", "kmip", "revoke", c.Keyring, s.ids[0], "--reason", "superseded")
	s.want("GetAttributes UID=$1 AttributeName='State", "ok UID=$1 @State=e3")
	l.trent("Compromised", "", "kmip", "revoke", c.Keyring, s.ids[1], "--reason", "key-compromise", "--message", "stolen")
	s.want("GetAttributes UID=$2 AttributeName='Revocation+Reason", "ok UID=$2 @Revocation+Reason{RevocationReasonCode=e2 RevocationMessage='stolen}")
	l.trent("Compromised", "", "kmip", "revoke", c.Keyring, s.ids[1])
	l.trent("error: .*key-compromise", "", "kmip", "revoke", c.Keyring, s.ids[0], "--reason", "none")

	l.kms("DisableKey", map[string]any{"KeyId": c.Keyring}, nil)
	l.trent("error: DisabledException", "", "kmip", "rekey", c.Keyring, s.ids[2])
	l.kms("EnableKey", map[string]any{"KeyId": c.Keyring}, nil)

	// A user who may only update can revoke, and cannot make a key.
	l.must(l.api.IAM(t.Context(), "CreateUser", url.Values{"UserName": {"ann"}}, nil))
	var made struct {
		AccessKey struct{ AccessKeyId, SecretAccessKey string }
	} //nolint:revive // IAM's name
	l.must(l.api.IAM(t.Context(), "CreateAccessKey", url.Values{"UserName": {"ann"}}, &made))
	l.environment(made.AccessKey.AccessKeyId, made.AccessKey.SecretAccessKey)
	l.trent("error: AccessDeniedException.*secrets:UpdateSecret", "", "kmip", "revoke", c.Keyring, s.ids[2])
	l.must(l.api.IAM(t.Context(), "PutUserPolicy", url.Values{"UserName": {"ann"}, "PolicyName": {"p"}, "PolicyDocument": {
		`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"secrets:UpdateSecret","Resource":"*"}]}`,
	}}, nil))
	l.trent("error: AccessDeniedException.*secrets:CreateSecret", "", "kmip", "rekey", c.Keyring, s.ids[2])
	l.trent("Deactivated", "", "kmip", "revoke", c.Keyring, s.ids[2])

	for event, want := range map[string]string{
		"ReKey":  `:root".*kmip.trent.amazonaws.com.*"secretId":"` + s.ids[0] + `","secretId2":"` + s.ids[1] + `.*` + c.Keyring,
		"Revoke": `user/ann.*kmip.trent.amazonaws.com.*"secretId":"` + s.ids[2] + `","secretChange":"UpdateSecret"`,
	} {
		var records string
		for _, e := range testutil.Must(audit.Search(t.Context(), l.node.Config().Audit.Dir, audit.Filter{EventName: event}))(t).Entries {
			records += string(e.Line) + "\n"
		}
		if !regexp.MustCompile(want).MatchString(records) {
			t.Errorf("the records of %s are\n%swant one like %s", event, records, want)
		}
	}
}
