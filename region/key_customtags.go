package region

import (
	"context"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

// The tags by which users of LocalStack give keys an id and material of their own. They have that effect in a region for tests (Config.CustomTags)
// only; elsewhere they are tags like others.
const (
	customIDTag       = "_custom_id_"
	customMaterialTag = "_custom_key_material_"
)

// hidden is what an audit record has in the place of a secret.
const hidden = "HIDDEN_DUE_TO_SECURITY_REASONS"

// applyCustomTags gives a new key what its tags say. It reports whether the key has its material now, which no tag keeps.
func (s *Service) applyCustomTags(ctx context.Context, st *fsm.State, k *fsm.Key) (material bool, err error) {
	if !s.cfg.CustomTags {
		return false, nil
	}
	if id, ok := tagOf(k, customIDTag); ok {
		id = strings.ToLower(id) // as keys are stored and looked up
		if !arn.WellFormedKeyID(id) || arn.IsMultiRegionKeyID(id) != k.MultiRegion {
			return false, fault.New(fault.ValidationException, "The tag %s does not look like 1234abcd-12ab-34cd-56ef-1234567890ab.", customIDTag)
		}
		if st.Key(k.Account, id) != nil {
			return false, fault.New(fault.ValidationException, "The tag %s names a key that exists.", customIDTag)
		}
		k.ID = id
	}
	text, ok := tagOf(k, customMaterialTag)
	if !ok {
		return false, nil
	}
	k.Tags = slices.DeleteFunc(k.Tags, func(t fsm.Tag) bool { return t.Key == customMaterialTag })
	b, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return false, fault.New(fault.ValidationException, "The tag %s is not Base64.", customMaterialTag)
	}
	defer clear(b)
	if k.Spec != string(shape.KeySpecSymmetricDefault) && k.Usage != string(shape.KeyUsageGenerateVerifyMac) {
		b = asPKCS8(b)
		defer clear(b)
	}
	if err := s.plantMaterials(ctx, st, k, [][]byte{b}); err != nil {
		return false, fault.Wrap(fault.ValidationException, err, "The tag "+customMaterialTag+" has no material for a key of the spec "+k.Spec+".")
	}
	return true, nil
}

func tagOf(k *fsm.Key, name string) (string, bool) {
	i := slices.IndexFunc(k.Tags, func(t fsm.Tag) bool { return t.Key == name })
	if i < 0 {
		return "", false
	}
	return k.Tags[i].Value, true
}

// ecKey is ECPrivateKey of RFC 5915, in which OpenSSL writes elliptic-curve keys of all curves, also of those that crypto/x509 does not know.
type ecKey struct {
	Version    int
	PrivateKey []byte
	Curve      asn1.ObjectIdentifier `asn1:"optional,explicit,tag:0"`
	PublicKey  asn1.BitString        `asn1:"optional,explicit,tag:1"`
}

// ecInfo is PrivateKeyInfo of PKCS #8 around an ecKey.
type ecInfo struct {
	Version    int
	Algorithm  struct{ ID, Curve asn1.ObjectIdentifier }
	PrivateKey []byte
}

var ecPublicKey = asn1.ObjectIdentifier{1, 2, 840, 10045, 2, 1}

// asPKCS8 converts a private key of the older forms. Anything else stays as it is, and the HSM judges it.
func asPKCS8(der []byte) []byte {
	var ec ecKey
	if rest, err := asn1.Unmarshal(der, &ec); err == nil && len(rest) == 0 && ec.Curve != nil {
		defer clear(ec.PrivateKey)
		info := ecInfo{PrivateKey: der}
		info.Algorithm.ID, info.Algorithm.Curve = ecPublicKey, ec.Curve
		if converted, err := asn1.Marshal(info); err == nil {
			return converted
		}
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		if converted, err := x509.MarshalPKCS8PrivateKey(key); err == nil {
			return converted
		}
	}
	return der
}

// hideMaterial returns tags as an audit record shows them.
func hideMaterial(tags []Tag) []Tag {
	tags = slices.Clone(tags)
	for i := range tags { // a request with two of them is refused, and recorded all the same
		if tags[i].TagKey == customMaterialTag {
			tags[i].TagValue = hidden
		}
	}
	return tags
}
