package fsm

import (
	"errors"
	"strings"
)

// Grant is a grant on a key. It never changes until it is removed.
type Grant struct {
	ID       string          `cbor:"1,keyasint"` // GrantId: 64 hex digits, unique in the region
	Account  string          `cbor:"2,keyasint"` // owner of the key
	KeyID    string          `cbor:"3,keyasint"`
	Grantee  GrantPrincipal  `cbor:"4,keyasint"`
	Retiring *GrantPrincipal `cbor:"5,keyasint,omitempty"` // nil if nobody may retire it by this name
	// Operations are what the grant allows, at least one.
	Operations GrantOps `cbor:"6,keyasint"`
	// Constraint limits the grant to calls with a certain encryption context, nil if it does not.
	Constraint *GrantConstraint `cbor:"7,keyasint,omitempty"`
	// Name makes CreateGrant idempotent, "" if it was made without.
	Name string `cbor:"8,keyasint,omitempty"`
	// IssuingAccount is the account of the principal that called CreateGrant.
	IssuingAccount string `cbor:"9,keyasint"`
	CreatedAt      int64  `cbor:"10,keyasint"`
	// Parent is the id of the grant that allowed the creation of this one, "" if a policy did. The parent may be gone.
	Parent string `cbor:"11,keyasint,omitempty"`
	// Version is the index of the command that made the grant. Of two grants of a region, the later one has the higher version.
	Version uint64 `cbor:"12,keyasint"`
	// SourceARN limits the grant to calls that a service makes on behalf of this resource, "" if nothing does. From LevelServiceGrants on.
	SourceARN string `cbor:"13,keyasint,omitempty"`
}

// GrantPrincipal is the grantee or the retiring principal of a grant.
type GrantPrincipal struct {
	// ARN is the principal as CreateGrant was given it.
	ARN string `cbor:"1,keyasint"`
	// UniqueID is the immutable id of a user or role, which then is the principal, whatever its ARN becomes. "" for principals that have
	// none: accounts and sessions.
	UniqueID string `cbor:"2,keyasint,omitempty"`
	// RoleID is the unique id of the role that a role session belongs to: a later role of the same name is another one.
	RoleID string `cbor:"3,keyasint,omitempty"`
	// Plain says that a service was named in GranteePrincipal or RetiringPrincipal, not in the members for
	// services. From LevelPlainServices on.
	Plain bool `cbor:"4,keyasint,omitempty"`
}

// CreateGrant adds a grant whose id must be new, within the key's quota, to a key that is enabled. A named grant that
// exists refuses another of the same key, name, principals, operations and constraint. CreatedAt and Version are set.
type CreateGrant struct {
	Grant Grant `cbor:"1,keyasint"`
}

// DeleteGrant removes a grant from a key.
type DeleteGrant struct {
	Key KeyRef   `cbor:"1,keyasint"`
	ID  string   `cbor:"2,keyasint"`
	End GrantEnd `cbor:"3,keyasint"`
}

// PurgeGrants removes up to 500 grants that a deleted key has left behind (State.Remains).
type PurgeGrants struct {
	Key KeyRef `cbor:"1,keyasint"`
}

// Kind implements Body.
func (CreateGrant) Kind() Kind { return KindCreateGrant }
func (DeleteGrant) Kind() Kind { return KindDeleteGrant }
func (PurgeGrants) Kind() Kind { return KindPurgeGrants }

// Key is what the principal is looked up by: its unique id if it has one, else its ARN.
func (p *GrantPrincipal) Key() string {
	if p.UniqueID != "" {
		return p.UniqueID
	}
	return p.ARN
}

// ConstraintType is the kind of a grant constraint. The numbers are stored and never reused.
type ConstraintType uint8

// Constraint types.
const (
	ConstraintSubset ConstraintType = 1 // the call's encryption context has at least the pairs
	ConstraintEquals ConstraintType = 2 // the call's encryption context has exactly the pairs
)

// GrantConstraint limits a grant to calls with a certain encryption context.
type GrantConstraint struct {
	Type ConstraintType `cbor:"1,keyasint"`
	// Pairs are sorted by key, no key twice, at least one.
	Pairs []Pair `cbor:"2,keyasint"`
}

// Pair is one entry of an encryption context.
type Pair struct {
	Key   string `cbor:"1,keyasint"`
	Value string `cbor:"2,keyasint"`
}

// GrantEnd says how a grant ended.
type GrantEnd uint8

// Ends of grants, for readers of the log. A grant of a deleted key ends with the key.
const (
	GrantRetired GrantEnd = 1
	GrantRevoked GrantEnd = 2
)

// Remains are grants of a deleted key that are still to be removed. They are invisible, and no new key can take the id
// until they are removed.
type Remains struct {
	Account string `cbor:"1,keyasint"`
	KeyID   string `cbor:"2,keyasint"`
	Grants  int    `cbor:"3,keyasint"`
}

// PurgeBatch is how many grants one command removes at most: reads wait for the entries before them, so no entry may
// take long to apply. It is part of the log's format.
const PurgeBatch = 500

func (p *GrantPrincipal) check(what string) error {
	for _, id := range []string{p.UniqueID, p.RoleID} {
		if id == "" {
			continue
		}
		if err := checkName("unique id", id, maxPrincipal); err != nil {
			return err
		}
	}
	return checkName(what, p.ARN, maxARN)
}

