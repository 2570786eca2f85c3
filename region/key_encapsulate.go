package region

import (
	"context"
	"errors"

	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/shape"
)

// EncapsulateInput asks for a shared secret with the holder of a key.
type EncapsulateInput struct {
	KeyID                  string                           `wire:"KeyId,required" is:"KeyIdType"`
	EncapsulationAlgorithm shape.EncapsulationAlgorithmSpec `wire:"EncapsulationAlgorithm,required"`
	GrantTokens            `wire:",inline"`
	DryRun                 shape.Opt[bool] `wire:"DryRun"`
}

// Resolve implements Input.
func (in *EncapsulateInput) Resolve(r *Resolver) error { return r.Key(in.KeyID, Conditions{}) }

// EncapsulateOutput is a shared secret, in plaintext and encapsulated.
type EncapsulateOutput struct {
	KeyID                      string                           `wire:"KeyId"`
	SharedSecret               shape.Secret                     `wire:"SharedSecret"`
	SharedSecretCiphertextBlob shape.Blob                       `wire:"SharedSecretCiphertextBlob"`
	EncapsulationAlgorithm     shape.EncapsulationAlgorithmSpec `wire:"EncapsulationAlgorithm"`
}

// Encapsulate makes a shared secret. It only needs the public key, so a client that has it from GetPublicKey can do the same outside.
func (s *Service) Encapsulate(ctx context.Context, c *Call, in *EncapsulateInput) (*EncapsulateOutput, error) {
	k := c.Key()
	if err := keyspec.CheckEncapsulation(shape.KeySpec(k.Spec), in.EncapsulationAlgorithm); err != nil {
		return nil, err
	}
	out := &EncapsulateOutput{KeyID: c.Targets[0].ARN, EncapsulationAlgorithm: in.EncapsulationAlgorithm}
	err := s.withKey(ctx, c.State, k, current(k), func(key hsm.Key) error {
		secret, ciphertext, err := hsm.Encapsulate(ctx, key)
		out.SharedSecret, out.SharedSecretCiphertextBlob = shape.NewSecret(secret), ciphertext
		return hsmFault(err)
	})
	if err != nil {
		return nil, err
	}
	s.used(c, k)
	return out, nil
}

// DecapsulateInput asks for the shared secret that somebody made for a key.
type DecapsulateInput struct {
	KeyID                      string                           `wire:"KeyId,required" is:"KeyIdType"`
	SharedSecretCiphertextBlob shape.Blob                       `wire:"SharedSecretCiphertextBlob,required" is:"CiphertextType"`
	EncapsulationAlgorithm     shape.EncapsulationAlgorithmSpec `wire:"EncapsulationAlgorithm,required"`
	GrantTokens                `wire:",inline"`
	DryRun                     shape.Opt[bool] `wire:"DryRun"`
}

// Resolve implements Input.
func (in *DecapsulateInput) Resolve(r *Resolver) error { return r.Key(in.KeyID, Conditions{}) }

// DecapsulateOutput is a shared secret.
type DecapsulateOutput struct {
	KeyID                  string                           `wire:"KeyId"`
	SharedSecret           shape.Secret                     `wire:"SharedSecret"`
	EncapsulationAlgorithm shape.EncapsulationAlgorithmSpec `wire:"EncapsulationAlgorithm"`
}

// Decapsulate opens a shared secret inside the HSM. Only a wrong length is an error; a ciphertext that was changed, or made for another key,
// gives a secret that nobody else has.
func (s *Service) Decapsulate(ctx context.Context, c *Call, in *DecapsulateInput) (*DecapsulateOutput, error) {
	k := c.Key()
	if err := keyspec.CheckEncapsulation(shape.KeySpec(k.Spec), in.EncapsulationAlgorithm); err != nil {
		return nil, err
	}
	out := &DecapsulateOutput{KeyID: c.Targets[0].ARN, EncapsulationAlgorithm: in.EncapsulationAlgorithm}
	err := s.withKey(ctx, c.State, k, current(k), func(key hsm.Key) error {
		secret, err := hsm.Decapsulate(ctx, key, in.SharedSecretCiphertextBlob)
		if errors.Is(err, hsm.ErrInvalidInput) {
			return fault.InvalidCiphertext()
		}
		out.SharedSecret = shape.NewSecret(secret)
		return hsmFault(err)
	})
	if err != nil {
		return nil, err
	}
	s.used(c, k)
	return out, nil
}
