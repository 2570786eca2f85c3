package region

import (
	"context"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/shape"
)

// GenerateDataKeyInput asks for a data key.
type GenerateDataKeyInput struct {
	KeyID             string                       `wire:"KeyId,required" is:"KeyIdType"`
	EncryptionContext shape.EncryptionContext      `wire:"EncryptionContext"`
	NumberOfBytes     shape.Opt[int32]             `wire:"NumberOfBytes" is:"NumberOfBytesType"`
	KeySpec           shape.Opt[shape.DataKeySpec] `wire:"KeySpec"`
	GrantTokens       `wire:",inline"`
	Recipient         *RecipientInfo  `wire:"Recipient"`
	DryRun            shape.Opt[bool] `wire:"DryRun"`
}

// Check implements Checker.
func (in *GenerateDataKeyInput) Check() error {
	return checkDataKeySize(in.KeySpec, in.NumberOfBytes)
}

// Resolve implements Input.
func (in *GenerateDataKeyInput) Resolve(r *Resolver) error {
	return resolveDataKey(r, in.KeyID, in.EncryptionContext, in.Recipient)
}

// GenerateDataKeyWithoutPlaintextInput is GenerateDataKeyInput without Recipient.
type GenerateDataKeyWithoutPlaintextInput struct {
	KeyID             string                       `wire:"KeyId,required" is:"KeyIdType"`
	EncryptionContext shape.EncryptionContext      `wire:"EncryptionContext"`
	KeySpec           shape.Opt[shape.DataKeySpec] `wire:"KeySpec"`
	NumberOfBytes     shape.Opt[int32]             `wire:"NumberOfBytes" is:"NumberOfBytesType"`
	GrantTokens       `wire:",inline"`
	DryRun            shape.Opt[bool] `wire:"DryRun"`
}

// Check implements Checker.
func (in *GenerateDataKeyWithoutPlaintextInput) Check() error {
	return checkDataKeySize(in.KeySpec, in.NumberOfBytes)
}

// Resolve implements Input.
func (in *GenerateDataKeyWithoutPlaintextInput) Resolve(r *Resolver) error {
	return resolveDataKey(r, in.KeyID, in.EncryptionContext, nil)
}

// resolveDataKey names the key. The algorithm that is used counts as the request's.
func resolveDataKey(r *Resolver, keyID string, ec shape.EncryptionContext, in *RecipientInfo) error {
	recipient, err := r.recipient(in)
	if err != nil {
		return err
	}
	return r.Key(keyID, Conditions{EncryptionContext: ec, EncryptionAlgorithm: string(shape.EncryptionAlgorithmSymmetricDefault), Recipient: recipient})
}

func checkDataKeySize(spec shape.Opt[shape.DataKeySpec], n shape.Opt[int32]) error {
	if spec.Set == n.Set {
		return fault.DataKeySize()
	}
	return nil
}

// dataKeyBytes is the size of a data key in bytes.
func dataKeyBytes(spec shape.Opt[shape.DataKeySpec], n shape.Opt[int32]) int {
	if spec.Set {
		return keyspec.DataKeyBytes(spec.Value)
	}
	return int(n.Value)
}

// GenerateDataKeyOutput is a data key in plaintext and encrypted.
type GenerateDataKeyOutput struct {
	CiphertextBlob         shape.Blob        `wire:"CiphertextBlob"`
	Plaintext              shape.Secret      `wire:"Plaintext"`
	KeyID                  string            `wire:"KeyId"`
	CiphertextForRecipient shape.Blob        `wire:"CiphertextForRecipient"`
	KeyMaterialID          shape.Opt[string] `wire:"KeyMaterialId"`
}

// GenerateDataKey makes a data key of random bytes from the HSM.
func (s *Service) GenerateDataKey(ctx context.Context, c *Call, in *GenerateDataKeyInput) (*GenerateDataKeyOutput, error) {
	out, plaintext, err := s.dataKey(ctx, c, dataKeyBytes(in.KeySpec, in.NumberOfBytes), in.EncryptionContext)
	if err != nil {
		return nil, err
	}
	made := &GenerateDataKeyOutput{CiphertextBlob: out.CiphertextBlob, Plaintext: plaintext, KeyID: out.KeyID, KeyMaterialID: out.KeyMaterialID}
	return made, c.forRecipient(&made.Plaintext, &made.CiphertextForRecipient)
}

// GenerateDataKeyWithoutPlaintextOutput is an encrypted data key.
type GenerateDataKeyWithoutPlaintextOutput struct {
	CiphertextBlob shape.Blob        `wire:"CiphertextBlob"`
	KeyID          string            `wire:"KeyId"`
	KeyMaterialID  shape.Opt[string] `wire:"KeyMaterialId"`
}