func (c *GrantConstraint) check() error {
	if c.Type != ConstraintSubset && c.Type != ConstraintEquals {
		return errors.New("unknown type of grant constraint")
	}
	if len(c.Pairs) == 0 || len(c.Pairs) > maxPairs {
		return errors.New("a grant constraint without pairs, or with too many")
	}
	for i, p := range c.Pairs {
		if len(p.Key) > maxPairKey || len(p.Value) > maxPairValue {
			return errors.New("key or value of a grant constraint too long")
		}
		if i > 0 && c.Pairs[i-1].Key >= p.Key {
			return errors.New("pairs of a grant constraint are not in order")
		}
	}
	return nil
}

func checkGrantID(id string) error {
	if len(id) != 64 || strings.Trim(id, "0123456789abcdef") != "" {
		return errors.New("grant id is not 64 hex digits")
	}
	return nil
}

func (c *CreateGrant) check() error {
	if c.Grant.SourceARN != "" {
		return errors.New("a grant with a source ARN takes a command of its own")
	}
	if c.Grant.plain() {
		return errPlainService
	}
	return c.Grant.check(initialGrantOps)
}

func (g *Grant) check(known GrantOps) error {
	if g.Operations == 0 || g.Operations&^known != 0 {
		return errors.New("a grant without operations, or with unknown ones")
	}
	if g.Retiring != nil {
		if err := g.Retiring.check("retiring principal"); err != nil {
			return err
		}
	}
	if g.Constraint != nil {
		if err := g.Constraint.check(); err != nil {
			return err
		}
	}
	if g.Name != "" {
		if err := checkName("grant name", g.Name, maxGrantName); err != nil {
			return err
		}
	}
	if g.Parent != "" {
		if err := checkGrantID(g.Parent); err != nil {
			return err
		}
	}
	ref := KeyRef{g.Account, g.KeyID}
	return errors.Join(checkGrantID(g.ID), ref.check(), g.Grantee.check("grantee principal"), checkAccount(g.IssuingAccount))
}

// applyCreateGrant adds a grant to a key that can be used. A named grant is made once: a repeated request is answered with the existing
// grant.
func applyCreateGrant(t *tx, c *CreateGrant) outcome { return t.createGrant(c.Grant, t.alikeGrant) }

func (t *tx) createGrant(g Grant, existing func(*Grant) *Grant) outcome {
	k, out := t.enabled(&KeyRef{g.Account, g.KeyID})
	switch {
	case !out.ok():
		return out
	case t.anyGrant(g.ID) != nil:
		return stale("the grant id is taken")
	case g.Name != "" && existing(&g) != nil:
		return stale("the same grant exists")
	case k.Manager == managedByCustomer && int(k.GrantCount) >= t.quotasOf(k.Account).GrantsPerKey:
		return stale("the key's grants are at the quota")
	}
	g.Account, g.KeyID = k.Account, k.ID // equal texts, whose memory is shared
	t.d.interner.grant(&g)
	g.CreatedAt, g.Version = t.now, t.index
	t.put(tableGrants, &g)
	t.countGrants(k, 1)
	return done(g.ID)
}

// countGrants stages a key whose number of grants has changed. The key's version stays: no decision reads the number,
// and grants come and go on keys that are administered at the same time.
func (t *tx) countGrants(k *Key, by int32) {
	k.GrantCount += by
	t.put(tableKeys, k)
}

func (c *DeleteGrant) check() error {
	if c.End != GrantRetired && c.End != GrantRevoked {
		return errors.New("a grant that was neither retired nor revoked")
	}
	return errors.Join(c.Key.check(), checkGrantID(c.ID))
}

// applyDeleteGrant works in every key state. Neither end is idempotent.
func applyDeleteGrant(t *tx, c *DeleteGrant) outcome {
	k, out := t.existing(&c.Key)
	if !out.ok() {
		return out
	}
	g := t.grant(c.ID)
	if g == nil || g.Account != k.Account || g.KeyID != k.ID {
		return conflict("the grant does not exist")
	}
	t.remove(tableGrants, g)
	t.countGrants(k, -1)
	return done()
}

// removeGrants stages the removal of up to PurgeBatch grants of a key and returns their number.
func (t *tx) removeGrants(account, keyID string) (n int) {
	for g := range t.grantsOf(account, keyID, 0) {
		if n == PurgeBatch {
			break
		}
		t.remove(tableGrants, g)
		n++
	}
	return n
}

// buryGrants removes the grants of a key that is being deleted, as many as one command may. PurgeGrants removes the
// rest.
func (t *tx) buryGrants(k *Key) {
	if rest := int(k.GrantCount) - t.removeGrants(k.Account, k.ID); rest > 0 {
		t.put(tableRemains, &Remains{Account: k.Account, KeyID: k.ID, Grants: rest})
	}
}

func (c *PurgeGrants) check() error { return c.Key.check() }

func applyPurgeGrants(t *tx, c *PurgeGrants) outcome {
	old := t.remains(c.Key.Account, c.Key.ID)
	if old == nil {
		return conflict("no grants of a deleted key are left")
	}
	rest := *old
	rest.Grants -= t.removeGrants(old.Account, old.KeyID)
	if rest.Grants > 0 {
		t.put(tableRemains, &rest)
	} else {
		t.remove(tableRemains, old)
	}
	return done()
}
