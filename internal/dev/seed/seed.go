// Package seed reads the seed file of trent dev: keys with fixed ids and material. The format is
// that of local-kms in both of its versions, with policies and tags besides.
package seed

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// seedFile is the file; its version says what Keys are.
type seedFile[Keys any] struct {
	Version int         `yaml:"Version"`
	Keys    Keys        `yaml:"Keys"`
	Aliases []seedAlias `yaml:"Aliases"`
}

type seedAlias struct {
	AliasName   string `yaml:"AliasName"`
	TargetKeyID string `yaml:"TargetKeyId"`
}

// seedKinds are the keys of version 1, by what they are.
type seedKinds struct {
	Symmetric struct {
		Aes  []seedKey `yaml:"Aes"`
		Hmac []seedKey `yaml:"Hmac"`
	} `yaml:"Symmetric"`
	Asymmetric struct {
		Rsa []seedKey `yaml:"Rsa"`
		Ecc []seedKey `yaml:"Ecc"`
	} `yaml:"Asymmetric"`
}

// seedKey is a key of either version: the first has the id in Metadata and the material beside it, the second the other way round.
type seedKey struct {
	KeyID           string       `yaml:"KeyId"`
	Metadata        seedMetadata `yaml:"Metadata"`
	NextKeyRotation *time.Time   `yaml:"NextKeyRotation"`
	seedMaterial    `yaml:",inline"`
	Material        seedMaterial      `yaml:"Material"`
	Policy          yaml.Node         `yaml:"Policy"` // a document, as text or as YAML
	Tags            map[string]string `yaml:"Tags"`
	line            int
}

type seedMetadata struct {
	KeyID       string `yaml:"KeyId"`
	Description string `yaml:"Description"`
	KeySpec     string `yaml:"KeySpec"`
	KeyUsage    string `yaml:"KeyUsage"`
	Origin      string `yaml:"Origin"`
	// Computed is what else DescribeKey shows; local-kms passes over it too.
	Computed map[string]any `yaml:",inline"`
}

type seedMaterial struct {
	BackingKeys   []string `yaml:"BackingKeys"` // hexadecimal
	PrivateKeyPEM string   `yaml:"PrivateKeyPem"`
}

var indentedWithTabs = regexp.MustCompile(`(?m)^ *\t`)

