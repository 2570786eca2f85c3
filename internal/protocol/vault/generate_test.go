package vault_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/protocol/vault"
)

// This file makes the requests of TestAgainstVault from Vault's own description of its API.

// states are the requests that bring the key or secret $k into a state.
var states = map[string][]string{
	"none": nil,
	"aes":  {`POST transit/keys/$k`, `POST transit/keys/$k/rotate`, `POST transit/encrypt/$k {"plaintext":"YQ=="}`},
	"derived": {
		`POST transit/keys/$k {"type":"chacha20-poly1305","derived":true}`, `POST transit/encrypt/$k {"plaintext":"YQ==","context":"Yw=="}`,
	},
	"configured": {
		`POST transit/keys/$k {"type":"aes128-gcm96"}`, `POST transit/keys/$k/rotate`, `POST transit/encrypt/$k {"plaintext":"YQ=="}`,
		`POST transit/keys/$k/config {"deletion_allowed":true,"min_encryption_version":2}`,
	},
	"ecdsa":   {`POST transit/keys/$k {"type":"ecdsa-p256"}`, `POST transit/sign/$k {"input":"YQ=="}`},
	"ed25519": {`POST transit/keys/$k {"type":"ed25519"}`, `POST transit/sign/$k {"input":"YQ=="}`},
	"rsa":     {`POST transit/keys/$k {"type":"rsa-2048"}`, `POST transit/sign/$k {"input":"YQ=="}`},
	"hmac":    {`POST transit/keys/$k {"type":"hmac","key_size":32}`, `POST transit/hmac/$k {"input":"YQ=="}`},

	"secret":    {putSecret, putSecret},
	"deleted":   {putSecret, putSecret, `DELETE secret/data/$k`},
	"destroyed": {putSecret, putSecret, `POST secret/destroy/$k {"versions":[2]}`},
	"checked":   {putSecret, `POST secret/metadata/$k {"cas_required":true,"custom_metadata":{"old":"a"}}`},
	"folder":    {`POST secret/data/$k/a/b {"data":{}}`, `POST secret/data/$k/c {"data":{}}`},

	"login":   {logIn},
	"revoked": {logIn, `POST auth/token/revoke-self`},
}

const (
	putSecret = `POST secret/data/$k {"data":{"a":"b","c":{"d":1}}}`
	logIn     = `POST auth/approle/login {"role_id":"admin","secret_id":"$secret"}`

	ciphers     = "aes derived configured | ecdsa rsa hmac none"
	signers     = "ecdsa ed25519 rsa | hmac aes none"
	secretKinds = "secret checked none | deleted destroyed"

	readKey    = "GET transit/keys/$k"
	readSecret = "GET secret/data/$k\nGET secret/metadata/$k"
	decryptIt  = `POST transit/decrypt/$k {$same"ciphertext":"$ciphertext"}`
)

// operation says how to call a path of Vault's API that Trent serves.
type operation struct {
	// row is the one of Trent's tables.
	row string
	// states are those to call it in. Those after a | get only the usual body, and a batch.
	states string
	// body is the usual one, without its braces.
	body string
	// then are requests that show what it has done. $same stands for its parameters.
	then string
	// changes says that each call needs a key or secret of its own.
	changes bool
}

var (
	signing = operation{
		row: "transit write sign", states: signers, body: `"input":"YQ=="`, then: `POST transit/verify/$k$option {$same"signature":"$signature"}`,
	}
	verifying = operation{row: "transit write verify", states: "ecdsa ed25519 rsa hmac | aes none", body: `"input":"YQ==",$proof`}
	macking   = operation{
		row: "transit write hmac", states: "hmac | aes none", body: `"input":"YQ=="`, then: `POST transit/verify/$k$option {$same"hmac":"$hmac"}`,
	}
	drawing = operation{row: "transit write random", states: "none"}
)

func onSecret(row, body string) operation {
	return operation{row: "kv " + row, states: secretKinds, body: body, then: readSecret, changes: true}
}

