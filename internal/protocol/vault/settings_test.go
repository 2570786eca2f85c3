package vault_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/vault"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// settingCases has values for each setting, and for those that can be chosen, requests that show
// the effect of the first value on the key $k.
var settingCases = map[string]struct{ values, effect []string }{
	"type": {
		[]string{`"chacha20-poly1305"`, `"aes128-gcm96"`, `"aes256-gcm96"`, `"ecdsa-p384"`, `"ed25519"`, `"hmac"`},
		[]string{`PUT transit/keys/%s {"type":"aes128-gcm96"} => 400 exists with the type chacha20-poly1305`},
	},
	"derived": {[]string{"true", "false"}, []string{
		`PUT transit/encrypt/%s {"plaintext":""} => 400 missing 'context'`, `PUT transit/datakey/wrapped/%s => 400 missing 'context'`,
	}},
	"deletion_allowed": {[]string{"false", "true"}, []string{`DELETE transit/keys/%s => 400 deletion is not allowed`}},
	"min_encryption_version": {[]string{"2", "1", "0", "3"}, []string{
		`PUT transit/encrypt/%s {"plaintext":"","key_version":1} => 400 `, `PUT transit/encrypt/%s {"plaintext":""} => 200 vault:v2:`,
	}},
	"min_decryption_version": {values: []string{"1", "2"}},
	"key_size":               {values: []string{"32", "64"}},
	"convergent_encryption":  {values: []string{"true"}},
	"exportable":             {values: []string{"true", "false"}},
	"allow_plaintext_backup": {values: []string{"true", "false"}},
	"auto_rotate_period":     {values: []string{"7776000", "0"}},
}

func (c *client) setting(key, name string) string {
	c.t.Helper()
	var shown struct{ Data map[string]json.RawMessage }
	_, answer := c.want("GET transit/keys/" + key + " => 200")
	_ = json.Unmarshal([]byte(answer), &shown) // want has checked it
	return string(shown.Data[name])
}

// TestSettings gives each setting on every occasion. It is refused, ignored with a warning, or
// reads back as it was given.
func TestSettings(t *testing.T) {
	t.Parallel()
	c, keys := newLab(t).admin(), 0
	for name, chosen := range vault.Settings() {
		cases, shown := settingCases[name], false
		if len(cases.values) == 0 || chosen != (len(cases.effect) > 0) {
			t.Errorf("settingCases lacks values or an effect for %s", name)
		}
		for i, value := range cases.values {
			for _, request := range []string{
				`PUT transit/keys/%s {%s}`, `PUT transit/keys/%s {"type":"hmac",%s}`, `PUT transit/encrypt/%s {"plaintext":"",%s}`, configure,
			} {
				keys++
				key := fmt.Sprint("k", keys)
				if request == configure {
					c.want("PUT transit/keys/" + key + " => 204")
					c.want("PUT transit/keys/" + key + "/rotate => 204")
					c.want("PUT transit/keys/" + key + `/config {"deletion_allowed":true,"min_encryption_version":1} => 204`)
				}
				sent := fmt.Sprintf(request, key, fmt.Sprintf("%q:%s", name, value))
				status, answer := c.send(sent)
				asksNothing := value == "false" || value == "0"
				if status == http.StatusBadRequest || len(ignoredIn(answer)) > 0 ||
					asksNothing && c.setting(key, name) != value && request != configure {
					continue
				}
				if got := c.setting(key, name); got != value {
					t.Errorf("%s answers %d, and %s then reads as %s", sent, status, name, got)
				}
				if i == 0 && (!asksNothing || request == configure) {
					shown = true
					for _, line := range cases.effect {
						c.want(fmt.Sprintf(line, key))
					}
				}
			}
		}
		if chosen && !shown {
			t.Errorf("no request accepts %s=%s", name, cases.values[0])
		}
	}
}

const configure = `PUT transit/keys/%s/config {%s}`

func TestEncryptingMakesDerivedKeys(t *testing.T) {
	t.Parallel()
	c := newLab(t).admin()
	const with, without = `{"plaintext":"","context":"YQ=="}`, `{"plaintext":"","context":null}`
	for i, trial := range []struct{ body, want string }{
		{with, "true"},
		{without, "false"},
		{`{"batch_input":[` + with + "," + with + `]}`, "true"},
		{`{"batch_input":[` + with + "," + without + `]}`, "false"},
		{`{"batch_input":[{"plaintext":""}],"context":"YQ=="}`, "true"},
	} {
		key := fmt.Sprint("k", i)
		c.want("PUT transit/encrypt/" + key + " " + trial.body + " => 200")
		if got := c.setting(key, "derived"); got != trial.want {
			t.Errorf("a key made by encrypting %s reads as derived=%s, want %s", trial.body, got, trial.want)
		}
	}
}

