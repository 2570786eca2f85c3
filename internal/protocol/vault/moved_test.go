package vault_test

import (
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha3"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest/softhsm"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/transitcopy"
	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/internal/service/bringback"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
)

func TestCopyTransit(t *testing.T) {
	from := newReplay(t)
	newLab(t).moveIn(from.client, from.Made, from.rotateLater)
}

func TestCopyTransitFromVault(t *testing.T) {
	from := realVault(t)
	l, all := newLab(t), from.fill()
	l.copiesWithPolicy(from)
	to := l.moveIn(from, all, func() []made { return from.rotate(rotatedLater...) })
	to.signsFor(from)
	for _, hash := range []string{"sha2-224", "sha3-224", "sha3-256", "sha3-384", "sha3-512"} {
		for _, name := range []string{"p256", "p384", "p521"} {
			to.accepts("old", []made{from.produce("sign", name, object{"input": encoded("hello"), "hash_algorithm": hash})})
		}
	}
}

// copiesWithPolicy copies a key of real Vault with the capabilities that the manual lists, and not
// without byok-export. Then it follows the advice on what a killed copy leaves.
func (l *lab) copiesWithPolicy(from *client) {
	t := l.T
	from.call("POST", "transit/keys/limited", object{})
	policy := `path "transit/keys/*" { capabilities = ["read"] }
		path "transit/keys/trent-copy-*" { capabilities = ["update", "delete"] }
		path "transit/keys/limited/config" { capabilities = ["update"] }
		path "transit/encrypt/*" { capabilities = ["update"] }`
	from.call("POST", "sys/policies/acl/copy", object{"policy": policy})
	from.call("POST", "sys/policies/acl/export", object{"policy": `path "transit/byok-export/*" { capabilities = ["read"] }`})
	for i, c := range []struct{ token, refusal string }{
		{`"policies":["copy"]`, "lacks read on transit/byok-export/"}, {`"policies":["copy"],"no_default_policy":true`, "byok-export/.* 403"},
		{`"policies":["copy","export"],"no_default_policy":true`, ""}, {`"policies":["copy","export"]`, ""},
	} {
		_, answer := from.send("POST auth/token/create {" + c.token + "}")
		limited := l.copier(from, fmt.Sprint("limited", i), "limited")
		limited.From.Token = regexp.MustCompile(`hvs\.[^"]+`).FindString(answer)
		l.copies(limited, c.refusal)
		from.want(fmt.Sprintf(`GET transit/keys/limited => 200 "exportable":%t`, c.refusal == ""))
	}
	from.call("POST", "transit/keys/limited/config", object{"deletion_allowed": true})
	from.call("DELETE", "transit/keys/limited", nil)

	name := "trent-copy-" + strings.Repeat("a", 26)
	from.call("POST", "transit/keys/"+name, object{})
	left := l.copier(from, "transit", name)
	l.copies(left, "")
	_, advice, _ := strings.Cut(fmt.Sprint(left.Report), "delete it: ")
	cmd := exec.CommandContext(t.Context(), "sh", "-c", advice) //nolint:gosec // the copy's commands
	cmd.Env = []string{"VAULT_ADDR=" + from.address, "VAULT_TOKEN=" + from.token, "HOME=" + t.TempDir(), "PATH=" + os.Getenv("TRENT_CLIENTS")}
	testutil.Must(cmd.Output())(t)
	from.want("GET transit/keys/" + name + " => 404")
}

