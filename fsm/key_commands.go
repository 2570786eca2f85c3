package fsm

import (
	"cmp"
	"errors"
	"slices"
)

// Key is a KMS key: its metadata, key policy, tags and wrapped material.
type Key struct {
	Account string `cbor:"1,keyasint"` // owner, 12 digits
	ID      string `cbor:"2,keyasint"` // UUID, or mrk- and 32 hex digits
	Spec    string `cbor:"3,keyasint"` // KeySpec of the API
	Usage   string `cbor:"4,keyasint"` // KeyUsage of the API
	Origin  string `cbor:"5,keyasint"` // Origin of the API
	Manager string `cbor:"6,keyasint"` // CUSTOMER or AWS

	// Small fields stand together and need no padding: there may be millions of keys.

	MultiRegion bool `cbor:"7,keyasint,omitempty"`
	// Enabled is the customer's wish; the key state follows from it and the facts below.
	Enabled bool `cbor:"10,keyasint,omitempty"`
	// PendingWindowDays is the waiting period that was asked for, in days.
	PendingWindowDays int32 `cbor:"12,keyasint,omitempty"`
	// Current is the position in Materials of the one that encrypts, -1 before the first import.
	Current int32 `cbor:"16,keyasint"`
	// OnDemandRotations counts the on-demand rotations so far, for the quota.
	OnDemandRotations int32 `cbor:"18,keyasint,omitempty"`
	// AliasCount is the number of aliases of this key, for the quota.
	AliasCount int32 `cbor:"34,keyasint,omitempty"`
	// GrantCount is the number of grants on this key, for the quota. It is not part of what Version stands for.
	GrantCount int32 `cbor:"35,keyasint,omitempty"`

	Description string `cbor:"8,keyasint,omitempty"`
	CreatedAt   int64  `cbor:"9,keyasint"`
	// DeletionAt is when the key may be deleted, 0 unless a deletion is scheduled.
	DeletionAt int64 `cbor:"11,keyasint,omitempty"`
	// Policy is the key policy, byte for byte as it was put.
	Policy string `cbor:"13,keyasint"`
	// Tags are sorted by key.
	Tags []Tag `cbor:"14,keyasint,omitempty"`
	// Materials are in the order in which they were added; the first is the key's first material.
	Materials []Material `cbor:"15,keyasint,omitempty"`
	// Rotation is the automatic rotation's setting, nil while it was never enabled.
	Rotation *Rotation `cbor:"17,keyasint,omitempty"`

	// Versions of the documents that authorization reads, each the Raft index of its last change. They are apart, so
	// that a change of a tag does not refuse a write that read only the policy.
	PolicyVersion uint64 `cbor:"30,keyasint"`
	TagsVersion   uint64 `cbor:"31,keyasint,omitempty"`
	AliasVersion  uint64 `cbor:"32,keyasint,omitempty"` // the set of aliases of this key
	// Version is the index of the last change of anything in this row.
	Version uint64 `cbor:"33,keyasint"`
	// PolicyPrincipals are the unique ids of the users and roles that the key policy names, sorted by ARN.
	PolicyPrincipals []PolicyPrincipal `cbor:"36,keyasint,omitempty"`
	// Store is the custom key store that the key is in, "" for none, and External the id of its key in the external key manager.
	Store    string `cbor:"60,keyasint,omitempty"`
	External string `cbor:"61,keyasint,omitempty"`
	// Set is the set of related multi-Region keys; nil for others and for a primary that was never replicated.
	Set *KeySet `cbor:"40,keyasint,omitempty"`
}

// Ending says that a deletion is pending: its waiting period runs, or begins once the last replica is gone.
func (k *Key) Ending() bool { return k.DeletionAt != 0 || k.PendingWindowDays != 0 }

// CreateKey adds a key whose id must be new, within the account's quota.
type CreateKey struct {
	Key Key `cbor:"1,keyasint"`
}

// KeyRef names an existing key.
type KeyRef struct {
	Account string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"`
}

// SetDescription changes a description. It is refused while a deletion is pending.
type SetDescription struct {
	Key         KeyRef `cbor:"1,keyasint"`
	Description string `cbor:"2,keyasint"`
}

// SetEnabled enables or disables a key. It is refused while a deletion is pending, and without material.
type SetEnabled struct {
	Key     KeyRef `cbor:"1,keyasint"`
	Enabled bool   `cbor:"2,keyasint"`
}

// ScheduleDeletion schedules a deletion if none is pending.
type ScheduleDeletion struct {
	Key        KeyRef `cbor:"1,keyasint"`
	DeletionAt int64  `cbor:"2,keyasint"`
	WindowDays int    `cbor:"3,keyasint"`
}

// CancelDeletion takes back a pending deletion; the key ends disabled.
type CancelDeletion struct {
	Key KeyRef `cbor:"1,keyasint"`
}

