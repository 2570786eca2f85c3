package vault_test

import (
	"cmp"
	"crypto"
	"crypto/aes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/kwp"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
)

// What Vault has made, and a stand-in for Vault that replays it.

const recordingFile = "testdata/transit.json"

var writeRecording = flag.Bool("write-recording", false, "record "+recordingFile+" anew with real Vault")

type object = map[string]any

// call sends a request that has to succeed, and returns the data of its answer.
func (c *client) call(method, path string, in object) object {
	c.t.Helper()
	body := ""
	if in != nil {
		body = " " + string(testutil.Must(json.Marshal(in))(c.t))
	}
	status, text := c.send(method + " " + path + body)
	var answer struct{ Data object }
	_ = json.Unmarshal([]byte(text), &answer) // 204 has no body
	if status >= http.StatusBadRequest {
		c.t.Fatalf("%s %s answers %d %.300s, want a success", method, path, status, text)
	}
	return answer.Data
}

// made is a ciphertext, signature or HMAC, as the request that decrypts or verifies it.
type made struct {
	Key       string
	Request   object
	Plaintext *string `json:",omitempty"`
}

// sourceKeys are the keys of the Vault to copy from.
var sourceKeys = map[string]object{
	"aes": {}, "aes128": {"type": "aes128-gcm96"}, "derived": {"derived": true}, "derived128": {"type": "aes128-gcm96", "derived": true},
	"chacha": {"type": "chacha20-poly1305"}, "p256": {"type": "ecdsa-p256"}, "p384": {"type": "ecdsa-p384"}, "p521": {"type": "ecdsa-p521"},
	"ed25519": {"type": "ed25519"}, "rsa": {"type": "rsa-2048"}, "hmac": {"type": "hmac", "key_size": 32}, "trimmed": {},

	"x-convergent": {"derived": true, "convergent_encryption": true}, "x-derived": {"type": "ed25519", "derived": true},
	"x-long": {"type": "hmac", "key_size": 64},
}

