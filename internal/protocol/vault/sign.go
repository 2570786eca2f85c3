package vault

import (
	"cmp"
	"context"
	"crypto"
	_ "crypto/sha3"   // for curveHashes
	_ "crypto/sha512" // for crypto.SHA384 and crypto.SHA512
	"encoding/base64"
	"errors"
	"strconv"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

var hashes = map[string]crypto.Hash{"sha2-256": crypto.SHA256, "sha2-384": crypto.SHA384, "sha2-512": crypto.SHA512}

// curveHashes are the further hashes with which ECDSA verifies what Vault has signed. SHA-1 is not
// among them, since one signature would be good for two colliding inputs.
var curveHashes = map[string]crypto.Hash{
	"sha2-224": crypto.SHA224, "sha3-224": crypto.SHA3_224, "sha3-256": crypto.SHA3_256, "sha3-384": crypto.SHA3_384, "sha3-512": crypto.SHA3_512,
}

// hash is the one that the path or a parameter names.
func (x *exchange) hash() crypto.Hash {
	h, known := hashes[cmp.Or(x.route.option, x.params.text("hash_algorithm"), x.params.text("algorithm"), "sha2-256")]
	if !known {
		x.params.fail(invalid("unsupported hash algorithm: it is sha2-256, sha2-384 or sha2-512"))
		h = crypto.SHA256
	}
	return h
}

// hashName is a hash's name in KMS, such as SHA_256.
func hashName(h crypto.Hash) string { return strings.ReplaceAll(h.String(), "-", "_") }

// signing is a request to sign or verify in the terms of KMS.
type signing struct {
	// message is a digest except for Ed25519, so the input may have any length.
	message   shape.Secret
	kind      shape.MessageType
	algorithm shape.SigningAlgorithmSpec
	hash      crypto.Hash
	jws, pss  bool
	// ed25519ph is what Vault Enterprise makes of the parameters.
	ed25519ph bool
	// salt is the length of a PSS salt, 0 for any.
	salt int
}

func (s *signing) encoding() *base64.Encoding {
	if s.jws {
		return base64.RawURLEncoding
	}
	return standard
}

// signing reads the parameters. With ECDSA it also takes the hashes in further.
func (x *exchange) signing(k *fsm.Key, further map[string]crypto.Hash) *signing {
	p := &x.params
	input, prehashed := p.bytes("input"), p.flag("prehashed")
	padding, form := cmp.Or(p.text("signature_algorithm"), "pss"), cmp.Or(p.text("marshaling_algorithm"), "asn1")
	s := &signing{kind: "DIGEST", hash: further[cmp.Or(x.route.option, p.text("hash_algorithm"))], jws: form == "jws"}
	c, onCurve := curves[shape.KeySpec(k.Spec)]
	if s.hash == 0 || !onCurve || prehashed && len(input) != s.hash.Size() {
		s.hash = x.hash()
	}
	s.salt = x.saltLength(s.hash)
	p.refuse("signature_context", "only pure Ed25519 signatures are")
	if form != "asn1" && form != "jws" {
		p.fail(invalid("marshaling_algorithm is asn1 or jws"))
	}
	if padding != "pss" && padding != "pkcs1v15" {
		p.fail(invalid("signature_algorithm is pss or pkcs1v15"))
	}
	if k.Spec == string(shape.KeySpecEd25519) { // as in Vault, neither the hash nor prehashed applies
		s.message, s.ed25519ph = shape.NewSecret(input), prehashed && s.hash == crypto.SHA512
		s.kind, s.algorithm = "RAW", shape.SigningAlgorithmEd25519
		return s
	}
	if !prehashed {
		digest := s.hash.New()
		_, _ = digest.Write(input) // never fails
		input = digest.Sum(nil)
	}
	algorithm := "ECDSA_" + hashName(s.hash)
	switch {
	case onCurve && len(input) == s.hash.Size():
		input, algorithm = c.fit(input), "ECDSA_"+hashName(c.hash)
	case !strings.HasPrefix(k.Spec, "RSA_"):
	case padding == "pss":
		s.pss, algorithm = true, "RSASSA_PSS_"+hashName(s.hash)
	default:
		algorithm = "RSASSA_PKCS1_V1_5_" + hashName(s.hash)
	}
	s.message, s.algorithm = shape.NewSecret(input), shape.SigningAlgorithmSpec(algorithm)
	return s
}

// saltLength reads salt_length: a word or a number, in which 0 and -1 stand for the words.
func (x *exchange) saltLength(h crypto.Hash) int {
	text := strings.ToLower(strings.Trim(string(x.params.raw("salt_length")), `"`))
	switch text {
	case "", "auto":
		return 0
	case "hash", "-1":
		return h.Size()
	}
	n, err := strconv.ParseUint(text, 10, 9)
	if err != nil {
		x.params.fail(invalid("salt_length is auto, hash or a number of bytes"))
	}
	return int(n) //nolint:gosec // it has 9 bits
}

func sign(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	s := x.signing(k, nil)
	in := &region.SignInput{KeyID: alias, Message: s.message, MessageType: s.kind, SigningAlgorithm: s.algorithm}
	p := x.kms("Sign", in, func(out any) (_ any, err error) {
		sig := []byte(out.(*region.SignOutput).Signature)
		if c, onCurve := curves[shape.KeySpec(k.Spec)]; onCurve && s.jws {
			sig, err = c.toJWS(sig)
		}
		return object{"signature": versioned(latest(k), sig, s.encoding()), "key_version": latest(k)}, err
	})
	p.check = x.checkVersion(k)
	if s.pss && s.salt != 0 && s.salt != s.hash.Size() {
		p.check = invalid("salt_length is auto or hash: Trent signs with a salt as long as the hash")
	}
	return p, nil
}

func verify(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	x.params.refuse("cmac", "there are no CMAC keys")
	if text := x.params.text("hmac"); text != "" {
		return verifyMAC(x, alias, k, text)
	}
	s := x.signing(k, curveHashes)
	version, sig, err := parseVersioned("signature", x.params.text("signature"), s.encoding())
	if err != nil {
		return plan{}, err
	}
	var malformed error
	if _, onCurve := curves[shape.KeySpec(k.Spec)]; onCurve && s.jws {
		sig, malformed = fromJWS(sig)
	} else if onCurve {
		_, malformed = parseECDSA(sig)
	}
	var salt shape.Opt[int]
	var public []byte
	if m := verifier(k, version); m != nil {
		public = []byte(m.Public)
	}
	if s.pss {
		salt = shape.Some(cmp.Or(s.salt, saltLength(public, s.hash, sig)))
	}
	certain := unnumbered(k) && ofNoOtherKey(shape.KeySpec(k.Spec), public, s.hash, sig)
	in := &region.VerifyInput{KeyID: alias, Message: s.message, MessageType: s.kind, SigningAlgorithm: s.algorithm, Signature: sig}
	p := x.verification("Verify", in.WithVersion(movedOnly(k, version), salt), k, version, certain)
	p.check = cmp.Or(p.check, malformed)
	if s.ed25519ph {
		p.kms = inconclusive{p.kms, invalid("the signature is not one of pure Ed25519, and Ed25519ph cannot be checked")}
	}
	return p, nil
}

// movedOnly is a version as package region takes it: other keys have only one.
func movedOnly(k *fsm.Key, version int32) int32 {
	if wasMoved(k) {
		return version
	}
	return 0
}

// verifier returns the material that verifies what has a version, nil if there is none.
func verifier(k *fsm.Key, version int32) *fsm.Material {
	if wasMoved(k) || k.Current < 0 {
		return k.MovedVersion(version)
	}
	return &k.Materials[k.Current]
}

// verification plans Verify or VerifyMac. exchange.Encode answers a mismatch with valid=false,
// which says that the version named has not made it. Where Trent cannot know that, it is an error
// instead. certain says that no other version can have made it either.
func (x *exchange) verification(operation string, in region.Input, k *fsm.Key, version int32, certain bool) plan {
	p := x.kms(operation, in, func(any) (any, error) { return object{"valid": true}, nil })
	what := "signature"
	if operation == "VerifyMac" {
		what = "HMAC"
	}
	switch {
	case k.Spec == string(shape.KeySpecSymmetricDefault): // KMS refuses it
	case wasMoved(k):
		p.check = checkMoved(what, k, version)
	case unnumbered(k) && certain:
	case unnumbered(k):
		p.kms = inconclusive{p.kms, invalid("cannot tell whether the %s is valid: it is not of the imported material, but may be of another "+
			"version in Vault. 'trent vault copy' brings all versions; or the tag %s says which one the key is: 1 if it is not from Vault",
			what, tagPrefix+numberTag)}
	case int64(version) > latest(k):
		p.kms = inconclusive{p.kms, invalid("invalid %s: version is too new: the key has only version %d", what, latest(k))}
	case int64(version) < latest(k):
		p.kms = inconclusive{p.kms, invalid("invalid %s: version is too old: the key has only version %d", what, latest(k))}
	}
	return p
}

// inconclusive is a verification or decryption in which only a match proves something.
type inconclusive struct {
	pipeline.Operation
	mismatch error
}

// Perform implements pipeline.Operation.
func (v inconclusive) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	out, err := v.Operation.Perform(ctx, r)
	if errors.Is(err, fault.KMSInvalidSignatureException) || errors.Is(err, fault.KMSInvalidMacException) ||
		errors.Is(err, fault.InvalidCiphertextException) {
		err = v.mismatch
	}
	return out, err
}

