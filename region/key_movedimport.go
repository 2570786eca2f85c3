package region

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/base/answer"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/shape"
)

// The operations with which trent vault copy moves a transit key, version by version.

// TransitSample is the plaintext, context, associated data and message of a sample. It is fixed, so
// that checking a sample tells nothing about any other ciphertext.
const TransitSample = "trent vault copy"

// transitTokenKey stands in an import token where the id of a key does. No key has it.
const transitTokenKey = "transit"

// GetParametersForTransitImportInput asks for a wrapping key.
type GetParametersForTransitImportInput struct{}

// Resolve needs kms:CreateKey, as for a key with imported material.
func (*GetParametersForTransitImportInput) Resolve(r *Resolver) error {
	r.Permission = "CreateKey"
	return r.None(Conditions{KeyOrigin: string(shape.OriginExternal), MultiRegion: shape.Some(false)})
}

// GetParametersForTransitImportOutput is a wrapping key for all transit keys of the account.
type GetParametersForTransitImportOutput struct {
	ImportToken       shape.Blob          `wire:"ImportToken"`
	PublicKey         shape.Blob          `wire:"PublicKey"`
	WrappingAlgorithm shape.AlgorithmSpec `wire:"WrappingAlgorithm"`
}

// GetParametersForTransitImport makes an RSA pair in the HSM, like GetParametersForImport.
func (s *Service) GetParametersForTransitImport(ctx context.Context, c *Call,
	_ *GetParametersForTransitImportInput) (*GetParametersForTransitImportOutput, error) {
	t := &importToken{Algorithm: s.transitWrapping(), KeySpec: shape.WrappingKeySpecRSA3072, Account: c.Caller.Account, KeyID: transitTokenKey}
	if err := s.issueToken(ctx, c, t); err != nil {
		return nil, err
	}
	return &GetParametersForTransitImportOutput{ImportToken: t.encode(), PublicKey: t.Public, WrappingAlgorithm: t.Algorithm}, nil
}

// transitWrapping takes SHA-1 only where the HSM itself cannot unwrap with SHA-256.
func (s *Service) transitWrapping() shape.AlgorithmSpec {
	caps := s.cfg.HSM.Capabilities()
	inHSM := len(caps.Import[hsm.WrapRSAAESKWSHA256]) > 0 && caps.CanTransport(hsm.WrapOAEPSHA256)
	if !inHSM && len(caps.Import[hsm.WrapRSAAESKWSHA1]) > 0 {
		return shape.WrappingAlgorithmRSAAESSHA1
	}
	return shape.WrappingAlgorithmRSAAESSHA256
}

// CheckTransitKeyInput describes a transit key of Vault, and perhaps one of its versions.
type CheckTransitKeyInput struct {
	AliasName string        `wire:"AliasName,required"`
	KeySpec   shape.KeySpec `wire:"KeySpec,required"`
	// Cipher is Vault's type of an encryption key.
	Cipher  string `wire:"Cipher" len:"0..32" default:""`
	Derived bool   `wire:"Derived" default:"false"`
	// Tags are those of a key that is made.
	Tags          []Tag `wire:"Tags" size:"0..16"`
	VersionNumber int32 `wire:"VersionNumber" range:"1..1000000000" default:"1"`
	// Sample is the version's ciphertext, HMAC-SHA-256 or signature of TransitSample.
	Sample           shape.Blob                            `wire:"Sample,hidden" len:"1..1024"`
	SigningAlgorithm shape.Opt[shape.SigningAlgorithmSpec] `wire:"SigningAlgorithm"`
}

// cipher is 0 for a key that does not encrypt, and for an unknown cipher.
func (in *CheckTransitKeyInput) cipher() (cipher fsm.MovedCipher) {
	for _, known := range movedCiphers {
		cipher++
		if known.name == in.Cipher && in.Derived {
			return cipher | movedDerived
		}
		if known.name == in.Cipher {
			return cipher
		}
	}
	return 0
}

