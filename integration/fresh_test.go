package integration_test

import (
	"bytes"
	"encoding/asn1"
	"math/big"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/kms/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/integration/trenttest"
	"github.com/trentkms/trent/region/keyspec"
)

// twice calls f two times. Nothing in what it returns may repeat, not even in part.
func twice(t *testing.T, what string, f func() [][]byte) {
	t.Helper()
	all := append(f(), f()...)
	for _, b := range all {
		if len(b) < 16 {
			t.Fatalf("%s returned %d bytes, want at least 16", what, len(b))
		}
	}
	if hsmtest.Repeats(all...) {
		t.Errorf("%s: bytes repeat between two calls, want fresh randomness", what)
	}
}

// end returns the last bytes of a value whose beginning is a header, or names an algorithm.
func end(b []byte) []byte { return b[max(len(b)-32, 0):] }

// TestKeysAreFresh makes two keys of every spec and usage, and uses one twice in every randomized way.
func TestKeysAreFresh(t *testing.T) {
	t.Parallel()
	c := trenttest.Shared(t).Client()
	for _, spec := range keyspec.Specs() {
		row, _ := keyspec.Lookup(spec)
		for _, usage := range row.Usages() {
			t.Run(string(spec)+"/"+string(usage), func(t *testing.T) {
				ctx, message := t.Context(), make([]byte, 64)
				var key *types.KeyMetadata
				twice(t, "CreateKey", func() [][]byte {
					key = newKey(t, c, withSpec(types.KeySpec(spec), types.KeyUsageType(usage)))
					switch row.Kind {
					case keyspec.Asymmetric:
						return [][]byte{end(do(c.GetPublicKey(ctx, &kms.GetPublicKeyInput{KeyId: key.KeyId})).ok(t).PublicKey)}
					case keyspec.HMAC:
						return [][]byte{do(c.GenerateMac(ctx, &kms.GenerateMacInput{KeyId: key.KeyId, Message: message, MacAlgorithm: key.MacAlgorithms[0]})).ok(t).Mac}
					}
					return [][]byte{[]byte(*key.CurrentKeyMaterialId)}
				})
				for _, alg := range key.EncryptionAlgorithms {
					twice(t, "Encrypt with "+string(alg), func() [][]byte {
						return [][]byte{end(do(c.Encrypt(ctx, &kms.EncryptInput{KeyId: key.KeyId, Plaintext: message, EncryptionAlgorithm: alg})).ok(t).CiphertextBlob)}
					})
				}
				for _, alg := range key.SigningAlgorithms {
					if strings.Contains(string(alg), "PKCS1") || strings.Contains(string(alg), "ED25519") {
						continue // deterministic by definition
					}
					twice(t, "Sign with "+string(alg), func() [][]byte {
						sig := do(c.Sign(ctx, &kms.SignInput{KeyId: key.KeyId, Message: message, SigningAlgorithm: alg})).ok(t).Signature
						if !strings.HasPrefix(string(alg), "ECDSA") {
							return [][]byte{sig[:256]}
						}
						var parts struct{ R, S *big.Int }
						do(asn1.Unmarshal(sig, &parts)).ok(t)
						return [][]byte{parts.R.Bytes()}
					})
				}
				if types.KeyUsageType(usage) == types.KeyUsageTypeEncapsulateDecapsulate {
					twice(t, "Encapsulate", func() [][]byte {
						out := do(c.Encapsulate(ctx, &kms.EncapsulateInput{KeyId: key.KeyId, EncapsulationAlgorithm: "ML_KEM"})).ok(t)
						return [][]byte{out.SharedSecret, out.SharedSecretCiphertextBlob}
					})
				}
			})
		}
	}
}

