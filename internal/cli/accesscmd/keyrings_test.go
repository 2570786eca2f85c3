package accesscmd

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/service/access"
)

// enrolledBefore gives a user or role the policy that 0.3.0 wrote for vault enrol --transit, in
// short.
func (l *lab) enrolledBefore(kind, name, pattern string, write bool) {
	prefix := "arn:aws:kms:" + l.File.Region + ":" + l.File.Account + ":"
	statements := []string{`"Effect":"Allow","Action":["kms:Encrypt","kms:Decrypt"],"Resource":"` + prefix + `key/*"` +
		when("ForAnyValue:StringLike", "kms:ResourceAliases", "alias/"+pattern)}
	if write {
		statements = append(statements, `"Effect":"Allow","Action":["kms:CreateAlias","kms:DeleteAlias"],"Resource":"`+prefix+"alias/"+pattern+`"`)
	}
	if kind == "Role" {
		l.role(name, `{"Federated":"issuer.example"}`)
	} else {
		l.user(name)
	}
	l.iam("Put"+kind+"Policy", kind+"Name", name, "PolicyName", "vault", "PolicyDocument", l.document(statements...))
}

func (l *lab) keyring(alias string, statements ...string) (arn string) {
	var made struct{ KeyMetadata struct{ Arn string } }
	l.check(l.root.KMS(l.T.Context(), "CreateKey", request{"Policy": l.document(append(statements, ofRoot)...)}, &made))
	l.kms("CreateAlias", request{"AliasName": alias, "TargetKeyId": made.KeyMetadata.Arn})
	return made.KeyMetadata.Arn
}

func TestCheckKeyrings(t *testing.T) {
	l := newLab(t)
	l.run(0, "access check", "No warnings.")
	l.run(2, "access check --type Guardrail", "--type needs a FILE")

	l.enrolledBefore("Role", "writer", "*", true)
	l.enrolledBefore("User", "reader", "*", false)
	l.enrolledBefore("User", "narrow", "orders-*", true)
	l.enrolledBefore("User", "denied", "*", true)
	l.iam("PutUserPolicy", "UserName", "denied", "PolicyName", "limit", "PolicyDocument", l.document(denyKMS))
	l.user("admin", allow("*"))
	l.run(3, "access check", "Warning (TransitReachesKeyrings): The Vault client IAM:role/writer may call kms:CreateAlias on alias/kv/new.",
		"!user/reader may", "!user/denied may", "!user/narrow", "!user/admin")

	const toAccount = `,"Principal":{"AWS":"IAM:root"}`
	open := l.keyring("alias/kv/db", allow("secrets:*")+toAccount)
	narrowed := l.keyring("alias/narrowed", allow("secrets:CreateSecret")+toAccount,
		allow("secrets:GetSecretValue")+toAccount+when("ArnEquals", "aws:PrincipalArn", "IAM:user/admin"))
	l.kms("CreateSecret", request{"KeyId": narrowed, "SecretId": "db", "NumberOfBytes": 32})
	out := l.run(3, "access check --fail-on KeyringOpenToAccount", "Warning (KeyringOpenToAccount): The policy of the keyring "+open,
		"IAM:role/writer may call kms:CreateAlias on alias/kv/db", "IAM:user/reader may call kms:Decrypt on the keyring ",
		"!user/narrow", "!user/denied may", "!user/admin", "!KeyringUnguarded")
	if n := strings.Count(out, "(KeyringOpenToAccount)"); n != 1 {
		t.Errorf("access check finds %d keyrings that are open to the account, want 1:\n%s", n, out)
	}

	// 0.3.0 stored a keyring's first secret by this command, which sets no guard.
	older := l.keyring("alias/older")
	_, id, _ := strings.Cut(older, ":key/")
	secret := fsm.Secret{Account: l.File.Account, KeyID: id, ID: "db", Type: "SecretData", State: fsm.SecretActive}
	l.check(l.Node.Service().ProposeSetup(t.Context(), &fsm.PutSecrets{Changes: []fsm.SecretChange{{Secret: secret}}}))
	l.run(3, "access check --fail-on KeyringUnguarded", "Warning (KeyringUnguarded)", "'trent secret guard "+older+"'")
	l.kms("GuardKeyring", request{"KeyId": older})
	l.run(0, "access check --fail-on KeyringUnguarded", "!KeyringUnguarded")

	var whole, paged []access.Warning
	for limit, all := range map[int]*[]access.Warning{1: &paged, 1000: &whole} {
		l.check(pages(t.Context(), "CheckKeyrings", request{"Limit": limit}, func(out *access.CheckKeyringsOutput) access.Page {
			*all = append(*all, out.Warnings...)
			return out.Page
		}))
	}
	if diff := cmp.Diff(whole, paged); diff != "" {
		t.Errorf("CheckKeyrings by pages (-whole +paged):\n%s", diff)
	}

	l.user("auditor", allow("kms:ListKeys"), allow("kms:ListAliases"), allow("iam:GetAccountAuthorizationDetails"))
	l.ID, l.Secret = l.accessKey("auditor")
	l.run(1, "access check --fail-on none", "The keyring "+open+" is left out", "!KeyringOpenToAccount", "!user/reader may")
}

// TestCheckAcceptsEnrolment also follows the advice for an older client.
func TestCheckAcceptsEnrolment(t *testing.T) {
	l := newLab(t)
	l.enrolledBefore("User", "older", "*", true)
	l.enrolledBefore("User", "suffix", "*-prod", false)
	l.run(3, "access check --fail-on TransitReachesMounts", "user/older may", "user/older has a pattern", "user/suffix has a pattern")
	for name, keys := range map[string][]string{"older": {"*"}, "suffix": {"*-prod"}, "new": {"*"}, "all": {"*", "*/*"}} {
		client := vaultenrol.Client{User: name, Mounts: []string{"db"}, Keys: keys, Write: true, ExistingUser: true}
		_, err := client.Enrol(t.Context(), l.root)
		l.check(err)
	}
	l.run(0, "access check", "No warnings.")
}
