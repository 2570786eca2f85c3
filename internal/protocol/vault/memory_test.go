package vault_test

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/vault"
	"github.com/trentkms/trent/internal/service/secrets"
	"github.com/trentkms/trent/internal/testing/inputtest"
	"github.com/trentkms/trent/internal/testing/memorytest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// largest asks each row for its largest answer, as "METHOD PATH BODY".
func largest(c *client) map[string]string {
	for _, key := range []string{`k {}`, `ed {"type":"ed25519"}`, `mac {"type":"hmac"}`} {
		c.want("POST transit/keys/" + key + " => 204")
	}
	last := func(request, name string) string {
		c.want(request + " => 200")
		return c.last[name]
	}
	huge := `{"plaintext":"` + strings.Repeat("eHh4", 250<<10) + `"}`
	sealed := `{"ciphertext":"` + last("POST transit/encrypt/k "+huge, "ciphertext") + `"}`
	mac := last(`POST transit/hmac/mac {"input":"eA=="}`, "hmac")
	batch := func(members string) string {
		item := `{"reference":"` + strings.Repeat("r", 8000) + `",` + members + `}`
		return `{"batch_input":[` + strings.Repeat(item+",", 99) + item + `]}`
	}
	secret := `{"data":{"a":"` + strings.Repeat("s", 60<<10) + `"}}`
	c.want("POST secret/data/large " + secret + " => 200")
	patch := `{"data":{"a":"` + strings.Repeat("s", 44<<10) + `"}}` // the dense bodies add members
	c.want("POST secret/data/patched " + patch + " => 200")
	var numbers []string
	for n := range fsm.MaxVersionChanges {
		numbers = append(numbers, strconv.Itoa(n+1))
	}
	versions := `{"versions":[` + strings.Join(numbers, ",") + `]}`
	return map[string]string{
		"mount read": "GET sys/mounts/secret", "mount write": `POST sys/mounts/sops {"type":"transit"}`, "mount list": "GET sys/mounts",
		"kv patch data": "PATCH secret/data/patched " + patch, "kv patch metadata": `PATCH secret/metadata/large {"custom_metadata":{"a":"b"}}`,
		"login": `POST auth/approle/login {"role_id":"a","secret_id":"b"}`,

		"transit list keys": "LIST transit/keys", "transit write random": "POST transit/random/1024",
		"transit write datakey": `POST transit/datakey/plaintext/k {"bits":512}`,
		"transit write sign":    "POST transit/sign/ed " + batch(`"input":"eA=="`),
		"transit write verify":  "POST transit/verify/mac " + batch(`"input":"eA==","hmac":"`+mac+`"`),
		"transit write hmac":    "POST transit/hmac/mac " + batch(`"input":"eA=="`),
		"transit write encrypt": "POST transit/encrypt/k " + huge,
		"transit write decrypt": "POST transit/decrypt/k " + sealed, "transit write rewrap": "POST transit/rewrap/k " + sealed,

		"key read ": "GET transit/keys/k", "key write ": "POST transit/keys/k", "key delete ": "DELETE transit/keys/none",
		"key write rotate": "POST transit/keys/k/rotate", "key write config": `POST transit/keys/k/config {"deletion_allowed":false}`,

		"kv read config": "GET secret/config", "kv read data": "GET secret/data/large", "kv write data": "POST secret/data/large " + secret,
		"kv delete data": "DELETE secret/data/old", "kv write delete": "POST secret/delete/old " + versions,
		"kv write undelete": "POST secret/undelete/old " + versions, "kv write destroy": "POST secret/destroy/old " + versions,
		"kv read metadata": "GET secret/metadata/old", "kv write metadata": `POST secret/metadata/large {"cas_required":false}`,
		"kv delete metadata": "DELETE secret/metadata/none", "kv list metadata": "LIST secret/metadata",

		"token read token/lookup-self": "GET auth/token/lookup-self", "token write token/lookup-self": "POST auth/token/lookup-self",
		"token write token/renew-self": "POST auth/token/renew-self", "token write token/revoke-self": "POST auth/token/revoke-self",
	}
}

// largestMoved copies keys from Vault, and returns bodies for them that are nearly too long, by
// path.
func (l *lab) largestMoved() map[string]string {
	t, from := l.T, newReplay(l.T)
	l.copies(l.copier(from.client, "transit", "aes", "p256"), "")
	block := testutil.Must(aes.NewCipher(from.Keys["aes"].Material["1"]))(t)
	sealed := testutil.Must(cipher.NewGCMWithRandomNonce(block))(t).Seal(nil, nil, make([]byte, 3000<<10), nil) //nolint:gosec // it draws the nonce
	body := `{"ciphertext":"vault:v1:` + base64.StdEncoding.EncodeToString(sealed) + `"}`
	return map[string]string{
		"transit/decrypt/aes": body, "transit/rewrap/aes": body,
		"transit/verify/p256": `{"input":"eA==","marshaling_algorithm":"jws","signature":"vault:v1:` + base64.RawURLEncoding.EncodeToString(sealed) + `"}`,
	}
}

