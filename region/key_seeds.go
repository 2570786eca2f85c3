package region

import (
	"context"
	"crypto/aes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/kwp"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// Seed has keys whose ids and material the caller chooses, for tests: no request of the API can make such keys.
type Seed struct {
	Account string
	Keys    []SeedKey
	Aliases []SeedAlias
}

// SeedKey is one key.
type SeedKey struct {
	ID          string
	Spec        shape.KeySpec
	Usage       shape.KeyUsageType
	Origin      shape.OriginType
	Description string
	Policy      string // the default key policy if empty
	Tags        map[string]string
	// Materials are the key's, oldest first: the bytes of symmetric and HMAC keys, PKCS #8 of others. Without any the HSM makes one, or, if the
	// origin is EXTERNAL, the key waits for its import.
	Materials [][]byte
	// NextRotation begins automatic rotation, unless it is zero.
	NextRotation time.Time
}

// SeedAlias is another name of a key.
type SeedAlias struct{ Name, KeyID string }

// PlantSeed makes the missing keys and aliases, and returns how many it made. Existing ones stay as they are.
func (s *Service) PlantSeed(ctx context.Context, seed *Seed) (made int, err error) {
	for i := range seed.Keys {
		st, err := s.View(ctx)
		if err != nil {
			return made, err
		}
		if st.Key(seed.Account, seed.Keys[i].ID) != nil {
			continue
		}
		if err := s.plantKey(ctx, st, seed.Account, &seed.Keys[i]); err != nil {
			return made, fmt.Errorf("key %s: %w", seed.Keys[i].ID, err)
		}
		made++
	}
	for _, a := range seed.Aliases {
		if err := s.plantAlias(ctx, seed.Account, a); err != nil {
			return made, fmt.Errorf("%s: %w", a.Name, err)
		}
	}
	return made, nil
}

func (s *Service) plantAlias(ctx context.Context, account string, a SeedAlias) error {
	st, err := s.View(ctx)
	if err != nil || st.Alias(account, a.Name) != nil {
		return err
	}
	if err := arn.CheckAliasName(a.Name); err != nil {
		return err
	}
	k := st.Key(account, a.KeyID)
	if k == nil {
		return fmt.Errorf("there is no key %s", a.KeyID)
	}
	return s.ProposeOperator(ctx, st, &fsm.CreateAlias{Account: account, Name: a.Name, KeyID: k.ID}, OperatorEvent{
		Name: "SeedAlias", At: s.Now(), Resources: []Resource{{Account: account, ARN: s.KeyARN(k)}, {Account: account, ARN: s.AliasARN(account, a.Name)}},
	})
}

func (s *Service) plantKey(ctx context.Context, st *fsm.State, account string, in *SeedKey) error {
	k, err := s.seededRow(st, account, in)
	if err != nil {
		return err
	}
	if len(in.Materials) == 0 && in.Origin == shape.OriginAWSKMS {
		m, err := s.NewMaterial(ctx, st, k)
		if err != nil {
			return err
		}
		k.Materials, k.Current = []fsm.Material{m}, 0
	}
	if len(in.Materials) > 0 {
		if err := s.plantMaterials(ctx, st, k, in.Materials); err != nil {
			return err
		}
	}
	return s.ProposeOperator(ctx, st, &fsm.CreateKey{Key: *k}, OperatorEvent{
		Name: "SeedKey", At: s.Now(), Resources: []Resource{{Account: account, ARN: s.KeyARN(k)}},
	})
}

// seededRow makes the row of a seeded key, and checks it by the rules of CreateKey.
func (s *Service) seededRow(st *fsm.State, account string, in *SeedKey) (*fsm.Key, error) {
	if !arn.WellFormedKeyID(in.ID) || arn.IsMultiRegionKeyID(in.ID) {
		return nil, errors.New("the id does not look like 1234abcd-12ab-34cd-56ef-1234567890ab")
	}
	if err := keyspec.CheckPair(in.Spec, shape.Some(in.Usage)); err != nil {
		return nil, err
	}
	if err := keyspec.CheckOrigin(in.Spec, in.Origin, false); err != nil {
		return nil, err
	}
	var tags []Tag
	for key, value := range in.Tags {
		tags = append(tags, Tag{key, value})
	}
	if err := checkTags(tags); err != nil {
		return nil, err
	}
	k := &fsm.Key{
		Account: account, ID: in.ID, Spec: string(in.Spec), Usage: string(in.Usage), Origin: string(in.Origin), Manager: string(shape.KeyManagerCustomer),
		Description: in.Description, CreatedAt: s.Now().UnixMilli(), Enabled: true, Policy: in.Policy, Tags: sortedTags(tags), Current: -1,
	}
	if k.Policy == "" {
		k.Policy = policy.DefaultKeyPolicy(s.cfg.Partition, account)
	}
	doc, err := policy.Parse(k.Policy, policy.KeyPolicy)
	if err != nil {
		return nil, fmt.Errorf("policy: %w", err)
	}
	if k.PolicyPrincipals, err = s.Bindings(st, doc); err != nil {
		return nil, fmt.Errorf("policy: %w", err)
	}
	if !in.NextRotation.IsZero() {
		if in.Spec != shape.KeySpecSymmetricDefault || in.Origin != shape.OriginAWSKMS {
			return nil, errors.New("only symmetric encryption keys with material of the region's own rotate by themselves")
		}
		k.Rotation = &fsm.Rotation{Enabled: true, PeriodDays: seedPeriod, NextAt: in.NextRotation.UnixMilli()}
	}
	return k, nil
}

// seedPeriod is the period of automatic rotation, in days, which is AWS's default.
const seedPeriod = 365

// plantMaterials brings material into the HSM as an import does: wrapped for a key pair that is made for it and discarded afterwards.
func (s *Service) plantMaterials(ctx context.Context, st *fsm.State, k *fsm.Key, materials [][]byte) error {
	d := st.ActiveDomainKey()
	if d == nil {
		return errors.New("the region has no domain key")
	}
	if len(materials) > 1 && k.Spec != string(shape.KeySpecSymmetricDefault) {
		return errors.New("only symmetric encryption keys have more than one material")
	}
	t := &importToken{
		Domain: d.Version, Algorithm: shape.WrappingAlgorithmRSAAESSHA256, KeySpec: shape.WrappingKeySpecRSA2048, Account: k.Account, KeyID: k.ID, Region: s.cfg.Region,
	}
	w, err := s.cfg.HSM.Generate(ctx, hsm.DomainID(d.ID), keyspec.HSMWrappingKey(t.KeySpec), hsm.UseUnwrap, t.binding())
	if err != nil {
		return err
	}
	t.Public, t.Blob = w.Public, w.Blob
	for i, material := range materials {
		encrypted, err := wrapFor(w.Public, material)
		if err != nil {
			return err
		}
		m, err := s.unwrapImport(ctx, &Call{State: st}, k, t, encrypted)
		if err != nil {
			return fmt.Errorf("material %d: %w", i+1, err)
		}
		if findMaterial(k, m.ID) != nil {
			return fmt.Errorf("material %d is there twice", i+1)
		}
		m.State, m.AddedAt = fsm.MaterialNonCurrent, k.CreatedAt
		if i > 0 {
			m.RotatedAt, m.RotationType = k.CreatedAt, string(shape.RotationOnDemand)
		}
		k.Materials = append(k.Materials, *m)
	}
	k.Current = int32(len(materials) - 1)
	k.Materials[k.Current].State = fsm.MaterialCurrent
	return nil
}

// wrapFor wraps material as RSA_AES_KEY_WRAP_SHA_256 says.
func wrapFor(public, material []byte) ([]byte, error) {
	parsed, err := x509.ParsePKIXPublicKey(public)
	if err != nil {
		return nil, err
	}
	to, ok := parsed.(*rsa.PublicKey)
	if !ok {
		return nil, errors.New("the HSM's wrapping key is not RSA")
	}
	var kek [32]byte
	defer clear(kek[:])
	_, _ = rand.Read(kek[:]) // never fails
	head, err := rsa.EncryptOAEP(sha256.New(), rand.Reader, to, kek[:], nil)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(kek[:])
	if err != nil {
		return nil, err
	}
	wrapped, err := kwp.Wrap(block, material)
	return append(head, wrapped...), err
}
