package region

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/shape"
)

// EncryptInput asks to encrypt up to 4,096 bytes.
type EncryptInput struct {
	KeyID               string                  `wire:"KeyId,required" is:"KeyIdType"`
	Plaintext           shape.Secret            `wire:"Plaintext,required" is:"PlaintextType"`
	EncryptionContext   shape.EncryptionContext `wire:"EncryptionContext"`
	GrantTokens         `wire:",inline"`
	EncryptionAlgorithm shape.EncryptionAlgorithmSpec `wire:"EncryptionAlgorithm" default:"SYMMETRIC_DEFAULT"`
	DryRun              shape.Opt[bool]               `wire:"DryRun"`
}

// Resolve implements Input.
func (in *EncryptInput) Resolve(r *Resolver) error {
	return r.Key(in.KeyID, Conditions{EncryptionContext: in.EncryptionContext, EncryptionAlgorithm: string(in.EncryptionAlgorithm)})
}

// EncryptOutput is a ciphertext.
type EncryptOutput struct {
	CiphertextBlob      shape.Blob                    `wire:"CiphertextBlob"`
	KeyID               string                        `wire:"KeyId"`
	EncryptionAlgorithm shape.EncryptionAlgorithmSpec `wire:"EncryptionAlgorithm"`
}

// Encrypt encrypts with a symmetric encryption key or an RSA key.
func (s *Service) Encrypt(ctx context.Context, c *Call, in *EncryptInput) (*EncryptOutput, error) {
	k := c.Key()
	ct, m, err := s.encrypt(ctx, c, k, in.EncryptionAlgorithm, in.EncryptionContext, in.Plaintext.Bytes())
	if err != nil {
		return nil, err
	}
	c.NoteMaterial("keyMaterialId", k, m)
	s.used(c, k)
	return &EncryptOutput{CiphertextBlob: ct, KeyID: c.Targets[0].ARN, EncryptionAlgorithm: in.EncryptionAlgorithm}, nil
}

// DecryptInput asks to open a ciphertext. KeyId may be left out for ciphertexts of symmetric encryption keys.
type DecryptInput struct {
	CiphertextBlob      shape.Blob              `wire:"CiphertextBlob" is:"CiphertextType"`
	EncryptionContext   shape.EncryptionContext `wire:"EncryptionContext"`
	GrantTokens         `wire:",inline"`
	KeyID               shape.Opt[string]             `wire:"KeyId" is:"KeyIdType"`
	EncryptionAlgorithm shape.EncryptionAlgorithmSpec `wire:"EncryptionAlgorithm" default:"SYMMETRIC_DEFAULT"`
	Recipient           *RecipientInfo                `wire:"Recipient"`
	DryRun              shape.Opt[bool]               `wire:"DryRun"`
	DryRunModifiers     []shape.DryRunModifierType    `wire:"DryRunModifiers"`

	moved *MovedCiphertext `wire:"-"` // see WithMoved
}

// ignoreCiphertext recognizes a dry run that checks only the permission, because the request says so, or because it names a key and has no
// ciphertext.
func ignoreCiphertext(dryRun shape.Opt[bool], modifiers []shape.DryRunModifierType, blob shape.Blob, key shape.Opt[string]) bool {
	return dryRun.Or(false) && (len(modifiers) > 0 || blob == nil && key.Set)
}

// Check implements Checker.
func (in *DecryptInput) Check() error {
	return checkSource("KeyId", in.CiphertextBlob, in.KeyID, in.EncryptionAlgorithm, in.EncryptionContext,
		in.moved != nil || ignoreCiphertext(in.DryRun, in.DryRunModifiers, in.CiphertextBlob, in.KeyID))
}

