package vault_test

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

const (
	issuer  = "https://kubernetes.example"
	subject = "system:serviceaccount:prod:api"
)

// issuerKey signs with RS256, as Kubernetes does.
var issuerKey = sync.OnceValue(func() *rsa.PrivateKey {
	key, _ := rsa.GenerateKey(rand.Reader, 2048) // fails only for other sizes
	return key
})

var b64 = base64.RawURLEncoding.EncodeToString

// jwt makes a service account's token. more are pairs of claim and value.
func jwt(t *testing.T, more ...any) string {
	now := time.Now().Unix()
	claims := map[string]any{
		"iss": issuer, "sub": subject, "aud": []string{"vault"}, "iat": now, "nbf": now, "exp": now + 600,
		"kubernetes.io": map[string]any{"namespace": "prod", "serviceaccount": map[string]any{"name": "api", "uid": "1"}},
	}
	for pair := range slices.Chunk(more, 2) {
		claims[pair[0].(string)] = pair[1]
	}
	text := b64([]byte(`{"alg":"RS256","kid":"1"}`)) + "." + b64(testutil.Must(json.Marshal(claims))(t))
	digest := sha256.Sum256([]byte(text))
	return text + "." + b64(testutil.Must(rsa.SignPKCS1v15(nil, issuerKey(), crypto.SHA256, digest[:]))(t))
}

// iam calls an operation. members are pairs of name and value.
func (l *lab) iam(c *awsclient.Client, operation string, members ...string) {
	l.T.Helper()
	in := url.Values{}
	for pair := range slices.Chunk(members, 2) {
		in.Set(pair[0], pair[1])
	}
	if err := c.IAM(l.T.Context(), operation, in, nil); err != nil {
		l.T.Fatalf("%s: %v", operation, err)
	}
}

// provider registers an issuer, and returns the provider's ARN.
func (l *lab) provider(c *awsclient.Client, issuer string) string {
	l.iam(c, "CreateOpenIDConnectProvider", "Url", issuer, "ClientIDList.member.1", "vault")
	arn := testutil.Must(c.ProviderARN(l.T.Context(), issuer))(l.T)
	l.iam(c, "PutOpenIDConnectProviderKeys", "OpenIDConnectProviderArn", arn,
		"KeySet", fmt.Sprintf(`{"keys":[{"kty":"RSA","kid":"1","e":"AQAB","n":%q}]}`, b64(issuerKey().N.Bytes())))
	return arn
}

// role lets the subject log in to the role api at the mount kubernetes.
func (l *lab) role(c *awsclient.Client) (provider, mount string) {
	provider = l.provider(c, issuer)
	role := vaultenrol.Client{User: "api", Mounts: []string{"secret"}, Keys: []string{"api-*"}, Write: true}
	return provider, testutil.Must(role.EnrolRole(l.T.Context(), c, vaultenrol.Login{Issuer: issuer, Subjects: []string{subject}, Mount: "kubernetes"}))(l.T)
}

var clientToken = regexp.MustCompile(`"client_token":"([^"]+)"`)

// login returns a client with the token that a login has given.
func (c *client) login(mount, body string) *client {
	c.t.Helper()
	_, answer := c.want("POST auth/" + mount + "/login " + body + ` => 200 "lease_duration":3600,.*"renewable":true`)
	m := clientToken.FindStringSubmatch(answer)
	if m == nil {
		c.t.FailNow()
	}
	return &client{t: c.t, address: c.address, token: m[1]}
}

func appRole(role, secret string) string {
	return fmt.Sprintf(`{"role_id":%q,"secret_id":%q}`, role, secret)
}
func withJWT(role, jwt string) string { return fmt.Sprintf(`{"role":%q,"jwt":%q}`, role, jwt) }

// audited stops the node, and returns its audit log.
func (l *lab) audited() (log string) {
	l.Stop()
	for _, file := range testutil.Must(filepath.Glob(filepath.Join(l.File.Audit.Dir, "*")))(l.T) {
		b, _ := os.ReadFile(file) //nolint:gosec // what is missing shows in the log
		log += string(b)
	}
	return log
}

