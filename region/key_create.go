package region

import (
	"context"
	"fmt"
	"slices"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/keyspec"
	"github.com/trentkms/trent/region/policy"
	"github.com/trentkms/trent/region/shape"
)

// CreateKeyInput asks for a new key.
type CreateKeyInput struct {
	Policy                         shape.Opt[string]                      `wire:"Policy" is:"PolicyType"`
	Description                    string                                 `wire:"Description" is:"DescriptionType" default:""`
	KeyUsage                       shape.Opt[shape.KeyUsageType]          `wire:"KeyUsage"`
	CustomerMasterKeySpec          shape.Opt[shape.CustomerMasterKeySpec] `wire:"CustomerMasterKeySpec"`
	KeySpec                        shape.Opt[shape.KeySpec]               `wire:"KeySpec"`
	Origin                         shape.OriginType                       `wire:"Origin" default:"AWS_KMS"`
	CustomKeyStoreID               shape.Opt[string]                      `wire:"CustomKeyStoreId" is:"CustomKeyStoreIdType"`
	BypassPolicyLockoutSafetyCheck shape.Opt[bool]                        `wire:"BypassPolicyLockoutSafetyCheck"`
	Tags                           []Tag                                  `wire:"Tags"`
	MultiRegion                    bool                                   `wire:"MultiRegion" default:"false"`
	XksKeyID                       shape.Opt[string]                      `wire:"XksKeyId" is:"XksKeyIdType"`

	// replica says that the key is a replica that another region's ReplicateKey asks for.
	replica bool `wire:"-"`
	// alias and settings: see WithAlias.
	alias    string `wire:"-"`
	settings []Tag  `wire:"-"`
}

// WithAlias makes the key and its alias one change, which needs kms:CreateAlias on the alias. settings are tags
// that the protocol chooses, not the caller, and need no permission. The key cannot be in a custom key store.
func (in *CreateKeyInput) WithAlias(alias string, settings ...Tag) *CreateKeyInput {
	in.alias, in.settings = alias, settings
	return in
}

// spec is the key spec asked for, under either of its names.
func (in *CreateKeyInput) spec() shape.KeySpec {
	if v, ok := in.CustomerMasterKeySpec.Get(); ok {
		return shape.KeySpec(v)
	}
	return in.KeySpec.Or(shape.KeySpecSymmetricDefault)
}

func (in *CreateKeyInput) usage() shape.KeyUsageType {
	return in.KeyUsage.Or(shape.KeyUsageEncryptDecrypt)
}

// Check holds the rules between spec, usage, origin and key store.
func (in *CreateKeyInput) Check() error {
	if in.KeySpec.Set && in.CustomerMasterKeySpec.Set {
		return fault.BothKeySpecs()
	}
	if err := keyspec.CheckPair(in.spec(), in.KeyUsage); err != nil {
		return err
	}
	if err := keyspec.CheckOrigin(in.spec(), in.Origin, in.MultiRegion); err != nil {
		return err
	}
	if err := in.checkStore(); err != nil {
		return err
	}
	return checkTags(in.Tags)
}

// checkStore holds the rules between origin, key store and external key.
func (in *CreateKeyInput) checkStore() error {
	stored := in.Origin == shape.OriginAWSCloudHSM || in.Origin == shape.OriginExternalKeyStore
	switch {
	case stored && !in.CustomKeyStoreID.Set:
		return fault.New(fault.ValidationException, "CustomKeyStoreId is required with the Origin %s.", in.Origin)
	case !stored && in.CustomKeyStoreID.Set:
		return fault.New(fault.ValidationException, "CustomKeyStoreId is only valid with the Origin AWS_CLOUDHSM or EXTERNAL_KEY_STORE.")
	case in.Origin == shape.OriginExternalKeyStore && !in.XksKeyID.Set:
		return fault.New(fault.ValidationException, "XksKeyId is required with the Origin EXTERNAL_KEY_STORE.")
	case in.Origin != shape.OriginExternalKeyStore && in.XksKeyID.Set:
		return fault.New(fault.ValidationException, "XksKeyId is only valid with the Origin EXTERNAL_KEY_STORE.")
	}
	return nil
}

// Resolve needs kms:CreateKey and, with tags, kms:TagResource on the key being created.
func (in *CreateKeyInput) Resolve(r *Resolver) error {
	cond := Conditions{
		KeySpec: string(in.spec()), KeyUsage: string(in.usage()), KeyOrigin: string(in.Origin),
		MultiRegion: shape.Some(in.MultiRegion), Replica: in.replica, BypassLockout: in.BypassPolicyLockoutSafetyCheck,
		RequestTags: rowTags(in.Tags),
	}
	if err := r.None(cond); err != nil {
		return err
	}
	me := r.Call.Caller.Account
	if in.MultiRegion && !in.replica {
		r.ownRole(multiRegionService)
	}
	if in.alias != "" {
		r.Call.Targets = append(r.Call.Targets, Target{Permission: "CreateAlias", Account: me, ARN: r.Service.AliasARN(me, in.alias), Alias: true})
	}
	if len(in.Tags) == 0 {
		return nil
	}
	r.Call.Targets = append(r.Call.Targets, Target{
		Permission: "TagResource", Account: me, ARN: r.Service.names.Key(me, "*"), NewKey: true, Conditions: cond,
	})
	return nil
}

