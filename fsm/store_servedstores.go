package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
)

// Kinds of commands about served stores.
const (
	KindPutServedStore    Kind = 170
	KindDeleteServedStore Kind = 171
	KindPutServedKey      Kind = 172
)

// Bounds of served stores.
const (
	// MaxServedStores is how many stores a region serves.
	MaxServedStores = 256
	// MaxServedKeys is how many keys one of them has, those that were taken out among them.
	MaxServedKeys = 1000
	// MaxServedCredentials is how many credentials are valid at one time: the old one and its successor.
	MaxServedCredentials = 2
)

// ServedStore is a set of keys that this region serves to the external key stores of others, AWS above all.
type ServedStore struct {
	Name string `cbor:"1,keyasint"`
	// Path begins the URIs of the store and ends with /kms/xks/v1.
	Path        string             `cbor:"2,keyasint"`
	CreatedAt   int64              `cbor:"3,keyasint"`
	Credentials []ServedCredential `cbor:"4,keyasint,omitempty"`
	// Policy says who may use the store for what. If it is "", every caller with a credential may use it.
	Policy string `cbor:"5,keyasint,omitempty"`
	// Blocked says that the store answers every request with the error that it is blocked.
	Blocked bool   `cbor:"6,keyasint,omitempty"`
	Version uint64 `cbor:"7,keyasint"`
}

// ServedCredential is a credential with which callers of a served store sign.
type ServedCredential struct {
	AccessKeyID string `cbor:"1,keyasint"`
	Domain      uint32 `cbor:"2,keyasint"`
	Secret      []byte `cbor:"3,keyasint"` // sealed under the domain key version Domain
	CreatedAt   int64  `cbor:"4,keyasint"`
}

// ServedKey ties an external key id of a served store to a KMS key, for good: what was encrypted under one id must never meet another key.
type ServedKey struct {
	Store   string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"`
	Account string `cbor:"3,keyasint"`
	KeyID   string `cbor:"4,keyasint"`
	// NoEncrypt and NoDecrypt take an operation away, Removed the key.
	NoEncrypt bool   `cbor:"5,keyasint,omitempty"`
	NoDecrypt bool   `cbor:"6,keyasint,omitempty"`
	Removed   bool   `cbor:"7,keyasint,omitempty"`
	CreatedAt int64  `cbor:"8,keyasint"`
	Version   uint64 `cbor:"9,keyasint"`
}

// PutServedStore adds a served store, or replaces the row whose version was Was (0 = it must be new). Its path and access key ids must be free.
type PutServedStore struct {
	Store ServedStore `cbor:"1,keyasint"`
	Was   uint64      `cbor:"2,keyasint,omitempty"`
}

// DeleteServedStore removes a served store with its credentials and the table of its keys. The KMS keys stay.
type DeleteServedStore struct {
	Name string `cbor:"1,keyasint"`
}

// PutServedKey adds a key to a served store or changes what it may be used for. The KMS key of an external key id never changes, and no two
// ids of a store have the same.
type PutServedKey struct {
	Key ServedKey `cbor:"1,keyasint"`
}

// Kind implements Body.
func (PutServedStore) Kind() Kind    { return KindPutServedStore }
func (DeleteServedStore) Kind() Kind { return KindDeleteServedStore }
func (PutServedKey) Kind() Kind      { return KindPutServedKey }

const (
	tableServedStores = "served-stores"
	tableServedKeys   = "served-keys"
	indexPath         = "path" // served stores by path
)

func (s *ServedStore) primary() []byte { return name1(nil, s.Name) }
func (s *ServedStore) byPath() []byte  { return name2(nil, s.Path, s.Name) }
func (k *ServedKey) primary() []byte   { return name2(nil, k.Store, k.ID) }

func (v *view) servedStore(name string) *ServedStore {
	return first[ServedStore](v, tableServedStores, name)
}

func (v *view) servedStores() iter.Seq[*ServedStore] {
	return from[ServedStore](v, tableServedStores, indexID, nil)
}

func (v *view) servedKey(store, id string) *ServedKey {
	return first[ServedKey](v, tableServedKeys, pair(store, id))
}

func (v *view) servedKeys(store string) iter.Seq[*ServedKey] {
	return while(from[ServedKey](v, tableServedKeys, indexID, name2(nil, store, "")), func(k *ServedKey) bool { return k.Store == store })
}

// ServedStore returns a served store, nil if there is none of that name.
func (s *State) ServedStore(name string) *ServedStore { return s.servedStore(name) }

// ServedStores yields the served stores, ordered by name.
func (s *State) ServedStores() iter.Seq[*ServedStore] { return s.servedStores() }

// ServedStoreAt returns the served store with a path, nil if there is none.
func (s *State) ServedStoreAt(path string) *ServedStore {
	for found := range from[ServedStore](&s.view, tableServedStores, indexPath, name2(nil, path, "")) {
		if found.Path == path {
			return found
		}
		break
	}
	return nil
}

// ServedKey returns a key of a served store by its external id, nil if there never was one.
func (s *State) ServedKey(store, id string) *ServedKey { return s.servedKey(store, id) }

// ServedKeys yields the keys of a served store, ordered by their external ids.
func (s *State) ServedKeys(store string) iter.Seq[*ServedKey] { return s.servedKeys(store) }