func TestCopyTransitChecksFirst(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	for i, c := range []struct {
		forbidden, refusal string
		hidden             bool
	}{
		{forbidden: "byok-export/.*/p256/1$", refusal: "p256: NOT COPIED: Vault's token lacks read on transit/byok-export/"},
		{forbidden: "keys/p256/config", refusal: "lacks update on transit/keys/p256/config"},
		{forbidden: "/import$", refusal: "lacks update on transit/keys/trent-copy-"},
		{forbidden: `keys/trent-copy-\w+$`, refusal: "lacks delete on"},
		{forbidden: "sign/p256", refusal: "(?s)p256: NOT COPIED: .* 403.*aes: NOT COPIED: it is left unchanged because of p256"},
		{forbidden: "capabilities-self|byok-export/.*/p256/", refusal: "p256: NOT COPIED: .*byok-export.* 403"},
		{forbidden: "byok-export", hidden: true, refusal: "p256: NOT COPIED: it is left unchanged because of aes"},
	} {
		from := newReplay(t)
		from.change(func() { from.forbidden, from.hidden = regexp.MustCompile(c.forbidden), c.hidden })
		for _, dry := range []bool{!c.hidden, false} {
			copier := l.copier(from.client, fmt.Sprint("m", i), "aes", "p256")
			copier.DryRun = dry
			l.copies(copier, c.refusal)
			if copier.Copied > 0 || len(copier.Unmovable) > 0 {
				t.Errorf("without %s the copy takes %d versions and gives up %v, want neither", c.forbidden, copier.Copied, copier.Unmovable)
			}
		}
		from.want(fmt.Sprintf(`GET transit/keys/aes => 200 "exportable":%t`, c.hidden))
		from.want(`GET transit/keys/p256 => 200 "exportable":false`)
	}

	// No client could be enrolled for these.
	from := newReplay(t)
	l.admin()
	for _, name := range []string{"kmip.x", "kv.db", "aws.s3"} {
		from.change(func() { from.Keys[name] = from.Keys["aes"] })
		l.copies(l.copier(from.client, "transit", name), "no key of this name")
	}
	l.copies(l.copier(from.client, "secret/app", "kmip.x"), "a mount of KV")
	from.want(`GET transit/keys/kmip.x => 200 "exportable":false`)
	l.copies(l.copier(from.client, "other", "kmip.x"), "")
	l.enrol(vaultenrol.Client{User: "app", Keys: []string{"other/kmip.x"}}).want(`GET other/keys/kmip.x => 200`)
}

func TestVerifyWithFurtherHashes(t *testing.T) {
	t.Parallel()
	l, from := newLab(t), newReplay(t)
	l.copies(l.copier(from.client, "transit", "p256", "rsa"), "")
	private := testutil.Must(x509.ParsePKCS8PrivateKey(from.Keys["p256"].Material["1"]))(t).(*ecdsa.PrivateKey)
	digest, admin := sha3.Sum256([]byte("hello")), l.admin()
	signature := "vault:v1:" + encoded(string(testutil.Must(ecdsa.SignASN1(rand.Reader, private, digest[:]))(t)))
	admin.accepts("transit", []made{{Key: "p256", Request: object{"input": encoded("hello"), "hash_algorithm": "sha3-256", "signature": signature}}})
	for _, path := range []string{"verify/p256/sha1", "verify/rsa/sha3-256"} {
		admin.want(`PUT transit/` + path + ` {"input":"aGk=","signature":"` + signature + `"} => 400 unsupported hash`)
	}
	admin.want(`PUT transit/sign/p256/sha3-256 {"input":"aGk="} => 400 unsupported hash`)
}

