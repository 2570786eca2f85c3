package vault_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/cli/clitest"
	"github.com/trentkms/trent/internal/cli/operatorcmd"
	"github.com/trentkms/trent/internal/cli/vaultcmd"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/iamfile"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// lab is a node with a vault listener.
type lab struct {
	*clitest.Served
	root *awsclient.Client
}

func newLab(t *testing.T, more ...config.Listener) *lab {
	t.Helper()
	return labOf(t, nodetest.Config(t), more...)
}

func labOf(t *testing.T, f *config.File, more ...config.Listener) *lab {
	t.Helper()
	f.Listeners = append(f.Listeners, config.Listener{Name: "vault", Serves: config.ServesVault, Address: "127.0.0.1:0", PlainHTTP: true})
	f.Listeners = append(f.Listeners, more...)
	if err := f.Complete(f.DataDir); err != nil {
		t.Fatal(err)
	}
	return labAt(t, nodetest.Serve(t, f))
}

func labAt(t *testing.T, served *nodetest.Served) *lab {
	t.Helper()
	s := &clitest.Served{Served: served}
	s.Commands = append(s.Commands, vaultcmd.Command, operatorcmd.Command)
	return &lab{s, testutil.Must(awsclient.At(s.URL, s.File.Region, clitest.Credentials(s.ID, s.Secret, ""), ""))(t)}
}

func (l *lab) enrol(c vaultenrol.Client) *client {
	l.T.Helper()
	return l.client(testutil.Must(c.Enrol(l.T.Context(), l.root))(l.T).Secret)
}

func (l *lab) client(token string) *client {
	return &client{t: l.T, address: "http://" + l.Addresses[1], token: token}
}

func (l *lab) admin() *client {
	return l.enrol(vaultenrol.Client{User: "admin", Mounts: []string{"secret"}, Keys: []string{"*"}, Write: true})
}

// client sends requests, and remembers values of the answers for later ones.
type client struct {
	t              *testing.T
	address, token string
	last           map[string]string
	// crashes makes a closed connection the status 500. Some bad values make a handler of Vault panic.
	crashes bool
}

var (
	long       = base64.StdEncoding.EncodeToString(bytes.Repeat([]byte("long!"), 20_001))
	remembered = regexp.MustCompile(`"(ciphertext|signature|hmac)":"([^"]+)"`)
)

// send sends "METHOD PATH [BODY]". headers are pairs of name and value.
func (c *client) send(request string, headers ...string) (int, string) {
	c.t.Helper()
	words := append(strings.SplitN(request, " ", 3), "")
	body := os.Expand(words[2], func(name string) string {
		if name == "long" {
			return long
		}
		return c.last[name]
	})
	r := testutil.Must(http.NewRequestWithContext(c.t.Context(), words[0], c.address+"/v1/"+words[1], strings.NewReader(body)))(c.t)
	if c.token != "" {
		r.Header.Set("X-Vault-Token", c.token)
	}
	if r.Method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Add(pair[0], pair[1])
	}
	resp, err := http.DefaultClient.Do(r)
	if c.crashes && errors.Is(err, io.EOF) {
		return http.StatusInternalServerError, ""
	} else if err != nil {
		c.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	answer := string(testutil.Must(io.ReadAll(resp.Body))(c.t))
	if m := remembered.FindStringSubmatch(answer); m != nil {
		c.last = map[string]string{m[1]: m[2]}
	}
	return resp.StatusCode, answer
}

// want sends "REQUEST => STATUS [PATTERN]" and compares the answer.
func (c *client) want(line string, headers ...string) (int, string) {
	c.t.Helper()
	request, wanted, _ := strings.Cut(line, " => ")
	code, pattern, _ := strings.Cut(wanted, " ")
	status, answer := c.send(request, headers...)
	short := strings.ReplaceAll(answer, long, "LONG")
	if strconv.Itoa(status) != code || !regexp.MustCompile(strings.ReplaceAll(pattern, "$long", "LONG")).MatchString(short) ||
		answer != "" && !json.Valid([]byte(answer)) {
		c.t.Errorf("%s answers %d %.600s, want %s", request, status, strings.ReplaceAll(short, c.token, "TOKEN"), wanted)
	}
	return status, answer
}