var operations = map[string]operation{
	"GET transit/keys/":          {row: "transit list keys", states: "none aes ecdsa"},
	"GET transit/keys/{name}":    {row: "key read ", states: ciphers + " ed25519"},
	"POST transit/keys/{name}":   {row: "key write ", states: "none aes | derived hmac", then: readKey, changes: true},
	"DELETE transit/keys/{name}": {row: "key delete ", states: "aes configured none", then: readKey, changes: true},
	"POST transit/keys/{name}/rotate": {
		row: "key write rotate", states: "aes | derived configured ecdsa hmac none", then: readKey, changes: true,
	},
	"POST transit/keys/{name}/config": {row: "key write config", states: "aes configured | ecdsa none", then: readKey, changes: true},
	"POST transit/encrypt/{name}": {
		row: "transit write encrypt", states: "none " + strings.TrimSuffix(ciphers, " none"), body: `"plaintext":"YQ==",$context`,
		then: decryptIt + "\n" + readKey,
	},
	"POST transit/decrypt/{name}": {row: "transit write decrypt", states: ciphers, body: `"ciphertext":"$ciphertext",$context`},
	"POST transit/rewrap/{name}":  {row: "transit write rewrap", states: ciphers, body: `"ciphertext":"$ciphertext",$context`, then: decryptIt},

	"POST transit/datakey/{plaintext}/{name}":   {row: "transit write datakey", states: ciphers, body: "$context"},
	"POST transit/sign/{name}":                  signing,
	"POST transit/sign/{name}/{urlalgorithm}":   signing,
	"POST transit/verify/{name}":                verifying,
	"POST transit/verify/{name}/{urlalgorithm}": verifying,
	"POST transit/hmac/{name}":                  macking,
	"POST transit/hmac/{name}/{urlalgorithm}":   macking,
	"POST transit/random":                       drawing,
	"POST transit/random/{source}":              drawing,
	"POST transit/random/{urlbytes}":            drawing,
	"POST transit/random/{source}/{urlbytes}":   drawing,

	"GET secret/config":             {row: "kv read config", states: "none"},
	"GET secret/data/{path}":        {row: "kv read data", states: secretKinds},
	"POST secret/data/{path}":       onSecret("write data", `"data":{"e":"f"}`),
	"PATCH secret/data/{path}":      onSecret("patch data", `"data":{"a":null,"c":{"e":2}}`),
	"PATCH secret/metadata/{path}":  onSecret("patch metadata", ""),
	"DELETE secret/data/{path}":     onSecret("delete data", ""),
	"POST secret/delete/{path}":     onSecret("write delete", `"versions":[2]`),
	"POST secret/undelete/{path}":   onSecret("write undelete", `"versions":[2]`),
	"POST secret/destroy/{path}":    onSecret("write destroy", `"versions":[2]`),
	"GET secret/metadata/{path}":    {row: "kv read metadata", states: secretKinds},
	"POST secret/metadata/{path}":   onSecret("write metadata", ""),
	"DELETE secret/metadata/{path}": onSecret("delete metadata", ""),
	"GET secret/metadata/{path}/":   {row: "kv list metadata", states: "folder secret none"},

	"GET sys/mounts":                    {row: "mount list", states: "aes"},
	"POST sys/mounts/{path}":            {row: "mount write", states: "none", body: `"type":"transit"`, changes: true},
	"GET sys/mounts/{path}":             {row: "mount read", states: "none"},
	"GET sys/mounts/{path}/tune":        {row: "mount read", states: "none"},
	"GET sys/internal/ui/mounts/{path}": {row: "mount read", states: "none"},
	"POST auth/approle/login":           {row: "login", states: "none", body: `"role_id":"admin","secret_id":"$secret"`},
	"POST auth/kubernetes/login":        {row: "login", states: "none", body: `"role":"api","jwt":"$jwt"`},
	"GET auth/token/lookup-self":        {row: "token read token/lookup-self", states: "login revoked"},
	"POST auth/token/lookup-self":       {row: "token write token/lookup-self", states: "login | revoked"},
	"POST auth/token/renew-self":        {row: "token write token/renew-self", states: "login | revoked"},
	"POST auth/token/revoke-self": {
		row: "token write token/revoke-self", states: "login revoked", then: "GET auth/token/lookup-self", changes: true,
	},
}

// TestEveryRowIsCompared fails for a new route also where Vault is not installed.
func TestEveryRowIsCompared(t *testing.T) {
	t.Parallel()
	for _, row := range vault.Routes() {
		if !slices.ContainsFunc(slices.Collect(maps.Values(operations)), func(o operation) bool { return o.row == row }) {
			t.Errorf("operations has nothing for the route %q", row)
		}
	}
}

// pathValues fill the variable parts of a path, but for the name. Only the first gets all bodies.
var pathValues = map[string][]string{
	"{plaintext}": {"plaintext", "wrapped", "other"}, "{urlalgorithm}": {"sha2-256", "sha2-512", "sha3-256", "other"},
	"{source}": {"platform", "all", "seal"}, "{urlbytes}": {"16", "0", "2000"}, "{type}": {"encryption-key"}, "{version}": {"1"},
	"{destination}": {"other"},
}

