package fsm

import (
	"errors"
	"fmt"
)

// Region is the one row about the region itself.
type Region struct {
	ClusterID string `cbor:"1,keyasint"` // random, new after a recovery
	Name      string `cbor:"2,keyasint"` // us-east-1
	Partition string `cbor:"3,keyasint"` // aws
	CreatedAt int64  `cbor:"4,keyasint"`
	// Audit names the key that signs audit heads: its public key (SPKI) and its wrapped private key.
	AuditKey *Material `cbor:"5,keyasint,omitempty"`
	// HoldUntil is the time until which nothing is destroyed because region time has jumped forward (holdAfter), 0 if it never did.
	HoldUntil int64 `cbor:"6,keyasint,omitempty"`
	// Restored is the region's incarnation once it was restored from an older state, 0 before (Incarnation).
	Restored uint64 `cbor:"20,keyasint,omitempty"`
	// Keys are the key pairs that the region uses with other regions.
	Keys *RegionKeys `cbor:"21,keyasint,omitempty"`
	// Reborn says that the state began a new cluster and has not begun its new incarnation yet (BeginIncarnation).
	Reborn bool `cbor:"22,keyasint,omitempty"`
	// Whole equals Restored once the region has heard everything: it has taken over everything from all regions, at a time when none of
	// them accepted anything from an earlier incarnation of another any more. From then on it knows everything that the others know about
	// what it had lost.
	Whole uint64 `cbor:"23,keyasint,omitempty"`
	// Home is the region in which the identities are decided, nil if that is this one.
	Home *HomeRegion `cbor:"30,keyasint,omitempty"`
	// Operator is the account whose identities administer the region, "" if it is the account that the region was made with.
	Operator string `cbor:"31,keyasint,omitempty"`
	// SharedFrom is the index since which removed identities are recorded for regions that follow this one, 0 if none does.
	SharedFrom uint64 `cbor:"32,keyasint,omitempty"`
	// FollowersAt is the index of the last change of which regions follow this one, 0 if none ever did.
	FollowersAt uint64 `cbor:"33,keyasint,omitempty"`
	// Consents says that replicas need a consent, nil before all nodes know what that is.
	Consents *ConsentRule `cbor:"50,keyasint,omitempty"`
	// TrackedSince is the time of BeginTracking, 0 before. From then on the last uses of tokens and
	// certificates are known, and logins and console sessions go with their owners.
	TrackedSince int64 `cbor:"310,keyasint,omitempty"`
	// SetBack records that region time was set back, nil if it never was.
	SetBack *SetBack `cbor:"150,keyasint,omitempty"`
	// Signs says that the region signs what it says about multi-Region keys, and checks what others say by their signatures (BeginSigning).
	Signs bool `cbor:"40,keyasint,omitempty"`
	// Asks says that the region, once in a new incarnation, also asks regions that it is federated with later (BeginAsking).
	Asks bool `cbor:"41,keyasint,omitempty"`
	// Confirmations says that acts which cannot be undone wait for a second operator (RequireConfirmations).
	Confirmations bool `cbor:"60,keyasint,omitempty"`
	// Admissions says that join tokens and federation wait too (ConfirmAdmissions).
	Admissions bool `cbor:"61,keyasint,omitempty"`
}

// Quotas are the resource quotas of a region. They are part of the state, so that every node counts alike.
type Quotas struct {
	KeysPerAccount    int `cbor:"1,keyasint"` // 100,000
	AliasesPerKey     int `cbor:"2,keyasint"` // 50
	TagsPerKey        int `cbor:"3,keyasint"` // 50
	OnDemandRotations int `cbor:"4,keyasint"` // 25 per key
	GrantsPerKey      int `cbor:"5,keyasint"` // 50,000
	PolicyBytes       int `cbor:"6,keyasint"` // 32,768
}

// DefaultQuotas are the documented defaults.
func DefaultQuotas() Quotas {
	return Quotas{KeysPerAccount: 100_000, AliasesPerKey: 50, TagsPerKey: 50, OnDemandRotations: 25, GrantsPerKey: 50_000, PolicyBytes: 32_768}
}

