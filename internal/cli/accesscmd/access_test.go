package accesscmd

import (
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/operatorcmd"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/service/access"
)

// lab is a node with the key alias/orders. In its texts, IAM: stands for the start of the account's ARNs.
type lab struct {
	*clitest.Served
	root *awsclient.Client
	key  string
}

func newLab(t *testing.T) *lab { return labOf(t, nodetest.Config(t)) }

func labOf(t *testing.T, f *config.File) *lab {
	commands := []func() *cobra.Command{Command, InventoryCommand, operatorcmd.Command}
	l := &lab{Served: &clitest.Served{Served: nodetest.Serve(t, f), Commands: commands}}
	l.root = l.client(l.ID, l.Secret)
	var made struct{ KeyMetadata struct{ Arn string } }
	l.check(l.root.KMS(t.Context(), "CreateKey", request{"Description": "=orders"}, &made))
	l.key = made.KeyMetadata.Arn
	l.kms("CreateAlias", request{"AliasName": "alias/orders", "TargetKeyId": l.key})
	return l
}

func (l *lab) check(err error) {
	l.T.Helper()
	if err != nil {
		l.T.Fatal(err)
	}
}

func (l *lab) client(id, secret string) *awsclient.Client {
	_, _ = l.Trent(id, secret, "help") // sets the environment
	c, err := awsclient.New(l.URL)
	l.check(err)
	return c
}

func (l *lab) expand(text string) string {
	return strings.ReplaceAll(text, "IAM:", "arn:aws:iam::"+l.File.Account+":")
}

func (l *lab) document(statements ...string) string {
	return l.expand(`{"Version":"2012-10-17","Statement":[{` + strings.Join(statements, "},{") + `}]}`)
}

func (l *lab) file(statements ...string) string {
	path := filepath.Join(l.T.TempDir(), "policy.json")
	l.check(os.WriteFile(path, []byte(l.document(statements...)), 0o600))
	return path
}

func (l *lab) kms(operation string, in request) {
	l.T.Helper()
	l.check(l.root.KMS(l.T.Context(), operation, in, nil))
}

func (l *lab) iam(operation string, pairs ...string) {
	l.T.Helper()
	in := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		in.Set(pair[0], pair[1])
	}
	l.check(l.root.IAM(l.T.Context(), operation, in, nil))
}

// user makes a user with an inline policy, if there are statements.
func (l *lab) user(name string, statements ...string) {
	l.T.Helper()
	l.iam("CreateUser", "UserName", name)
	if len(statements) > 0 {
		l.iam("PutUserPolicy", "UserName", name, "PolicyName", "p", "PolicyDocument", l.document(statements...))
	}
}

func (l *lab) role(name, trusted string, statements ...string) {
	l.T.Helper()
	l.iam("CreateRole", "RoleName", name, "AssumeRolePolicyDocument", l.document(`"Effect":"Allow","Action":"sts:AssumeRole*","Principal":`+trusted))
	if len(statements) > 0 {
		l.iam("PutRolePolicy", "RoleName", name, "PolicyName", "p", "PolicyDocument", l.document(statements...))
	}
}

func (l *lab) accessKey(user string) (id, secret string) {
	var out struct {
		ID     string `xml:"AccessKey>AccessKeyId"`
		Secret string `xml:"AccessKey>SecretAccessKey"`
	}
	l.check(l.root.IAM(l.T.Context(), "CreateAccessKey", url.Values{"UserName": {user}}, &out))
	return out.ID, out.Secret
}

// run runs a command as the root user. Its output must have the parts, and none that begin with "!".
func (l *lab) run(code int, command string, parts ...string) string {
	l.T.Helper()
	out, err := l.Trent(l.ID, l.Secret, strings.Fields(command)...)
	got := 0
	if err != nil {
		got, out = exit.Code(err), out+err.Error()
	}
	if got != code {
		l.T.Errorf("trent %s ends with %d, want %d:\n%s", command, got, code, out)
	}
	for _, part := range parts {
		if part, absent := strings.CutPrefix(l.expand(part), "!"); strings.Contains(out, part) == absent {
			l.T.Errorf("trent %s prints %q: %t, want %t:\n%s", command, part, absent, !absent, out)
		}
	}
	return out
}

