package vault_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"

	"github.com/trentkms/trent/internal/client/vaultenrol"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// writer enrols a client that may change transit keys.
func (l *lab) writer(name string, keys ...string) *client {
	return l.enrol(vaultenrol.Client{User: name, Keys: keys, Write: true})
}

// read sends a request that has to succeed, and decodes the answer.
func (c *client) read(request string, answer any) {
	c.t.Helper()
	_, text := c.want(request + " => 200")
	if err := json.Unmarshal([]byte(text), answer); err != nil {
		c.t.Fatalf("%s: %v", request, err)
	}
}

func TestTransitMounts(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.admin().want(`PUT secret/data/a {"data":{}} => 200`)
	// Names that would share aliases, if dots, slashes and dashes were not told apart.
	mounts := []string{"transit", "a", "a.b", "a/b", "a-b", "kv", "kv/secret"}
	clients, all := map[string]*client{}, l.writer("all", "*", "*/*")
	for i, mount := range mounts {
		clients[mount] = l.writer(fmt.Sprint("client", i), mount+"/*")
		clients[mount].want(`LIST ` + mount + `/keys => 404`)
		clients[mount].want(`PUT ` + mount + `/keys/b.k => 204`)
		clients[mount].want(`PUT ` + mount + `/encrypt/k {"batch_input":[{"plaintext":"YQ=="}]} => 200`)
	}
	for mount, c := range clients {
		all.want(`LIST ` + mount + `/keys => 200 "keys":\["b.k","k"\]`)
		c.want(`GET sys/mounts/` + mount + ` => 200 "type":"transit"`)
		c.want(`GET sys/internal/ui/mounts/` + mount + `/keys/k => 200 "path":"` + mount + `/"`)
		c.want(`PUT ` + mount + `/decrypt/k {"ciphertext":"$ciphertext"} => 200 "YQ=="`)
		var shown struct{ Data map[string]any }
		c.read("GET sys/mounts", &shown)
		delete(shown.Data, "transit/")
		for other := range clients {
			if listed := shown.Data[other+"/"] != nil; listed != (other == mount && mount != "transit") {
				t.Errorf("sys/mounts shows %s to the client of %s: %t, want %t", other, mount, listed, !listed)
			}
			if other == mount {
				continue
			}
			c.want(`PUT ` + other + `/decrypt/k {"ciphertext":"` + clients[other].last["ciphertext"] + `"} => 403`)
			c.want(`PUT ` + other + `/keys/new => 403`)
			c.want(`LIST ` + other + `/keys => 404`)
			all.last = c.last
			all.want(`PUT ` + other + `/decrypt/k {"ciphertext":"$ciphertext"} => 400 authentication failed`)
		}
	}
	plain := testutil.Must(l.KMS().DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: new("alias/-a-/b/k")}))(t).KeyMetadata.KeyId
	all.want(`PUT a/keys/k/config {"deletion_allowed":true} => 204`)
	all.want(`DELETE a/keys/k => 204`)
	all.want(`LIST a/keys => 200 "keys":\["b.k"\]`)
	all.want(`GET transit/keys/k => 200`)
	longest := strings.Repeat("m", 47) + "/keys/" + strings.Repeat("k", 200)
	all.want(`PUT ` + longest + ` => 204`)
	all.want(`PUT m` + longest + ` => 403 unsupported operation`)
	all.want(`PUT a-/keys/k => 400 cannot be the name of a transit mount`)

	ring := testutil.Must(l.KMS().DescribeKey(t.Context(), &kms.DescribeKeyInput{KeyId: new("alias/kv/secret")}))(t).KeyMetadata.KeyId
	testutil.Must(l.KMS().CreateAlias(t.Context(), &kms.CreateAliasInput{AliasName: new("alias/-a-/ring"), TargetKeyId: ring}))(t)
	for _, c := range []*client{all, clients["a"]} {
		c.want(`PUT a/keys/ring/config {"deletion_allowed":true} => 403`)
		c.want(`LIST a/keys => 200 "keys":\["b.k"\]`)
	}

	all.want(`PUT secret/encrypt/k {"plaintext":""} => 400 is a mount of KV`)
	all.want(`POST sys/mounts/secret {"type":"transit"} => 400 is a mount of KV`)
	all.want(`PUT secret/app/keys/db {"password":"a"} => 400 is a mount of KV`)
	all.want(`GET a/data/k => 400 is a mount of transit`)
	for want, c := range map[string]vaultenrol.Client{
		"is a mount of transit": {Mounts: []string{"a"}},
		"is a mount of KV":      {Keys: []string{"secret/*"}},
		"or inside one":         {Keys: []string{"secret/app/*"}},
		"both KV and transit":   {Mounts: []string{"new"}, Keys: []string{"new/*"}},
		"enrol two clients":     {Keys: []string{"*", "a/*"}},
		`"a*/k" cannot be`:      {Keys: []string{"a*/k"}},
		`"sys/a/k" cannot be`:   {Keys: []string{"sys/a/k"}},
		`"a/data/k" cannot be`:  {Keys: []string{"a/data/k"}},
		`"transit/a/k" cannot`:  {Keys: []string{"transit/a/k"}},
	} {
		c.User = "refused"
		if _, err := c.Enrol(t.Context(), l.root); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Enrol(%+v) = %v, want %q", c, err, want)
		}
	}

	// A later KV mount takes no keys away.
	l.enrol(vaultenrol.Client{User: "later", Mounts: []string{"team"}})
	testutil.Must(l.KMS().CreateAlias(t.Context(), &kms.CreateAliasInput{AliasName: new("alias/-team/a-/k"), TargetKeyId: plain}))(t)
	all.want(`GET team/a/keys/k => 200`)

	// A policy by hand that allows only the list shows transit as 0.3.0 did.
	l.iam(l.root, "CreateUser", "UserName", "counter")
	l.iam(l.root, "PutUserPolicy", "UserName", "counter", "PolicyName", "list", "PolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"kms:ListAliases","Resource":"*"}}`)
	counter := l.enrol(vaultenrol.Client{User: "counter"})
	counter.want(`LIST transit/keys => 200 "keys":\["b.k","k"\]`)
	counter.want(`LIST a/keys => 404`)
}

