package seed

import (
	"bytes"
	"crypto/aes"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/server/node/nodetest"
	"github.com/trentkms/trent/region/shape"
)

// localKMS is a seed file as local-kms's manual shows them, with all kinds of keys.
const localKMS = `Keys:
  Symmetric:
    Aes:
      - Metadata:
          KeyId: bc436485-5092-42b8-92a3-0aa8b93536dc
          Description: "Your key description"
        NextKeyRotation: "2099-09-12T15:19:21+00:00"
        BackingKeys:
          - 34743777217A25432A46294A404E635266556A586E3272357538782F413F4428
          - 614E645267556B58703273357638792F423F4528472B4B6250655368566D5971
      - Metadata:
          KeyId: 5d05267f-bb87-4d0b-8594-295a4371d414
          Origin: EXTERNAL
  Asymmetric:
    Ecc:
      - Metadata:
          KeyId: 800d5768-3fd7-4edd-a4b8-4c81c3e4c147
          KeyUsage: SIGN_VERIFY
          Description: ECC key with curve secp256r1
        PrivateKeyPem: |
          -----BEGIN EC PRIVATE KEY-----
          MHcCAQEEIMnOrUrXr8rwne7d8f01cfwmpS/w+K7jcyWmmeLDgWKaoAoGCCqGSM49
          AwEHoUQDQgAEYNMBBZ3h1ipuph1iO5k+yLvTs94UN71quXN3f0P/tprs2Fp2FEas
          M7m7XZ2xlDK3wcEAs1QEIoQjjwnhcptQ6A==
          -----END EC PRIVATE KEY-----
Aliases:
  - AliasName: alias/testing
    TargetKeyId: bc436485-5092-42b8-92a3-0aa8b93536dc
`

func TestSeedIsPlantedOnce(t *testing.T) {
	s := nodetest.Serve(t, nodetest.Config(t))
	path := filepath.Join(t.TempDir(), "seed.yaml")
	if err := os.WriteFile(path, append([]byte("\xef\xbb\xbf"), strings.ReplaceAll(localKMS, "\n", "\r\n")...), 0o600); err != nil {
		t.Fatal(err)
	}
	seed, err := Read(path, s.File.Account)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{3, 0} {
		if made, err := s.Node.Service().PlantSeed(t.Context(), seed); err != nil || made != want {
			t.Fatalf("%d keys made, want %d: %v", made, want, err)
		}
	}
	st := s.Node.Cluster().State()
	k := st.Key(s.File.Account, "bc436485-5092-42b8-92a3-0aa8b93536dc")
	if k == nil || len(k.Materials) != 2 || k.Current != 1 || k.Rotation == nil || k.Description != "Your key description" {
		t.Fatalf("the symmetric key is %+v", k)
	}
	if k := st.Key(s.File.Account, "5d05267f-bb87-4d0b-8594-295a4371d414"); k == nil || len(k.Materials) != 0 || k.Origin != "EXTERNAL" {
		t.Errorf("the key that waits for its material is %+v", k)
	}
	if a := st.Alias(s.File.Account, "alias/testing"); a == nil || a.KeyID != k.ID {
		t.Errorf("the alias is %+v", a)
	}
	// The public key is that of the private one in the file: the HSM has what was given.
	ecc := st.Key(s.File.Account, "800d5768-3fd7-4edd-a4b8-4c81c3e4c147")
	point, _ := hex.DecodeString("0460d301059de1d62a6ea61d623b993ec8bbd3b3de1437bd6ab973777f43ffb69aecd85a761446ac33b9bb5d9db19432b7c1c100b354042284238f09e1729b50e8")
	if ecc == nil || ecc.Spec != string(shape.KeySpecP256) || !bytes.HasSuffix([]byte(ecc.Materials[0].Public), point) {
		t.Errorf("the ECC key is %+v", ecc)
	}
}

func TestSeedForms(t *testing.T) {
	const id = "bc436485-5092-42b8-92a3-0aa8b93536dc"
	seed, err := parseSeed([]byte(`{"Version": 2, "Keys": [{"KeyId": "` + strings.ToUpper(id) + `", "Metadata": {"KeySpec": "HMAC_256"},
		"Material": {"BackingKeys": ["` + strings.Repeat("11", 32) + `"]}, "Policy": {"Version": "2012-10-17"}, "Tags": {"a": "b"}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	k := seed.Keys[0]
	if k.ID != id || k.Usage != shape.KeyUsageGenerateVerifyMac || len(k.Materials[0]) != 2*aes.BlockSize || k.Policy != `{"Version":"2012-10-17"}` || k.Tags["a"] != "b" {
		t.Errorf("version 2 is read as %+v", k)
	}
	if seed, err := parseSeed(nil); err != nil || len(seed.Keys) != 0 {
		t.Errorf("an empty file: %+v, %v", seed, err)
	}
	for text, why := range map[string]string{
		"Keys:\n\t- KeyId: x": "line 2: found character that cannot start any token: YAML is indented with spaces",
		"Keys:\n  - KeyId: " + id + "\n    BackingKey: [aa]\n": `line 3: unknown field "BackingKey" in an entry of Keys; expected one of KeyId,`,
		"\n\nVersion: two":                        "line 3: Version must be a number",
		"hello":                                   "line 1: the file must be a mapping",
		"Aliases: 5":                              "line 1: Aliases must be a list",
		"Keys:\n  Symmetric:\n    Aes: x":         "line 3: Aes must be a list",
		"Keys:\n  - Tags:\n      a: [b]":          "line 3: a must be a string",
		"Keys:\n  - NextKeyRotation: soon":        "line 2: NextKeyRotation must be a time",
		"Keys:\n  - KeyId: a\n    Policy: {1: 2}": "line 2: key a: the field Policy: it cannot be written as JSON",
		"Keys:\n  - KeyId: " + id + "\n    BackingKeys: [xx]\n":   "not hexadecimal",
		"Keys:\n  - KeyId: " + id + "\n  - KeyId: " + id + "\n":   "line 3: key " + id + " is listed twice",
		"Keys:\n  - KeyId: " + id + "\n    PrivateKeyPem: none\n": "no private key",
	} {
		if _, err := parseSeed([]byte(text)); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%q: %v, want %q", text, err, why)
		}
	}
}

// A key must not silently become a symmetric one.
func TestSpellingOfKeySpec(t *testing.T) {
	const file = "Keys: [{KeyId: bc436485-5092-42b8-92a3-0aa8b93536dc, Metadata: {Enabled: true, KeyUsage: SIGN_VERIFY, NAME: RSA_2048}}]"
	if _, err := parseSeed([]byte(strings.Replace(file, "NAME", "Keyspec", 1))); err == nil || !strings.Contains(err.Error(), `"Keyspec"`) {
		t.Errorf("Keyspec: %v, want an error that names it", err)
	}
	seed, err := parseSeed([]byte(strings.Replace(file, "NAME", "CustomerMasterKeySpec", 1)))
	if err != nil || seed.Keys[0].Spec != "RSA_2048" {
		t.Errorf("CustomerMasterKeySpec: %+v, %v, want an RSA key", seed, err)
	}
}