// creation is the request that makes the key. Policies see every moved key as one with imported
// material.
func (in *CheckTransitKeyInput) creation() *CreateKeyInput {
	usage := shape.KeyUsageSignVerify
	switch in.KeySpec {
	case shape.KeySpecSymmetricDefault:
		usage = shape.KeyUsageEncryptDecrypt
	case shape.KeySpecHMAC256:
		usage = shape.KeyUsageGenerateVerifyMac
	}
	return &CreateKeyInput{
		Description: "Transit key moved from Vault", KeySpec: shape.Some(in.KeySpec), KeyUsage: shape.Some(usage),
		Origin: shape.OriginExternal, Tags: in.Tags, alias: in.AliasName,
	}
}

// Check implements Checker.
func (in *CheckTransitKeyInput) Check() error {
	encrypts := in.KeySpec == shape.KeySpecSymmetricDefault
	if encrypts && in.cipher() == 0 || !encrypts && (in.Cipher != "" || in.Derived) {
		return fault.New(fault.ValidationException, "SYMMETRIC_DEFAULT needs a Cipher: aes256-gcm96, aes128-gcm96 or "+
			"chacha20-poly1305. Other keys have none, and are not Derived.")
	}
	if err := arn.CheckAliasName(in.AliasName); err != nil {
		return err
	}
	return in.creation().Check()
}

// Resolve needs kms:ImportKeyMaterial and kms:MoveTransitKey on the key, and for a new key also
// what CreateKey needs. Whoever adds a version that they know can forge ciphertexts and signatures,
// which no policy that was written for ImportKeyMaterial means to allow.
func (in *CheckTransitKeyInput) Resolve(r *Resolver) error {
	if err := in.resolveImport(r); err != nil {
		return err
	}
	move := r.Call.Targets[len(r.Call.Targets)-1]
	move.Permission = "MoveTransitKey"
	r.Call.Targets = append(r.Call.Targets, move)
	return nil
}

// resolveImport makes kms:ImportKeyMaterial the last target.
func (in *CheckTransitKeyInput) resolveImport(r *Resolver) error {
	me := r.Call.Caller.Account
	cond := Conditions{ExpirationModel: string(shape.ExpirationModelKeyMaterialDoesNotExpire)}
	if a := r.Call.State.Alias(me, in.AliasName); a != nil {
		r.Permission = "ImportKeyMaterial"
		return r.Key(a.KeyID, cond)
	}
	r.Permission = "CreateKey"
	if err := in.creation().Resolve(r); err != nil {
		return err
	}
	made := r.Call.Targets[0].Conditions
	made.ExpirationModel = cond.ExpirationModel
	r.Call.Targets = append(r.Call.Targets, Target{
		Permission: "ImportKeyMaterial", Account: me, ARN: r.Service.names.Key(me, "*"), NewKey: true, Conditions: made,
	})
	return nil
}

// checkMove refuses a key that the region, its HSM or the key with that alias cannot take.
func (s *Service) checkMove(c *Call, in *CheckTransitKeyInput) error {
	if c.State.FeatureLevel() < fsm.LevelMovedKeys {
		return fault.New(fault.UnsupportedOperationException, "Transit keys can be moved once all nodes of the region run 0.4 or later.")
	}
	t, u, err := cipherUse(&fsm.Key{Spec: string(in.KeySpec), Usage: string(in.creation().usage())}, in.cipher())
	if err != nil {
		return err
	}
	caps := s.cfg.HSM.Capabilities()
	if !caps.Can(t, u) || !slices.Contains(caps.Import[keyspec.HSMWrapping(s.transitWrapping())], t) {
		return fault.New(fault.UnsupportedOperationException, "This Region's HSM cannot import or use %v keys (%v): "+
			"'trent operator hsm' lists what it lacks.", t, u)
	}
	k := c.Key()
	if k == nil {
		if q := c.State.QuotasOf(c.Caller.Account).KeysPerAccount; accountKeys(c.State, c.Caller.Account) >= q {
			return fault.KeyLimit(q)
		}
		return nil
	}
	switch last, cipher := k.LastMoved(); {
	case last == 0 || k.MultiRegion:
		return fault.New(fault.AlreadyExistsException, "%s is taken by a key that was not moved from Vault.", in.AliasName)
	case k.Spec != string(in.KeySpec) || cipher != in.cipher():
		return fault.New(fault.AlreadyExistsException, "%s is taken by a moved key of another type.", in.AliasName)
	case !k.Enabled:
		return fault.New(fault.DisabledException, "%s is disabled.", c.Targets[0].ARN)
	}
	return nil
}

