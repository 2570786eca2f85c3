package region

import (
	"context"
	"fmt"
	"slices"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/pkcs8"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/shape"
)

// GenerateDataKeyPairInput asks for a key pair for use outside.
type GenerateDataKeyPairInput struct {
	EncryptionContext shape.EncryptionContext `wire:"EncryptionContext"`
	KeyID             string                  `wire:"KeyId,required" is:"KeyIdType"`
	KeyPairSpec       shape.DataKeyPairSpec   `wire:"KeyPairSpec,required"`
	GrantTokens       `wire:",inline"`
	Recipient         *RecipientInfo  `wire:"Recipient"`
	DryRun            shape.Opt[bool] `wire:"DryRun"`
}

// Resolve implements Input.
func (in *GenerateDataKeyPairInput) Resolve(r *Resolver) error {
	return resolveDataKeyPair(r, in.KeyID, in.KeyPairSpec, in.EncryptionContext, in.Recipient)
}

// GenerateDataKeyPairWithoutPlaintextInput is GenerateDataKeyPairInput without Recipient.
type GenerateDataKeyPairWithoutPlaintextInput struct {
	EncryptionContext shape.EncryptionContext `wire:"EncryptionContext"`
	KeyID             string                  `wire:"KeyId,required" is:"KeyIdType"`
	KeyPairSpec       shape.DataKeyPairSpec   `wire:"KeyPairSpec,required"`
	GrantTokens       `wire:",inline"`
	DryRun            shape.Opt[bool] `wire:"DryRun"`
}

// Resolve implements Input.
func (in *GenerateDataKeyPairWithoutPlaintextInput) Resolve(r *Resolver) error {
	return resolveDataKeyPair(r, in.KeyID, in.KeyPairSpec, in.EncryptionContext, nil)
}

func resolveDataKeyPair(r *Resolver, keyID string, spec shape.DataKeyPairSpec, ec shape.EncryptionContext, in *RecipientInfo) error {
	recipient, err := r.recipient(in)
	if err != nil {
		return err
	}
	return r.Key(keyID, Conditions{
		EncryptionContext: ec, EncryptionAlgorithm: string(shape.EncryptionAlgorithmSymmetricDefault), DataKeyPairSpec: string(spec),
		Recipient: recipient,
	})
}

// GenerateDataKeyPairOutput is a key pair with its private key in plaintext and encrypted.
type GenerateDataKeyPairOutput struct {
	PrivateKeyCiphertextBlob shape.Blob            `wire:"PrivateKeyCiphertextBlob"`
	PrivateKeyPlaintext      shape.Secret          `wire:"PrivateKeyPlaintext"`
	PublicKey                shape.Blob            `wire:"PublicKey"`
	KeyID                    string                `wire:"KeyId"`
	KeyPairSpec              shape.DataKeyPairSpec `wire:"KeyPairSpec"`
	CiphertextForRecipient   shape.Blob            `wire:"CiphertextForRecipient"`
	KeyMaterialID            shape.Opt[string]     `wire:"KeyMaterialId"`
}

// GenerateDataKeyPair makes a key pair and encrypts its private key (PKCS #8) under the KMS key.
func (s *Service) GenerateDataKeyPair(ctx context.Context, c *Call, in *GenerateDataKeyPairInput) (*GenerateDataKeyPairOutput, error) {
	out, private, err := s.dataKeyPair(ctx, c, in.KeyPairSpec, in.EncryptionContext)
	if err != nil {
		return nil, err
	}
	made := &GenerateDataKeyPairOutput{
		PrivateKeyCiphertextBlob: out.PrivateKeyCiphertextBlob, PrivateKeyPlaintext: private, PublicKey: out.PublicKey,
		KeyID: out.KeyID, KeyPairSpec: out.KeyPairSpec, KeyMaterialID: out.KeyMaterialID,
	}
	return made, c.forRecipient(&made.PrivateKeyPlaintext, &made.CiphertextForRecipient)
}

// GenerateDataKeyPairWithoutPlaintextOutput is a key pair with its private key only in encrypted form.
type GenerateDataKeyPairWithoutPlaintextOutput struct {
	PrivateKeyCiphertextBlob shape.Blob            `wire:"PrivateKeyCiphertextBlob"`
	PublicKey                shape.Blob            `wire:"PublicKey"`
	KeyID                    string                `wire:"KeyId"`
	KeyPairSpec              shape.DataKeyPairSpec `wire:"KeyPairSpec"`
	KeyMaterialID            shape.Opt[string]     `wire:"KeyMaterialId"`
}