func checkMACKey(k *fsm.Key) error {
	if k.Usage != string(shape.KeyUsageGenerateVerifyMac) {
		return invalid("a key has one use, and this one is no HMAC key: create one with the type hmac")
	}
	return nil
}

func (x *exchange) macAlgorithm() shape.MacAlgorithmSpec {
	return shape.MacAlgorithmSpec("HMAC_" + hashName(x.hash()))
}

func generateMAC(x *exchange) (plan, error) {
	alias, k, err := x.key()
	if err != nil {
		return plan{}, err
	}
	in := &region.GenerateMacInput{KeyID: alias, Message: shape.NewSecret(x.params.bytes("input")), MacAlgorithm: x.macAlgorithm()}
	p := x.kms("GenerateMac", in, func(out any) (any, error) {
		return object{"hmac": versioned(latest(k), out.(*region.GenerateMacOutput).Mac, standard)}, nil
	})
	p.check = cmp.Or(checkMACKey(k), x.checkVersion(k))
	return p, nil
}

func verifyMAC(x *exchange, alias string, k *fsm.Key, text string) (plan, error) {
	version, mac, err := parseVersioned("hmac", text, standard)
	if err != nil {
		return plan{}, err
	}
	in := &region.VerifyMacInput{KeyID: alias, Message: shape.NewSecret(x.params.bytes("input")), Mac: mac, MacAlgorithm: x.macAlgorithm()}
	p := x.verification("VerifyMac", in.WithVersion(movedOnly(k, version)), k, version, len(mac) != x.hash().Size())
	p.check = cmp.Or(checkMACKey(k), p.check)
	return p, nil
}