// TransitVersion is a moved version.
type TransitVersion struct {
	VersionNumber int32      `wire:"VersionNumber"`
	CreationDate  time.Time  `wire:"CreationDate"`
	PublicKey     shape.Blob `wire:"PublicKey"`
}

// CheckTransitKeyOutput has the versions that were moved, in no order.
type CheckTransitKeyOutput struct {
	Versions []TransitVersion `wire:"Versions"`
}

// CheckTransitKey checks a sample against the stored version. Without a sample it says whether the
// key can be moved, and which versions are there.
func (s *Service) CheckTransitKey(ctx context.Context, c *Call, in *CheckTransitKeyInput) (*CheckTransitKeyOutput, error) {
	if err := s.checkMove(c, in); err != nil {
		return nil, err
	}
	k, out := c.Key(), &CheckTransitKeyOutput{Versions: []TransitVersion{}}
	switch {
	case k == nil && in.Sample != nil:
		return nil, fault.AliasNotFound(s.AliasARN(c.Caller.Account, in.AliasName))
	case k == nil:
		return out, nil
	case in.Sample != nil:
		m, err := versionOf(k, in.VersionNumber)
		if err != nil {
			return nil, err
		}
		return out, s.checkSample(ctx, c, k, m, in)
	}
	for i := range k.Materials {
		m := &k.Materials[i]
		if n, _ := m.Moved(); n > 0 && m.Present() && !answer.Add(c.Work, &out.Versions, TransitVersion{n, Millis(m.AddedAt), shape.Blob(m.Public)}) {
			return nil, fault.Unavailable(errors.New("no memory for the versions of a key"))
		}
	}
	return out, nil
}

// checkSample loads a version as it is stored, and lets it decrypt or verify what Vault has made.
func (s *Service) checkSample(ctx context.Context, c *Call, k *fsm.Key, m *fsm.Material, in *CheckTransitKeyInput) error {
	if err := c.Work.Expensive(); err != nil {
		return err
	}
	key, err := s.LoadMaterial(ctx, c.State, k, m)
	if err != nil {
		return hsmFault(err)
	}
	defer key.Destroy()
	good, err := matches(ctx, k, key, in)
	if errors.Is(err, hsm.ErrInvalidInput) || err == nil && !good {
		return fault.New(fault.IncorrectKeyMaterialException, "Version %d differs from Vault's: it does not accept the sample.", in.VersionNumber)
	}
	return hsmFault(err)
}

func matches(ctx context.Context, k *fsm.Key, key hsm.Key, in *CheckTransitKeyInput) (bool, error) {
	text := []byte(TransitSample)
	switch shape.KeyUsageType(k.Usage) {
	case shape.KeyUsageEncryptDecrypt:
		plaintext, err := hsm.Open(ctx, key, text, in.Sample, text)
		defer clear(plaintext)
		return subtle.ConstantTimeCompare(plaintext, text) == 1, err
	case shape.KeyUsageGenerateVerifyMac:
		mac, err := key.MAC(ctx, text)
		return subtle.ConstantTimeCompare(mac, in.Sample) == 1, err
	}
	alg, data, err := signInput(k, in.SigningAlgorithm.Value, "RAW", text)
	if err != nil {
		return false, err
	}
	return key.Verify(ctx, alg, data, in.Sample)
}