// checkSource checks the rules for what is decrypted, for Decrypt and the source of ReEncrypt.
func checkSource(keyName string, blob shape.Blob, key shape.Opt[string], alg shape.EncryptionAlgorithmSpec,
	ec shape.EncryptionContext, ignore bool) error {
	switch {
	case blob == nil && !ignore:
		return fault.Invalid(fault.Null("ciphertextBlob", fault.NotNull))
	case !key.Set && (ignore || alg != shape.EncryptionAlgorithmSymmetricDefault):
		return fault.New(fault.ValidationException, "%s is required when the ciphertext does not name its KMS key.", keyName)
	case alg != shape.EncryptionAlgorithmSymmetricDefault && ec.Len() > 0:
		return fault.ContextNotAllowed()
	}
	return nil
}

// Resolve finds the key in the ciphertext, compares it with the one that was named, and names it as target.
func (in *DecryptInput) Resolve(r *Resolver) error {
	recipient, err := r.recipient(in.Recipient)
	if err != nil {
		return err
	}
	cond := Conditions{EncryptionContext: in.EncryptionContext, EncryptionAlgorithm: string(in.EncryptionAlgorithm), Recipient: recipient}
	if in.moved != nil || ignoreCiphertext(in.DryRun, in.DryRunModifiers, in.CiphertextBlob, in.KeyID) {
		return r.Key(in.KeyID.Value, cond)
	}
	t, err := r.source(in.CiphertextBlob, in.KeyID, in.EncryptionAlgorithm)
	if err != nil {
		return err
	}
	t.Conditions = cond
	r.add(t)
	return nil
}

// source resolves the key of a ciphertext: parsing comes first, then the key that was named must be the one that the ciphertext names.
func (r *Resolver) source(blob []byte, named shape.Opt[string], alg shape.EncryptionAlgorithmSpec) (Target, error) {
	if alg != shape.EncryptionAlgorithmSymmetricDefault {
		return r.Find(named.Value)
	}
	h, err := envelope.Identify(blob)
	if err != nil {
		return Target{}, r.failsOn(named, fault.InvalidCiphertext())
	}
	account, keyID := h.Account(), h.KeyID()
	k := r.Call.State.Key(account, keyID)
	if k == nil && utf8.Valid(blob) {
		// The ciphertext was treated as text, and invalid bytes were replaced: random bytes are never all valid text. The key id in it is
		// destroyed too.
		return Target{}, r.failsOn(named, fault.InvalidCiphertext())
	}
	keyARN := r.Service.names.Key(account, keyID)
	if !named.Set || k != nil && (named.Value == keyID || named.Value == keyARN) {
		return Target{Permission: r.Permission, Key: k, Account: account, ARN: keyARN, FromCiphertext: !named.Set}, nil
	}
	t, err := r.named(named.Value, account, keyID)
	if err != nil {
		return Target{}, err
	}
	if t.ARN != keyARN {
		return Target{}, r.failsOn(named, fault.IncorrectKey())
	}
	return t, nil
}

// failsOn records a call that ends with cause under the key that it has named, so that a search for the key finds it.
func (r *Resolver) failsOn(named shape.Opt[string], cause error) error {
	if t, err := r.Find(named.Value); named.Set && err == nil {
		r.add(t)
	}
	return cause
}

// named resolves the key that Decrypt names. A bare key id also means the foreign key that the ciphertext names.
func (r *Resolver) named(id, account, keyID string) (Target, error) {
	if id == keyID && account != r.Call.Caller.Account {
		return r.Find(r.Service.names.Key(account, keyID))
	}
	return r.Find(id)
}

// DecryptOutput is a plaintext.
type DecryptOutput struct {
	KeyID                  string                        `wire:"KeyId"`
	Plaintext              shape.Secret                  `wire:"Plaintext"`
	EncryptionAlgorithm    shape.EncryptionAlgorithmSpec `wire:"EncryptionAlgorithm"`
	CiphertextForRecipient shape.Blob                    `wire:"CiphertextForRecipient"`
	KeyMaterialID          shape.Opt[string]             `wire:"KeyMaterialId"`
}