func TestAppRole(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	secret := testutil.Must((&vaultenrol.Client{User: "app", Mounts: []string{"secret"}, Write: true, Days: 2}).Enrol(t.Context(), l.root))(t)
	nobody, body := l.client("stale"), appRole("app", secret.Secret)
	nobody.want(`POST auth/approle/login ` + appRole("other", secret.Secret) + ` => 400 invalid role or secret ID`)
	nobody.want(`POST auth/approle/login {"role_id":"app"} => 400 missing parameter`)
	nobody.want(`POST auth/approle/login {"role_id":"$long"} => 400 at most`)
	one, two, brief := nobody.login("approle", body), nobody.login("other/mount", body), nobody.login("approle", body)
	nobody.want(`POST auth/approle/login ` + appRole("app", one.token) + ` => 400 invalid role or secret ID`)
	brief.want(`PUT auth/token/renew-self {"increment":"1s"} => 200 "lease_duration":1,`)

	one.want(`PUT secret/data/a {"data":{}} => 200`)
	one.want(`PUT transit/keys/a => 403`)
	one.want(`PUT auth/token/renew-self {"increment":"1d"} => 200 "lease_duration":86400,.*"warnings":null`)
	one.want(`GET auth/token/lookup-self => 200 "creation_ttl":3600,"display_name":"app".*"ttl":86[34]\d\d,`)
	one.want(`PUT auth/token/renew-self {"increment":9000000} => 200 "lease_duration":172[78]\d\d,.*capped`) // the secret ID's date
	one.want(`PUT auth/token/renew-self {"increment":"-1h"} => 400 no duration`)
	one.want(`PUT auth/token/revoke-self => 204`)
	one.want(`GET secret/data/a => 403 Log in again`)
	two.want(`GET secret/data/a => 200`)

	nodetest.Wait(t, "the token expires", func() bool { status, _ := brief.send("GET secret/data/a"); return status != 200 })
	brief.want(`PUT auth/token/renew-self => 403 expired at`)

	l.iam(l.root, "DeleteServiceSpecificCredential", "UserName", "app", "ServiceSpecificCredentialId", secret.ID)
	two.want(`GET secret/data/a => 403`)
	nobody.want(`POST auth/approle/login ` + body + ` => 400 invalid role or secret ID`)
	log := l.audited()
	for text, want := range map[string]bool{
		secret.Secret: false, one.token: false, `"eventName":"Login"`: true, `"eventName":"RevokeToken"`: true, `"accessKeyId":"ALOG`: true,
	} {
		if strings.Contains(log, text) != want {
			t.Errorf("the audit log has %.12s: %t, want %t", text, !want, want)
		}
	}
}

func TestJWT(t *testing.T) {
	l := newLab(t)
	provider, mount := l.role(l.root)
	l.provider(l.root, "https://other.example")
	id, secret := l.Tenant("444455556666")
	_, tenantMount := l.role(testutil.Must(awsclient.At(l.URL, l.File.Region, clitest.Credentials(id, secret, ""), ""))(t))
	nobody, good := l.client(""), jwt(t)
	for request, want := range map[string]string{
		"kubernetes/login " + withJWT("api", jwt(t, "sub", subject+"2")):             "403 Not authorized",
		"kubernetes/login " + withJWT("none", good):                                  "403 Not authorized",
		"kubernetes/login " + withJWT("vault/api", good):                             "400 invalid role name",
		"kubernetes/login " + withJWT("api", jwt(t, "aud", "other")):                 "400 audience",
		"kubernetes/login " + withJWT("api", jwt(t, "iat", 1, "nbf", 1, "exp", 2)):   "400 expired",
		"kubernetes/login " + withJWT("api", good[:len(good)-8]+"AAAAAAAA"):          "400 could not be validated",
		"kubernetes/login " + withJWT("api", jwt(t, "iss", "https://other.example")): "400 not that of the token's issuer",
		"jwt/login " + withJWT("api", good):                                          "400 vault:mount=jwt",
		"999999999999-kubernetes/login " + withJWT("api", good):                      "400 No OpenIDConnect provider",
	} {
		nobody.want("POST auth/" + request + " => " + want)
	}

	// One token and one name of a mount lead to the account that the path names.
	pod, tenant := nobody.login("kubernetes", withJWT("api", good)), nobody.login(tenantMount, withJWT("api", good))
	pod.want(`GET auth/token/lookup-self => 200 111122223333:assumed-role/api/system.serviceaccount.prod.api`)
	pod.want(`PUT secret/data/a {"data":{}} => 200`)
	tenant.want(`GET secret/data/a => 404`)
	pod.want(`PUT transit/encrypt/api-1 {"plaintext":""} => 200`)
	pod.want(`PUT transit/encrypt/other {"plaintext":""} => 403`)
	pod.want(`PUT auth/token/renew-self {"increment":"24h"} => 200 "lease_duration":43[12]\d\d,.*capped`)

	second := nobody.login(mount, withJWT("api", good+"\n"))
	second.want(`PUT auth/token/revoke-self => 204`)
	second.want(`GET secret/data/a => 403`)
	l.iam(l.root, "PutRolePolicy", "RoleName", "api", "PolicyName", "older", "PolicyDocument", `{"Version":"2012-10-17","Statement":
		{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"DateLessThan":{"aws:TokenIssueTime":"2999-01-01T00:00:00Z"}}}}`)
	pod.want(`GET secret/data/a => 403 explicit deny`)
	l.iam(l.root, "DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn", provider)
	pod.want(`GET auth/token/lookup-self => 403 Log in again`)
	tenant.want(`GET auth/token/lookup-self => 200 444455556666`)
	if log := l.audited(); strings.Contains(log, good[len(good)-40:]) || !strings.Contains(log, `"roleArn":"arn:aws:iam::111122223333:role/vault/api"`) {
		t.Error("the audit log has the JWT, or lacks the role")
	}
}