// DeleteKey removes a key for good, with its aliases and grants, if its deletion is due: DeletionAt is the date the
// scheduler saw, and the command's time has reached it. Rows of grants beyond the first 500 are left to PurgeGrants.
type DeleteKey struct {
	Key        KeyRef `cbor:"1,keyasint"`
	DeletionAt int64  `cbor:"2,keyasint"`
}

// PutKeyPolicy replaces a key policy. Principals are the unique ids of the users and roles that it names.
type PutKeyPolicy struct {
	Key        KeyRef            `cbor:"1,keyasint"`
	Policy     string            `cbor:"2,keyasint"`
	Principals []PolicyPrincipal `cbor:"3,keyasint,omitempty"`
}

// Kind implements Body.
func (CreateKey) Kind() Kind        { return KindCreateKey }
func (SetDescription) Kind() Kind   { return KindSetDescription }
func (SetEnabled) Kind() Kind       { return KindSetEnabled }
func (ScheduleDeletion) Kind() Kind { return KindScheduleDeletion }
func (CancelDeletion) Kind() Kind   { return KindCancelDeletion }
func (DeleteKey) Kind() Kind        { return KindDeleteKey }
func (PutKeyPolicy) Kind() Kind     { return KindPutKeyPolicy }

// managedByCustomer is the Manager of keys that count against the quotas.
const managedByCustomer = "CUSTOMER"

// originExternal is the Origin of keys whose material is imported.
const originExternal = "EXTERNAL"

func (c *CreateKey) check() error {
	if c.Key.Store != "" || c.Key.External != "" {
		return errors.New("a key in a custom key store is made by CreateStoreKey")
	}
	return c.Key.checkNew()
}

func (k *Key) checkNew() error {
	if k.DeletionAt != 0 || k.PendingWindowDays != 0 || k.OnDemandRotations != 0 || k.Set != nil {
		return errors.New("a new key with a scheduled deletion, rotations behind it or related keys")
	}
	if k.Manager != managedByCustomer && k.Manager != "AWS" {
		return errors.New("key manager is neither CUSTOMER nor AWS")
	}
	if k.Rotation != nil {
		if err := k.Rotation.check(); err != nil {
			return err
		}
	}
	return errors.Join(
		checkAccount(k.Account), checkName("key id", k.ID, maxID),
		checkName("key spec", k.Spec, maxEnum), checkName("key usage", k.Usage, maxEnum), checkName("origin", k.Origin, maxEnum),
		checkLength("length of the description", len(k.Description), maxDescription),
		checkPolicy(k.Policy), checkPrincipals(k.PolicyPrincipals), checkTags(k.Tags), checkMaterials(k.Materials, int(k.Current)),
		checkTime("CreatedAt", k.CreatedAt),
	)
}

func applyCreateKey(t *tx, c *CreateKey) outcome {
	k := c.Key
	return t.addKey(&k)
}

// addKey stages k as a new key.
func (t *tx) addKey(k *Key) outcome {
	account := t.account(k.Account)
	switch {
	case account == nil:
		return conflict("the account does not exist")
	case t.key(k.Account, k.ID) != nil:
		return stale("the key id is taken")
	case t.remains(k.Account, k.ID) != nil:
		return stale("grants of a deleted key with this id are still being removed")
	case t.keyring(KeyRef{k.Account, k.ID}) != nil:
		return stale("secrets of a deleted key with this id are still being removed")
	case t.replicaEnd(k.Account, k.ID) != nil:
		return stale("the key id was a replica's")
	case len(k.Policy) > t.d.quotas.PolicyBytes:
		return stale("the key policy is over the quota")
	case len(k.Tags) > t.d.quotas.TagsPerKey:
		return stale("tags are over the quota")
	}
	if k.Manager == managedByCustomer {
		if account.KeyCount >= t.quotasOf(k.Account).KeysPerAccount {
			return stale("the account's keys are at the quota")
		}
		t.countKeys(account, 1)
	}
	for i := range k.Materials {
		if m := &k.Materials[i]; m.Present() && !t.wraps(m.Domain) {
			return conflict(noDomain)
		}
	}
	sortTags(k.Tags)
	k.AliasCount, k.GrantCount = 0, 0
	k.PolicyVersion, k.TagsVersion, k.AliasVersion = t.index, t.index, t.index
	t.d.interner.key(k)
	t.putKey(k)
	return done(k.ID)
}

func sortTags(tags []Tag) {
	slices.SortFunc(tags, func(a, b Tag) int { return cmp.Compare(a.Key, b.Key) })
}

// existing returns a copy of a key to be changed, or the refusal.
func (t *tx) existing(ref *KeyRef) (*Key, outcome) {
	old := t.key(ref.Account, ref.ID)
	if old == nil {
		return nil, conflict("the key does not exist")
	}
	k := *old
	return &k, done()
}

// notPending is like existing, and refuses a key whose deletion is scheduled.
func (t *tx) notPending(ref *KeyRef) (*Key, outcome) {
	k, out := t.existing(ref)
	if out.ok() && k.Ending() {
		return nil, stale("the key is pending deletion")
	}
	return k, out
}