// goodValues are what a user might mean, separated by spaces: by parameter, or else by type.
var goodValues = map[string]string{
	"string": `"YQ=="`, "integer": `0 1 2 3 "2"`, "boolean": `true false "true"`, "object": `{} {"a":"b"}`,
	"duration": `0 "0s" 7200 "2h"`,

	"type":                   `"aes256-gcm96" "aes128-gcm96" "chacha20-poly1305" "ecdsa-p384" "ed25519" "hmac" "aes256-cmac"`,
	"plaintext":              `"" "Yg=="`,
	"input":                  `"" "Yg=="`,
	"context":                `"" "Yw==" "ZA=="`,
	"nonce":                  `"" "YWFhYWFhYWFhYWFh"`,
	"ciphertext":             `"vault:v1:YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFh" "vault:v9:YQ=="`,
	"signature":              `"vault:v1:YQ==" "vault:v9:YQ=="`,
	"hmac":                   `"vault:v1:YQ=="`,
	"key_size":               `0 32 64`,
	"bits":                   `128 256 512`,
	"bytes":                  `1 1024 1025`,
	"format":                 `"hex" "base64"`,
	"algorithm":              hashNames,
	"hash_algorithm":         hashNames,
	"signature_algorithm":    `"pss" "pkcs1v15"`,
	"marshaling_algorithm":   `"asn1" "jws"`,
	"salt_length":            `"auto" "hash" 20`,
	"padding_scheme":         `"oaep"`,
	"decrypt_padding_scheme": `"oaep"`,
	"encrypt_padding_scheme": `"oaep"`,
	"drbg":                   `"auto"`,
	"versions":               `[1] [1,2] ["2"] [9] "1,2" 1`,
	"options":                `{} {"cas":0} {"cas":1} {"cas":2} {"cas":"2"} {"cas":null} {"other":1}`,
	"data":                   `{} {"a":null} {"c":{"e":[1.50,"\u00e9"]}}`,
	"custom_metadata":        `{} {"new":"b"} {"old":null}`,
	"role":                   `"api" "API"`,
	"role_id":                `"admin"`,
	"secret_id":              `"$secret"`,
	"jwt":                    `"$jwt"`,

	"partial_failure_response_code": `200 207 400`,
	"batch_input":                   `[{$usual}] [{$usual,"reference":"r"},{$bad}] [{$bad}]`,
}

const (
	hashNames = `"sha2-256" "sha2-384" "sha2-224" "sha1" "none"`
	// oddValues go to every parameter: most have the wrong type, or are out of range.
	oddValues = `"" "?" -1 1.5 1234 99999999999 true [] [1] {"a":1}`
	badItem   = `"plaintext":"?","ciphertext":"?","input":"?"`
)

// member is a parameter with a value.
type member struct {
	name, value string
	// odd says that the value may be refused, if the refusal names the parameter.
	odd bool
}

// trial is one request.
type trial struct {
	operation
	state, method, path, option string
	members                     []member
}

// parameters returns the usual members of the body and the trial's, with commas after them.
func (tr trial) parameters(without ...string) string {
	context, proof := "", `"signature":"$signature"`
	switch tr.state {
	case "derived":
		context = `"context":"Yw=="`
	case "hmac":
		proof = `"hmac":"$hmac"`
	}
	usual := strings.Trim(strings.NewReplacer("$context", context, "$proof", proof).Replace(tr.body), ",")
	var all map[string]json.RawMessage
	if err := json.Unmarshal([]byte("{"+usual+"}"), &all); err != nil {
		panic(err)
	}
	bad := badItem + "," + proof
	for _, m := range tr.members {
		if m.name == "batch_input" && !m.odd && m.value != "null" {
			clear(all) // the items have them
		}
	}
	for _, m := range tr.members {
		all[m.name] = json.RawMessage(strings.NewReplacer("$usual", usual, "$bad", bad).Replace(m.value))
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if !slices.Contains(without, name) {
			fmt.Fprintf(&b, "%q:%s,", name, all[name])
		}
	}
	return b.String()
}

func (tr trial) request() string {
	if tr.method == "GET" || tr.method == "DELETE" {
		return tr.method + " " + tr.path
	}
	return tr.method + " " + tr.path + " {" + strings.TrimSuffix(tr.parameters(), ",") + "}"
}

// description is the part of OpenAPI that the trials come from.
type description struct {
	Paths      map[string]map[string]json.RawMessage
	Components struct {
		Schemas map[string]struct {
			Properties map[string]struct{ Type, Format string }
		}
	}
}