func allow(action string) string { return `"Effect":"Allow","Resource":"*","Action":"` + action + `"` }

const (
	ofRoot = `"Effect":"Allow","Principal":{"AWS":"IAM:root"},"Action":"kms:*","Resource":"*"`
	ofAcme = `,"Condition":{"StringEquals":{"kms:EncryptionContext:tenant":"acme"}}`
	toBob  = `,"Principal":{"AWS":"IAM:user/bob"}`
)

func TestWho(t *testing.T) {
	l := newLab(t)
	l.user("ann", `"Sid":"Tenant",`+allow("kms:Decrypt")+ofAcme)
	l.user("bob")
	l.user("carol")
	l.user("dan", allow("iam:PutUserPolicy"))
	l.user("erin", allow("iam:CreateAccessKey"))
	l.user("fay", `"Effect":"Allow","Action":"iam:CreateAccessKey","Resource":"IAM:user/${aws:username}"`)
	l.role("hop", `{"AWS":"IAM:user/carol"}`)
	l.role("reader", `{"AWS":"IAM:role/hop","Federated":"issuer.example"}`, allow("kms:Decrypt"))
	l.kms("CreateGrant", request{
		"KeyId": l.key, "GranteePrincipal": l.expand("IAM:user/bob"), "Operations": []string{"Decrypt"},
		"Constraints": request{"EncryptionContextEquals": request{"app": "shop"}},
	})
	const who = "access who alias/orders --action kms:Decrypt"
	l.T.Log(l.run(0, who,
		"IAM:user/ann\n  Decrypt: only if encryption context tenant = acme\n    by statement 1", `1 ("Tenant") of IAM policy user/ann/p`,
		"IAM:user/bob\n  Decrypt: only if encryption context app = shop, with no other pair\n    by grant ",
		"IAM:user/carol\n  can get access by sts:AssumeRole on IAM:role/hop, then IAM:role/reader: yes",
		"IAM:user/dan\n  can get access by iam:PutUserPolicy on IAM:user/dan: yes",
		"IAM:user/erin\n  can get access by iam:CreateAccessKey on IAM:user/ann: yes", "!user/fay",
		"issuer.example\n  can get access by sts:AssumeRoleWithWebIdentity on IAM:role/reader: yes",
		"IAM:role/reader\n  Decrypt: yes", "can give access by kms:PutKeyPolicy: yes", "Note: No session policy", "!Warning"))
	l.run(0, who+" --principal FAY", "Decrypt: no: none of fay's IAM policies allows this", "!user/ann")
	l.run(1, who+" --principal nobody", "is not a user or role")
	l.run(2, "access who alias/orders --action kms:Decrpyt", "is not an action on a key")
	l.run(0, "access who alias/orders --principal root --action secrets:GetSecretValue", "GetSecretValue: no: neither the key policy")

	// Pages of one principal give what one page gives.
	var whole, paged []access.PrincipalAccess
	for limit, rows := range map[int]*[]access.PrincipalAccess{1: &paged, 1000: &whole} {
		l.check(pages(t.Context(), "GetKeyAccess", request{"KeyId": l.key, "Limit": limit}, func(out *access.GetKeyAccessOutput) access.Page {
			*rows = append(*rows, out.Principals...)
			return out.Page
		}))
	}
	if diff := cmp.Diff(whole, paged); diff != "" || len(whole) != 9 {
		t.Errorf("%d principals, want 9; by pages (-whole +paged):\n%s", len(whole), diff)
	}

	rail := l.file(`"Effect":"Deny","Action":["kms:Decrypt","kms:Decrpyt"],"Resource":"*","Condition":{"NotIpAddress":{"aws:SourceIp":"127.0.0.0/8"}}`)
	rootID, rootSecret := l.ID, l.Secret
	l.ID, l.Secret = l.Operator("olga")
	l.run(0, "operator guardrail put "+l.File.Account+" office "+rail, "Did you mean kms:Decrypt?")
	l.ID, l.Secret = rootID, rootSecret
	l.run(0, who+" --principal reader", "yes, but not if source address is not in 127.0.0.0/8", "by statement 1 of guard rail office")
	l.run(3, "access check --type Guardrail "+rail, "Warning (UnknownAction)")

	id, secret := l.accessKey("ann")
	for _, command := range []string{who, "access diff alias/orders " + l.file(ofRoot), "access why x", "access check " + rail, "inventory"} {
		if out, err := l.Trent(id, secret, strings.Fields(command)...); !awsclient.IsCode(err, "AccessDeniedException") {
			t.Errorf("trent %s by a user without permissions: %v, %s", command, err, out)
		}
	}
}