// Decrypt opens a ciphertext of Encrypt, ReEncrypt, the data key operations, or of an RSA public key.
func (s *Service) Decrypt(ctx context.Context, c *Call, in *DecryptInput) (*DecryptOutput, error) {
	k := c.Key()
	if ignoreCiphertext(in.DryRun, in.DryRunModifiers, in.CiphertextBlob, in.KeyID) {
		return nil, nil
	}
	pt, m, err := s.decrypt(ctx, c, k, in.EncryptionAlgorithm, in.EncryptionContext, in.CiphertextBlob, in.moved)
	if err != nil {
		return nil, err
	}
	material := c.NoteMaterial("keyMaterialId", k, m)
	s.used(c, k)
	out := &DecryptOutput{KeyID: c.Targets[0].ARN, Plaintext: pt, EncryptionAlgorithm: in.EncryptionAlgorithm, KeyMaterialID: material}
	return out, c.forRecipient(&out.Plaintext, &out.CiphertextForRecipient)
}

// hexID is the id of a material as the API prints it.
func hexID(m *fsm.Material) string {
	var text [2 * envelope.MaterialIDSize]byte
	return string(hex.AppendEncode(text[:0], m.ID))
}

// ReEncryptInput asks to move a ciphertext under another key or context.
type ReEncryptInput struct {
	CiphertextBlob                 shape.Blob                    `wire:"CiphertextBlob" is:"CiphertextType"`
	SourceEncryptionContext        shape.EncryptionContext       `wire:"SourceEncryptionContext"`
	SourceKeyID                    shape.Opt[string]             `wire:"SourceKeyId" is:"KeyIdType"`
	DestinationKeyID               string                        `wire:"DestinationKeyId,required" is:"KeyIdType"`
	DestinationEncryptionContext   shape.EncryptionContext       `wire:"DestinationEncryptionContext"`
	SourceEncryptionAlgorithm      shape.EncryptionAlgorithmSpec `wire:"SourceEncryptionAlgorithm" default:"SYMMETRIC_DEFAULT"`
	DestinationEncryptionAlgorithm shape.EncryptionAlgorithmSpec `wire:"DestinationEncryptionAlgorithm" default:"SYMMETRIC_DEFAULT"`
	GrantTokens                    `wire:",inline"`
	DryRun                         shape.Opt[bool]            `wire:"DryRun"`
	DryRunModifiers                []shape.DryRunModifierType `wire:"DryRunModifiers"`

	moved *MovedCiphertext `wire:"-"` // see WithMoved
}

// Check implements Checker.
func (in *ReEncryptInput) Check() error {
	return checkSource("SourceKeyId", in.CiphertextBlob, in.SourceKeyID, in.SourceEncryptionAlgorithm,
		in.SourceEncryptionContext, in.moved != nil || ignoreCiphertext(in.DryRun, in.DryRunModifiers, in.CiphertextBlob, in.SourceKeyID))
}

// Resolve needs kms:ReEncryptFrom on the source key and kms:ReEncryptTo on the destination key, each with its own side's values.
func (in *ReEncryptInput) Resolve(r *Resolver) error {
	from, err := in.resolveSource(r)
	if err != nil {
		return err
	}
	to, err := r.Find(in.DestinationKeyID)
	if err != nil {
		return err
	}
	same := shape.Some(from.ARN == to.ARN)
	from.Permission, to.Permission = "ReEncryptFrom", "ReEncryptTo"
	from.Conditions = Conditions{
		EncryptionContext: in.SourceEncryptionContext, EncryptionAlgorithm: string(in.SourceEncryptionAlgorithm), ReEncryptOnSameKey: same,
	}
	to.Conditions = Conditions{
		EncryptionContext: in.DestinationEncryptionContext, EncryptionAlgorithm: string(in.DestinationEncryptionAlgorithm), ReEncryptOnSameKey: same,
	}
	r.add(from)
	r.add(to)
	return nil
}