// GenerateDataKeyPairWithoutPlaintext makes a key pair whose private key only Decrypt reveals.
func (s *Service) GenerateDataKeyPairWithoutPlaintext(ctx context.Context, c *Call, in *GenerateDataKeyPairWithoutPlaintextInput) (*GenerateDataKeyPairWithoutPlaintextOutput, error) {
	out, private, err := s.dataKeyPair(ctx, c, in.KeyPairSpec, in.EncryptionContext)
	private.Wipe()
	return out, err
}

func (s *Service) dataKeyPair(ctx context.Context, c *Call, spec shape.DataKeyPairSpec, ec shape.EncryptionContext) (
	out *GenerateDataKeyPairWithoutPlaintextOutput, private shape.Secret, err error) {
	var kind hsm.KeyType
	if row, ok := keyspec.LookupPair(spec); ok {
		kind = row.HSM
	}
	pair, err := generating(ctx, c, kind, func(ctx context.Context) (*pkcs8.Key, error) { return s.newPair(ctx, spec) }, (*pkcs8.Key).Wipe)
	if err != nil {
		return nil, private, err
	}
	defer pair.Wipe()
	public, err := pair.PublicDER()
	if err != nil {
		return nil, private, fault.Internal(err)
	}
	k, der := c.Key(), pair.DER()
	ct, m, err := s.encrypt(ctx, c, k, shape.EncryptionAlgorithmSymmetricDefault, ec, der)
	if err != nil {
		clear(der)
		return nil, private, err
	}
	material := c.NoteMaterial("keyMaterialId", k, m)
	s.used(c, k)
	return &GenerateDataKeyPairWithoutPlaintextOutput{
		PrivateKeyCiphertextBlob: ct, PublicKey: public, KeyID: c.Targets[0].ARN, KeyPairSpec: spec, KeyMaterialID: material,
	}, shape.NewSecret(der), nil
}

// newPair makes a key pair in this process, because the caller gets it in plaintext. Scalars and seeds are the HSM's random
// bytes; RSA primes come from the random number generator of Go's cryptographic module, which takes no other source.
func (s *Service) newPair(ctx context.Context, spec shape.DataKeyPairSpec) (*pkcs8.Key, error) {
	row, ok := keyspec.LookupPair(spec)
	if !ok || !s.canUse(row) {
		return nil, fault.UnsupportedKeySpec(spec)
	}
	if row.ModulusBytes > 0 {
		key, err := generateRSA(8 * row.ModulusBytes)
		if err != nil {
			return nil, fault.Internal(err)
		}
		pair, err := pkcs8.FromRSA(row.HSM, key)
		if err != nil {
			return nil, fault.Internal(err)
		}
		return pair, nil
	}
	return s.newScalar(ctx, row.HSM)
}

// canUse reports whether the HSM supports a key spec for some usage.
func (s *Service) canUse(row *keyspec.Row) bool {
	return slices.ContainsFunc(row.Usages(), func(u shape.KeyUsageType) bool {
		return s.cfg.HSM.Capabilities().Can(row.HSM, keyspec.HSMUsage(row.Spec, u))
	})
}

// scalarTries bounds the draws of a scalar: one in 2^32 is out of range on the worst curve.
const scalarTries = 8

// newScalar draws a private key by rejection: numbers outside the curve's order are drawn again (FIPS 186-5 A.2.2).
func (s *Service) newScalar(ctx context.Context, t hsm.KeyType) (*pkcs8.Key, error) {
	b := make([]byte, pkcs8.SecretSize(t))
	defer clear(b)
	var last error
	for range scalarTries {
		if err := s.cfg.HSM.Random(ctx, b); err != nil {
			return nil, hsmFault(err)
		}
		if t == hsm.P521 {
			b[0] &= 1 // 521 bits
		}
		pair, err := pkcs8.FromSecret(t, b)
		if err == nil {
			return pair, nil
		}
		last = err
	}
	return nil, fault.Internal(fmt.Errorf("no scalar in range after %d draws: %w", scalarTries, last))
}