func (c *PutServedStore) check() error {
	s := &c.Store
	errs := []error{
		checkName("name of the served store", s.Name, maxID), checkName("path", s.Path, maxPath), checkTime("CreatedAt", s.CreatedAt),
		checkLength("length of the policy", len(s.Policy), maxPolicy), checkLength("number of credentials", len(s.Credentials), MaxServedCredentials),
	}
	for i := range s.Credentials {
		k := &s.Credentials[i]
		errs = append(errs, checkName("access key id", k.AccessKeyID, maxID), checkBytes("sealed secret", k.Secret, 1, maxSecret), checkTime("CreatedAt", k.CreatedAt))
	}
	return errors.Join(errs...)
}

func applyPutServedStore(t *tx, c *PutServedStore) outcome {
	s := c.Store
	old := t.servedStore(s.Name)
	if old == nil && c.Was != 0 || old != nil && old.Version != c.Was {
		return stale("the served store has changed")
	}
	for i := range s.Credentials {
		if !t.wraps(s.Credentials[i].Domain) {
			return stale(noDomain)
		}
	}
	all := 0
	for other := range t.servedStores() {
		if all++; other.Name == s.Name {
			continue
		}
		if other.Path == s.Path {
			return stale("another served store has the path")
		}
		if slices.ContainsFunc(other.Credentials, func(k ServedCredential) bool { return s.credential(k.AccessKeyID) >= 0 }) {
			return stale("the access key id is taken")
		}
	}
	if old != nil {
		s.CreatedAt = old.CreatedAt
	} else if all >= MaxServedStores {
		return stale("served stores are at the quota")
	}
	s.Version = t.index
	t.put(tableServedStores, &s)
	return done()
}

// credential is the position of an access key id among the store's, -1 if it is another's.
func (s *ServedStore) credential(id string) int {
	return slices.IndexFunc(s.Credentials, func(k ServedCredential) bool { return k.AccessKeyID == id })
}

func (c *DeleteServedStore) check() error {
	return checkName("name of the served store", c.Name, maxID)
}

func applyDeleteServedStore(t *tx, c *DeleteServedStore) outcome {
	old := t.servedStore(c.Name)
	if old == nil {
		return conflict("the served store does not exist")
	}
	for k := range t.servedKeys(c.Name) {
		t.remove(tableServedKeys, k)
	}
	t.remove(tableServedStores, old)
	return done()
}

func (c *PutServedKey) check() error {
	k := &c.Key
	return errors.Join(checkName("name of the served store", k.Store, maxID), checkName("external key id", k.ID, maxPrincipal), checkAccount(k.Account),
		checkName("key id", k.KeyID, maxID), checkTime("CreatedAt", k.CreatedAt))
}

func applyPutServedKey(t *tx, c *PutServedKey) outcome {
	k := c.Key
	old := t.servedKey(k.Store, k.ID)
	switch {
	case t.servedStore(k.Store) == nil:
		return conflict("the served store does not exist")
	case old != nil && (old.Account != k.Account || old.KeyID != k.KeyID):
		return conflict("the external key id belongs to another key")
	case old == nil && t.key(k.Account, k.KeyID) == nil:
		return conflict("the key does not exist")
	}
	if old == nil {
		all := 0
		for other := range t.servedKeys(k.Store) {
			if all++; other.Account == k.Account && other.KeyID == k.KeyID {
				return conflict(fmt.Sprintf("the key has the external key id %s already", other.ID))
			}
		}
		if all >= MaxServedKeys {
			return stale("the keys of the served store are at the quota")
		}
	} else {
		k.CreatedAt = old.CreatedAt
	}
	k.Version = t.index
	t.put(tableServedKeys, &k)
	return done()
}

// servedItems returns the credentials that are sealed under versions below a domain key version.
func (s *ServedStore) servedItems(below uint32) (items []RewrapItem) {
	for i := range s.Credentials {
		if k := &s.Credentials[i]; k.Domain < below {
			items = append(items, RewrapItem{Kind: RewrapServedCredential, ID: s.Name, Material: []byte(k.AccessKeyID), Was: s.Version, From: k.Domain, Blob: k.Secret})
		}
	}
	return items
}

// servedCredential replaces a sealed credential of a served store. Both credentials of a store may come in one command.
func (w *rewrapping) servedCredential(i *RewrapItem) bool {
	at := slices.IndexFunc(w.served, func(s *ServedStore) bool { return s.Name == i.ID })
	var s *ServedStore
	if at >= 0 {
		s = w.served[at]
	} else {
		old := w.t.servedStore(i.ID)
		if old == nil || old.Version != i.Was {
			return false
		}
		row := *old
		row.Credentials = slices.Clone(row.Credentials)
		s = &row
	}
	j := slices.IndexFunc(s.Credentials, func(k ServedCredential) bool {
		return bytes.Equal([]byte(k.AccessKeyID), i.Material) && k.Domain == i.From
	})
	if j < 0 {
		return false
	}
	s.Credentials[j].Domain, s.Credentials[j].Secret = w.to, i.Blob
	if at < 0 {
		w.served = append(w.served, s)
	}
	return true
}