func (c *SetDescription) check() error {
	return errors.Join(c.Key.check(), checkLength("length of the description", len(c.Description), maxDescription))
}

func applySetDescription(t *tx, c *SetDescription) outcome {
	k, out := t.notPending(&c.Key)
	if !out.ok() {
		return out
	}
	k.Description = t.d.interner.string(c.Description)
	t.putKey(k)
	return done()
}

func (c *SetEnabled) check() error { return c.Key.check() }

func applySetEnabled(t *tx, c *SetEnabled) outcome {
	k, out := t.notPending(&c.Key)
	if !out.ok() {
		return out
	}
	if k.pendingImport() {
		return stale("the key is pending import")
	}
	if k.Set != nil && (k.Set.Creating || k.Set.Updating != "") {
		return stale("the key is creating or updating")
	}
	k.Enabled = c.Enabled
	t.putKey(k)
	if !k.Enabled {
		t.event(EventKeyUnusable, k.Account, k.ID, nil)
	}
	return done()
}

func (c *ScheduleDeletion) check() error {
	if c.DeletionAt <= 0 || c.WindowDays < 1 || c.WindowDays > 365 {
		return errors.New("no date of deletion, or a waiting period outside 1 to 365 days")
	}
	return c.Key.check()
}

func applyScheduleDeletion(t *tx, c *ScheduleDeletion) outcome {
	k, out := t.notPending(&c.Key)
	switch {
	case !out.ok():
		return out
	case k.Set != nil && k.Set.Updating != "":
		return stale("the key's primary region is changing")
	case k.waitsForReplicas():
		return stale("the key has replicas")
	}
	k.DeletionAt, k.PendingWindowDays = c.DeletionAt, int32(c.WindowDays)
	t.putKey(k)
	t.event(EventKeyUnusable, k.Account, k.ID, nil)
	return done()
}

func (c *CancelDeletion) check() error { return c.Key.check() }

// applyCancelDeletion leaves the key disabled whatever it was before.
func applyCancelDeletion(t *tx, c *CancelDeletion) outcome {
	k, out := t.existing(&c.Key)
	if !out.ok() {
		return out
	}
	if !k.Ending() {
		return stale("the key is not pending deletion")
	}
	k.DeletionAt, k.PendingWindowDays, k.Enabled = 0, 0, false
	t.putKey(k)
	return done()
}

func (c *DeleteKey) check() error {
	if c.DeletionAt <= 0 {
		return errors.New("no date of deletion")
	}
	return c.Key.check()
}

// applyDeleteKey goes by the date that the scheduler saw, so that a deletion that was cancelled and scheduled again in
// the meantime is not carried out early, and by the command's own time, which is what the proposer vouches for.
func applyDeleteKey(t *tx, c *DeleteKey) outcome {
	k, out := t.existing(&c.Key)
	switch {
	case !out.ok():
		return out
	case k.DeletionAt != c.DeletionAt:
		return conflict("the deletion has another date, or none")
	case t.time < k.DeletionAt:
		return conflict("the deletion is not due")
	case t.held():
		return conflict("region time has jumped; nothing is destroyed for a day")
	case k.waitsForReplicas():
		return conflict("the key has replicas")
	}
	t.endReplica(k)
	t.removeKey(k)
	return done()
}

// removeKey stages the end of a key and of what belongs to it.
func (t *tx) removeKey(k *Key) {
	for a := range t.aliasesOf(k.Account, k.ID, "") {
		t.remove(tableAliases, a)
	}
	if use := t.keyUse(k.Account, k.ID); use != nil {
		t.remove(tableKeyUses, use)
	}
	t.buryGrants(k)
	t.burySecrets(k)
	t.leaveBacking(k)
	if account := t.account(k.Account); account != nil && k.Manager == managedByCustomer {
		t.countKeys(account, -1)
	}
	t.remove(tableKeys, k)
	for i := range k.Materials {
		if k.Materials[i].Present() {
			t.event(EventMaterialGone, k.Account, k.ID, k.Materials[i].ID)
		}
	}
	t.event(EventKeyDeleted, k.Account, k.ID, nil)
}

func (c *PutKeyPolicy) check() error {
	return errors.Join(c.Key.check(), checkPolicy(c.Policy), checkPrincipals(c.Principals))
}

// applyPutKeyPolicy works in every key state.
func applyPutKeyPolicy(t *tx, c *PutKeyPolicy) outcome {
	k, out := t.existing(&c.Key)
	if !out.ok() {
		return out
	}
	if len(c.Policy) > t.d.quotas.PolicyBytes {
		return stale("the key policy is over the quota")
	}
	k.Policy, k.PolicyPrincipals, k.PolicyVersion = t.d.interner.string(c.Policy), c.Principals, t.index
	t.putKey(k)
	return done()
}
