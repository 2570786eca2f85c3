package fsm

import (
	"errors"
)

// Alias is a second name of a key in one account.
type Alias struct {
	Account   string `cbor:"1,keyasint"`
	Name      string `cbor:"2,keyasint"` // with the prefix alias/
	KeyID     string `cbor:"3,keyasint"`
	CreatedAt int64  `cbor:"4,keyasint"`
	UpdatedAt int64  `cbor:"5,keyasint"`
	Version   uint64 `cbor:"6,keyasint"`
}

// CreateAlias adds an alias whose name is free, within the key's quota; not while the key's deletion is pending.
type CreateAlias struct {
	Account string `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
}

// KindCreateAliasedKey is the kind of CreateAliasedKey.
const KindCreateAliasedKey Kind = 283

// CreateAliasedKey is CreateKey and CreateAlias as one change.
type CreateAliasedKey struct {
	Key   Key    `cbor:"1,keyasint"`
	Alias string `cbor:"2,keyasint"`
}

// Kind implements Body.
func (CreateAliasedKey) Kind() Kind { return KindCreateAliasedKey }

func (c *CreateAliasedKey) check() error {
	return errors.Join((&CreateKey{Key: c.Key}).check(), checkAliasName(c.Alias))
}

func applyCreateAliasedKey(t *tx, c *CreateAliasedKey) outcome {
	k := c.Key
	if t.alias(k.Account, c.Alias) != nil {
		return stale("the alias name is taken")
	}
	out := t.addKey(&k)
	if out.ok() {
		k.AliasCount = 1
		t.put(tableAliases, &Alias{Account: k.Account, Name: c.Alias, KeyID: k.ID, CreatedAt: t.now, UpdatedAt: t.now, Version: t.index})
	}
	return out
}

// UpdateAlias re-points an alias from From, which it must point to, to another key.
type UpdateAlias struct {
	Account string `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"`
	From    string `cbor:"3,keyasint"`
	KeyID   string `cbor:"4,keyasint"`
}

// DeleteAlias removes an alias that points to KeyID.
type DeleteAlias struct {
	Account string `cbor:"1,keyasint"`
	Name    string `cbor:"2,keyasint"`
	KeyID   string `cbor:"3,keyasint"`
}

// Kind implements Body.
func (CreateAlias) Kind() Kind { return KindCreateAlias }
func (UpdateAlias) Kind() Kind { return KindUpdateAlias }
func (DeleteAlias) Kind() Kind { return KindDeleteAlias }

func (c *CreateAlias) check() error {
	return errors.Join(checkAccount(c.Account), checkAliasName(c.Name), checkName("key id", c.KeyID, maxID))
}

func applyCreateAlias(t *tx, c *CreateAlias) outcome {
	k, out := t.aliasTarget(c.Account, c.KeyID)
	switch {
	case !out.ok():
		return out
	case t.alias(c.Account, c.Name) != nil:
		return stale("the alias name is taken")
	case t.aliasesFull(k):
		return stale("the key's aliases are at the quota")
	}
	t.put(tableAliases, &Alias{Account: k.Account, Name: c.Name, KeyID: k.ID, CreatedAt: t.now, UpdatedAt: t.now, Version: t.index})
	t.countAliases(k, 1)
	return done()
}

// aliasTarget returns a copy of a key that an alias may be pointed to.
func (t *tx) aliasTarget(account, id string) (*Key, outcome) {
	return t.notPending(&KeyRef{Account: account, ID: id})
}

// aliasesFull reports whether the quota leaves no room for another alias. It is about the aliases that customers make, which AWS managed
// keys cannot have.
func (t *tx) aliasesFull(k *Key) bool {
	return k.Manager == managedByCustomer && int(k.AliasCount) >= t.quotasOf(k.Account).AliasesPerKey
}

// countAliases stages a key whose set of aliases has changed.
func (t *tx) countAliases(k *Key, by int32) {
	k.AliasCount += by
	k.AliasVersion = t.index
	t.putKey(k)
}

func (c *UpdateAlias) check() error {
	return errors.Join(checkAccount(c.Account), checkAliasName(c.Name),
		checkName("key id", c.From, maxID), checkName("key id", c.KeyID, maxID))
}

// applyUpdateAlias moves an alias; the key that it leaves may be pending deletion. Pointing it to the key that it points to is a change of
// its date only.
func applyUpdateAlias(t *tx, c *UpdateAlias) outcome {
	old := t.alias(c.Account, c.Name)
	if old == nil || old.KeyID != c.From {
		return conflict("the alias does not exist or points to another key")
	}
	k, out := t.aliasTarget(c.Account, c.KeyID)
	if !out.ok() {
		return out
	}
	if c.From == c.KeyID {
		t.countAliases(k, 0)
	} else {
		if t.aliasesFull(k) {
			return stale("the key's aliases are at the quota")
		}
		left, out := t.existing(&KeyRef{Account: c.Account, ID: c.From})
		if !out.ok() {
			return out
		}
		t.countAliases(left, -1)
		t.countAliases(k, 1)
	}
	moved := *old
	moved.KeyID, moved.UpdatedAt, moved.Version = k.ID, t.now, t.index
	t.put(tableAliases, &moved)
	return done()
}

func (c *DeleteAlias) check() error {
	return errors.Join(checkAccount(c.Account), checkAliasName(c.Name), checkName("key id", c.KeyID, maxID))
}

// applyDeleteAlias works in every key state.
func applyDeleteAlias(t *tx, c *DeleteAlias) outcome {
	old := t.alias(c.Account, c.Name)
	if old == nil || old.KeyID != c.KeyID {
		return conflict("the alias does not exist or points to another key")
	}
	k, out := t.existing(&KeyRef{Account: c.Account, ID: c.KeyID})
	if !out.ok() {
		return out
	}
	t.remove(tableAliases, old)
	t.countAliases(k, -1)
	return done()
}
