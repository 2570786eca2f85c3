package transitcopy

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/protocol/vault"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

// key is a transit key as Vault shows it.
type key struct {
	Name, Type, KDF     string
	Derived, Exportable bool
	Convergent          bool  `json:"convergent_encryption"`
	DeletionAllowed     bool  `json:"deletion_allowed"`
	Size                int   `json:"key_size"`
	RotationPeriod      int64 `json:"auto_rotate_period"`
	Latest              int32 `json:"latest_version"`
	MinAvailable        int32 `json:"min_available_version"`
	MinDecryption       int32 `json:"min_decryption_version"`
	MinEncryption       int32 `json:"min_encryption_version"`
	// Keys is empty for the type hmac.
	Keys map[int32]version

	alias string
}

// version is what both sides show of a version. Either part may be missing.
type version struct {
	created int64  // seconds since 1970
	public  []byte // SubjectPublicKeyInfo
}

// UnmarshalJSON reads the date of an encryption key's version, or the object of a key pair's.
func (v *version) UnmarshalJSON(text []byte) (err error) {
	if json.Unmarshal(text, &v.created) == nil {
		return nil
	}
	var pair struct {
		Created time.Time `json:"creation_time"`
		Public  string    `json:"public_key"`
	}
	if err := json.Unmarshal(text, &pair); err != nil {
		return err
	}
	v.created = max(pair.Created.Unix(), 0)
	if block, _ := pem.Decode([]byte(pair.Public)); block != nil {
		v.public = block.Bytes
	} else if raw, _ := base64.StdEncoding.DecodeString(pair.Public); len(raw) == ed25519.PublicKeySize {
		v.public, err = x509.MarshalPKIXPublicKey(ed25519.PublicKey(raw))
	}
	return err
}

// oldest is the lowest version that Vault decrypts with, and exports.
func (k *key) oldest() int32 { return max(k.MinDecryption, k.MinAvailable, 1) }

func (k *key) encrypts() bool { return vault.KeySpec(k.Type) == shape.KeySpecSymmetricDefault }

func (k *key) isRSA() bool { return strings.HasPrefix(k.Type, "rsa-") }

// leavesVersions reports whether Vault keeps versions that it does not export.
func (k *key) leavesVersions() bool { return max(k.MinAvailable, 1) < k.oldest() }

// obstacle says why no region can take the key, "" if one can.
func (k *key) obstacle() string {
	switch {
	case vault.KeySpec(k.Type) == "":
		return fmt.Sprintf("Trent has no keys of the type %.32q", k.Type)
	case k.Convergent:
		return "it is convergent, and in Trent equal plaintexts never give equal ciphertexts"
	case k.Derived && !k.encrypts():
		return "Trent derives no signing keys"
	case k.Derived && k.KDF != "hkdf_sha256":
		return fmt.Sprintf("Trent derives keys only with hkdf_sha256, not with %.32q", k.KDF)
	case k.Type == "hmac" && cmp.Or(k.Size, 32) != 32:
		return fmt.Sprintf("it has %d bytes, and Trent's HMAC keys have 32", k.Size)
	case k.Latest < k.oldest():
		return "it has no version"
	case k.Latest-k.oldest()+1 >= fsm.MaxMaterials:
		return fmt.Sprintf("Trent keeps fewer than %d versions of a key: rewrap old data and raise min_decryption_version", fsm.MaxMaterials)
	}
	return ""
}

// remarks are what does not move with the key.
func (k *key) remarks() (all []string) {
	if k.leavesVersions() {
		all = append(all, fmt.Sprintf("versions below %d are left out: lower min_decryption_version in Vault if you need them", k.oldest()))
	}
	if k.isRSA() {
		all = append(all, "ITS CIPHERTEXTS DO NOT OPEN in Trent, where it only signs and verifies: encrypt that data again with another key")
	}
	switch {
	case k.Type == "hmac":
		all = append(all, "in Trent it computes and verifies HMACs only with sha2-256, of 1 to 4,096 bytes")
	case k.Type == "ed25519":
		all = append(all, "in Trent it signs and verifies only inputs of 1 to 4,096 bytes")
	case k.isRSA():
		all = append(all, "in Trent it signs and verifies only with sha2-256, sha2-384 and sha2-512")
	case !k.encrypts():
		all = append(all, "in Trent it signs only with sha2-256, sha2-384 and sha2-512, and verifies nothing that was signed with sha1")
	}
	if k.RotationPeriod > 0 {
		all = append(all, "auto_rotate_period is not copied, and Vault goes on rotating the key")
	}
	return all
}

// request describes the key to Trent, with further members.
func (k *key) request(more members) members {
	in := members{
		"AliasName": k.alias, "KeySpec": vault.KeySpec(k.Type),
		"Tags": vault.MovedTags(k.Type, k.Derived, k.DeletionAllowed, int64(k.MinEncryption)),
	}
	if k.encrypts() {
		in["Cipher"], in["Derived"] = k.Type, k.Derived
	}
	maps.Copy(in, more)
	return in
}

// signing has, for each type of key pair, a hash of Vault and the algorithm of KMS that it gives.
var signing = map[string][2]string{
	"ecdsa-p256": {"sha2-256", "ECDSA_SHA_256"}, "ecdsa-p384": {"sha2-384", "ECDSA_SHA_384"}, "ecdsa-p521": {"sha2-512", "ECDSA_SHA_512"},
	"rsa-2048": rsaSigning, "rsa-3072": rsaSigning, "rsa-4096": rsaSigning, "ed25519": {"sha2-256", "ED25519_SHA_512"},
}

var rsaSigning = [2]string{"sha2-256", "RSASSA_PKCS1_V1_5_SHA_256"}

// sample has Vault use a version, and returns the members by which Trent checks that version. They
// have no Sample if Vault no longer encrypts or signs with it.
func (c *Copy) sample(ctx context.Context, k *key, number int32) (members, error) {
	check := members{"VersionNumber": number}
	if number < k.MinEncryption {
		return check, nil
	}
	text := []byte(region.TransitSample)
	verb, in := "hmac", members{"input": text, "algorithm": "sha2-256"}
	if alg, signs := signing[k.Type]; signs {
		verb, in = "sign", members{"input": text, "hash_algorithm": alg[0], "signature_algorithm": "pkcs1v15"}
		check["SigningAlgorithm"] = alg[1]
	} else if k.encrypts() {
		verb, in = "encrypt", members{"plaintext": text, "context": text, "associated_data": text}
	}
	in["key_version"] = number
	var out struct{ Ciphertext, Signature, HMAC string }
	if err := c.From.call(ctx, http.MethodPost, c.Mount+"/"+verb+"/"+k.Name, in, &out); err != nil {
		return nil, err
	}
	encoded, ok := strings.CutPrefix(cmp.Or(out.Ciphertext, out.Signature, out.HMAC), fmt.Sprintf("vault:v%d:", number))
	sample, err := base64.StdEncoding.DecodeString(encoded)
	if !ok || err != nil || len(sample) == 0 {
		return nil, refusal(fmt.Sprintf("Vault's answer to %s with version %d has an unknown form", verb, number))
	}
	check["Sample"] = sample
	return check, nil
}