func (in *ReEncryptInput) resolveSource(r *Resolver) (Target, error) {
	if in.moved != nil || ignoreCiphertext(in.DryRun, in.DryRunModifiers, in.CiphertextBlob, in.SourceKeyID) {
		return r.Find(in.SourceKeyID.Value)
	}
	return r.source(in.CiphertextBlob, in.SourceKeyID, in.SourceEncryptionAlgorithm)
}

// ReEncryptOutput is a ciphertext under the destination key.
type ReEncryptOutput struct {
	CiphertextBlob                 shape.Blob                    `wire:"CiphertextBlob"`
	SourceKeyID                    string                        `wire:"SourceKeyId"`
	KeyID                          string                        `wire:"KeyId"`
	SourceEncryptionAlgorithm      shape.EncryptionAlgorithmSpec `wire:"SourceEncryptionAlgorithm"`
	DestinationEncryptionAlgorithm shape.EncryptionAlgorithmSpec `wire:"DestinationEncryptionAlgorithm"`
	SourceKeyMaterialID            shape.Opt[string]             `wire:"SourceKeyMaterialId"`
	DestinationKeyMaterialID       shape.Opt[string]             `wire:"DestinationKeyMaterialId"`
}

// ReEncrypt opens a ciphertext and encrypts its content again; the plaintext stays inside.
func (s *Service) ReEncrypt(ctx context.Context, c *Call, in *ReEncryptInput) (*ReEncryptOutput, error) {
	from, to := c.Targets[0].Key, c.Targets[1].Key
	if ignoreCiphertext(in.DryRun, in.DryRunModifiers, in.CiphertextBlob, in.SourceKeyID) {
		return nil, nil
	}
	pt, fromMaterial, err := s.decrypt(ctx, c, from, in.SourceEncryptionAlgorithm, in.SourceEncryptionContext, in.CiphertextBlob, in.moved)
	if err != nil {
		return nil, err
	}
	defer pt.Wipe()
	ct, toMaterial, err := s.encrypt(ctx, c, to, in.DestinationEncryptionAlgorithm, in.DestinationEncryptionContext, pt.Bytes())
	if err != nil {
		return nil, err
	}
	fromID := c.NoteMaterial("sourceKeyMaterialId", from, fromMaterial)
	toID := c.NoteMaterial("destinationKeyMaterialId", to, toMaterial)
	s.used(c, from)
	s.used(c, to)
	return &ReEncryptOutput{
		CiphertextBlob: ct, SourceKeyID: c.Targets[0].ARN, KeyID: c.Targets[1].ARN,
		SourceEncryptionAlgorithm: in.SourceEncryptionAlgorithm, DestinationEncryptionAlgorithm: in.DestinationEncryptionAlgorithm,
		SourceKeyMaterialID: fromID, DestinationKeyMaterialID: toID,
	}, nil
}

// maxContext bounds the encryption context of new ciphertexts, in bytes of its canonical form: the live service takes a name of 10 characters
// with a value of 8,140 and refuses one more. Ciphertexts that were made with larger ones stay readable.
const maxContext = 4 + 8 + 10 + 8140

// encrypt encrypts under the current material of k.
func (s *Service) encrypt(ctx context.Context, c *Call, k *fsm.Key, alg shape.EncryptionAlgorithmSpec, ec shape.EncryptionContext,
	plaintext []byte) (ct []byte, m *fsm.Material, err error) {
	spec := shape.KeySpec(k.Spec)
	if err := keyspec.CheckEncryption(spec, alg); err != nil {
		return nil, nil, err
	}
	if err := keyspec.CheckPlaintext(spec, alg, len(plaintext)); err != nil {
		return nil, nil, err
	}
	if err := checkHeard(c.State, k); err != nil {
		return nil, nil, err
	}
	if envelope.ContextSize(ec) > maxContext {
		return nil, nil, fault.ContextTooLarge()
	}
	if k.InCluster() {
		ct, err = s.sealInCluster(ctx, c, k, ec, plaintext)
		return ct, nil, err
	}
	m = current(k)
	err = s.withKey(ctx, c.State, k, m, func(key hsm.Key) (err error) {
		if spec != shape.KeySpecSymmetricDefault {
			if ec.Len() > 0 {
				return fault.ContextNotAllowed()
			}
			ct, err = key.Encrypt(ctx, keyspec.HSMEncryption(alg), plaintext)
			return hsmFault(err)
		}
		h, err := header(k, m)
		if err != nil {
			return err
		}
		ct, err = envelope.Seal(ctx, key, h, ec, plaintext, nil)
		return hsmFault(err)
	})
	if err == nil && k.Store != "" {
		ct, err = s.sealOuter(ctx, c, k, m, ec, ct)
	}
	return ct, m, err
}