// TestDerivedLater: 0.3.0 has not marked the keys that encrypting made, and the tag may come later.
func TestDerivedLater(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	bound, unbound := l.admin(), l.admin()
	unbound.want(`PUT transit/encrypt/k {"plaintext":"YQ=="} => 200`)
	bound.want(`PUT transit/encrypt/k {"plaintext":"YQ==","context":"YQ=="} => 200`)
	bound.want(`PUT transit/decrypt/k {"ciphertext":"$ciphertext"} => 400 authentication failed`)

	id := l.Node.Cluster().State().Alias(l.File.Account, "alias/k").KeyID
	derived := []types.Tag{{TagKey: new("vault:derived"), TagValue: new("true")}}
	testutil.Must(l.KMS().TagResource(t.Context(), &kms.TagResourceInput{KeyId: &id, Tags: derived}))(t)
	for _, path := range []string{"PUT transit/decrypt/k", "PUT transit/rewrap/k"} {
		unbound.want(path + ` {"ciphertext":"$ciphertext"} => 200`)
		bound.want(path + ` {"ciphertext":"$ciphertext"} => 400 missing 'context'`)
		bound.want(path + ` {"ciphertext":"$ciphertext","context":"Yg=="} => 400 authentication failed`)
		bound.want(path + ` {"ciphertext":"$ciphertext","context":"YQ=="} => 200`)
	}
}

// TestSettingsThroughKMS has a key as 0.3.0 made them, and changes its settings by KMS.
func TestSettingsThroughKMS(t *testing.T) {
	t.Parallel()
	l, ctx := newLab(t), t.Context()
	c := l.admin()
	tags := func(name, value string) []types.Tag { return []types.Tag{{TagKey: &name, TagValue: &value}} }
	id := testutil.Must(l.KMS().CreateKey(ctx, &kms.CreateKeyInput{Tags: tags("vault:derived", "true")}))(t).KeyMetadata.KeyId
	testutil.Must(l.KMS().CreateAlias(ctx, &kms.CreateAliasInput{AliasName: new("alias/old"), TargetKeyId: id}))(t)
	c.want(`PUT transit/keys/old {"type":"chacha20-poly1305","derived":true} => 204`)
	c.want(`GET transit/keys/old => 200 "derived":true.*"type":"aes256-gcm96"`)
	testutil.Must(l.KMS().TagResource(ctx, &kms.TagResourceInput{KeyId: id, Tags: tags("vault:type", "chacha20-poly1305")}))(t)
	c.want(`GET transit/keys/old => 200 "supports_encryption":true.*"type":"chacha20-poly1305"`)

	testutil.Must(l.KMS().EnableKeyRotation(ctx, &kms.EnableKeyRotationInput{KeyId: id, RotationPeriodInDays: new(int32(90))}))(t)
	c.want(`PUT transit/keys/old/config {"auto_rotate_period":"90d"} => 204`)
	c.want(`PUT transit/keys/old/config {"auto_rotate_period":0} => 400 DisableKeyRotation`)

	testutil.Must(l.KMS().TagResource(ctx, &kms.TagResourceInput{KeyId: id, Tags: tags("vault:min_encryption_version", "2")}))(t)
	c.want(`PUT transit/encrypt/old {"plaintext":"","context":"YQ=="} => 400 less than the minimum`)
}

// TestManyRotations: Vault's API rotates up to the bound of materials. AWS's API keeps its quota.
func TestManyRotations(t *testing.T) {
	t.Parallel()
	l, ctx := newLab(t), t.Context()
	c, cluster := l.admin(), l.Node.Cluster()
	c.want(`PUT transit/encrypt/k {"plaintext":"YQ=="} => 200`)
	const quota = 25
	for range quota + 1 {
		c.want(`PUT transit/keys/k/rotate => 204`)
	}
	ref := fsm.KeyRef{Account: l.File.Account, ID: cluster.State().Alias(l.File.Account, "alias/k").KeyID}
	for n := range quota + 1 {
		if _, err := l.KMS().RotateKeyOnDemand(ctx, &kms.RotateKeyOnDemandInput{KeyId: &ref.ID}, once); (err == nil) != (n < quota) {
			t.Fatalf("RotateKeyOnDemand number %d = %v, want success %d times", n+1, err, quota)
		}
	}
	announce := func(level int) {
		node := fsm.Node{ID: cluster.Identity().NodeID, Address: "host:1", FeatureLevel: level}
		if err := l.Node.Service().ProposeSetup(ctx, &fsm.PutNode{Node: node}); err != nil {
			t.Fatal(err)
		}
	}
	announce(fsm.LevelTransit - 1)
	c.want(`PUT transit/keys/k/rotate => 403 all nodes to run 0.4.0`)
	c.want(`PUT transit/keys/other => 204`)
	c.want(`PUT transit/keys/other/rotate => 204`)
	announce(fsm.MaxLevel())
	c.want(`PUT transit/keys/k/rotate => 204`)
	c.want(`GET transit/keys/k => 200 "latest_version":53,`)
	c.want(`PUT transit/rewrap/k {"ciphertext":"$ciphertext"} => 200 vault:v53:`)
	if testing.Short() {
		return
	}
	for range fsm.MaxMaterials - 53 {
		c.want(`PUT transit/keys/k/rotate => 204`)
	}
	c.want(`PUT transit/keys/k/rotate => 403 1024 versions`)
	c.want(`PUT transit/rewrap/k {"ciphertext":"$ciphertext"} => 200 vault:v1024:`)
}

// once keeps the SDK from repeating a call that exceeds a limit.
func once(o *kms.Options) { o.RetryMaxAttempts = 1 }