func TestWhoCanBecomeANamedSession(t *testing.T) {
	l := newLab(t)
	for _, name := range []string{"policy", "grant", "trust", "none"} {
		l.user(name)
		l.role(name, `{"AWS":"IAM:user/`+name+`"}`)
	}
	session := func(role string) string { return "arn:aws:sts::" + l.File.Account + ":assumed-role/" + role + "/job" }
	l.role("reader", `{"AWS":"`+session("trust")+`"}`, allow("kms:Decrypt"))
	l.kms("PutKeyPolicy", request{"KeyId": l.key, "Policy": l.document(ofRoot, allow("kms:Decrypt")+`,"Principal":{"AWS":"`+session("policy")+`"}`)})
	l.kms("CreateGrant", request{"KeyId": l.key, "GranteePrincipal": session("grant"), "Operations": []string{"Decrypt"}})
	l.run(0, "access who alias/orders --action kms:Decrypt",
		"IAM:user/policy\n  can get access by sts:AssumeRole on IAM:role/policy: yes",
		"IAM:user/grant\n  can get access by sts:AssumeRole on IAM:role/grant: yes",
		"IAM:user/trust\n  can get access by sts:AssumeRole on IAM:role/trust, then IAM:role/reader: yes", "!user/none")
}

func TestDiff(t *testing.T) {
	l := newLab(t)
	l.user("bob")
	diff := func(statements ...string) string { return "access diff alias/orders " + l.file(statements...) }
	l.run(0, diff(ofRoot), "Nobody gains or loses anything.")
	conditional := allow("kms:Decrypt") + toBob + ofAcme
	l.run(3, diff(ofRoot, conditional), "user/bob\n  gains Decrypt\n    before: no", "after:  only if encryption context tenant = acme")
	l.run(3, diff(ofRoot, allow("kms:ReEncrypt*")+toBob), "gains ReEncryptFrom, ReEncryptTo\n")
	l.run(3, diff(ofRoot, allow("secrets:GetSecretValue")+toBob), "gains secrets:GetSecretValue\n")
	l.run(0, diff(ofRoot, conditional)+" --old "+l.file(ofRoot, allow("kms:Decrypt")+toBob), "loses Decrypt\n    before: yes")
	l.T.Log(l.run(3, diff(ofRoot, allow("kms:Decrypt")+`,"Principal":"*"`)+" --fail-on Public", "Warning (Public)", "anybody in any account\n  gains Decrypt"))
	confined := `,"Principal":"*","Condition":{"StringEquals":{"kms:CallerAccount":"%s"}}`
	l.run(0, diff(ofRoot, allow("kms:Decrypt")+fmt.Sprintf(confined, l.File.Account))+" --fail-on warnings", "user/bob", "!anybody", "!any service")
	l.run(3, diff(ofRoot, allow("kms:Decrypt")+fmt.Sprintf(confined, "444455556666")), "Warning (CrossAccount)", "!Public")
	l.run(3, diff(ofRoot, allow("kms:*")+`,"Principal":{"AWS":["444455556666","arn:aws:iam::555566667777:user/x"],"Service":"ses.amazonaws.com"}`),
		"Warning (CrossAccount)", "any principal of account 444455556666", "user/x\n  gains", "only if their own account allows it", "ses.amazonaws.com\n  gains")
	l.run(3, diff(allow("kms:Decrypt")+toBob), "Warning (Lockout)", "Warning (CallerLockout)", "IAM:root\n  loses")
	l.run(3, diff(ofRoot, allow("kms:Decrpyt")+toBob), "Did you mean kms:Decrypt?")
	l.run(3, diff(ofRoot, `"Effect":"Deny","Action":"kms:Decrypt"`+toBob), "has no Resource, so this Deny has no effect", "Nobody gains")
	l.run(3, diff(ofRoot, allow("kms:Decrypt")+`,"Principal":{"AWS":"IAM:user/rob"}`), "Warning (UnknownPrincipal)")
	l.run(2, diff(`"Effect":"Permit"`), "MalformedPolicyDocumentException")
	l.run(3, "access check "+l.file(allow("kms:*")+`,"Principal":"*"`), "Warning (Public)")
	if out := l.run(0, diff(ofRoot, conditional)+" --fail-on none --format json", `"Change": "Gains"`); !json.Valid([]byte(out)) {
		t.Errorf("no JSON: %s", out)
	}
}