// fill stores a secret with all the versions that it may have, and many with long names.
func (l *lab) fill() {
	account, cluster := l.File.Account, l.Node.Cluster()
	ring := fsm.KeyRef{Account: account, ID: cluster.State().Alias(account, vault.KeyringAlias("secret")).KeyID}
	put := func(changes ...fsm.SecretChange) {
		res := testutil.Must(cluster.Propose(l.T.Context(), fsm.Command{Attempt: 1, Body: &fsm.PutSecrets{Changes: changes}}))(l.T)
		if res.Code != fsm.OK {
			l.T.Fatalf("PutSecrets = %+v, want success", res)
		}
	}
	named := func(id string) fsm.Secret {
		return fsm.Secret{Account: account, KeyID: ring.ID, ID: id, Type: secrets.TypeKeyValue, State: fsm.SecretActive, CreatedAt: 1}
	}
	for s := named("old"); s.Current < fsm.MaxSecretVersions; s = *cluster.State().Secret(ring, "old") {
		var add []fsm.SecretVersion
		for range 250 {
			s.Current++
			add = append(add, fsm.SecretVersion{Number: s.Current, CreatedAt: 1, Ciphertext: []byte{1}})
		}
		put(fsm.SecretChange{Secret: s, Add: add})
	}
	for i := range 100 {
		var changes []fsm.SecretChange
		for j := range fsm.MaxSecretChanges {
			changes = append(changes, fsm.SecretChange{Secret: named(fmt.Sprint(i, "-", j, strings.Repeat("\x7f", 500)))})
		}
		put(changes...)
	}
}

// denseBodies give every parameter that any route reads a long text, a full list or a full object.
func denseBodies(t *testing.T) map[string]string {
	var members strings.Builder
	for i := range 30_000 {
		members.WriteString(`"` + strconv.FormatInt(int64(i), 36) + `":"",`)
	}
	object := func(size int) string {
		text := members.String()[:size]
		return "{" + text[:strings.LastIndexByte(text, ',')] + "}"
	}
	all := map[string]string{
		"unknown members": object(members.Len()), "as many members as a login holds": object(24<<10 - 2),
		"a batch of empty items": `{"batch_input":[` + strings.Repeat("{},", 60_000) + "{}]}",
	}
	names := map[string]bool{}
	for _, read := range inputtest.Load(t, ".").Reads(inputtest.Reader{Type: "params", Handler: "plan, error"}) {
		names[regexp.MustCompile(`\S+$`).FindString(read)] = true
	}
	for name := range vault.Settings() {
		names[name] = true
	}
	delete(names, "batch_input")
	if !names["custom_metadata"] {
		t.Fatalf("the routes read %v, want custom_metadata among them", names)
	}
	for kind, value := range map[string]string{
		"long texts": `"` + strings.Repeat("AAAA", 2000) + `"`, "full lists": "[" + strings.Repeat("1,", 60_000/len(names)) + "1]",
		"full objects": object(8 * 60_000 / len(names)),
	} {
		var b strings.Builder
		for name := range names {
			fmt.Fprintf(&b, ",%q:%s", name, value)
		}
		all[kind] = "{" + b.String()[1:] + "}"
	}
	return all
}

// TestMemory asks each route for its largest answer and sends it the densest inputs. What a request
// allocates, it must have reserved.
func TestMemory(t *testing.T) {
	testutil.OnlyComputes(t)
	l := newLab(t)
	c := l.admin()
	l.fill()
	requests, bodies := largest(c), denseBodies(t)
	status, size := 0, int64(0)
	send := func(token, method, path, body string) func() memorytest.Cost {
		return func() memorytest.Cost {
			r := testutil.Must(http.NewRequestWithContext(t.Context(), method, c.address+"/v1/"+path, strings.NewReader(body)))(t)
			r.Header.Set("X-Vault-Token", token)
			return memorytest.Measure(l.Node.Server().Pipeline().Reserved, func() {
				resp := testutil.Must(http.DefaultClient.Do(r))(t)
				defer func() { _ = resp.Body.Close() }()
				size = testutil.Must(io.Copy(io.Discard, resp.Body))(t)
				status = resp.StatusCode
			})
		}
	}
	for path, body := range l.largestMoved() {
		memorytest.Check(t, path, send(c.token, http.MethodPost, path, body))
		if status != http.StatusOK && !strings.Contains(path, "verify") { // no signature is that long
			t.Errorf("POST %s answers %d, want success", path, status)
		}
	}
	const last = "token write token/revoke-self"
	routes := slices.DeleteFunc(slices.Sorted(slices.Values(vault.Routes())), func(route string) bool { return route == last })
	for _, route := range append(routes, last) {
		words := append(strings.SplitN(requests[route], " ", 3), "")
		if len(words) < 3 {
			t.Errorf("the route %q has no request in largest", route)
			continue
		}
		method, path := words[0], words[1]
		for kind, body := range bodies {
			if method == http.MethodPost || method == http.MethodPatch { // the others read no parameter from their bodies
				memorytest.CheckStranger(t, route+" with "+kind, len(body), send("hvs.unknown", method, path, body))
				memorytest.Check(t, route+" with "+kind, send(c.token, method, path, body))
			}
		}
		memorytest.Check(t, route, send(c.token, method, path, words[2]))
		if refused := route == "login" || route == "key delete " || strings.HasSuffix(route, "-self"); status >= 300 && !refused {
			t.Errorf("%s %s answers %d, want success", method, path, status)
		}
		if size > memorytest.Large {
			l.Node.Server().Pipeline().WithoutResponses(func() {
				memorytest.Check(t, route+" without memory", send(c.token, method, path, words[2]))
			})
			if status != http.StatusServiceUnavailable {
				t.Errorf("%s %s without memory answers %d, want 503", method, path, status)
			}
		}
	}
}
