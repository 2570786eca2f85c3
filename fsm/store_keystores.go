package fsm

import (
	"errors"
	"fmt"
	"iter"
	"strings"
)

// LevelKeyStores is the feature level that introduced custom key stores, and stores that the region serves to others.
const LevelKeyStores = 8

// Kinds of commands about custom key stores.
const (
	KindPutKeyStore    Kind = 160
	KindDeleteKeyStore Kind = 161
	KindCreateStoreKey Kind = 162
)

// originExternalStore is the Origin of keys whose cryptography needs an external key manager too.
const originExternalStore = "EXTERNAL_KEY_STORE"

// KeyStoresPerAccount is how many custom key stores an account can have in a region, whatever their connection state.
const KeyStoresPerAccount = 10

// Connection is the connection state of a custom key store. The numbers are stored and never reused.
type Connection uint8

// Connection states.
const (
	StoreDisconnected  Connection = 1
	StoreConnecting    Connection = 2
	StoreConnected     Connection = 3
	StoreDisconnecting Connection = 4
	StoreFailed        Connection = 5
)

// String is the state's name in the API.
func (c Connection) String() string {
	switch c {
	case StoreDisconnected:
		return "DISCONNECTED"
	case StoreConnecting:
		return "CONNECTING"
	case StoreConnected:
		return "CONNECTED"
	case StoreDisconnecting:
		return "DISCONNECTING"
	case StoreFailed:
		return "FAILED"
	}
	return fmt.Sprintf("connection %d", uint8(c))
}

// KeyStore is a custom key store. Its connection state is one value for all nodes. It does not change when one node cannot reach the proxy.
type KeyStore struct {
	Account    string     `cbor:"1,keyasint"`
	ID         string     `cbor:"2,keyasint"` // cks- and 17 hex digits
	Name       string     `cbor:"3,keyasint"`
	CreatedAt  int64      `cbor:"4,keyasint"`
	Connection Connection `cbor:"5,keyasint"`
	// Error is the ConnectionErrorCode of the API, "" unless the connection has failed.
	Error string `cbor:"6,keyasint,omitempty"`
	// Since is when the connection state began.
	Since int64 `cbor:"7,keyasint,omitempty"`
	// External says how the proxy of an external key store is reached, nil for others.
	External *ExternalStore `cbor:"8,keyasint,omitempty"`
	Version  uint64         `cbor:"9,keyasint"`
	// Cluster is the HSM cluster that the store's keys live in, nil for external key stores.
	Cluster *ClusterStore `cbor:"10,keyasint,omitempty"`
}

// ExternalStore is the proxy of an external key store, with the credential that it knows the region by.
type ExternalStore struct {
	Connectivity string `cbor:"1,keyasint"` // PUBLIC_ENDPOINT or VPC_ENDPOINT_SERVICE
	Endpoint     string `cbor:"2,keyasint"` // https:// and a host
	Path         string `cbor:"3,keyasint"`
	AccessKeyID  string `cbor:"4,keyasint"`
	Domain       uint32 `cbor:"5,keyasint"`
	Secret       []byte `cbor:"6,keyasint"` // sealed under the domain key version Domain
	// CredentialAt is when the credential was given.
	CredentialAt int64 `cbor:"7,keyasint"`
	// Service and ServiceOwner name the endpoint service of a private connection.
	Service      string `cbor:"8,keyasint,omitempty"`
	ServiceOwner string `cbor:"9,keyasint,omitempty"`
}

// PutKeyStore adds a custom key store, or replaces the row whose version was Was (0 = it must be new): what a store may become is decided on
// that version. Name, endpoint, path and endpoint service must be free. CreatedAt of a row that exists and Version are set.
type PutKeyStore struct {
	Store KeyStore `cbor:"1,keyasint"`
	Was   uint64   `cbor:"2,keyasint,omitempty"`
}

// DeleteKeyStore removes a disconnected custom key store without keys, with its credential.
type DeleteKeyStore struct {
	Account string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"`
}