// lastEvent returns the ID of the newest record of an operation.
func (l *lab) lastEvent(name string) string {
	body, err := l.root.JSON(l.T.Context(), "cloudtrail", "TrentAudit.SearchEvents", fmt.Appendf(nil, `{"EventName":%q}`, name))
	l.check(err)
	var found struct{ Events []string }
	l.check(json.Unmarshal(body, &found))
	var e struct{ EventID string }
	l.check(json.Unmarshal([]byte(found.Events[0]), &e))
	return e.EventID
}

func nextSecond() {
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(1050 * time.Millisecond)))
}

func TestWhy(t *testing.T) {
	l := newLab(t)
	l.user("ann", allow("kms:Encrypt")+ofAcme, allow("kms:Decrypt"), `"Sid":"Never","Effect":"Deny","Action":"kms:Decrypt","Resource":"*"`)
	ann := l.client(l.accessKey("ann"))
	var sealed struct{ CiphertextBlob []byte }
	l.check(l.root.KMS(t.Context(), "Encrypt", request{"KeyId": l.key, "Plaintext": []byte("x")}, &sealed))
	l.run(2, "access why "+l.lastEvent("Encrypt"), "No policy refused this call")
	l.run(1, "access why 1b4e28ba-2fa1-41d2-883f-0016d3cca427", "has no event")
	nextSecond() // records have whole seconds
	refused := func(operation string, in request) string {
		if err := ann.KMS(t.Context(), operation, in, nil); !awsclient.IsCode(err, "AccessDeniedException") {
			t.Fatalf("%s: %v, want a refusal", operation, err)
		}
		return "access why " + l.lastEvent(operation)
	}
	encrypt := refused("Encrypt", request{"KeyId": "alias/orders", "Plaintext": []byte("x"), "EncryptionContext": request{"tenant": "other"}})
	l.T.Log(l.run(3, encrypt, "no: none of ann's IAM policies allows this; statement 1 of IAM policy user/ann/p requires that encryption context tenant = acme",
		"changed since: no"))
	l.run(3, refused("Decrypt", request{"CiphertextBlob": sealed.CiphertextBlob}), `denied by statement 3 ("Never") of IAM policy user/ann/p`, l.key)
	list := refused("ListKeys", request{})
	l.run(3, list, "kms:ListKeys on *", "none of ann's")
	foreign := refused("DescribeKey", request{"KeyId": strings.Replace(l.key, l.File.Account, "444455556666", 1)})
	nextSecond()
	l.iam("PutUserPolicy", "UserName", "ann", "PolicyName", "more", "PolicyDocument", l.document(allow("kms:*")))
	l.run(0, encrypt, "Allowed today: yes", "changed since: yes", "PutUserPolicy by IAM:root")
	l.run(0, list, "Allowed today: yes")
	l.run(3, foreign, "only if the resource's owner allows it")

	l.role("app", `{"AWS":"IAM:root"}`, allow("kms:*"))
	tokens := sts.New(sts.Options{Region: l.File.Region, BaseEndpoint: &l.URL, Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
		return aws.Credentials{AccessKeyID: ann.Credentials.AccessKeyID, SecretAccessKey: string(ann.Credentials.SecretAccessKey)}, nil
	})})
	assume := &sts.AssumeRoleInput{RoleArn: new(l.expand("IAM:role/app")), RoleSessionName: new("job"), Policy: new(l.document(allow("kms:ListKeys")))}
	if _, err := tokens.AssumeRole(t.Context(), assume); err == nil {
		t.Fatal("ann assumes a role without permission")
	}
	l.run(3, "access why "+l.lastEvent("AssumeRole"), "sts:AssumeRole on IAM:role/app", "none of ann's IAM policies")
	l.iam("PutUserPolicy", "UserName", "ann", "PolicyName", "more", "PolicyDocument", l.document(allow("sts:AssumeRole")))
	session, err := tokens.AssumeRole(t.Context(), assume)
	l.check(err)
	ann.Credentials = clitest.Credentials(*session.Credentials.AccessKeyId, *session.Credentials.SecretAccessKey, *session.Credentials.SessionToken)
	l.run(1, refused("DescribeKey", request{"KeyId": l.key}), "does not have the session policy that refused the call; the other policies say: yes")
}