func TestGuardRailsAndExpiry(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.role(l.root)
	admin := l.admin()
	all := []*client{admin, admin.login("approle", appRole("admin", admin.token)), admin.login("kubernetes", withJWT("api", jwt(t)))}
	admin.want(`PUT transit/keys/api-1 => 204`)
	rail := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"},
		{"Effect":"Deny","Action":["kms:Encrypt","kms:CreateAlias","secrets:GetSecretValue"],"Resource":"*"}]}`
	if err := l.Node.Service().PutGuardrail(t.Context(), l.File.Account, "rail", rail); err != nil {
		t.Fatal(err)
	}
	for _, c := range all {
		for _, request := range []string{`PUT transit/encrypt/api-1 {"plaintext":""}`, `PUT transit/keys/api-2`, `GET secret/data/none`} {
			c.want(request + " => 403 explicit deny")
		}
		c.want(`PUT transit/datakey/wrapped/api-1 => 200`)
	}

	// No token lasts less than a day, so the test moves the date.
	user := *l.Node.Service().State().IdentityNamed(l.File.Account, fsm.IdentityUser, "admin")
	user.Credentials = slices.Clone(user.Credentials)
	user.Credentials[0].ExpiresAt = user.Credentials[0].CreatedAt
	if err := l.Node.Service().ProposeSetup(t.Context(), &fsm.PutIdentity{Identity: user, Was: user.Version}); err != nil {
		t.Fatal(err)
	}
	admin.want(`PUT auth/token/renew-self => 403 expired at`)
	admin.want(`POST auth/approle/login ` + appRole("admin", admin.token) + ` => 400 invalid role or secret ID`)
}

// TestGoClient runs Vault's own client, over TLS.
func TestGoClient(t *testing.T) {
	t.Parallel()
	testutil.NotQuick(t)
	dir := t.TempDir()
	run := func(env []string, program string, args ...string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), program, args...) //nolint:gosec // the test's own
		cmd.Dir, cmd.Env = "testdata/goclient", env
		return cmd.CombinedOutput()
	}
	if out, err := run(nil, "go", "mod", "download"); err != nil {
		t.Skipf("Vault's Go client cannot be fetched: %v\n%s", err, out)
	}
	if out, err := run(nil, "go", "build", "-buildvcs=false", "-ldflags=-s", "-o", dir, "."); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	l := newLab(t, config.Listener{Name: "tls", Serves: config.ServesVault, Address: "127.0.0.1:0"})
	nodetest.Wait(t, "the region has an authority", func() bool { return l.Node.Authorities() != "" })
	secret, ca := l.admin().token, filepath.Join(dir, "ca.pem")
	if err := os.WriteFile(ca, []byte(l.Node.Authorities()), 0o600); err != nil {
		t.Fatal(err)
	}
	l.iam(l.root, "PutUserPolicy", "UserName", "admin", "PolicyName", "tls", "PolicyDocument", `{"Version":"2012-10-17","Statement":
		{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"Bool":{"aws:SecureTransport":"false"}}}}`)
	l.client(secret).want(`GET secret/data/a => 403 explicit deny`)
	env := []string{"VAULT_ADDR=https://" + l.Addresses[2], "VAULT_CACERT=" + ca, "ROLE_ID=admin", "SECRET_ID=" + secret}
	if out, err := run(env, filepath.Join(dir, "goclient")); err != nil {
		t.Errorf("goclient: %v\n%s", err, out)
	}
}

// TestLoginsAgainstVault compares statuses, and the members that clients read. Vault's Kubernetes method
// needs an API server, and takes the same requests as its JWT method.
func TestLoginsAgainstVault(t *testing.T) {
	t.Parallel()
	theirs, l := realVault(t), newLab(t)
	l.role(l.root)
	ours := l.admin()
	allowLogins(t, theirs, ours.token)
	both := func(pair [2]*client, line string) {
		t.Helper()
		_, answer := pair[0].want(line)
		_, original := pair[1].want(line)
		for _, m := range shapeOf(original) {
			if strings.HasPrefix(m, ".auth.") && !strings.HasPrefix(m, ".auth.metadata.") && !slices.Contains(shapeOf(answer), m) {
				t.Errorf("%.40s: Trent's answer lacks %s", line, m)
			}
		}
	}
	for _, request := range []string{
		"approle/login " + appRole("admin", "wrong"), "approle/login " + appRole("wrong", ours.token), `approle/login {"role_id":"admin"}`,
		"kubernetes/login " + withJWT("api", jwt(t, "aud", "other")), "kubernetes/login " + withJWT("api", "a.b.c"),
		"kubernetes/login " + withJWT("api", jwt(t, "iat", 1, "nbf", 1, "exp", 2)), `kubernetes/login {"role":"api"}`,
	} {
		both([2]*client{ours, theirs}, "POST auth/"+request+" => 400")
	}
	for mount, body := range map[string]string{"approle": appRole("admin", ours.token), "kubernetes": withJWT("api", jwt(t))} {
		both([2]*client{ours, theirs}, "POST auth/"+mount+"/login "+body+" => 200")
		pair := [2]*client{ours.login(mount, body), theirs.login(mount, body)}
		for _, line := range []string{
			`PUT auth/token/renew-self {"increment":"2h"} => 200 "lease_duration":7200,`,
			`GET auth/token/lookup-self => 200 "creation_ttl":3600,.*"renewable":true,"ttl":7[12]\d\d,`,
			`PUT auth/token/renew-self {"increment":600} => 200 "lease_duration":600,`,
			`PUT auth/token/renew-self => 200 "lease_duration":3600,`,
			`PUT auth/token/renew-self {"increment":"100d"} => 200 "warnings":\["`,
			`PUT auth/token/revoke-self => 204`, `PUT auth/token/renew-self => 403 permission denied`,
		} {
			both(pair, line)
		}
	}
}

// allowLogins gives Vault the AppRole admin and the role api of JWTs.
func allowLogins(t *testing.T, theirs *client, secret string) {
	t.Helper()
	public := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: testutil.Must(x509.MarshalPKIXPublicKey(issuerKey().Public()))(t)})
	for _, request := range []string{
		`POST sys/auth/approle {"type":"approle"}`, `POST sys/auth/kubernetes {"type":"jwt"}`,
		`POST auth/approle/role/admin {"token_ttl":"1h"}`, `POST auth/approle/role/admin/role-id {"role_id":"admin"}`,
		`POST auth/approle/role/admin/custom-secret-id {"secret_id":"` + secret + `"}`,
		fmt.Sprintf(`POST auth/kubernetes/config {"jwt_validation_pubkeys":[%q]}`, public),
		`POST auth/kubernetes/role/api {"role_type":"jwt","user_claim":"sub","bound_audiences":"vault","bound_subject":"` + subject +
			`","token_ttl":"1h","token_max_ttl":"12h"}`,
	} {
		if status, answer := theirs.send(request); status >= 300 {
			t.Fatalf("%.40s: Vault answers %d %s", request, status, answer)
		}
	}
}