// script returns the requests in a file of testdata.
func script(t *testing.T, file string) []string {
	lines := strings.Split(string(testutil.Must(os.ReadFile("testdata/"+file))(t)), "\n") //nolint:gosec // our own
	return slices.DeleteFunc(lines, func(line string) bool { return line == "" || line[0] == '#' })
}

func TestRequests(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	c := l.admin()
	for _, line := range script(t, "requests.txt") {
		c.want(strings.TrimPrefix(line, "! "))
	}
	l.Stop()
	var stored []byte
	for _, dir := range []string{l.File.Audit.Dir, filepath.Join(l.File.DataDir, "raft")} {
		_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
			b, _ := os.ReadFile(path) //nolint:gosec // what is missing shows below
			stored = append(stored, b...)
			return nil
		})
	}
	for text, want := range map[string]bool{
		c.token: false, `{"data":"BB"}`: false, `"protocol":"vault"`: true, `"eventName":"DeleteServiceSpecificCredential"`: true,
	} {
		if bytes.Contains(stored, []byte(text)) != want {
			t.Errorf("the node has stored %.20s: %t, want %t", text, !want, want)
		}
	}
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	admin := l.admin()
	admin.want(`PUT secret/data/1 {"data":{"a":"b"}} => 200`)
	admin.want(`PUT transit/encrypt/other {"plaintext":""} => 200`)
	admin.want(`PUT transit/keys/app-1 => 204`)
	admin.want(`PUT transit/keys/app-1 {"derived":true} => 400 is not derived`)
	for range 2 {
		admin.want(`PUT transit/keys/derived {"derived":true} => 204`)
	}

	l.client("wrong").want(`GET sys/health => 200 "initialized":true.*"sealed":false`)
	l.client("wrong").want(`GET no/such/path => 403 permission denied`)
	admin.want(`GET secret/data/1 => 200`, "X-Vault-Token", admin.token)
	admin.want(`GET secret/data/1 => 403 several tokens`, "X-Vault-Token", "other")
	admin.want(`GET secret/data/1 => 400 wrapping`, "X-Vault-Wrap-TTL", "60s")
	admin.want(`GET secret/data/1 => 400 namespaces`, "X-Vault-Namespace", "team")
	admin.want(`GET secret/data/a/../1 => 400 path`)

	reader := l.enrol(vaultenrol.Client{User: "reader", Mounts: []string{"db"}, Keys: []string{"app-*"}, Days: 1})
	for _, request := range []string{
		`GET secret/data/1`, `GET secret/data/none`, `LIST secret/metadata/none`, `DELETE secret/metadata/none`, `PUT db/data/1 {"data":{}}`,
		`PUT transit/encrypt/other {"plaintext":"","key_version":7}`, `PUT transit/encrypt/other {"batch_input":[{"plaintext":""}]}`,
		`PUT transit/encrypt/app-2 {"plaintext":""}`, `PUT transit/keys/app-1/rotate`, `DELETE transit/keys/app-1`, `LIST transit/keys`,
	} {
		reader.want(request + " => 403 permission denied")
	}
	reader.want(`PUT transit/encrypt/app-1 {"plaintext":"$long"} => 200`)
	reader.want(`PUT auth/token/renew-self {"increment":"48h"} => 200 "lease_duration":86[34]\d\d,`)

	// Requests that find a name free make one key, and none is made for a name that is not allowed.
	keys := func() int { return len(testutil.Must(l.KMS().ListKeys(t.Context(), &kms.ListKeysInput{}))(t).Keys) }
	writer, before := l.enrol(vaultenrol.Client{User: "writer", Keys: []string{"app-*"}, Write: true}), keys()
	writer.want(`PUT transit/keys/foreign => 403`)
	writer.want(`PUT transit/keys/app-1/config {"min_encryption_version":9} => 400 above the latest`)
	writer.want(`PUT transit/encrypt/app-3 {} => 400 missing plaintext`)
	writer.want(`PUT transit/encrypt/app-3 {"plaintext":"","key_version":2} => 400 only the latest`)
	var wg sync.WaitGroup
	for _, token := range slices.Repeat([]string{writer.token, admin.token}, 4) {
		wg.Go(func() { l.client(token).want(`PUT transit/encrypt/app-2 {"plaintext":""} => 200`) })
	}
	if wg.Wait(); keys() != before+1 {
		t.Errorf("%d keys were made, want 1", keys()-before)
	}

	// A key that somebody else has scheduled for deletion keeps its name.
	pending := testutil.Must(l.KMS().DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: new("alias/app-1")}))(t).KeyMetadata.KeyId
	testutil.Must(l.KMS().ScheduleKeyDeletion(t.Context(), &kms.ScheduleKeyDeletionInput{KeyId: pending}))(t)
	writer.want(`DELETE transit/keys/app-1 => 400 deletion is not allowed`)
	writer.want(`GET transit/keys/app-1 => 200`)

	deny := `{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"kms:Encrypt","Resource":"*",
		"Condition":{"StringEquals":{"kms:EncryptionContext:vault:context":"YQ=="}}}}`
	if err := l.root.IAM(t.Context(), "PutUserPolicy", url.Values{"UserName": {"writer"}, "PolicyName": {"deny"}, "PolicyDocument": {deny}}, nil); err != nil {
		t.Fatal(err)
	}
	writer.want(`PUT transit/encrypt/app-2 {"batch_input":[{"plaintext":""},{"plaintext":"","context":"YQ=="}]} => 403 explicit deny`)

	ring := testutil.Must(l.KMS().DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: new("alias/kv/secret")}))(t).KeyMetadata.KeyId
	testutil.Must(l.KMS().DisableKey(t.Context(), &kms.DisableKeyInput{KeyId: ring}))(t)
	admin.want(`GET secret/data/1 => 403 is disabled`)
}