// ImportTransitVersionInput has one version as Vault's byok-export wraps it.
type ImportTransitVersionInput struct {
	CheckTransitKeyInput `wire:",inline"`
	ImportToken          shape.Blob           `wire:"ImportToken,required,hidden" is:"CiphertextType"`
	EncryptedKeyMaterial shape.Blob           `wire:"EncryptedKeyMaterial,required,hidden" is:"CiphertextType"`
	CreationDate         shape.Opt[time.Time] `wire:"CreationDate"`
}

// ImportTransitVersion unwraps a version inside the HSM and stores it, unless it fails the sample.
// The first version makes the key and its alias. A version that is there is never replaced.
func (s *Service) ImportTransitVersion(ctx context.Context, c *Call, in *ImportTransitVersionInput) (*None, error) {
	if err := s.checkMove(c, &in.CheckTransitKeyInput); err != nil {
		return nil, err
	}
	k, err := s.movedKey(ctx, c, &in.CheckTransitKeyInput)
	if err != nil {
		return nil, err
	}
	m, err := s.unwrapVersion(ctx, c, k, in)
	if err != nil {
		return nil, err
	}
	c.Note("keyMaterialId", hexID(m))
	known := k.MovedVersion(in.VersionNumber)
	switch {
	case c.Key() == nil:
		if k.Current < 0 {
			k.Current, m.State = 0, fsm.MaterialCurrent
		}
		k.Materials = append(k.Materials, *m)
		c.Resources = append(c.Resources, Resource{Account: k.Account, ARN: s.KeyARN(k)})
		return s.Change(ctx, c, &fsm.CreateMovedKey{Key: *k, Alias: in.AliasName})
	case known == nil && len(k.Materials) >= fsm.MaxMaterials:
		return nil, fault.New(fault.LimitExceededException, "A key has at most %d versions.", fsm.MaxMaterials)
	case known == nil:
		return s.Change(ctx, c, &fsm.AddMovedVersion{Key: keyRef(k), Material: *m})
	case !known.Present() && bytes.Equal(known.ID, m.ID): // DeleteImportedKeyMaterial has removed it
		return s.Change(ctx, c, &fsm.ImportMaterial{Key: keyRef(k), Material: *m})
	}
	return nil, fault.New(fault.AlreadyExistsException, "%s has a version %d already.", in.AliasName, in.VersionNumber)
}

// movedKey returns the key of the call, or a new one without any moved version. An encryption key
// gets generated material, the only one that KMS's API uses, and so its origin is AWS_KMS.
func (s *Service) movedKey(ctx context.Context, c *Call, in *CheckTransitKeyInput) (*fsm.Key, error) {
	if k := c.Key(); k != nil {
		return k, nil
	}
	k, err := s.newKey(ctx, c, in.creation())
	if err != nil || in.cipher() == 0 {
		return k, err
	}
	k.Origin = string(shape.OriginAWSKMS)
	m, err := s.NewMaterial(ctx, c.State, k)
	k.Materials, k.Current = []fsm.Material{m}, 0
	return k, err
}

// unwrapVersion returns the version under the domain key, bound to key, number and cipher.
func (s *Service) unwrapVersion(ctx context.Context, c *Call, k *fsm.Key, in *ImportTransitVersionInput) (*fsm.Material, error) {
	t, err := s.openToken(&fsm.Key{Account: k.Account, ID: transitTokenKey}, in.ImportToken, c.Now)
	if err != nil {
		return nil, err
	}
	if err := c.Work.Expensive(); err != nil {
		return nil, err
	}
	m, err := s.unwrapAs(ctx, c, k, t, in.EncryptedKeyMaterial, in.cipher(), func(fingerprint []byte) []byte {
		return fsm.MovedID([sha256.Size]byte(fingerprint), in.VersionNumber, in.cipher())
	})
	if err != nil {
		return nil, err
	}
	m.State, m.AddedAt = fsm.MaterialNonCurrent, max(in.CreationDate.Or(c.Now).UnixMilli(), 1)
	c.Note("sampleChecked", strconv.FormatBool(in.Sample != nil))
	if in.Sample == nil { // Vault no longer encrypts or signs with the version
		return m, nil
	}
	return m, s.checkSample(ctx, c, k, m, &in.CheckTransitKeyInput)
}