// CreateStoreKey is CreateKey for a key in a custom key store, which must be connected, and in which no other key has the same external key.
type CreateStoreKey struct {
	Key Key `cbor:"1,keyasint"`
}

// Kind implements Body.
func (PutKeyStore) Kind() Kind    { return KindPutKeyStore }
func (DeleteKeyStore) Kind() Kind { return KindDeleteKeyStore }
func (CreateStoreKey) Kind() Kind { return KindCreateStoreKey }

const (
	tableKeyStores = "key-stores"
	indexStore     = "store" // keys of custom key stores, by store and external key
)

func (s *KeyStore) primary() []byte { return name2(nil, s.Account, s.ID) }

// byStore leaves out keys that are in no custom key store.
func (k *Key) byStore() []byte {
	if k.Store == "" {
		return nil
	}
	return name2(name3(nil, k.Account, k.Store, k.External), "", k.ID)
}

func (v *view) keyStore(account, id string) *KeyStore {
	return first[KeyStore](v, tableKeyStores, pair(account, id))
}

func (v *view) keyStores() iter.Seq[*KeyStore] {
	return from[KeyStore](v, tableKeyStores, indexID, nil)
}

func (v *view) storeKeys(account, store, external string) iter.Seq[*Key] {
	return while(from[Key](v, tableKeys, indexStore, name3(nil, account, store, external)),
		func(k *Key) bool { return k.Account == account && k.Store == store })
}

// KeyStore returns a custom key store, nil if there is none of that id.
func (s *State) KeyStore(account, id string) *KeyStore { return s.keyStore(account, id) }

// KeyStores yields the custom key stores of an account after the one with the id after, ordered by id.
func (s *State) KeyStores(account, after string) iter.Seq[*KeyStore] {
	return while(from[KeyStore](&s.view, tableKeyStores, indexID, past(name2(nil, account, after), after)),
		func(k *KeyStore) bool { return k.Account == account })
}

// AllKeyStores yields the custom key stores of all accounts.
func (s *State) AllKeyStores() iter.Seq[*KeyStore] { return s.keyStores() }

// StoreKeys yields the keys in a custom key store, ordered by their external keys.
func (s *State) StoreKeys(account, store string) iter.Seq[*Key] {
	return s.storeKeys(account, store, "")
}

// StoreKey returns the key that an external key of a custom key store is tied to, nil if there is none.
func (s *State) StoreKey(account, store, external string) *Key {
	return s.storeKey(account, store, external)
}

func (v *view) storeKey(account, store, external string) *Key {
	for k := range v.storeKeys(account, store, external) {
		if k.External == external {
			return k
		}
		break
	}
	return nil
}

func (c *PutKeyStore) check() error {
	s := &c.Store
	if s.External == nil || s.Cluster != nil {
		return errors.New("an external key store without a proxy, or with an HSM cluster")
	}
	x := s.External
	return errors.Join(
		s.checkCommon(), checkName("connectivity", x.Connectivity, maxEnum), checkName("endpoint", x.Endpoint, maxPath), checkName("path", x.Path, maxPath),
		checkName("access key id", x.AccessKeyID, maxID), checkBytes("sealed secret", x.Secret, 1, maxSecret), checkTime("CredentialAt", x.CredentialAt),
		checkLength("length of the endpoint service", len(x.Service), maxPath), checkLength("length of its owner", len(x.ServiceOwner), maxEnum),
	)
}

func applyPutKeyStore(t *tx, c *PutKeyStore) outcome { return t.putStore(&c.Store, c.Was) }

// putStore is PutKeyStore for stores of all types.
func (t *tx) putStore(store *KeyStore, was uint64) outcome {
	s := *store
	old := t.keyStore(s.Account, s.ID)
	domain, _ := s.Sealed()
	switch {
	case t.account(s.Account) == nil:
		return conflict("the account does not exist")
	case old == nil && was != 0, old != nil && (old.Version != was || (old.Cluster == nil) != (s.Cluster == nil)):
		return stale("the key store has changed")
	case !t.wraps(domain):
		return stale(noDomain)
	}
	own := 0
	for other := range t.keyStores() {
		if other.Account == s.Account && other.ID == s.ID {
			continue
		}
		if other.Account == s.Account {
			own++
		}
		if what := s.Clash(other); what != ClashNone {
			return stale("another key store has the same " + what.String())
		}
	}
	if old != nil {
		s.CreatedAt = old.CreatedAt
	} else if own >= KeyStoresPerAccount {
		return stale("the account's key stores are at the quota")
	}
	s.Version = t.index
	t.put(tableKeyStores, &s)
	t.event(EventKeyStore, s.Account, s.ID, nil)
	return done(s.ID)
}