// moveIn follows the manual, with the command. It returns a client of the moved keys.
func (l *lab) moveIn(from *client, all []made, rotateLater func() []made) *client {
	t := l.T
	t.Setenv("VAULT_ADDR", from.address)
	t.Setenv("VAULT_TOKEN", from.token)
	to := l.enrol(vaultenrol.Client{User: "app", Keys: []string{"old/*"}, Write: true})
	run := func(flags string, fails bool, patterns ...string) {
		t.Helper()
		out, err := l.Trent(l.ID, l.Secret, strings.Fields("vault copy transit old "+flags)...)
		out += fmt.Sprint(err)
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(out) || (err != nil) != fails {
				t.Fatalf("trent vault copy %s prints\n%s\nwant %q, and failure %t", flags, out, pattern, fails)
			}
		}
	}
	run("", true, "aes: NOT COPIED: it is not exportable.*cannot be undone", "0 versions copied", "15 keys not copied")
	run("--key aes", true, "1 key not copied in full$")
	run("--dry-run --make-exportable", true, "aes: would be made exportable", "25 versions would be copied",
		"3 keys not copied in full. Trent cannot take x-convergent, x-derived, x-long: .*encrypt data again")
	from.want(`GET transit/keys/aes => 200 "exportable":false`)
	to.want(`GET old/keys/aes => 404`)

	run("--make-exportable", true, "25 versions copied, 0 there already, 1 not checked", "aes: made exportable", "x-convergent: NOT COPIED: it is convergent",
		"x-derived: NOT COPIED", "x-long: NOT COPIED: it has 64 bytes", "trimmed: versions below 3 are left out", "rsa: ITS CIPHERTEXTS DO NOT OPEN", "HMACs",
		"ed25519: .*4,096 bytes", "stay behind: rsa, trimmed\n")
	from.want(`GET transit/keys/x-long => 200 "exportable":false`)
	if names := from.call("GET", "transit/keys?list=true", nil)["keys"].([]any); len(names) != len(sourceKeys) {
		t.Errorf("Vault has the keys %v after the copy, want only its own", names)
	}
	to.accepts("old", all)
	to.want(`GET old/keys/trimmed => 200 "deletion_allowed":true.*"keys":\{"3":\d+,"4":\d+,"5":\d+,"6":\d+\},"latest_version":6,` +
		`.*"min_decryption_version":3,"min_encryption_version":4`)
	to.want(`GET old/keys/derived128 => 200 "derived":true.*"type":"aes128-gcm96"`)
	to.want(`PUT old/decrypt/trimmed {"ciphertext":"vault:v2:` + strings.Repeat("A", 40) + `"} => 400 too old`)
	to.want(`PUT old/decrypt/derived {"ciphertext":"vault:v2:` + strings.Repeat("A", 40) + `"} => 400 missing 'context'`)
	to.want(`PUT old/verify/ed25519/sha2-512 {"input":"aGk=","prehashed":true,"signature":"vault:v1:AAAA"} => 400 Ed25519ph`)
	to.want(`PUT old/encrypt/aes {"plaintext":"","key_version":2} => 400 only the latest`)
	to.want(`PUT old/keys/aes/rotate => 204`)
	to.want(`PUT old/encrypt/aes {"plaintext":"aGk="} => 200 "vault:v4:`)
	own := to.last["ciphertext"]

	later := rotateLater()
	for _, m := range later {
		status, answer := to.present("old", m, nil)
		if status != http.StatusBadRequest || !strings.Contains(answer, "too new") {
			t.Errorf("%v of %s, a version that was not moved, gives %d %s, want 400", m.Request, m.Key, status, answer)
		}
	}
	run("--key aes --key p256 --key hmac", false, "3 versions copied, 6 there already")
	run("--key aes", false, "0 versions copied, 3 there already")
	to.accepts("old", slices.Concat(all, later))
	to.want(`PUT old/decrypt/aes {"ciphertext":"` + own + `"} => 200 aGk=`)
	to.want(`PUT old/hmac/hmac {"input":"` + encoded("hello") + `"} => 200 ` + regexp.QuoteMeta(later[len(later)-1].Request["hmac"].(string)))
	return to
}

// signsFor wants real Vault to verify what Trent signs.
func (c *client) signsFor(vault *client) {
	for _, name := range []string{"p256", "p384", "p521", "ed25519", "rsa"} {
		for _, way := range []object{{}, {"marshaling_algorithm": "jws"}, {"hash_algorithm": "sha2-512", "marshaling_algorithm": "jws"}} {
			if name == "ed25519" {
				delete(way, "hash_algorithm") // Vault refuses one
			}
			way["input"] = encoded("new")
			way["signature"] = c.call("POST", "old/sign/"+name, way)["signature"]
			if got := vault.call("POST", "transit/verify/"+name, way); got["valid"] != true {
				c.t.Errorf("Vault answers %v to Trent's signature %v of %s, want valid", got, way, name)
			}
		}
	}
}