// CreateKeyOutput describes the new key.
type CreateKeyOutput struct {
	KeyMetadata *KeyMetadata `wire:"KeyMetadata"`
}

// CreateKey makes a key with its material (none for Origin EXTERNAL).
func (s *Service) CreateKey(ctx context.Context, c *Call, in *CreateKeyInput) (*CreateKeyOutput, error) {
	account := c.Caller.Account
	if n, q := accountKeys(c.State, account), c.State.QuotasOf(account).KeysPerAccount; n >= q {
		return nil, fault.KeyLimit(q)
	}
	if in.CustomKeyStoreID.Set {
		if err := s.checkStoreKey(ctx, c, in); err != nil {
			return nil, err
		}
	}
	if keyspec.GroupOf(in.spec()) == keyspec.GroupMLKEM && c.State.FeatureLevel() < fsm.LevelServiceGrants {
		return nil, fault.UnsupportedKeySpec(in.spec()) // a node of an older version could not use the key
	}
	k, err := s.newKey(ctx, c, in)
	if err != nil {
		return nil, err
	}
	given, err := s.applyCustomTags(ctx, c.State, k)
	if err != nil {
		return nil, err
	}
	if in.Policy.Set {
		if err := s.CheckKeyPolicy(c, k, in.BypassPolicyLockoutSafetyCheck.Or(false)); err != nil {
			return nil, err
		}
	}
	if k.InCluster() {
		return s.createClusterKey(ctx, c, in, k)
	}
	if k.Origin != string(shape.OriginExternal) && !given {
		st := c.State
		t, _, _ := hsmUse(k) // NewMaterial reports the error
		m, err := generating(ctx, c, t, func(ctx context.Context) (fsm.Material, error) { return s.NewMaterial(ctx, st, k) }, func(fsm.Material) {})
		if err != nil {
			return nil, err
		}
		k.Materials, k.Current = []fsm.Material{m}, 0
	}
	if k.Store != "" {
		return s.proposeKey(ctx, c, in, k, &fsm.CreateStoreKey{Key: *k})
	}
	if in.alias != "" {
		c.Note("aliasName", in.alias)
		k.Tags = sortedTags(slices.Concat(in.Tags, in.settings))
		return s.proposeKey(ctx, c, in, k, &fsm.CreateAliasedKey{Key: *k, Alias: in.alias})
	}
	return s.proposeKey(ctx, c, in, k, &fsm.CreateKey{Key: *k})
}

// proposeKey proposes a new key, by the command that its kind has.
func (s *Service) proposeKey(ctx context.Context, c *Call, in *CreateKeyInput, k *fsm.Key, body fsm.Body) (*CreateKeyOutput, error) {
	out := &CreateKeyOutput{KeyMetadata: s.metadata(c.State, k, c.Now)}
	c.Resources = append(c.Resources, Resource{Account: k.Account, ARN: s.KeyARN(k)})
	res, err := s.Propose(ctx, c, body, out)
	if err != nil {
		return nil, err
	}
	if res.Repeat {
		c.Objects = res.Objects
		return s.CreateKeyAgain(ctx, c, in)
	}
	if in.MultiRegion && !in.replica {
		s.ensureOwnRole(ctx, c, multiRegionService)
	}
	return out, nil
}

// CreateKeyAgain answers a repeated CreateKey with the key that the first attempt made.
func (s *Service) CreateKeyAgain(_ context.Context, c *Call, _ *CreateKeyInput) (*CreateKeyOutput, error) {
	id, err := c.Made()
	if err != nil {
		return nil, err
	}
	st := s.cfg.Cluster.State()
	k := st.Key(c.Caller.Account, id)
	if k == nil {
		return nil, fault.KeyNotFound(s.names.Key(c.Caller.Account, id))
	}
	return &CreateKeyOutput{KeyMetadata: s.metadata(st, k, c.Now)}, nil
}

// newKey draws an id and makes the row, without material.
func (s *Service) newKey(ctx context.Context, c *Call, in *CreateKeyInput) (*fsm.Key, error) {
	var random [16]byte
	if err := s.cfg.HSM.Random(ctx, random[:]); err != nil {
		return nil, hsmFault(err)
	}
	return &fsm.Key{
		Account: c.Caller.Account, ID: arn.NewKeyID(random, in.MultiRegion),
		Spec: string(in.spec()), Usage: string(in.usage()), Origin: string(in.Origin), Manager: string(shape.KeyManagerCustomer),
		MultiRegion: in.MultiRegion, Description: in.Description, CreatedAt: c.Millis(), Enabled: true,
		Policy: in.Policy.Or(policy.DefaultKeyPolicy(s.cfg.Partition, c.Caller.Account)), Tags: sortedTags(in.Tags), Current: -1,
		Store: in.CustomKeyStoreID.Value, External: in.XksKeyID.Value,
	}, nil
}