// TestFirstQuestions asks what programs ask when they start, and judges the answers as they do.
func TestFirstQuestions(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	l.admin().want(`PUT transit/keys/foreign => 204`)
	run := func(name string, as vaultenrol.Client, test func(*testing.T, *client)) {
		t.Run(name, func(t *testing.T) {
			as.User, as.Write = name, true
			c := l.client(testutil.Must(as.Enrol(t.Context(), l.root))(t).Secret)
			c.t = t
			test(t, c)
		})
	}
	run("Ceph-CSI,Rook", vaultenrol.Client{Mounts: []string{"rook"}}, func(t *testing.T, c *client) {
		var mounts struct {
			Data map[string]struct{ Options map[string]string }
		}
		c.read("GET sys/mounts", &mounts)
		if mounts.Data["rook/"].Options["version"] != "2" || len(mounts.Data) != 2 {
			t.Errorf("sys/mounts = %v, want rook/ of version 2, and transit/", mounts.Data)
		}
		c.want(`GET rook/data/osd-0 => 404`)
		c.want(`PUT rook/data/osd-0 {"data":{"osd-0":"passphrase"}} => 200`)
		c.want(`DELETE rook/metadata/osd-0 => 204`)
	})
	run("SPIRE", vaultenrol.Client{Keys: []string{"spire-*"}}, func(t *testing.T, c *client) {
		c.want(`PUT transit/keys/spire-x509-CA-A {"type":"ecdsa-p256","exportable":"false"} => 204`)
		var list struct{ Data struct{ Keys []string } }
		c.read("GET transit/keys?list=true", &list)
		for _, name := range list.Data.Keys {
			c.want(`GET transit/keys/` + name + ` => 200 "keys":\{"1":\{[^}]*"name":"P-256","public_key":"-----BEGIN PUBLIC KEY`)
		}
		digest := sha256.Sum256(nil)
		c.want(`PUT transit/sign/spire-x509-CA-A/sha2-256 {"input":"` + base64.StdEncoding.EncodeToString(digest[:]) +
			`","signature_algorithm":"pkcs1v15","marshalling_algorithm":"asn1","prehashed":"true"} => 200 "vault:v1:`)
	})
	run("MongoDB", vaultenrol.Client{Mounts: []string{"mongo"}}, func(t *testing.T, c *client) {
		for version := range 12 {
			var engine, secret struct {
				Data struct {
					Max int `json:"max_versions"`
				}
			}
			c.read("GET mongo/config", &engine)
			if version > 0 {
				c.read("GET mongo/metadata/key", &secret)
			}
			if limit := max(engine.Data.Max, secret.Data.Max); version >= limit && (limit != 0 || version >= 10) {
				t.Fatalf("max_versions is %d, so MongoDB does not write version %d", limit, version+1)
			}
			c.want(fmt.Sprintf(`POST mongo/data/key {"options": {"cas": %d}, "data": {"value": "a"}} => 200`, version))
		}
	})
	// Agent starts over when a token's lease ends, unless its only policy is root.
	run("Agent", vaultenrol.Client{Mounts: []string{"secret"}}, func(_ *testing.T, c *client) {
		c.want(`GET auth/token/lookup-self => 200 "expire_time":null.*"renewable":true,"ttl":2764800`)
		c.want(`PUT auth/token/renew-self {"increment":0} => 200 "lease_duration":2764800,.*"renewable":true`)
	})
	run("SOPS", vaultenrol.Client{Keys: []string{"sops/*"}}, func(_ *testing.T, c *client) {
		c.want(`POST sys/mounts/sops {"type":"transit","description":"","config":{"options":null,"default_lease_ttl":"0s",` +
			`"max_lease_ttl":"0s","force_no_cache":false},"local":false,"seal_wrap":false,"external_entropy_access":false,"options":null} => 204`)
		c.want(`PUT sops/keys/thirdkey {"type":"chacha20-poly1305"} => 204`)
		c.want(`PUT sops/encrypt/thirdkey {"plaintext":"YQ=="} => 200`)
		c.want(`PUT sops/decrypt/thirdkey {"ciphertext":"$ciphertext"} => 200 "YQ=="`)
	})
}