// TestGeneratedValuesAreFresh does the same for what is handed out: data keys, tokens and credentials.
func TestGeneratedValuesAreFresh(t *testing.T) {
	t.Parallel()
	s := trenttest.Shared(t)
	c, ctx := s.Client(), t.Context()
	id, imported := newKey(t, c).KeyId, newKey(t, c, external).KeyId
	open := func(blob []byte) []byte {
		return do(c.Decrypt(ctx, &kms.DecryptInput{CiphertextBlob: blob})).ok(t).Plaintext
	}
	for _, n := range []int32{16, 32, 1024} {
		twice(t, "GenerateRandom", func() [][]byte {
			return [][]byte{do(c.GenerateRandom(ctx, &kms.GenerateRandomInput{NumberOfBytes: &n})).ok(t).Plaintext}
		})
		twice(t, "GenerateDataKey", func() [][]byte {
			return [][]byte{
				do(c.GenerateDataKey(ctx, &kms.GenerateDataKeyInput{KeyId: id, NumberOfBytes: &n})).ok(t).Plaintext,
				open(do(c.GenerateDataKeyWithoutPlaintext(ctx, &kms.GenerateDataKeyWithoutPlaintextInput{KeyId: id, NumberOfBytes: &n})).ok(t).CiphertextBlob),
			}
		})
	}
	for _, spec := range types.DataKeySpec("").Values() {
		twice(t, "GenerateDataKey of "+string(spec), func() [][]byte {
			return [][]byte{
				do(c.GenerateDataKey(ctx, &kms.GenerateDataKeyInput{KeyId: id, KeySpec: spec})).ok(t).Plaintext,
				open(do(c.GenerateDataKeyWithoutPlaintext(ctx, &kms.GenerateDataKeyWithoutPlaintextInput{KeyId: id, KeySpec: spec})).ok(t).CiphertextBlob),
			}
		})
	}
	for _, spec := range keyspec.Specs() {
		if row, _ := keyspec.Lookup(spec); !row.Pair {
			continue
		}
		pair := types.DataKeyPairSpec(spec)
		a := do(c.GenerateDataKeyPair(ctx, &kms.GenerateDataKeyPairInput{KeyId: id, KeyPairSpec: pair})).ok(t)
		b := do(c.GenerateDataKeyPairWithoutPlaintext(ctx, &kms.GenerateDataKeyPairWithoutPlaintextInput{KeyId: id, KeyPairSpec: pair})).ok(t)
		if hsmtest.Repeats(end(a.PublicKey), end(b.PublicKey)) || bytes.Equal(a.PrivateKeyPlaintext, open(b.PrivateKeyCiphertextBlob)) {
			t.Errorf("GenerateDataKeyPair of %s gave one pair twice, want two", spec)
		}
	}
	blob := do(c.Encrypt(ctx, &kms.EncryptInput{KeyId: id, Plaintext: make([]byte, 64)})).ok(t).CiphertextBlob
	twice(t, "ReEncrypt", func() [][]byte {
		out := do(c.ReEncrypt(ctx, &kms.ReEncryptInput{CiphertextBlob: blob, DestinationKeyId: id})).ok(t).CiphertextBlob
		if bytes.Equal(out, blob) {
			t.Error("ReEncrypt returned its input, want a new ciphertext")
		}
		return [][]byte{end(out)}
	})
	for _, spec := range []types.WrappingKeySpec{"RSA_2048", "RSA_3072", "RSA_4096"} {
		twice(t, "GetParametersForImport with "+string(spec), func() [][]byte {
			out := do(c.GetParametersForImport(ctx, &kms.GetParametersForImportInput{
				KeyId: imported, WrappingAlgorithm: types.AlgorithmSpecRsaesOaepSha256, WrappingKeySpec: spec,
			})).ok(t)
			return [][]byte{end(out.PublicKey), end(out.ImportToken)}
		})
	}

	root := as(s.AccessKeyID, s.Secret, s.Region, s.Endpoint)
	user := do(root.iam.CreateUser(ctx, &iam.CreateUserInput{UserName: aws.String("fresh-" + *id)})).ok(t).User
	twice(t, "CreateGrant", func() [][]byte {
		out := do(c.CreateGrant(ctx, &kms.CreateGrantInput{KeyId: id, GranteePrincipal: user.Arn, Operations: []types.GrantOperation{"Encrypt"}})).ok(t)
		return [][]byte{[]byte(*out.GrantId)}
	})
	var key struct{ id, secret string }
	twice(t, "CreateAccessKey", func() [][]byte {
		k := do(root.iam.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: user.UserName})).ok(t).AccessKey
		key.id, key.secret = *k.AccessKeyId, *k.SecretAccessKey
		return [][]byte{[]byte(key.id[4:]), []byte(key.secret)}
	})
	twice(t, "GetSessionToken", func() [][]byte {
		k := do(as(key.id, key.secret, s.Region, s.Endpoint).sts.GetSessionToken(ctx, &sts.GetSessionTokenInput{})).ok(t).Credentials
		return [][]byte{[]byte(*k.AccessKeyId)[4:], []byte(*k.SecretAccessKey)}
	})
}
