package fsm

import (
	"cmp"
	"errors"
	"iter"
)

// LevelStorage is the feature level that introduced limits on stored bytes.
const LevelStorage = 14

// KindSetStorageLimit is the kind of SetStorageLimit.
const KindSetStorageLimit Kind = 279

// The scopes of storage limits, beside single accounts.
const (
	StorageOfAccounts = "accounts" // each account that has no limit of its own
	StorageOfRegion   = "region"   // all accounts together
)

// The details of the result Full.
const (
	AccountFull = "the account's stored bytes are at the quota"
	RegionFull  = "the region's stored bytes are at the limit"
)

// PolicyReserve is how many bytes an account can add beyond the limits by changing policies: a
// longer policy may well be a stricter one.
const PolicyReserve = 16 << 20

// StorageLimit limits the stored bytes of a scope. Where there is none, nothing is refused.
type StorageLimit struct {
	Scope string `cbor:"1,keyasint"` // StorageOfAccounts, StorageOfRegion or an account
	MiB   int    `cbor:"2,keyasint,omitempty"`
	// Overdraft is how much of its PolicyReserve an account has used.
	Overdraft int64 `cbor:"3,keyasint,omitempty"`
}

// SetStorageLimit sets a limit, or with 0 removes it.
type SetStorageLimit struct {
	Scope string `cbor:"1,keyasint"`
	MiB   int    `cbor:"2,keyasint,omitempty"`
}

// Kind implements Body.
func (SetStorageLimit) Kind() Kind { return KindSetStorageLimit }

const tableStorageLimits = "storage-limits"

func (l *StorageLimit) primary() []byte { return name1(nil, l.Scope) }

func (v *view) storageLimit(scope string) StorageLimit {
	if l := first[StorageLimit](v, tableStorageLimits, scope); l != nil {
		return *l
	}
	return StorageLimit{Scope: scope}
}

// StorageLimit returns the limit of a scope in MiB, 0 if it has none. For an account it is the one
// that applies to it.
func (s *State) StorageLimit(scope string) int {
	if scope == StorageOfRegion {
		return s.storageLimit(scope).MiB
	}
	return cmp.Or(s.storageLimit(scope).MiB, s.storageLimit(StorageOfAccounts).MiB)
}

// StoredBytes returns what the rows of an account count for, or those of all for StorageOfRegion.
func (s *State) StoredBytes(scope string) int64 { return s.tables.storedBytes(scope) }

// StoredByAccount yields the stored bytes of each account that has any, ordered by account.
func (s *State) StoredByAccount() iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		s.tables.stored.Scan(yield)
	}
}

func (c *SetStorageLimit) check() error {
	err := checkLength("limit in MiB", c.MiB, maxQuota)
	if c.Scope == StorageOfAccounts || c.Scope == StorageOfRegion {
		return err
	}
	return errors.Join(err, checkAccount(c.Scope))
}

func applySetStorageLimit(t *tx, c *SetStorageLimit) outcome {
	if c.Scope != StorageOfAccounts && c.Scope != StorageOfRegion && t.account(c.Scope) == nil {
		return conflict("the account does not exist")
	}
	l := t.storageLimit(c.Scope)
	l.MiB = c.MiB
	t.putStorageLimit(l)
	return done()
}

func (t *tx) putStorageLimit(l StorageLimit) {
	switch {
	case l == t.storageLimit(l.Scope):
	case l == StorageLimit{Scope: l.Scope}:
		t.remove(tableStorageLimits, &l)
	default:
		t.put(tableStorageLimits, &l)
	}
}

// claim says how the storage limits treat what a command adds.
type claim uint8

const (
	// exempt commands are never refused: they delete, revoke, restore the use of a key, record what
	// the region did by itself or another one has committed, or add what has a small bound of its own.
	exempt claim = iota
	// withinLimits is for what makes new things.
	withinLimits
	// withinReserve is for what may take rights away.
	withinReserve
)

func claimOf(body Body) claim {
	limitedIf := func(yes bool, otherwise claim) claim {
		if yes {
			return withinLimits
		}
		return otherwise
	}
	switch c := body.(type) {
	case *CreateStoreKey, *CreateClusterKey, *SetDescription, *TagKey, *CreateAlias, *CreateGrant, *CreateServiceGrant,
		*CreateSecretGrant, *CreateAliasedKey, *BringBackKey, *BringBackSecret, *BringBackVersions, *CreateMovedKey, *AddMovedVersion:
		return withinLimits
	case *PutSecrets:
		return c.claim()
	case *PutGuardedSecrets:
		return (*PutSecrets)(c).claim()
	case *CreateKey: // an AWS managed key is made by its first use
		return limitedIf(c.Key.Manager == managedByCustomer, exempt)
	case *RotateTransitKey:
		return withinLimits
	case *RotateKey:
		return limitedIf(c.Type == RotationOnDemand, exempt)
	case *ImportMaterial:
		return limitedIf(c.New, exempt)
	case *PutConsent: // the last moment at which this region can refuse a replica
		return limitedIf(c.Consent.New != nil, exempt)
	case *PutIdentity:
		return limitedIf(c.Was == 0, withinReserve)
	case *PutOIDCProvider:
		return limitedIf(c.Was == 0, withinReserve)
	case *PutKeyPolicy, *PutManagedPolicy:
		return withinReserve
	}
	return exempt
}

// charge refuses a command whose staged rows would take their account or the region beyond a limit.
func (t *tx) charge(body Body) outcome {
	claim := claimOf(body)
	if claim == exempt {
		return done()
	}
	account, growth := t.growth()
	if growth == 0 {
		return done()
	}
	own := t.storageLimit(account)
	beyond := func(scope string, mib int) bool {
		return mib != 0 && t.tables.storedBytes(scope)+growth > int64(mib)<<20
	}
	full := ""
	switch {
	case beyond(account, cmp.Or(own.MiB, t.storageLimit(StorageOfAccounts).MiB)):
		full = AccountFull
	case beyond(StorageOfRegion, t.storageLimit(StorageOfRegion).MiB):
		full = RegionFull
	}
	switch {
	case full == "":
		own.Overdraft = 0
	case growth < 0 || claim == withinReserve && own.Overdraft+growth <= PolicyReserve:
		own.Overdraft = max(0, own.Overdraft+growth)
	default:
		return outcome{code: Full, detail: full}
	}
	t.putStorageLimit(own)
	return done()
}

// growth returns the account of the first row that the command puts, and by how much the staged
// rows change its stored bytes. A command that is charged stages no row twice with different sizes.
func (t *tx) growth() (account string, bytes int64) {
	for _, c := range t.changes {
		if row, ok := c.row.(owned); ok && !c.remove {
			account = row.owner()
			break
		}
	}
	for _, c := range t.changes {
		row, ok := c.row.(owned)
		if !ok || row.owner() != account {
			continue
		}
		if !c.remove {
			bytes += int64(row.size())
		}
		if old, ok := t.tables.find(schema().table(c.table).first, string(row.primary())).(owned); ok {
			bytes -= int64(old.size())
		}
	}
	return account, bytes
}