// members returns every value for every parameter that Vault describes for an operation, and for
// two that it does not.
func (d *description) members(text json.RawMessage) (all []member) {
	var o struct {
		RequestBody struct {
			Content map[string]struct {
				Schema struct {
					Ref string `json:"$ref"`
				}
			}
		}
	}
	_ = json.Unmarshal(text, &o) // what is missing has no parameters
	for _, content := range o.RequestBody.Content {
		properties := d.Components.Schemas[strings.TrimPrefix(content.Schema.Ref, "#/components/schemas/")].Properties
		for _, name := range slices.Sorted(maps.Keys(properties)) {
			p := properties[name]
			good := strings.Fields(firstOf(goodValues, name, p.Format, p.Type) + " null")
			for _, value := range good {
				all = append(all, member{name, value, false})
			}
			for value := range strings.FieldsSeq(oddValues) {
				if !slices.Contains(good, value) {
					all = append(all, member{name, value, true})
				}
			}
		}
	}
	return append(all, member{name: "name", value: `"other"`}, member{name: "unknown", value: "1"})
}

func firstOf(table map[string]string, keys ...string) string {
	for _, key := range keys {
		if value, found := table[key]; found {
			return value
		}
	}
	return ""
}

// trials has all operations of transit and KV, and the others that Trent serves.
func (d *description) trials(seed uint64) (all []trial, described map[string]bool) {
	random, described := rand.New(rand.NewPCG(seed, 0)), map[string]bool{} //nolint:gosec // to be repeatable
	for _, path := range slices.Sorted(maps.Keys(d.Paths)) {
		for _, method := range []string{"GET", "POST", "PATCH", "DELETE"} {
			text, template := d.Paths[path][strings.ToLower(method)], path[1:]
			o, served := operations[method+" "+template]
			if text == nil || !served && !strings.HasPrefix(template, "transit/") && !strings.HasPrefix(template, "secret/") {
				continue
			}
			described[method+" "+template] = true
			var members []member
			switch {
			case !served:
				o = operation{states: "aes", changes: true}
			case method == "POST" || method == "PATCH":
				members = d.members(text)
			}
			for i, path := range pathsOf(method, template) {
				base := trial{operation: o, method: method, path: path}
				if strings.Contains(template, "{urlalgorithm}") {
					base.option = path[strings.LastIndex(path, "/"):]
				}
				if i > 0 || base.option != "" {
					all = append(all, base.vary(nil, random)...)
				} else {
					all = append(all, base.vary(members, random)...)
				}
			}
		}
	}
	return all, described
}

// pathsOf fills in a template.
func pathsOf(method, template string) []string {
	if method == "GET" && strings.HasPrefix(template, "sys/") && strings.Contains(template, "{path}") {
		return []string{strings.Replace(template, "{path}", "secret", 1), strings.Replace(template, "{path}", "transit", 1)}
	}
	paths := []string{strings.NewReplacer("{name}", "$k", "{path}", "$k").Replace(template)}
	if strings.HasSuffix(template, "/") {
		paths[0] += "?list=true"
	}
	for _, variable := range slices.Sorted(maps.Keys(pathValues)) {
		if strings.Contains(template, variable) {
			var filled []string
			for _, path := range paths {
				for _, value := range pathValues[variable] {
					filled = append(filled, strings.Replace(path, variable, value, 1))
				}
			}
			paths = filled
		}
	}
	return paths
}

// vary has the usual body in every state. In the main states it adds each member alone, the odd
// ones only in the first, and random pairs of the good ones.
func (tr trial) vary(members []member, random *rand.Rand) (all []trial) {
	add := func(members ...member) {
		tr.members = members
		all = append(all, tr)
	}
	good := slices.DeleteFunc(slices.Clone(members), func(m member) bool { return m.odd })
	main := true
	for i, state := range strings.Fields(tr.states) {
		if state == "|" {
			main = false
			continue
		}
		tr.state = state
		add()
		for _, m := range members {
			if i == 0 || !m.odd && (main || m.name == "batch_input") {
				add(m)
			}
		}
		for _, kind := range good { // what a key takes depends on its type
			for _, m := range good {
				if i == 0 && kind.name == "type" && m.name != "type" && m.value != "null" {
					add(kind, m)
				}
			}
		}
		for range len(good) {
			one, other := good[random.IntN(len(good))], good[random.IntN(len(good))]
			if main && one.name != other.name {
				add(one, other)
			}
		}
	}
	return all
}