// accepts wants all that Vault has made to be good, but not after a change, and rewrap to convert
// it.
func (c *client) accepts(mount string, all []made) {
	c.t.Helper()
	expect := func(m made, changes object, want string) {
		c.t.Helper()
		if _, answer := c.present(mount, m, changes); !strings.Contains(answer, want) {
			c.t.Errorf("%s: %.200v with %.200v gives %.300s, want %.50s", m.Key, m.Request, changes, answer, want)
		}
	}
	for _, m := range all {
		if m.Plaintext == nil {
			expect(m, nil, `"valid":true`)
			expect(m, object{"input": encoded("other")}, `"valid":false`)
			continue
		}
		opened := `"plaintext":"` + *m.Plaintext + `"`
		expect(m, nil, opened)
		expect(m, object{"associated_data": encoded("other")}, "message authentication failed")
		if strings.HasPrefix(m.Key, "derived") {
			expect(m, object{"context": encoded("other")}, "message authentication failed")
		}
		converted := c.call("POST", mount+"/rewrap/"+m.Key, m.Request)["ciphertext"].(string)
		expect(m, object{"ciphertext": converted}, opened)
		if !strings.HasPrefix(string(bytesOf(c.t, converted)), "TR") {
			c.t.Errorf("rewrap of %s gives %.40s, want Trent's format", m.Key, converted)
		}
	}
}

func bytesOf(t *testing.T, versioned any) []byte {
	return testutil.Must(base64.StdEncoding.DecodeString(strings.SplitN(versioned.(string), ":", 3)[2]))(t)
}

// copier copies keys with the root user's credentials.
func (l *lab) copier(from *client, mount string, keys ...string) *transitcopy.Copy {
	return &transitcopy.Copy{
		From: transitcopy.Vault{HTTP: http.DefaultClient, Address: from.address, Token: from.token}, Mount: "transit", Keys: keys,
		To: l.root, ToMount: mount, MakeExportable: true, Report: &strings.Builder{},
	}
}

// copies runs a copy that refuses no key, or one with a report that matches a pattern.
func (l *lab) copies(c *transitcopy.Copy, refusal string) {
	l.T.Helper()
	err := c.Run(l.T.Context())
	if report := fmt.Sprint(c.Report, err); (c.Refused > 0 || err != nil) != (refusal != "") || !regexp.MustCompile(refusal).MatchString(report) {
		l.T.Fatalf("the copy of %v reports %s, want the refusal %q", c.Keys, report, refusal)
	}
}

// killer lets some requests through, loses the answer to the last of them, and sends no more.
type killer struct{ left int }

func (k *killer) RoundTrip(r *http.Request) (*http.Response, error) {
	k.left--
	if k.left < 0 {
		return nil, errors.New("killed")
	}
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err != nil || k.left > 0 {
		return resp, err
	}
	return nil, errors.Join(errors.New("killed"), resp.Body.Close())
}

func TestCopyTransitAfterAKill(t *testing.T) {
	t.Parallel()
	l, from := newLab(t), newReplay(t)
	to := l.enrol(vaultenrol.Client{User: "app", Keys: []string{"a/*"}})
	for steps, killed := 1, true; killed; steps++ {
		// Each round has keys of its own, under new names.
		names := map[string]string{"aes": fmt.Sprint("aes-", steps), "p256": fmt.Sprint("p256-", steps)}
		var all []made
		for _, m := range of(from.Made, "aes", "p256")[:10] {
			from.change(func() { from.Keys[names[m.Key]] = from.Keys[m.Key] })
			m.Key = names[m.Key]
			all = append(all, m)
		}
		k, first := &killer{steps}, l.copier(from.client, "a", names["aes"], names["p256"])
		trent := *l.root
		trent.HTTP = &http.Client{Transport: k}
		first.To, first.From.HTTP = &trent, trent.HTTP
		err := first.Run(t.Context())
		killed = k.left <= 0
		if err == nil && first.Copied != 4 {
			t.Fatalf("a copy that is killed after %d requests succeeds with %d versions, want 4", steps, first.Copied)
		}
		l.copies(l.copier(from.client, "a", first.Keys...), "")
		for _, m := range all {
			if status, answer := to.present("a", m, nil); status != http.StatusOK || strings.Contains(answer, `"valid":false`) {
				t.Fatalf("after a kill at request %d and a repetition, %v gives %s, want a success", steps, m.Request, answer)
			}
		}
	}
	left := l.copier(from.client, "a", slices.Collect(maps.Keys(from.wrapping))...)
	l.copies(left, "")
	if !strings.Contains(fmt.Sprint(left.Report), "deletion_allowed=true && vault delete transit/keys/trent-copy-") {
		t.Errorf("a copy reports %s of what kills have left, want the commands that remove it", left.Report)
	}
}