// Read reads a seed file for an account.
func Read(path, account string) (*region.Seed, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	defer clear(text)
	seed, err := parseSeed(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	seed.Account = account
	return seed, nil
}

func parseSeed(text []byte) (*region.Seed, error) {
	keys, aliases, err := seedKeys(text)
	if err != nil {
		if indentedWithTabs.Match(text) && strings.Contains(err.Error(), "cannot start any token") {
			err = fmt.Errorf("%w: YAML is indented with spaces, not with tabs", err)
		}
		return nil, err
	}
	seed := &region.Seed{}
	seen := make(map[string]bool)
	for i := range keys {
		k, err := keys[i].read()
		if err != nil {
			return nil, fmt.Errorf("line %d: key %s: %w", keys[i].line, keys[i].id(), err)
		}
		if seen[k.ID] {
			return nil, fmt.Errorf("line %d: key %s is listed twice", keys[i].line, k.ID)
		}
		seen[k.ID] = true
		seed.Keys = append(seed.Keys, *k)
	}
	for _, a := range aliases {
		seed.Aliases = append(seed.Aliases, region.SeedAlias{Name: "alias/" + strings.TrimPrefix(a.AliasName, "alias/"), KeyID: strings.ToLower(a.TargetKeyID)})
	}
	return seed, nil
}

// seedKeys reads a file of either version; the keys of version 1 get the spec that their place in it means. A field that is misspelt is refused.
func seedKeys(text []byte) (all []seedKey, aliases []seedAlias, err error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil || len(doc.Content) == 0 {
		return nil, nil, plainError(err)
	}
	var form seedFile[yaml.Node]
	if err := decode(doc.Content[0], &form); err != nil {
		return nil, nil, err
	}
	if form.Keys.Kind == yaml.SequenceNode {
		var f seedFile[[]seedKey]
		err := decode(doc.Content[0], &f)
		return f.Keys, f.Aliases, err
	}
	var f seedFile[seedKinds]
	if err := decode(doc.Content[0], &f); err != nil {
		return nil, nil, err
	}
	for i := range f.Keys.Symmetric.Aes {
		f.Keys.Symmetric.Aes[i].Metadata.KeySpec = string(shape.KeySpecSymmetricDefault)
	}
	return slices.Concat(f.Keys.Symmetric.Aes, f.Keys.Symmetric.Hmac, f.Keys.Asymmetric.Rsa, f.Keys.Asymmetric.Ecc), f.Aliases, nil
}

// UnmarshalYAML remembers the key's line for errors.
func (k *seedKey) UnmarshalYAML(n *yaml.Node) error {
	type plain seedKey
	k.line = n.Line
	return n.Decode((*plain)(k))
}

func (k *seedKey) id() string { return strings.ToLower(k.KeyID + k.Metadata.KeyID) }

// computed are the other members of KeyMetadata.
var computed = strings.Fields(`AWSAccountId Arn CloudHsmClusterId CreationDate CurrentKeyMaterialId CustomKeyStoreId
	CustomerMasterKeySpec DeletionDate Enabled EncapsulationAlgorithms EncryptionAlgorithms ExpirationModel
	KeyAgreementAlgorithms KeyManager KeyState MacAlgorithms MultiRegion MultiRegionConfiguration
	PendingDeletionWindowInDays SigningAlgorithms ValidTo XksKeyConfiguration`)

func (k *seedKey) read() (*region.SeedKey, error) {
	for _, name := range slices.Sorted(maps.Keys(k.Metadata.Computed)) {
		if !slices.Contains(computed, name) {
			return nil, fmt.Errorf("there is no field %q in Metadata; it has KeyId, Description, KeySpec, KeyUsage and Origin", name)
		}
	}
	if spec, ok := k.Metadata.Computed["CustomerMasterKeySpec"].(string); ok && k.Metadata.KeySpec == "" {
		k.Metadata.KeySpec = spec
	}
	out := &region.SeedKey{
		ID: k.id(), Spec: shape.KeySpec(k.Metadata.KeySpec), Usage: shape.KeyUsageType(k.Metadata.KeyUsage), Origin: shape.OriginType(k.Metadata.Origin),
		Description: k.Metadata.Description, Tags: k.Tags,
	}
	if out.Origin == "" {
		out.Origin = shape.OriginAWSKMS
	}
	if k.NextKeyRotation != nil {
		out.NextRotation = *k.NextKeyRotation
	}
	var err error
	if out.Policy, err = documentOf(&k.Policy); err != nil {
		return nil, fmt.Errorf("the field Policy: %w", err)
	}
	for _, text := range append(k.BackingKeys, k.Material.BackingKeys...) {
		material, err := hex.DecodeString(strings.TrimSpace(text))
		if err != nil {
			return nil, errors.New("a key in BackingKeys is not hexadecimal")
		}
		out.Materials = append(out.Materials, material)
	}
	if text := k.PrivateKeyPEM + k.Material.PrivateKeyPEM; text != "" {
		material, spec, err := privateKey(text)
		if err != nil {
			return nil, fmt.Errorf("the field PrivateKeyPem: %w", err)
		}
		if out.Spec == "" {
			out.Spec = spec
		}
		out.Materials = append(out.Materials, material)
	}
	if out.Spec == "" {
		out.Spec = shape.KeySpecSymmetricDefault
	}
	if out.Usage == "" {
		out.Usage = usualUsage(out.Spec)
	}
	return out, nil
}

// usualUsage is that of keys whose usage the file leaves out.
func usualUsage(spec shape.KeySpec) shape.KeyUsageType {
	switch {
	case spec == shape.KeySpecSymmetricDefault:
		return shape.KeyUsageEncryptDecrypt
	case strings.HasPrefix(string(spec), "HMAC_"):
		return shape.KeyUsageGenerateVerifyMac
	}
	return shape.KeyUsageSignVerify
}

// documentOf is a policy as JSON text.
func documentOf(n *yaml.Node) (string, error) {
	if n.IsZero() {
		return "", nil
	}
	if n.Kind == yaml.ScalarNode {
		return n.Value, nil
	}
	var document any
	if err := n.Decode(&document); err != nil {
		return "", plainError(err)
	}
	text, err := json.Marshal(document)
	if err != nil {
		return "", errors.New("it cannot be written as JSON: keys must be strings, and numbers finite")
	}
	return string(text), nil
}

// privateKey reads a private key in any of the forms that OpenSSL writes, and returns it as PKCS #8 with its spec.
func privateKey(text string) ([]byte, shape.KeySpec, error) {
	var block *pem.Block
	for rest := []byte(text); ; {
		if block, rest = pem.Decode(rest); block == nil {
			return nil, "", errors.New("there is no private key in PEM")
		}
		if strings.HasSuffix(block.Type, "PRIVATE KEY") { // EC PARAMETERS can stand before it
			break
		}
	}
	var key any
	var err error
	switch block.Type {
	case "EC PRIVATE KEY":
		key, err = x509.ParseECPrivateKey(block.Bytes)
	case "RSA PRIVATE KEY":
		key, err = x509.ParsePKCS1PrivateKey(block.Bytes)
	case "PRIVATE KEY":
		if key, err = x509.ParsePKCS8PrivateKey(block.Bytes); err != nil {
			return block.Bytes, "", nil // a kind that Go does not know, like secp256k1: the HSM judges it by the KeySpec
		}
	default:
		return nil, "", fmt.Errorf("%s is not supported: decrypt or convert it with 'openssl pkcs8 -topk8 -nocrypt'", block.Type)
	}
	if err != nil {
		return nil, "", fmt.Errorf("%w; 'openssl pkcs8 -topk8 -nocrypt' converts keys of other kinds", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return der, specOf(key), err
}

func specOf(key any) shape.KeySpec {
	switch k := key.(type) {
	case *rsa.PrivateKey:
		return shape.KeySpec(fmt.Sprintf("RSA_%d", k.N.BitLen()))
	case *ecdsa.PrivateKey:
		return shape.KeySpec("ECC_NIST_P" + strings.TrimPrefix(k.Curve.Params().Name, "P-"))
	case ed25519.PrivateKey:
		return shape.KeySpecEd25519
	}
	return ""
}