// TestKeyringIsNotDeleted: a keyring whose alias is the name of a transit key, as those of KMIP are, stays.
func TestKeyringIsNotDeleted(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	admin := l.admin()
	admin.want(`PUT secret/data/1 {"data":{"a":"b"}} => 200`)
	ring := testutil.Must(l.KMS().DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: new("alias/kv/secret")}))(t).KeyMetadata.KeyId
	testutil.Must(l.KMS().CreateAlias(t.Context(), &kms.CreateAliasInput{AliasName: new("alias/kmip/nas"), TargetKeyId: ring}))(t)
	// Enrolment keeps transit clients away from keyrings, but other policies need not.
	l.iam(l.root, "PutUserPolicy", "UserName", "admin", "PolicyName", "more", "PolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:*","Resource":"*"}}`)
	admin.want(`PUT transit/keys/kmip.nas/config {"deletion_allowed":true} => 204`)
	admin.want(`DELETE transit/keys/kmip.nas => 400 erase its secrets \(1\)`)
	admin.want(`GET secret/data/1 => 200`)
}

// TestPublishedFormat opens a long ciphertext as docs/reference/cryptography.md says, with KMS and AES-GCM alone.
func TestPublishedFormat(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	c := l.admin()
	c.want(`PUT transit/encrypt/a.b {"plaintext":"$long","context":"YQ==","associated_data":"YWJj"} => 200`)
	b := testutil.Must(base64.StdEncoding.DecodeString(strings.TrimPrefix(c.last["ciphertext"], "vault:v1:")))(t)
	end := 6 + int(binary.BigEndian.Uint16(b[4:]))
	key := testutil.Must(l.KMS().Decrypt(t.Context(), &kms.DecryptInput{KeyId: new("alias/a/b"), CiphertextBlob: b[6:end], EncryptionContext: map[string]string{
		"vault:format": "1", "vault:context": "YQ==", "vault:associated_data": "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad",
	}}))(t).Plaintext
	gcm := testutil.Must(cipher.NewGCMWithRandomNonce(testutil.Must(aes.NewCipher(key))(t)))(t)
	if plain, err := gcm.Open(nil, nil, b[end:], []byte("TRV\x01")); err != nil || base64.StdEncoding.EncodeToString(plain) != long {
		t.Errorf("the body opens to %d bytes and %v, want the plaintext", len(plain), err)
	}
	for _, changed := range [][]byte{b[6:end], b[:end], b[:len(b)-1]} { // the first must not give the data key away
		c.last = map[string]string{"ciphertext": "vault:v1:" + base64.StdEncoding.EncodeToString(changed)}
		c.want(`PUT transit/decrypt/a.b {"ciphertext":"$ciphertext","context":"YQ==","associated_data":"YWJj"} => 400 authentication failed`)
	}
}

func TestCommands(t *testing.T) {
	l := newLab(t)
	run := func(want string, args ...string) []string {
		t.Helper()
		out, err := l.Trent(l.ID, l.Secret, append([]string{"vault"}, args...)...)
		if err != nil {
			out += "error: " + err.Error()
		}
		m := regexp.MustCompile("(?s)" + want).FindStringSubmatch(out)
		if m == nil {
			t.Fatalf("trent vault %q prints %.200q, want %q", args, out, want)
		}
		return m
	}
	first := run(`revoke db (\w+)\nexport VAULT_ADDR='https://h'\nexport VAULT_TOKEN='(.+)'\n$`, "enrol", "db", "--kv", "db", "--address", "https://h")
	second := run(`all permissions of the user db.*VAULT_TOKEN='(.+)'`, "enrol", "db", "--days", "2")
	run(first[1]+` +20\S+ +never +(never|unknown|not since)`, "tokens", "db")
	if out := new(strings.Builder); iamfile.Export(t.Context(), l.root, out) != nil || !strings.Contains(out.String(), first[1]) {
		t.Errorf("Export writes %s, want the token's ID", out)
	} else if file := []byte(out.String()); iamfile.Import(t.Context(), l.root, file, out) != nil || !strings.Contains(out.String(), "not imported") {
		t.Errorf("Import prints %s, want it to name the tokens", out.String()[len(file):])
	}
	var key struct {
		ID     string `xml:"AccessKey>AccessKeyId"`
		Secret string `xml:"AccessKey>SecretAccessKey"`
	}
	l.iam(l.root, "CreateUser", "UserName", "backup")
	l.iam(l.root, "PutUserPolicy", "UserName", "backup", "PolicyName", "export", "PolicyDocument", `{"Version":"2012-10-17",
		"Statement":{"Effect":"Allow","Action":["iam:GetAccountAuthorizationDetails","iam:ListOpenIDConnectProviders"],"Resource":"*"}}`)
	if err := l.root.IAM(t.Context(), "CreateAccessKey", url.Values{"UserName": {"backup"}}, &key); err != nil {
		t.Fatal(err)
	}
	backup, out := testutil.Must(awsclient.At(l.URL, l.File.Region, clitest.Credentials(key.ID, key.Secret, ""), ""))(t), new(strings.Builder)
	if err := iamfile.Export(t.Context(), backup, out); err != nil || !strings.Contains(out.String(), `"omissions"`) {
		t.Errorf("Export with the permissions that 0.2.0 needs: %v, %s; want a file with omissions", err, out)
	}
	run("is revoked", "revoke", "db", first[1])
	l.client(first[2]).want(`GET db/data/1 => 403`)
	l.client(second[1]).want(`GET db/data/1 => 404`)
	run("error: NoSuchEntity", "revoke", "db", first[1])
	run("error: NoSuchEntity", "enrol", "nobody")
	run(`error: "sys" cannot be`, "enrol", "db", "--kv", "sys")

	l.client("").login("approle", appRole("db", run(`ROLE_ID='db'.*SECRET_ID='(.+)'`, "enrol", "db", "--approle")[1]))
	role := []string{"enrol", "api", "--kv", "db", "--issuer", issuer, "--subject"}
	run("error: .*no provider", append(role, "a")...)
	l.provider(l.root, issuer)
	run("VAULT_AUTH_MOUNT='111122223333-jwt'", append(role, "a")...)
	run("error: .*has the mount jwt", append(role, "a", "--mount", "other")...)
	run("VAULT_ROLE='api'", append(role, "system:serviceaccount:prod:*")...)
	l.client("").login("jwt", withJWT("api", jwt(t))).want(`GET db/data/1 => 404`)
}

func TestHvac(t *testing.T) {
	t.Parallel()
	const python = "/usr/bin/python3" // the one that has Debian's modules
	if exec.CommandContext(t.Context(), python, "-c", "import hvac").Run() != nil {
		t.Skip("hvac is not installed; .ci/tools installs it")
	}
	l := newLab(t)
	l.role(l.root)
	c := l.admin()
	cmd := exec.CommandContext(t.Context(), python, "testdata/client.py", c.address)
	cmd.Env = []string{"VAULT_TOKEN=" + c.token, "JWT=" + jwt(t)}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("client.py: %v\n%s", err, out)
	}
	c.want(`GET auth/token/lookup-self => 403`)
}