// GenerateDataKeyWithoutPlaintext makes a data key that only Decrypt reveals.
func (s *Service) GenerateDataKeyWithoutPlaintext(ctx context.Context, c *Call, in *GenerateDataKeyWithoutPlaintextInput) (*GenerateDataKeyWithoutPlaintextOutput, error) {
	out, plaintext, err := s.dataKey(ctx, c, dataKeyBytes(in.KeySpec, in.NumberOfBytes), in.EncryptionContext)
	plaintext.Wipe()
	return out, err
}

func (s *Service) dataKey(ctx context.Context, c *Call, size int, ec shape.EncryptionContext) (*GenerateDataKeyWithoutPlaintextOutput, shape.Secret, error) {
	k := c.Key()
	if k.Spec != string(shape.KeySpecSymmetricDefault) {
		return nil, shape.Secret{}, fault.DataKeyAsymmetric()
	}
	b, err := s.dataKeyMaterial(ctx, c, k, size)
	if err != nil {
		return nil, shape.Secret{}, err
	}
	ct, m, err := s.encrypt(ctx, c, k, shape.EncryptionAlgorithmSymmetricDefault, ec, b)
	if err != nil {
		clear(b)
		return nil, shape.Secret{}, err
	}
	material := c.NoteMaterial("keyMaterialId", k, m)
	s.used(c, k)
	return &GenerateDataKeyWithoutPlaintextOutput{CiphertextBlob: ct, KeyID: c.Targets[0].ARN, KeyMaterialID: material},
		shape.NewSecret(b), nil
}

// dataKeyMaterial is random bytes for a data key. Those of a key in an HSM cluster come from there.
func (s *Service) dataKeyMaterial(ctx context.Context, c *Call, k *fsm.Key, size int) ([]byte, error) {
	if k.InCluster() && !c.DryRun {
		return s.clusterRandom(ctx, KeyStore(c.State, k), size)
	}
	b := make([]byte, size)
	return b, hsmFault(s.cfg.HSM.Random(ctx, b))
}

// GenerateRandomInput asks for random bytes.
type GenerateRandomInput struct {
	NumberOfBytes    shape.Opt[int32]  `wire:"NumberOfBytes" is:"NumberOfBytesType"`
	CustomKeyStoreID shape.Opt[string] `wire:"CustomKeyStoreId" is:"CustomKeyStoreIdType"`
	Recipient        *RecipientInfo    `wire:"Recipient"`
}

// Check implements Checker.
func (in *GenerateRandomInput) Check() error {
	if !in.NumberOfBytes.Set {
		return fault.NumberOfBytesRequired()
	}
	return nil
}

// Resolve implements Input.
func (in *GenerateRandomInput) Resolve(r *Resolver) error {
	recipient, err := r.recipient(in.Recipient)
	if err != nil {
		return err
	}
	return r.None(Conditions{Recipient: recipient})
}

// GenerateRandomOutput holds random bytes.
type GenerateRandomOutput struct {
	Plaintext              shape.Secret `wire:"Plaintext"`
	CiphertextForRecipient shape.Blob   `wire:"CiphertextForRecipient"`
}

// GenerateRandom returns bytes of the HSM's random number generator.
func (s *Service) GenerateRandom(ctx context.Context, c *Call, in *GenerateRandomInput) (*GenerateRandomOutput, error) {
	if in.CustomKeyStoreID.Set {
		row := c.State.KeyStore(c.Caller.Account, in.CustomKeyStoreID.Value)
		switch {
		case row == nil:
			return nil, storeNotFound(in.CustomKeyStoreID.Value)
		case row.Cluster == nil:
			return nil, fault.New(fault.UnsupportedOperationException, "An external key store has no random number generator.")
		case row.Connection != fsm.StoreConnected:
			return nil, storeState(row, "Custom key store %s is %s. Connect it before you ask it for random bytes.")
		}
		c.Note("customKeyStoreId", row.ID)
		b, err := s.clusterRandom(ctx, row, int(in.NumberOfBytes.Value))
		if err != nil {
			return nil, err
		}
		return randomOutput(c, b)
	}
	b := make([]byte, in.NumberOfBytes.Value)
	if err := s.cfg.HSM.Random(ctx, b); err != nil {
		return nil, hsmFault(err)
	}
	return randomOutput(c, b)
}

func randomOutput(c *Call, b []byte) (*GenerateRandomOutput, error) {
	out := &GenerateRandomOutput{Plaintext: shape.NewSecret(b)}
	return out, c.forRecipient(&out.Plaintext, &out.CiphertextForRecipient)
}