// Clash says why two custom key stores cannot coexist.
type Clash uint8

// Clashes of two stores, in the order in which they are looked for.
const (
	ClashNone     Clash = iota
	ClashName           // the same name in one account
	ClashURI            // the same endpoint and path in one account
	ClashEndpoint       // the same endpoint, of which one is private
	ClashService        // the same endpoint service
	ClashCluster        // the same HSM cluster in one account
)

// String names what the stores have in common.
func (c Clash) String() string {
	return [...]string{"nothing", "name", "endpoint and path", "private endpoint", "endpoint service", "HSM cluster"}[c]
}

// Clash returns what this store has in common with another one although it must differ.
func (s *KeyStore) Clash(other *KeyStore) Clash {
	if s.Account == other.Account && s.Name == other.Name {
		return ClashName
	}
	if s.Cluster != nil || other.Cluster != nil {
		if s.Cluster != nil && other.Cluster != nil && s.Account == other.Account && s.Cluster.Cluster == other.Cluster.Cluster {
			return ClashCluster
		}
		return ClashNone
	}
	a, b := s.External, other.External
	same := strings.EqualFold(a.Endpoint, b.Endpoint) // hosts are case-insensitive
	switch {
	case same && s.Account == other.Account && a.Path == b.Path:
		return ClashURI
	case same && (a.Service != "" || b.Service != ""):
		return ClashEndpoint
	case a.Service != "" && a.Service == b.Service:
		return ClashService
	}
	return ClashNone
}

func (c *DeleteKeyStore) check() error {
	return errors.Join(checkAccount(c.Account), checkName("key store id", c.ID, maxID))
}

func applyDeleteKeyStore(t *tx, c *DeleteKeyStore) outcome {
	old := t.keyStore(c.Account, c.ID)
	switch {
	case old == nil:
		return conflict("the key store does not exist")
	case old.Connection != StoreDisconnected:
		return stale("the key store is not disconnected")
	}
	for range t.storeKeys(c.Account, c.ID, "") {
		return stale("the key store has keys")
	}
	t.remove(tableKeyStores, old)
	t.event(EventKeyStore, c.Account, c.ID, nil)
	return done()
}

func (c *CreateStoreKey) check() error {
	if c.Key.Origin != originExternalStore || c.Key.MultiRegion || c.Key.Current != 0 {
		return errors.New("a key that cannot be in an external key store")
	}
	return errors.Join(checkName("key store id", c.Key.Store, maxID), checkName("external key id", c.Key.External, maxPrincipal), c.Key.checkNew())
}

func applyCreateStoreKey(t *tx, c *CreateStoreKey) outcome {
	s := t.keyStore(c.Key.Account, c.Key.Store)
	switch {
	case s == nil || s.External == nil || s.Connection != StoreConnected:
		return stale("the key store is not connected")
	case t.storeKey(c.Key.Account, c.Key.Store, c.Key.External) != nil:
		return stale("the external key is tied to another key")
	}
	return applyCreateKey(t, &CreateKey{Key: c.Key})
}

// keyStore replaces the sealed secret of a custom key store. As with access keys, the row's version stays.
func (w *rewrapping) keyStore(i *RewrapItem) bool {
	old := w.t.keyStore(i.Account, i.ID)
	if old == nil || old.Version != i.Was {
		return false
	}
	if domain, _ := old.Sealed(); domain != i.From {
		return false
	}
	w.t.put(tableKeyStores, old.Resealed(w.to, i.Blob))
	return true
}