func TestRefusalsHideAliasesOfOtherAccounts(t *testing.T) {
	l := newLab(t)
	other, err := l.Node.Service().CreateAccount(t.Context(), "444455556666")
	l.check(err)
	l.ID, l.Secret = other.AccessKeyID, other.SecretAccessKey
	l.root = l.client(l.ID, l.Secret)
	prefix, id, _ := strings.Cut(l.key, "key/")
	for operation, member := range map[string]string{"Encrypt": "Plaintext", "Decrypt": "CiphertextBlob"} {
		if err := l.root.KMS(t.Context(), operation, request{"KeyId": prefix + "alias/orders", member: []byte("x")}, nil); err == nil {
			t.Fatalf("%s by a stranger succeeds", operation)
		}
		body, err := l.root.JSON(t.Context(), "cloudtrail", "TrentAudit.SearchEvents", fmt.Appendf(nil, `{"EventName":%q}`, operation))
		l.check(err)
		if text := string(body); !strings.Contains(text, "alias/orders") || strings.Contains(text, id) {
			t.Errorf("the stranger's record of %s is %s, want the alias without the key's ID", operation, text)
		}
	}
	l.run(3, "access why "+l.lastEvent("Encrypt"), "only if the resource's owner allows it", "!"+id)
}

func TestWhySeesRolesComeAndGo(t *testing.T) {
	l := newLab(t)
	l.user("ann")
	l.role("old", `{"AWS":"IAM:root"}`)
	id, secret := l.accessKey("ann")
	tokens := sts.New(sts.Options{Region: l.File.Region, BaseEndpoint: &l.URL, Credentials: l.IAM(id, secret).Options().Credentials})
	nextSecond()
	why := map[string]string{}
	for _, role := range []string{"new", "old", "never"} {
		if _, err := tokens.AssumeRole(t.Context(), &sts.AssumeRoleInput{RoleArn: new(l.expand("IAM:role/" + role)), RoleSessionName: new("job")}); err == nil {
			t.Fatalf("ann assumes the role %s without permission", role)
		}
		why[role] = "access why " + l.lastEvent("AssumeRole")
	}
	nextSecond()
	l.role("new", `{"AWS":"IAM:user/ann"}`)
	l.iam("DeleteRole", "RoleName", "old")
	l.run(0, why["new"], "Allowed today: yes", "changed since: yes", "CreateRole by", "!DeleteRole", "Only the action that was refused")
	l.run(3, why["old"], "changed since: yes", "DeleteRole by", "!CreateRole")
	l.run(3, why["never"], "changed since: no")
}