func accountKeys(st *fsm.State, account string) int {
	if a := st.Account(account); a != nil {
		return a.KeyCount
	}
	return 0
}

// DescribeKeyInput names a key.
type DescribeKeyInput struct {
	KeyID       string `wire:"KeyId,required" is:"KeyIdType"`
	GrantTokens `wire:",inline"`
}

// Resolve implements Input.
func (in *DescribeKeyInput) Resolve(r *Resolver) error { return r.Key(in.KeyID, Conditions{}) }

// DescribeKeyOutput describes a key.
type DescribeKeyOutput struct {
	KeyMetadata *KeyMetadata `wire:"KeyMetadata"`
}

// DescribeKey describes a key in any state.
func (s *Service) DescribeKey(_ context.Context, c *Call, _ *DescribeKeyInput) (*DescribeKeyOutput, error) {
	return &DescribeKeyOutput{KeyMetadata: s.metadata(c.State, c.Key(), c.Now)}, nil
}

// ListKeysInput asks for a page of the account's keys. Accounts share no keys through RAM here: that list is always empty.
type ListKeysInput struct {
	Limit          shape.Opt[int32]          `wire:"Limit" is:"LimitType"`
	Marker         shape.Opt[string]         `wire:"Marker" is:"MarkerType"`
	ResourceOwners []shape.ResourceOwnerType `wire:"ResourceOwners" size:"1..2"`
}

// own reports whether the account's own keys are asked for.
func (in *ListKeysInput) own() bool {
	return in.ResourceOwners == nil || slices.Contains(in.ResourceOwners, shape.ResourceOwnerSelf)
}

// Resolve implements Input.
func (in *ListKeysInput) Resolve(r *Resolver) error { return r.None(Conditions{}) }

// KeyListEntry is one key of a list.
type KeyListEntry struct {
	KeyID  string `wire:"KeyId"`
	KeyArn string `wire:"KeyArn"`
}

// ListKeysOutput is a page of keys, ordered by key id.
type ListKeysOutput struct {
	Keys       []KeyListEntry    `wire:"Keys"`
	NextMarker shape.Opt[string] `wire:"NextMarker"`
	Truncated  bool              `wire:"Truncated"`
}

// ListKeys lists the keys of account and Region in every state.
func (s *Service) ListKeys(_ context.Context, c *Call, in *ListKeysInput) (*ListKeysOutput, error) {
	scope := pageScope{"ListKeys", c.Caller.Account, ""}
	if slices.Contains(in.ResourceOwners, shape.ResourceOwnerViaRAM) {
		scope.filter = fmt.Sprint(in.own())
	}
	after, err := scope.open(in.Marker)
	if err != nil {
		return nil, err
	}
	out := &ListKeysOutput{Keys: []KeyListEntry{}}
	if !in.own() {
		return out, nil
	}
	out.NextMarker, out.Truncated = fill(c, scope, c.State.Keys(c.Caller.Account, after), int(in.Limit.Or(100)), func(k *fsm.Key) string {
		out.Keys = append(out.Keys, KeyListEntry{KeyID: k.ID, KeyArn: s.KeyARN(k)})
		return k.ID
	})
	return out, nil
}

// UpdateKeyDescriptionInput replaces a description.
type UpdateKeyDescriptionInput struct {
	KeyID       string `wire:"KeyId,required" is:"KeyIdType"`
	Description string `wire:"Description,required" is:"DescriptionType"`
}

// Resolve implements Input.
func (in *UpdateKeyDescriptionInput) Resolve(r *Resolver) error { return r.Key(in.KeyID, Conditions{}) }

// UpdateKeyDescription replaces a description; empty clears it.
func (s *Service) UpdateKeyDescription(ctx context.Context, c *Call, in *UpdateKeyDescriptionInput) (*None, error) {
	return s.Change(ctx, c, &fsm.SetDescription{Key: keyRef(c.Key()), Description: in.Description})
}

// None is the answer of operations without output: an empty body.
type None struct{}

// Change proposes a change whose operation has no output.
func (s *Service) Change(ctx context.Context, c *Call, body fsm.Body) (*None, error) {
	if _, err := s.Propose(ctx, c, body, nil); err != nil {
		return nil, err
	}
	return &None{}, nil
}

func keyRef(k *fsm.Key) fsm.KeyRef { return fsm.KeyRef{Account: k.Account, ID: k.ID} }

// Recorded is the input with the effective defaults that the audit record shows.
func (in *CreateKeyInput) Recorded() Input {
	full := *in
	full.KeySpec = shape.Some(in.spec())
	full.CustomerMasterKeySpec = shape.Some(shape.CustomerMasterKeySpec(in.spec()))
	full.KeyUsage = shape.Some(in.usage())
	full.BypassPolicyLockoutSafetyCheck = shape.Some(in.BypassPolicyLockoutSafetyCheck.Or(false))
	full.Tags = hideMaterial(in.Tags)
	if full.Tags == nil {
		full.Tags = []Tag{}
	}
	return &full
}