// meanwhile is a transport that does something before each request.
type meanwhile func(*http.Request)

func (f meanwhile) RoundTrip(r *http.Request) (*http.Response, error) {
	f(r)
	return http.DefaultTransport.RoundTrip(r)
}

// TestCopyTransitWhileVaultChanges rotates one key and makes another while a third is copied.
func TestCopyTransitWhileVaultChanges(t *testing.T) {
	t.Parallel()
	l, from := newLab(t), newReplay(t)
	all := from.Keys
	from.change(func() { from.Keys = map[string]*recordedKey{"aes": all["aes"], "chacha": all["chacha"]} })
	c := l.copier(from.client, "transit")
	c.From.HTTP = &http.Client{Transport: meanwhile(func(r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/keys/chacha/config") {
			from.change(func() { from.Keys["aes"].Shown, from.Keys["late"] = all["aes"].Shown[1:], all["aes128"] })
		}
	})}
	l.copies(c, "(?s)aes: NOT COPIED: Vault has versions 1 to 3 by now.*late: NOT COPIED: it is new")
	l.copies(l.copier(from.client, "transit"), "")
}

func TestMovedKeysAfterARestore(t *testing.T) {
	l, from := newLab(t), newReplay(t)
	keys := []string{"aes", "derived128", "chacha", "trimmed", "p256", "rsa", "hmac"}
	l.copies(l.copier(from.client, "transit", keys...), "")
	f := l.File
	snapshot, conf := filepath.Join(t.TempDir(), "snapshot"), filepath.Join(t.TempDir(), "node.hcl")
	testutil.Must(l.Trent(l.ID, l.Secret, "operator", "snapshot", "save", snapshot))(t)
	l.Stop()
	text := fmt.Sprintf("region = %q\naccount = %q\ndata_dir = %q\nhsm \"embedded\" {\n  pin_file = %q\n}\n"+
		"listener \"api\" {\n  address = \"127.0.0.1:0\"\n  plain_http = true\n}\naudit {\n  dir = %q\n}\n",
		f.Region, f.Account, f.DataDir, f.HSM.PINFile, f.Audit.Dir)
	if err := os.WriteFile(conf, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	testutil.Must(l.Trent("", "", "operator", "snapshot", "restore", snapshot, "--replace", "--accept-restoring-deleted-keys", "--config", conf))(t)
	l = labAt(t, nodetest.ServeNode(t, f, nodetest.Open(t, f, false), l.ID, l.Secret))
	admin := l.admin()
	admin.accepts("transit", of(from.Made, keys...))
	later := from.rotateLater()
	l.copies(l.copier(from.client, "transit", keys...), "")
	admin.accepts("transit", later)
}

func (l *lab) keyOf(alias string) *fsm.Key {
	st := testutil.Must(l.Node.Service().View(l.T.Context()))(l.T)
	return st.Key(l.File.Account, st.Alias(l.File.Account, alias).KeyID)
}

// refuses wants a call of KMS to fail with an error code.
func (l *lab) refuses(c *awsclient.Client, code, operation string, in object) {
	l.T.Helper()
	if err := c.KMS(l.T.Context(), operation, in, nil); !awsclient.IsCode(err, code) {
		l.T.Errorf("%s = %v, want %s", operation, err, code)
	}
}

func TestCopyTransitRefusals(t *testing.T) {
	t.Parallel()
	l, from := newLab(t), newReplay(t)
	admin := l.admin()
	admin.want(`PUT transit/keys/p384 {"type":"ecdsa-p384"} => 204`)
	l.copies(l.copier(from.client, "transit", "p384"), "taken by a key that was not moved")
	from.want(`GET transit/keys/p384 => 200 "exportable":false`)
	l.copies(l.copier(from.client, "secret", "aes"), "a mount of KV")

	// Material that does not match Vault's sample is not stored.
	from.change(func() { from.Keys["chacha"].Material["2"] = from.Keys["chacha"].Material["1"] })
	l.copies(l.copier(from.client, "transit", "chacha"), "Version 2 differs")
	admin.want(`GET transit/keys/chacha => 404`)

	// Another key of the same name adds nothing, whether or not Vault can make samples.
	l.copies(l.copier(from.client, "transit", "aes", "p256", "derived"), "")
	from.rotateLater()
	from.change(func() {
		from.Keys["aes"].Samples["1"] = from.Keys["derived"].Samples["1"]
		from.Keys["derived"] = from.Keys["aes"]
		shown := from.Keys["p256"].Shown[0]
		shown["min_encryption_version"], shown["keys"].(object)["1"] = 3, shown["keys"].(object)["2"]
	})
	l.copies(l.copier(from.client, "transit", "aes", "p256", "derived"), "(?s)Version 1 differs.*another type.*version 1 differs")
	admin.want(`GET transit/keys/aes => 200 "latest_version":3`)
	admin.want(`GET transit/keys/p256 => 200 "latest_version":2`)

	// A Deny of kms:ImportKeyMaterial holds for new keys and for moved ones.
	l.iam(l.root, "CreateUser", "UserName", "mover")
	l.iam(l.root, "PutUserPolicy", "UserName", "mover", "PolicyName", "p", "PolicyDocument", `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":"kms:*","Resource":"*"},{"Effect":"Deny","Action":"kms:ImportKeyMaterial","Resource":"*"}]}`)
	var key struct {
		AccessKey struct {
			ID     string `xml:"AccessKeyId"`
			Secret string `xml:"SecretAccessKey"`
		}
	}
	if err := l.root.IAM(t.Context(), "CreateAccessKey", url.Values{"UserName": {"mover"}}, &key); err != nil {
		t.Fatal(err)
	}
	mover := *l.root
	mover.Credentials.AccessKeyID, mover.Credentials.SecretAccessKey = key.AccessKey.ID, []byte(key.AccessKey.Secret)
	denied := l.copier(from.client, "transit", "p256", "p521")
	denied.To = &mover
	l.copies(denied, "(?s)p256: NOT COPIED: AccessDenied.*kms:ImportKeyMaterial.*p521: NOT COPIED: AccessDenied.*kms:ImportKeyMaterial")
	if len(denied.Unmovable) > 0 {
		t.Errorf("a copy without permission gives up %v, want no key", denied.Unmovable)
	}

	// The right to import adds no version without kms:MoveTransitKey.
	for _, c := range []struct{ actions, key, refusal string }{
		{`"kms:Import*"`, "p256", "AccessDenied.*kms:MoveTransitKey"}, {`"kms:Import*"`, "p521", "AccessDenied.*kms:MoveTransitKey"},
		{`"kms:ImportKeyMaterial","kms:MoveTransitKey"`, "p521", ""}, {`"kms:ImportKeyMaterial","kms:MoveTransitKey"`, "aes128", ""},
	} {
		l.iam(l.root, "PutUserPolicy", "UserName", "mover", "PolicyName", "p", "PolicyDocument", `{"Version":"2012-10-17","Statement":{"Effect":"Allow",
			"Action":["kms:CreateKey","kms:CreateAlias","kms:TagResource",`+c.actions+`],"Resource":"*"}}`)
		limited := l.copier(from.client, "transit", c.key)
		limited.To = &mover
		l.copies(limited, c.refusal)
	}
	for mount, refusal := range map[string]string{"secret": "a mount of KV", "free": ""} { // mover lacks kms:DescribeKey
		limited := l.copier(from.client, mount, "p521")
		limited.To = &mover
		l.copies(limited, refusal)
	}

	// No version is replaced, and the tokens of the two kinds of import do not mix.
	transit := l.callKMS("GetParametersForTransitImport", object{})
	external := l.callKMS("CreateKey", object{"Origin": "EXTERNAL"})["KeyMetadata"].(object)["KeyId"]
	ordinary := l.callKMS("GetParametersForImport", object{"KeyId": external, "WrappingAlgorithm": "RSA_AES_KEY_WRAP_SHA_256", "WrappingKeySpec": "RSA_2048"})
	version := func(parameters object, number int) object {
		return object{
			"AliasName": "alias/aes", "KeySpec": "SYMMETRIC_DEFAULT", "Cipher": "aes256-gcm96", "VersionNumber": number,
			"ImportToken": parameters["ImportToken"], "EncryptedKeyMaterial": wrapped(t, parameters, make([]byte, 32)),
		}
	}
	l.refuses(l.root, "AlreadyExistsException", "ImportTransitVersion", version(transit, 1))
	l.refuses(l.root, "InvalidImportTokenException", "ImportTransitVersion", version(ordinary, 9))
	in := version(transit, 1)
	in["KeyId"], in["ExpirationModel"] = external, "KEY_MATERIAL_DOES_NOT_EXPIRE"
	l.refuses(l.root, "InvalidImportTokenException", "ImportKeyMaterial", in)
}

// TestMovedKeysInKMS: KMS's API never uses a moved encryption key, its policies and states hold,
// and the region's upkeep treats the versions like other material.
func TestMovedKeysInKMS(t *testing.T) {
	t.Parallel()
	l, from := newLab(t), newReplay(t)
	admin, service := l.admin(), l.Node.Service()
	l.copies(l.copier(from.client, "transit", "aes", "derived", "p256"), "")
	all, aes := of(from.Made, "aes", "derived", "p256"), l.keyOf("alias/aes")
	old := all[0]
	l.refuses(l.root, "InvalidCiphertextException", "Decrypt", object{"KeyId": aes.ID, "CiphertextBlob": bytesOf(t, old.Request["ciphertext"])})
	listed := l.callKMS("ListKeyRotations", object{"KeyId": aes.ID, "IncludeKeyMaterial": "ALL_KEY_MATERIAL"})["Rotations"].([]any)
	converted := admin.call("POST", "transit/rewrap/aes", object{"ciphertext": all[1].Request["ciphertext"]})["ciphertext"]
	if len(listed) != 1 || !strings.Contains(fmt.Sprintf("%x", bytesOf(t, converted)), listed[0].(object)["KeyMaterialId"].(string)) {
		t.Errorf("ListKeyRotations = %v, want only the material of new ciphertexts", listed)
	}

	// A join or restore names the keys that an HSM cannot serve.
	unusable := testutil.Must(region.UnusableKeys(service.State(), func(m hsm.Material) (string, error) {
		return map[hsm.Usage]string{hsm.UseOpenDerived: region.NoSuchKeys}[m.Usage], nil
	}))(t)
	if len(unusable) != 1 || unusable[0].ID != l.keyOf("alias/derived").ID {
		t.Errorf("UnusableKeys(an HSM without HKDF) = %v, want the derived key", unusable)
	}

	// Only a context that the ciphertext depends on satisfies a policy.
	l.iam(l.root, "PutUserPolicy", "UserName", "admin", "PolicyName", "context", "PolicyDocument", `{"Version":"2012-10-17","Statement":{"Effect":"Deny",
		"Action":"kms:Decrypt","Resource":"*","Condition":{"StringNotEquals":{"kms:EncryptionContext:vault:context":"`+encoded("context")+`"}}}}`)
	for m, want := range map[*made]int{&old: http.StatusForbidden, &of(all, "derived")[0]: http.StatusOK} {
		if status, answer := admin.present("transit", *m, nil); status != want {
			t.Errorf("decrypt with %s under a policy on the context = %d %s, want %d", m.Key, status, answer, want)
		}
	}
	l.iam(l.root, "DeleteUserPolicy", "UserName", "admin", "PolicyName", "context")

	l.callKMS("DisableKey", object{"KeyId": aes.ID})
	if _, answer := admin.present("transit", old, nil); !strings.Contains(answer, "is disabled") {
		t.Errorf("decrypt with a disabled key = %s, want a refusal", answer)
	}
	l.callKMS("DeleteImportedKeyMaterial", object{"KeyId": l.keyOf("alias/p256").ID})
	admin.want(`PUT transit/sign/p256 {"input":"aGk="} => 403 pending import`)
	l.copies(l.copier(from.client, "transit", "p256"), "")

	// The key is deleted, and brought back after the domain key has changed.
	backup, ref := service.State(), fsm.KeyRef{Account: aes.Account, ID: aes.ID}
	err := errors.Join(service.ProposeSetup(t.Context(), &fsm.ScheduleDeletion{Key: ref, DeletionAt: 1, WindowDays: 7}),
		service.ProposeSetup(t.Context(), &fsm.DeleteKey{Key: ref, DeletionAt: 1}))
	if err != nil {
		t.Fatal(err)
	}
	l.Node.Work()
	testutil.Must(l.Node.Members().RotateDomainKey(t.Context(), membership.RotationRequest{}))(t)
	nodetest.Wait(t, "the rotation ends", func() bool { return !service.State().DomainRotation().Active() })
	testutil.Must(testutil.Must(bringback.Select(t.Context(), service, aes.ID, bringback.Secrets{}))(t).From(t.Context(), backup, false))(t)
	l.callKMS("EnableKey", object{"KeyId": aes.ID})
	l.callKMS("CreateAlias", object{"AliasName": "alias/aes", "TargetKeyId": aes.ID})
	for _, alias := range []string{"alias/aes", "alias/derived", "alias/p256"} {
		if k := l.keyOf(alias); slices.ContainsFunc(k.Materials, func(m fsm.Material) bool { return m.Domain != 2 }) {
			t.Errorf("%s has material under the old domain key, want none", alias)
		}
	}
	admin.accepts("transit", all)
}

// TestCopyTransitToSoftHSM takes seconds for SoftHSM2's RSA keys.
func TestCopyTransitToSoftHSM(t *testing.T) {
	from := realVault(t)
	all, conf := from.fill(), filepath.Join(t.TempDir(), "softhsm2.conf")
	if err := errors.Join(softhsm.Configure(conf, t.TempDir()), softhsm.Init(t.Context(), conf, "trent", "a test PIN", "5678")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("SOFTHSM2_CONF", conf)
	f := nodetest.Config(t)
	f.HSM = config.HSM{Kind: "pkcs11", Module: testutil.Must(softhsm.Module())(t), Token: "trent", PINFile: f.HSM.PINFile}
	l, keys := labOf(t, f), []string{"aes", "aes128", "trimmed", "p256", "p384", "p521", "rsa", "hmac"}
	l.copies(l.copier(from, "transit", keys...), "")
	l.admin().accepts("transit", of(all, keys...))
	for _, name := range []string{"derived", "chacha", "ed25519"} {
		c := l.copier(from, "transit", name)
		l.copies(c, "NOT COPIED: UnsupportedOperationException: This Region's HSM cannot")
		if len(c.Unmovable) != 1 {
			t.Errorf("the copy of %s gives up %v, want that key", name, c.Unmovable)
		}
		from.want(`GET transit/keys/` + name + ` => 200 "exportable":false`)
	}
}