func TestInventory(t *testing.T) {
	l := newLab(t)
	l.kms("EnableKeyRotation", request{"KeyId": l.key})
	l.kms("Encrypt", request{"KeyId": l.key, "Plaintext": []byte("x")})
	l.kms("CreateKey", request{
		"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY", "Tags": []request{{"TagKey": "team", "TagValue": "web"}},
		"Policy": l.document(ofRoot, allow("kms:Verify")+`,"Principal":"*"`),
	})
	var keyring struct{ KeyMetadata struct{ Arn string } }
	l.check(l.root.KMS(t.Context(), "CreateKey", request{
		"Policy": l.document(ofRoot, allow("secrets:*")+`,"Principal":{"AWS":"IAM:root"}`), "Description": "a\r\nb\x1b",
	}, &keyring))
	l.kms("CreateSecret", request{"KeyId": keyring.KeyMetadata.Arn, "SecretId": "db", "NumberOfBytes": 32})
	l.run(0, "access who --action secrets:GetSecretValue "+keyring.KeyMetadata.Arn, "IAM:root\n  secrets:GetSecretValue: yes")
	l.T.Log(l.run(0, "inventory", `"alias/orders","'=orders",,Enabled,SYMMETRIC_DEFAULT`, ",365,", `"team=web"`, ",Public,", ",None,,false,", "!\x1b"))
	l.run(0, "inventory --format json", `"lastUse"`, `"secrets": 1`, `"unusedSince"`, `"quantumVulnerable": true`)
	l.run(0, "inventory --format cyclonedx --nodes", `"AES-256-GCM"`, `"device"`)
	l.run(2, "inventory --format xml")
	l.user("nas", allow("kms:Decrypt"))
	_, key, err := ed25519.GenerateKey(nil)
	l.check(err)
	der, err := clientcert.SelfSigned(key, "=nas", time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC))
	l.check(err)
	body, err := clientcert.Body(der, nil, "")
	l.check(err)
	l.check(l.root.IAM(t.Context(), "UploadSigningCertificate", map[string][]string{"UserName": {"nas"}, "CertificateBody": {body}}, nil))
	l.check(l.root.IAM(t.Context(), "CreateServiceSpecificCredential", map[string][]string{"UserName": {"nas"}, "ServiceName": {"vault"}}, nil))
	l.run(0, "inventory", `client certificate,,,"user nas: `, `=nas",,Inactive,`, "2099-01-01T00:00:00Z", `client token,,,"user nas: ACCA`, "!trent.")
	l.run(0, "inventory --format cyclonedx", `"type": "token"`, `"subjectName": "CN=`)
	l.user("ann", allow("kms:ListKeys"), allow("kms:ListAliases"))
	l.ID, l.Secret = l.accessKey("ann")
	l.run(1, "inventory", "alias/orders", "Left out: what needs kms:DescribeKey, for 3 of the keys", "Left out: client certificates",
		"!=orders", "!team", "!Public")
}

func TestDenyThatLeavesSecretsOpen(t *testing.T) {
	f := nodetest.Config(t)
	const outside = `"Effect":"Deny","Resource":"*","Condition":{"NotIpAddress":{"aws:SourceIp":"127.0.0.0/8"}},"Action":`
	l := &lab{Served: &clitest.Served{Served: &nodetest.Served{T: t, File: f}}}
	endpoint := l.file(allow("*")+`,"Principal":"*"`, denyKMS+`,"Principal":{"AWS":"444455556666"}`)
	f.Listeners[0].EndpointID, f.Listeners[0].EndpointPolicyFile = "vpce-0123456789abcdef0", endpoint
	l = labOf(t, f)
	office, secrets := l.file(outside+`"kms:*"`), l.file(outside+`"secrets:*"`)
	const advice = `Statement 1 denies kms:Decrypt but not the secrets of KV mounts and KMIP clients. Add "secrets:*" to its Action.`
	l.run(3, "access check --type Guardrail "+office, "Warning (SecretsOpen): "+advice)
	l.run(3, "access check --fail-on SecretsOpen --type EndpointPolicy "+endpoint, "Statement 2 denies")

	l.ID, l.Secret = l.Operator("olga")
	put := "operator guardrail put " + f.Account
	l.run(0, "operator status", "endpoint_omits_secrets", "but not secrets: api.", "!guardrail_omits_secrets")
	l.run(0, put+" office "+office, "Warning: guard rail office: "+advice)
	l.run(0, "operator status", "guardrail_omits_secrets", f.Account+"/office.")
	l.run(0, put+" secrets "+secrets, "!Warning")
	l.run(0, put+" office "+office, "!Warning")
	l.run(0, "operator status", "!guardrail_omits_secrets")
}