// TermStart opens a leader's term. The scheduler also proposes it when no other command has moved region time for an hour.
type TermStart struct {
	Node string `cbor:"1,keyasint"`
}

// InitRegion makes the region, its first account and domain key version. It takes effect once.
type InitRegion struct {
	Region    Region    `cbor:"1,keyasint"`
	Quotas    Quotas    `cbor:"2,keyasint"`
	Account   Account   `cbor:"3,keyasint"`
	AccessKey AccessKey `cbor:"4,keyasint"`
	DomainKey DomainKey `cbor:"5,keyasint"`
}

// SetQuotas replaces the quotas.
type SetQuotas struct {
	Quotas Quotas `cbor:"1,keyasint"`
}

// Kind implements Body.
func (TermStart) Kind() Kind  { return KindTermStart }
func (InitRegion) Kind() Kind { return KindInitRegion }
func (SetQuotas) Kind() Kind  { return KindSetQuotas }

// applyTermStart moves region time, which every command does, and gives a new leader's term its first entry.
func applyTermStart(*tx, *TermStart) outcome { return done() }

func (c *TermStart) check() error { return checkName("node id", c.Node, maxID) }

func (c *InitRegion) check() error {
	if c.Region.AuditKey != nil {
		if err := c.Region.AuditKey.check(); err != nil {
			return fmt.Errorf("audit key: %w", err)
		}
		if c.Region.AuditKey.Domain != c.DomainKey.Version {
			return errors.New("audit key is not wrapped under the region's domain key")
		}
	}
	if c.AccessKey.Account != c.Account.ID || c.AccessKey.Principal != rootPrincipal || c.AccessKey.Domain != c.DomainKey.Version {
		return errors.New("access key is not of the first account, or not sealed under the region's domain key")
	}
	return errors.Join(
		checkName("cluster id", c.Region.ClusterID, maxID),
		checkName("region", c.Region.Name, maxID),
		checkName("partition", c.Region.Partition, maxID),
		checkTime("CreatedAt", c.Region.CreatedAt),
		c.Quotas.check(), c.Account.check(), c.AccessKey.check(), c.DomainKey.check(),
	)
}

func applyInitRegion(t *tx, c *InitRegion) outcome {
	if t.d.region != nil {
		return notReady("the region is initialized already")
	}
	region, account, access, domain := c.Region, c.Account, c.AccessKey, c.DomainKey
	account = Account{ID: account.ID, CreatedAt: account.CreatedAt, Version: t.index}
	access.Version = t.index
	domain.Active = true
	domain.Wrapped = sortWrapped(domain.Wrapped)
	t.region, t.quotas = &region, &c.Quotas
	t.put(tableAccounts, &account)
	t.put(tableAccessKeys, &access)
	t.put(tableDomainKeys, &domain)
	return done()
}

func (c *SetQuotas) check() error { return c.Quotas.check() }

// check requires every quota to be set, so that a forgotten one does not mean "none allowed". It refuses quotas beyond what a row can hold,
// since apply could not keep them.
func (q *Quotas) check() error {
	for _, n := range []struct {
		name        string
		value, most int
	}{
		{"KeysPerAccount", q.KeysPerAccount, maxQuota},
		{"AliasesPerKey", q.AliasesPerKey, maxQuota},
		{"TagsPerKey", q.TagsPerKey, maxTags},
		{"OnDemandRotations", q.OnDemandRotations, MaxMaterials - 1},
		{"GrantsPerKey", q.GrantsPerKey, maxQuota},
		{"PolicyBytes", q.PolicyBytes, maxPolicy},
	} {
		if n.value < 1 || n.value > n.most {
			return fmt.Errorf("quota %s is %d, 1 to %d are allowed", n.name, n.value, n.most)
		}
	}
	return nil
}

func applySetQuotas(t *tx, c *SetQuotas) outcome {
	t.quotas = &c.Quotas
	return done()
}