func encoded(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// use has Vault encrypt or sign with the latest version of a key, in each way that matters.
func (c *client) use(name string) (all []made) {
	c.t.Helper()
	kind, _ := sourceKeys[name]["type"].(string)
	verb, ways := "sign", []object{{}, {"marshaling_algorithm": "jws"}}
	switch {
	case strings.HasPrefix(name, "x-"):
		return nil
	case kind == "hmac":
		verb, ways = "hmac", ways[:1]
	case kind == "rsa-2048":
		ways = append(ways, object{"salt_length": "20", "hash_algorithm": "sha2-384"}, object{"signature_algorithm": "pkcs1v15"})
	case strings.HasPrefix(kind, "ecdsa"):
		ways = append(ways, object{"hash_algorithm": "sha2-512"})
	case kind != "ed25519":
		verb, ways = "encrypt", []object{{"plaintext": encoded("hello"), "associated_data": encoded("data")}, {"plaintext": ""}}
	}
	for _, way := range ways {
		if verb != "encrypt" {
			way["input"] = encoded("hello")
		} else if name != "aes128" {
			way["context"] = encoded("context") // Vault ignores it unless the key is derived
		}
		all = append(all, c.produce(verb, name, way))
	}
	return all
}

func (c *client) produce(verb, name string, way object) made {
	c.t.Helper()
	m, field := made{Key: name, Request: way}, map[string]string{"encrypt": "ciphertext", "sign": "signature", "hmac": "hmac"}[verb]
	way[field] = c.call("POST", "transit/"+verb+"/"+name, way)[field]
	if plaintext, ok := way["plaintext"].(string); ok {
		m.Plaintext = &plaintext
		delete(way, "plaintext")
	}
	return m
}

// rotatedLater are the keys that get a version after the first copy.
var rotatedLater = []string{"aes", "p256", "hmac"}

// fill gives real Vault its keys, none exportable, with two versions each. The key trimmed has
// versions 2 to 5, of which 3 is the first to decrypt and 4 the first to encrypt.
func (c *client) fill() (all []made) {
	c.t.Helper()
	for _, name := range slices.Sorted(maps.Keys(sourceKeys)) {
		c.call("POST", "transit/keys/"+name, sourceKeys[name])
		if name == "trimmed" {
			c.rotate(name)
			all = append(all, c.rotate(name, name, name)...)
			continue
		}
		all = slices.Concat(all, c.use(name), c.rotate(name))
	}
	c.call("POST", "transit/keys/trimmed/config", object{"min_decryption_version": 3, "min_encryption_version": 4, "deletion_allowed": true})
	c.call("POST", "transit/keys/trimmed/trim", object{"min_available_version": 2})
	return append(all, c.produce("encrypt", "aes", object{"plaintext": encoded(strings.Repeat("l", 4097))}))
}

func (c *client) rotate(names ...string) (all []made) {
	c.t.Helper()
	for _, name := range names {
		c.call("POST", "transit/keys/"+name+"/rotate", nil)
		all = append(all, c.use(name)...)
	}
	return all
}

// recording has test keys in the clear, and what Vault has answered with them.
type recording struct {
	Keys        map[string]*recordedKey
	Made, Later []made
}

type recordedKey struct {
	// Shown is the key before and after the later rotation.
	Shown    []object
	Material map[string][]byte
	Samples  map[string]object
}

func TestRecordVault(t *testing.T) {
	if !*writeRecording {
		t.Skip("-write-recording runs it")
	}
	v := realVault(t)
	r := recording{Keys: map[string]*recordedKey{}, Made: v.fill()}
	for name := range sourceKeys {
		r.Keys[name] = &recordedKey{Shown: []object{v.call("GET", "transit/keys/"+name, nil)}}
	}
	r.Later = v.rotate(rotatedLater...)
	private := testutil.Must(publishedrsa.Generate(2048))(t)
	public := pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: testutil.Must(x509.MarshalPKIXPublicKey(private.Public()))(t)})
	v.call("POST", "transit/keys/wrapping/import", object{"type": "rsa-2048", "public_key": string(public)})
	for name, k := range r.Keys {
		if slices.Contains(rotatedLater, name) {
			k.Shown = append(k.Shown, v.call("GET", "transit/keys/"+name, nil))
		}
		if !strings.HasPrefix(name, "x-") {
			k.record(v, name, private)
		}
	}
	text := strings.ReplaceAll(string(testutil.Must(json.Marshal(r))(t)), `{"Key":`, "\n"+`{"Key":`)
	if err := os.WriteFile(recordingFile, []byte(strings.ReplaceAll(text, `{"Shown":`, "\n"+`{"Shown":`)+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (k *recordedKey) record(v *client, name string, private *rsa.PrivateKey) {
	t := v.t
	k.Material, k.Samples = map[string][]byte{}, map[string]object{}
	v.call("POST", "transit/keys/"+name+"/config", object{"exportable": true, "min_encryption_version": k.Shown[0]["min_decryption_version"]})
	for number, text := range v.call("GET", "transit/byok-export/wrapping/"+name, nil)["keys"].(object) {
		wrapped := testutil.Must(base64.StdEncoding.DecodeString(text.(string)))(t)
		ephemeral := testutil.Must(rsa.DecryptOAEP(sha256.New(), nil, private, wrapped[:private.Size()], nil))(t)
		k.Material[number] = testutil.Must(kwp.Unwrap(testutil.Must(aes.NewCipher(ephemeral))(t), wrapped[private.Size():]))(t)
		sample := encoded(region.TransitSample)
		hash := map[string]string{"p384": "sha2-384", "p521": "sha2-512"}[name]
		verb, in := "encrypt", object{"plaintext": sample, "context": sample, "associated_data": sample}
		if name == "hmac" {
			verb, in = "hmac", object{"input": sample}
		} else if k.Shown[0]["supports_signing"] == true {
			verb, in = "sign", object{"input": sample, "signature_algorithm": "pkcs1v15", "hash_algorithm": cmp.Or(hash, "sha2-256")}
		}
		in["key_version"] = number
		k.Samples[number] = v.call("POST", "transit/"+verb+"/"+name, in)
	}
}

// replay answers the requests of a copy from the recording.
type replay struct {
	*client
	recording
	mu         sync.Mutex
	wrapping   map[string]*rsa.PublicKey
	exportable map[string]bool
	// forbidden matches the paths that the token may not use, and hidden has sys/capabilities-self
	// not tell.
	forbidden *regexp.Regexp
	hidden    bool
}

func newReplay(t *testing.T) *replay {
	t.Helper()
	r := &replay{wrapping: map[string]*rsa.PublicKey{}, exportable: map[string]bool{}, forbidden: regexp.MustCompile("^$")}
	if err := json.Unmarshal(testutil.Must(os.ReadFile(recordingFile))(t), &r.recording); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	r.client = &client{t: t, address: server.URL, token: "root"}
	return r
}

// change edits the recording while the server runs.
func (r *replay) change(edit func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	edit()
}

func (r *replay) rotateLater() []made {
	r.change(func() {
		for _, name := range rotatedLater {
			r.Keys[name].Shown = r.Keys[name].Shown[1:]
		}
	})
	return r.Later
}

func (r *replay) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.forbidden.MatchString(strings.TrimPrefix(request.URL.Path, "/v1/")) {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	var in object
	_ = json.NewDecoder(request.Body).Decode(&in) // a read has no body
	data, err := r.answer(request, append(strings.Split(strings.TrimPrefix(request.URL.Path, "/v1/transit/"), "/"), "", "", ""), in)
	answer := object{"data": data}
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		answer = object{"errors": []string{err.Error()}}
	}
	_ = json.NewEncoder(w).Encode(answer) // the client notices
}

func (r *replay) answer(request *http.Request, path []string, in object) (object, error) {
	name, k := path[1], r.Keys[path[1]]
	switch verb := path[0] + "/" + path[2]; {
	case request.URL.Path == "/v1/sys/internal/ui/mounts/transit":
		return object{"type": "transit"}, nil
	case request.URL.Path == "/v1/sys/capabilities-self":
		has := object{}
		for _, asked := range in["paths"].([]any) {
			has[asked.(string)] = []string{"read", "update", "delete"}
			if r.forbidden.MatchString(asked.(string)) && !r.hidden {
				has[asked.(string)] = []string{"deny"}
			}
		}
		return has, nil
	case path[0] == "byok-export" && r.wrapping[name] != nil && r.exportable[path[2]]:
		hash := map[string]crypto.Hash{"SHA1": crypto.SHA1, "SHA256": crypto.SHA256}[request.URL.Query().Get("hash")]
		return object{"keys": object{path[3]: wrapFor(r.t, r.wrapping[name], hash, r.Keys[path[2]].Material[path[3]])}}, nil
	case verb == "keys/" && name == "":
		return object{"keys": slices.AppendSeq(slices.Sorted(maps.Keys(r.Keys)), maps.Keys(r.wrapping))}, nil
	case verb == "keys/import":
		block, _ := pem.Decode([]byte(in["public_key"].(string)))
		public, err := x509.ParsePKIXPublicKey(block.Bytes)
		r.wrapping[name], _ = public.(*rsa.PublicKey)
		return nil, err
	case request.Method == http.MethodDelete:
		delete(r.wrapping, name)
		return nil, nil
	case verb == "keys/config":
		r.exportable[name] = r.exportable[name] || in["exportable"] == true
		return nil, nil
	case k != nil && verb == "keys/":
		k.Shown[0]["exportable"] = r.exportable[name]
		return k.Shown[0], nil
	case k != nil && in["key_version"] != nil:
		return k.Samples[fmt.Sprint(in["key_version"])], nil
	}
	return nil, fmt.Errorf("%s %s is not recorded, or the key is not exportable", request.Method, request.URL.Path)
}

// wrapFor wraps material as byok-export does.
func wrapFor(t *testing.T, public *rsa.PublicKey, hash crypto.Hash, material []byte) []byte {
	ephemeral := make([]byte, 32)
	_, _ = rand.Read(ephemeral) // never fails
	head := testutil.Must(rsa.EncryptOAEP(hash.New(), rand.Reader, public, ephemeral, nil))(t)
	return append(head, testutil.Must(kwp.Wrap(testutil.Must(aes.NewCipher(ephemeral))(t), material))(t)...)
}

// present sends what Vault has made to decrypt or verify, with some members changed.
func (c *client) present(mount string, m made, changes object) (int, string) {
	in, verb := maps.Clone(m.Request), "verify"
	maps.Copy(in, changes)
	if m.Plaintext != nil {
		verb = "decrypt"
	}
	return c.send(fmt.Sprintf("PUT %s/%s/%s %s", mount, verb, m.Key, testutil.Must(json.Marshal(in))(c.t)))
}

// of selects what was made with some keys.
func of(all []made, keys ...string) []made {
	return slices.DeleteFunc(slices.Clone(all), func(m made) bool { return !slices.Contains(keys, m.Key) })
}

func (l *lab) callKMS(operation string, in object) (out object) {
	l.T.Helper()
	answer := testutil.Must(l.root.JSON(l.T.Context(), "kms", "TrentService."+operation, testutil.Must(json.Marshal(in))(l.T)))(l.T)
	_ = json.Unmarshal(answer, &out) // some answers are empty
	return out
}

// wrapped wraps material for the answer of a GetParameters operation.
func wrapped(t *testing.T, parameters object, material []byte) []byte {
	der := testutil.Must(base64.StdEncoding.DecodeString(parameters["PublicKey"].(string)))(t)
	return wrapFor(t, testutil.Must(x509.ParsePKIXPublicKey(der))(t).(*rsa.PublicKey), crypto.SHA256, material)
}