func TestPatch(t *testing.T) {
	t.Parallel()
	l := newLab(t)
	admin := l.admin()
	admin.want(`PUT secret/data/a {"data":{"n":12345678901234567890}} => 200`)
	const writers = 12
	var wg sync.WaitGroup
	for i := range writers {
		wg.Go(func() { l.client(admin.token).want(fmt.Sprintf(`PATCH secret/data/a {"data":{"%d":true}} => 200`, i)) })
	}
	wg.Wait()
	_, answer := admin.want(fmt.Sprintf(`GET secret/data/a => 200 "n":12345678901234567890.*"version":%d`, writers+1))
	if kept := strings.Count(answer, `":true`); kept != writers {
		t.Errorf("%d patches at once leave %d members: %s", writers, kept, answer)
	}

	half := strings.Repeat("x", 40<<10)
	admin.want(`PATCH secret/data/a {"data":{"b":"` + half + `"}} => 200`)
	admin.want(`PATCH secret/data/a {"data":{"c":"` + half + `"}} => 400 1 to 65536 bytes`)
	admin.want(`PATCH secret/data/a {"data":{"b":"` + half + half + `"}} => 400 a patch has at most`)
	admin.want(`PATCH secret/data/a {"data":` + strings.Repeat(`{"a":`, 33) + `1` + strings.Repeat(`}`, 34) + ` => 400 nested at most`)

	l.enrol(vaultenrol.Client{User: "reader", Mounts: []string{"secret"}}).want(`PATCH secret/data/a {"data":{}} => 403 secrets:PutSecretValue`)
	l.iam(l.root, "PutUserPolicy", "UserName", "admin", "PolicyName", "blind", "PolicyDocument",
		`{"Version":"2012-10-17","Statement":{"Effect":"Deny","Action":"secrets:GetSecretValue","Resource":"*"}}`)
	admin.want(`PATCH secret/data/a {"data":{}} => 403 secrets:GetSecretValue`)
}
