package console_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/c2sp/wycheproof"
	"github.com/chromedp/chromedp"

	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestImport: imported material is read in the form in which users have it, leaves the browser only wrapped, and works.
func TestImport(t *testing.T) {
	s := trenttest.Shared(t)
	p := newTab(t, browser(t))
	p.open(s.Console())
	p.press("Create a key")
	p.write("Alias", "brought")
	p.press("Where the key material comes from, and other regions")
	p.tick("I bring it")
	p.press("Create key")
	p.see("None yet. The key works once its material is imported.")
	p.press("Import key material")
	p.write("or paste it", "00:01:02")
	p.press("Import")
	p.see("This key takes 32 bytes; these 6 hexadecimal digits are 3.")
	p.write("or paste it", strings.Repeat("0A ", 32))
	p.press("Import")
	p.see("Encrypts and decrypts Yes Never")
	if _, err := s.Client().Encrypt(t.Context(), &kms.EncryptInput{KeyId: new("alias/brought"), Plaintext: []byte("4111")}); err != nil {
		t.Error(err)
	}
	p.press("Import more")
	p.write("or paste it", base64.StdEncoding.EncodeToString(make([]byte, 32)))
	p.do("choose new material", chromedp.SetValue("select[name=kind]", "NEW_KEY_MATERIAL"))
	p.press("Import")
	p.press("Rotate to the new material")
	p.see("Decrypts what it has encrypted")

	t.Run("private keys", func(t *testing.T) { privateKeys(t, s, p) })
	t.Run("wrapping", func(t *testing.T) { wrapping(t, p) })
	for _, r := range testutil.Must(s.Records())(t) {
		if text := strings.ToLower(fmt.Sprintf("%+v", r)); strings.Contains(text, "0a0a0a") {
			t.Errorf("a record has key material: %s", text)
		}
	}
}

// privateKeys imports private keys from files in several formats.
func privateKeys(t *testing.T, s *trenttest.Server, p *tab) {
	p.t = t
	curve := testutil.Must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))(t)
	big := testutil.Must(rsa.GenerateKey(rand.Reader, 2048))(t)
	params := pem.EncodeToMemory(&pem.Block{Type: "EC PARAMETERS", Bytes: []byte{6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 3, 1, 7}})
	sec1 := pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: testutil.Must(x509.MarshalECPrivateKey(curve))(t)})
	for _, c := range []struct {
		name string
		spec types.KeySpec
		alg  types.SigningAlgorithmSpec
		file []byte
	}{
		{"openssl ecparam", types.KeySpecEccNistP256, types.SigningAlgorithmSpecEcdsaSha256, append(params, sec1...)},
		{"PKCS #1 in DER", types.KeySpecRsa2048, types.SigningAlgorithmSpecRsassaPssSha256, x509.MarshalPKCS1PrivateKey(big)},
	} {
		key, err := s.Client().CreateKey(t.Context(), &kms.CreateKeyInput{Origin: types.OriginTypeExternal, KeySpec: c.spec, KeyUsage: types.KeyUsageTypeSignVerify})
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(file, c.file, 0o600); err != nil {
			t.Fatal(err)
		}
		p.open(s.Endpoint + "/console/#/key/" + *key.KeyMetadata.KeyId + "/material")
		p.press("Import key material")
		p.do("choose the file", chromedp.SetUploadFiles("dialog input[type=file]", []string{file}))
		p.press("Import")
		p.see("It is here. It does not expire.")
		sum := sha256.Sum256([]byte("hello"))
		signed, err := s.Client().Sign(t.Context(), &kms.SignInput{KeyId: key.KeyMetadata.KeyId, Message: sum[:], MessageType: types.MessageTypeDigest, SigningAlgorithm: c.alg})
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if good := c.spec == types.KeySpecEccNistP256 && ecdsa.VerifyASN1(&curve.PublicKey, sum[:], signed.Signature) ||
			c.spec == types.KeySpecRsa2048 && rsa.VerifyPSS(&big.PublicKey, 5, sum[:], signed.Signature, nil) == nil; !good {
			t.Errorf("%s: the key signs with another private key", c.name)
		}
	}
}

// wrapping compares the page's AES Key Wrap with Padding, which browsers lack, with published vectors.
func wrapping(t *testing.T, p *tab) {
	p.t = t
	raw, err := fs.ReadFile(wycheproof.TestVectors, "aes_kwp_test.json")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		TestGroups []struct {
			Tests []struct{ Key, Msg, Ct, Result string }
		}
	}
	if err := json.Unmarshal(raw, &file); err != nil {
		t.Fatal(err)
	}
	var keys, messages, wrapped []string
	for _, group := range file.TestGroups {
		for _, v := range group.Tests {
			if key, _ := hex.DecodeString(v.Key); v.Result == "valid" && len(key) != 24 && v.Msg != "" { // browsers have no AES-192
				keys, messages, wrapped = append(keys, v.Key), append(messages, v.Msg), append(wrapped, v.Ct)
			}
		}
	}
	if len(keys) < 10 {
		t.Fatalf("%d vectors", len(keys))
	}
	list := func(all []string) string { b, _ := json.Marshal(all); return string(b) }
	got := eval[[]string](p, fmt.Sprintf(`import('/console/wrap.js').then(({ wrapPadded }) => {
		const bytes = (hex) => new Uint8Array(hex.match(/../g).map((b) => parseInt(b, 16)));
		const messages = %s;
		return Promise.all(%s.map(async (key, i) => [...await wrapPadded(bytes(key), bytes(messages[i]))].map((b) => b.toString(16).padStart(2, '0')).join('')));
	})`, list(messages), list(keys)), chromedp.EvalAwaitPromise)
	for i := range got {
		if got[i] != wrapped[i] {
			t.Errorf("%s under %s is %s, want %s", messages[i], keys[i], got[i], wrapped[i])
		}
	}
}
