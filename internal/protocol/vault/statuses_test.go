package vault_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/testing/testutil"
)

var ignoredPattern = regexp.MustCompile(`ignored these unrecognized parameters: \[([^\]]*)\]`)

// ignoredIn returns the parameters that an answer warns of.
func ignoredIn(answer string) []string {
	if m := ignoredPattern.FindStringSubmatch(answer); m != nil {
		return strings.Fields(m[1])
	}
	return nil
}

// TestNotStored: OpenStack's Castellan takes a 400 for success.
func TestNotStored(t *testing.T) {
	t.Parallel()
	l, ctx := newLab(t), t.Context()
	c := l.admin()
	const write = `PUT secret/data/a {"data":{"a":"b"}}`
	c.want(write + ` => 200`)
	c.want(write+` => 403 namespaces`, "X-Vault-Namespace", "team")
	c.want(`PUT none/data/a {"data":{}} => 403 there is no mount`)
	c.want(`PUT secret/data/a {"data":{"a":"$long"}} => 403 `)
	c.want(`PUT secret/data/a {"data":{},"options":{"cas":7}} => 400 did not match`)
	c.want(`PUT secret/data/a {"data":{"a":"` + strings.Repeat("$long", 32) + `"}} => 403 body exceeds`)
	c.want(`PUT secret/a {"a":"b"} => 403 KV version 2`)
	c.want(`PUT team/secret/data/a {"data":{}} => 403 unsupported operation`)
	c.want(`PUT secret/config {} => 405`)

	ring := testutil.Must(l.KMS().DescribeKey(ctx, &kms.DescribeKeyInput{KeyId: new("alias/kv/secret")}))(t).KeyMetadata.KeyId
	testutil.Must(l.KMS().DisableKey(ctx, &kms.DisableKeyInput{KeyId: ring}))(t)
	c.want(write + ` => 403 is disabled`)
	testutil.Must(l.KMS().EnableKey(ctx, &kms.EnableKeyInput{KeyId: ring}))(t)

	limit := &fsm.SetStorageLimit{Scope: l.File.Account, MiB: 1}
	testutil.Must(l.Node.Cluster().Propose(ctx, fsm.Command{Attempt: 1, Body: limit}))(t)
	large := `PUT secret/data/a {"data":{"a":"` + strings.Repeat("s", 60<<10) + `"}}`
	for range 20 {
		c.send(large)
	}
	if status, answer := c.send(large); status != 403 || !strings.Contains(answer, "Storage quota") {
		t.Errorf("a write to a full account answers %d %s, want 403 and the quota", status, answer)
	}
}

// TestInvalidToken: Agent logs in again if, and only if, a 403 has these words.
func TestInvalidToken(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	secret := testutil.Must((&vaultenrol.Client{User: "app", Mounts: []string{"secret"}}).Enrol(t.Context(), l.root))(t).Secret
	for _, c := range []*client{l.client("").login("approle", appRole("app", secret)), l.client(secret)} {
		if _, answer := c.want(`PUT secret/data/a {"data":{}} => 403 permission denied`); strings.Contains(answer, "invalid token") {
			t.Errorf("a policy's refusal says %s, want nothing of the token", answer)
		}
		c.want(`PUT auth/token/revoke-self => 204`)
		c.want(`GET secret/data/a => 403 permission denied.*invalid token`)
	}
}

// TestBatches gives every kind of batch one bad item.
func TestBatches(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	c := l.admin()
	c.want(`PUT transit/keys/ed {"type":"ed25519"} => 204`)
	c.want(`PUT transit/keys/mac {"type":"hmac"} => 204`)
	const bad = `{"plaintext":"?","ciphertext":"?","input":"?","signature":"vault:v1:YQ==","reference":"bad"}`
	for _, b := range []struct {
		path, good, result string
		strict             bool
	}{
		{"encrypt/k", `{"plaintext":"YQ=="}`, `"ciphertext":`, true},
		{"rewrap/k", `{"ciphertext":"$ciphertext"}`, `"ciphertext":`, false},
		{"decrypt/k", `{"ciphertext":"$ciphertext"}`, `"plaintext":"YQ=="`, true},
		{"sign/ed", `{"input":"YQ=="}`, `"signature":`, false},
		{"verify/ed", `{"input":"YQ==","signature":"$signature"}`, `"valid":false.*"valid":true`, false},
		{"hmac/mac", `{"input":"YQ=="}`, `"hmac":`, false},
		{"verify/mac", `{"input":"YQ==","hmac":"$hmac"}`, `"valid":false.*"valid":true`, false},
	} {
		failed, partial := 200, 200
		if b.strict {
			failed, partial = 400, 207
		}
		const line = `PUT transit/%s {"batch_input":[%s]%s} => %d "error":.*"reference":"bad".*%s`
		const code = `,"partial_failure_response_code":207`
		c.want(fmt.Sprintf(line, b.path, bad+","+b.good, "", failed, b.result))
		c.want(fmt.Sprintf(line, b.path, bad+","+b.good, code, partial, b.result))
		c.want(fmt.Sprintf(line, b.path, bad, code, failed, ""))
	}
	c.want(`PUT transit/sign/none {"batch_input":[{"input":"YQ=="}]} => 400 ^\{"errors":\["signing key not found`)
	c.want(`PUT transit/sign/k {"batch_input":[{"input":"YQ=="}]} => 400 ^\{"errors"`)
	id := testutil.Must(l.KMS().DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: new("alias/ed")}))(t).KeyMetadata.KeyId
	testutil.Must(l.KMS().DisableKey(t.Context(), &kms.DisableKeyInput{KeyId: id}))(t)
	c.want(`PUT transit/sign/ed {"batch_input":[{"input":"YQ=="}]} => 403 is disabled`)
}

func TestIgnoredParameters(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	c := l.admin()
	secret := testutil.Must((&vaultenrol.Client{User: "app", Mounts: []string{"secret"}}).Enrol(t.Context(), l.root))(t).Secret
	l.role(l.root)
	const warned = ` => 200 unrecognized parameters: \[odd\]`
	for _, line := range []string{
		`PUT transit/keys/k {"odd":1}` + warned,
		`PUT transit/keys/k/config {"odd":1}` + warned,
		`PUT transit/keys/k {"name":"k","odd":null} => 204`,
		`PUT transit/encrypt/k {"name":"other","plaintext":""} => 200 "warnings":null`,
		`PUT transit/encrypt/new {"plaintext":"","odd":1}` + warned,
		`PUT transit/encrypt/k {"batch_input":[{"plaintext":"","odd":1},{"plaintext":"","odd":2}]}` + warned,
		`PUT transit/random {"j":1,"i":1,"h":1,"g":1,"f":1,"e":1,"d":1,"c":1,"b":1,"a":1} => 200 \[a b c d e f g h\]`,
		`PUT secret/data/a {"data":{},"options":{"other":1},"odd":1}` + warned,
		`PUT secret/metadata/a {"odd":1} => 204`,
		`PUT auth/approle/login {"role_id":"app","secret_id":"` + secret + `","role":null,"odd":1}` + warned,
		`PUT auth/kubernetes/login {"role":"api","jwt":"` + jwt(t) + `","role_id":null,"odd":1}` + warned,
	} {
		c.want(line)
	}
}

// TestVaultSharp sends what the library for .NET makes of its request classes with their defaults.
func TestVaultSharp(t *testing.T) {
	t.Parallel()
	c := newLab(t).admin()
	for _, line := range script(t, "vaultsharp.txt") {
		c.want(strings.TrimPrefix(line, "! "))
	}
}