// header is the unencrypted part of the ciphertext of a symmetric encryption key.
func header(k *fsm.Key, m *fsm.Material) (envelope.Header, error) {
	h, err := envelope.NewHeader(k.Account, k.ID, m.ID)
	if err != nil {
		return h, fault.Internal(fmt.Errorf("key %s: %w", k.ID, err))
	}
	return h, nil
}

// decrypt opens a ciphertext that Resolve found to be k's.
func (s *Service) decrypt(ctx context.Context, c *Call, k *fsm.Key, alg shape.EncryptionAlgorithmSpec, ec shape.EncryptionContext,
	blob []byte, moved *MovedCiphertext) (pt shape.Secret, m *fsm.Material, err error) {
	spec := shape.KeySpec(k.Spec)
	if err := keyspec.CheckEncryption(spec, alg); err != nil {
		return pt, nil, err
	}
	if moved != nil {
		return s.openMoved(ctx, c, k, moved)
	}
	if spec != shape.KeySpecSymmetricDefault {
		m = current(k)
		err = s.withKey(ctx, c.State, k, m, func(key hsm.Key) error {
			b, err := key.Decrypt(ctx, keyspec.HSMEncryption(alg), blob)
			if errors.Is(err, hsm.ErrInvalidInput) {
				return fault.InvalidCiphertext()
			}
			pt = shape.NewSecret(b)
			return hsmFault(err)
		})
		return pt, m, err
	}
	if k.InCluster() {
		pt, err = s.openInCluster(ctx, c, k, ec, blob)
		return pt, nil, err
	}
	var outer *envelope.Outer
	parse := envelope.Parse
	if k.Store != "" {
		parse = func(blob []byte) (h envelope.Header, err error) {
			h, outer, err = envelope.ParseOuter(blob)
			return h, err
		}
	}
	h, err := parse(blob)
	if err != nil {
		return pt, nil, fault.InvalidCiphertext()
	}
	if m = findMaterial(k, h.MaterialID()); m == nil || !m.Present() {
		return pt, nil, fault.InvalidCiphertext()
	}
	// The header comes from the state's own row, so that a mix-up of keys cannot decrypt.
	if h, err = header(k, m); err != nil {
		return pt, nil, err
	}
	if outer != nil {
		if c.DryRun {
			return shape.NewSecret([]byte{0}), m, nil // a dry run asks nobody and discards the result
		}
		if blob, err = s.openOuter(ctx, c, k, h, ec, outer); err != nil {
			return pt, nil, err
		}
	}
	err = s.withKey(ctx, c.State, k, m, func(key hsm.Key) error {
		b, err := envelope.Open(ctx, key, h, ec, blob, nil)
		switch {
		case errors.Is(err, envelope.ErrInvalid) && outer != nil:
			return falsePlaintext()
		case errors.Is(err, envelope.ErrInvalid):
			return fault.InvalidCiphertext()
		}
		pt = shape.NewSecret(b)
		return hsmFault(err)
	})
	return pt, m, err
}

// used reports the use of a key.
func (s *Service) used(c *Call, k *fsm.Key) {
	if c.DryRun {
		return
	}
	s.cfg.Usage.Observe(Use{
		Account: k.Account, KeyID: k.ID, Operation: c.Operation, At: c.Now, EventID: c.EventID, RequestID: c.RequestID,
	})
}
