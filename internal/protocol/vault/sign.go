package vault

import (
	"cmp"
	"crypto"
	_ "crypto/sha512" // for crypto.SHA384 and crypto.SHA512
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/shape"
)

var hashes = map[string]crypto.Hash{"sha2-256": crypto.SHA256, "sha2-384": crypto.SHA384, "sha2-512": crypto.SHA512}

// hash is the one that the path or a parameter names, with its name in KMS, such as SHA_256.
func (x *exchange) hash() (crypto.Hash, string) {
	h, known := hashes[cmp.Or(x.route.option, x.params.text("hash_algorithm"), x.params.text("algorithm"), "sha2-256")]
	if !known {
		x.params.fail(invalid("unsupported hash algorithm: it is sha2-256, sha2-384 or sha2-512"))
		h = crypto.SHA256
	}
	return h, strings.ReplaceAll(h.String(), "-", "_")
}

// message is what KMS signs. Except for Ed25519 that is a digest, so the input may have any length.
func (x *exchange) message(k *fsm.Key) (shape.Secret, shape.MessageType, shape.SigningAlgorithmSpec) {
	p := &x.params
	input, prehashed, padding := p.bytes("input"), p.flag("prehashed"), cmp.Or(p.text("signature_algorithm"), "pss")
	h, name := x.hash()
	p.refuse("signature_context", "only pure Ed25519 signatures are")
	if form := p.text("marshaling_algorithm"); form != "" && form != "asn1" {
		p.fail(invalid("marshaling_algorithm is only asn1"))
	}
	if salt := p.text("salt_length"); salt != "" && salt != "auto" && salt != "hash" {
		p.fail(invalid("salt_length is auto or hash: a salt always has the length of the hash"))
	}
	if padding != "pss" && padding != "pkcs1v15" {
		p.fail(invalid("signature_algorithm is pss or pkcs1v15"))
	}
	scheme := "ECDSA_"
	switch rsa := strings.HasPrefix(k.Spec, "RSA_"); {
	case k.Spec == string(shape.KeySpecEd25519): // as in Vault, neither the hash nor prehashed applies
		return shape.NewSecret(input), "RAW", shape.SigningAlgorithmEd25519
	case rsa && padding == "pss":
		scheme = "RSASSA_PSS_"
	case rsa:
		scheme = "RSASSA_PKCS1_V1_5_"
	}
	if !prehashed {
		digest := h.New()
		_, _ = digest.Write(input) // never fails
		input = digest.Sum(nil)
	}
	return shape.NewSecret(input), "DIGEST", shape.SigningAlgorithmSpec(scheme + name)
}

func sign(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	in := &region.SignInput{KeyID: alias}
	in.Message, in.MessageType, in.SigningAlgorithm = x.message(k)
	p := x.kms("Sign", in, func(out any) (any, error) {
		return object{"signature": versioned(1, out.(*region.SignOutput).Signature), "key_version": 1}, nil
	})
	p.check = x.checkVersion(k)
	return p, nil
}

// valid answers a verification that has succeeded; exchange.Encode answers the others.
func valid(any) (any, error) { return object{"valid": true}, nil }

func verify(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	x.params.refuse("cmac", "there are no CMAC keys")
	if text := x.params.text("hmac"); text != "" {
		return verifyMAC(x, alias, k, text)
	}
	in := &region.VerifyInput{KeyID: alias}
	if in.Signature, err = parseVersioned("signature", x.params.text("signature")); err != nil {
		return plan{}, err
	}
	in.Message, in.MessageType, in.SigningAlgorithm = x.message(k)
	return x.kms("Verify", in, valid), nil
}

func checkMACKey(k *fsm.Key) error {
	if k.Usage != string(shape.KeyUsageGenerateVerifyMac) {
		return invalid("a key has one use, and this one is no HMAC key: create one with the type hmac")
	}
	return nil
}

func generateMAC(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	_, name := x.hash()
	p := x.kms("GenerateMac", &region.GenerateMacInput{
		KeyID: alias, Message: shape.NewSecret(x.params.bytes("input")), MacAlgorithm: shape.MacAlgorithmSpec("HMAC_" + name),
	}, func(out any) (any, error) {
		return object{"hmac": versioned(1, out.(*region.GenerateMacOutput).Mac)}, nil
	})
	p.check = cmp.Or(checkMACKey(k), x.checkVersion(k))
	return p, nil
}

func verifyMAC(x *exchange, alias string, k *fsm.Key, text string) (plan, error) {
	mac, err := parseVersioned("hmac", text)
	if err != nil {
		return plan{}, err
	}
	_, name := x.hash()
	p := x.kms("VerifyMac", &region.VerifyMacInput{
		KeyID: alias, Message: shape.NewSecret(x.params.bytes("input")), Mac: mac, MacAlgorithm: shape.MacAlgorithmSpec("HMAC_" + name),
	}, valid)
	p.check = checkMACKey(k)
	return p, nil
}
