package fsm

import (
	"errors"
	"fmt"
	"iter"
)

// LevelClusterStores is the feature level that introduced custom key stores whose keys live in an HSM cluster.
const LevelClusterStores = 12

// Kinds of commands about HSM clusters.
const (
	KindPutClusterStore  Kind = 200
	KindCreateClusterKey Kind = 201
	KindEndBackingKey    Kind = 202
)

// OriginCluster is the Origin of keys that live in an HSM cluster and have no material here.
const OriginCluster = "AWS_CLOUDHSM"

// ClusterStore is the HSM cluster of a custom key store, with the password of the crypto user that its keys belong to.
type ClusterStore struct {
	Cluster     string `cbor:"1,keyasint"` // the id under which operators have registered it
	TrustAnchor string `cbor:"2,keyasint"` // the certificate that the store was made with, in PEM
	Domain      uint32 `cbor:"3,keyasint"`
	// Secret is sealed under the domain key version Domain: the password, and while a connection changes it the next one too.
	Secret []byte `cbor:"4,keyasint"`
	// Login counts the passwords, so that a password that the cluster has refused is never tried again.
	Login uint64 `cbor:"5,keyasint"`
}

// BackingKey is the key that a deleted KMS key left in an HSM cluster. The region tries once to remove it.
type BackingKey struct {
	Account   string `cbor:"1,keyasint"`
	KeyID     string `cbor:"2,keyasint"`
	Store     string `cbor:"3,keyasint"`
	ID        string `cbor:"4,keyasint"` // Key.External
	DeletedAt int64  `cbor:"5,keyasint"`
}

// PutClusterStore is PutKeyStore for a store whose keys live in an HSM cluster. A cluster is in one store of an account.
type PutClusterStore struct {
	Store KeyStore `cbor:"1,keyasint"`
	Was   uint64   `cbor:"2,keyasint,omitempty"`
}

// CreateClusterKey is CreateKey for a key that was made in the HSM cluster of a connected store. External is its id there.
type CreateClusterKey struct {
	Key Key `cbor:"1,keyasint"`
}

// EndBackingKey records that the region has tried to remove what a deleted key left in an HSM cluster.
type EndBackingKey struct {
	Account string `cbor:"1,keyasint"`
	KeyID   string `cbor:"2,keyasint"`
}

// Kind implements Body.
func (PutClusterStore) Kind() Kind  { return KindPutClusterStore }
func (CreateClusterKey) Kind() Kind { return KindCreateClusterKey }
func (EndBackingKey) Kind() Kind    { return KindEndBackingKey }

const tableBackingKeys = "backing-keys"

func (b *BackingKey) primary() []byte { return name2(nil, b.Account, b.KeyID) }

// BackingKeys yields the keys in HSM clusters whose removal is still to be tried.
func (s *State) BackingKeys() iter.Seq[*BackingKey] {
	return from[BackingKey](&s.view, tableBackingKeys, indexID, nil)
}

func (v *view) backingKey(account, keyID string) *BackingKey {
	return first[BackingKey](v, tableBackingKeys, pair(account, keyID))
}

// InCluster says that a key lives in an HSM cluster.
func (k *Key) InCluster() bool { return k.Origin == OriginCluster }

// Sealed is the secret of a store, of whatever type it is, and the domain key version that it is sealed under.
func (s *KeyStore) Sealed() (domain uint32, secret []byte) {
	if s.Cluster != nil {
		return s.Cluster.Domain, s.Cluster.Secret
	}
	return s.External.Domain, s.External.Secret
}

// Resealed returns a copy of a store with its secret sealed again.
func (s *KeyStore) Resealed(domain uint32, secret []byte) *KeyStore {
	next := *s
	if s.Cluster != nil {
		c := *s.Cluster
		c.Domain, c.Secret, next.Cluster = domain, secret, &c
		return &next
	}
	x := *s.External
	x.Domain, x.Secret, next.External = domain, secret, &x
	return &next
}

func (c *PutClusterStore) check() error {
	s := &c.Store
	if s.Cluster == nil || s.External != nil {
		return errors.New("an HSM cluster's key store without a cluster, or with a proxy")
	}
	return errors.Join(
		s.checkCommon(), checkName("cluster", s.Cluster.Cluster, maxID), checkBytes("trust anchor", []byte(s.Cluster.TrustAnchor), 1, maxTrustAnchor),
		checkBytes("sealed password", s.Cluster.Secret, 1, maxSecret),
	)
}

// maxTrustAnchor is the number of characters that the API allows, each of up to four bytes.
const maxTrustAnchor = 4 * 5000

func applyPutClusterStore(t *tx, c *PutClusterStore) outcome { return t.putStore(&c.Store, c.Was) }

func (c *CreateClusterKey) check() error {
	if !c.Key.InCluster() || c.Key.MultiRegion || c.Key.Current != -1 || len(c.Key.Materials) != 0 {
		return errors.New("a key that cannot be in an HSM cluster")
	}
	return errors.Join(checkName("key store id", c.Key.Store, maxID), checkName("backing key id", c.Key.External, maxPrincipal), c.Key.checkNew())
}

func applyCreateClusterKey(t *tx, c *CreateClusterKey) outcome {
	s := t.keyStore(c.Key.Account, c.Key.Store)
	switch {
	case s == nil || s.Cluster == nil || s.Connection != StoreConnected:
		return stale("the key store is not connected")
	case t.storeKey(c.Key.Account, c.Key.Store, c.Key.External) != nil:
		return stale("the backing key belongs to another key")
	case t.backingKey(c.Key.Account, c.Key.ID) != nil:
		return stale("what a deleted key with this id has left is still being removed")
	}
	return applyCreateKey(t, &CreateKey{Key: c.Key})
}

// leaveBacking records what a key that is being deleted leaves in its HSM cluster.
func (t *tx) leaveBacking(k *Key) {
	if k.InCluster() {
		t.put(tableBackingKeys, &BackingKey{Account: k.Account, KeyID: k.ID, Store: k.Store, ID: k.External, DeletedAt: t.time})
	}
}

func (c *EndBackingKey) check() error {
	return errors.Join(checkAccount(c.Account), checkName("key id", c.KeyID, maxID))
}

func applyEndBackingKey(t *tx, c *EndBackingKey) outcome {
	old := t.backingKey(c.Account, c.KeyID)
	if old == nil {
		return conflict("the deleted key has left nothing")
	}
	t.remove(tableBackingKeys, old)
	return done()
}

// checkCommon checks the bounds of the fields that stores of all types have.
func (s *KeyStore) checkCommon() error {
	if s.Connection < StoreDisconnected || s.Connection > StoreFailed {
		return fmt.Errorf("unknown connection state %d", s.Connection)
	}
	return errors.Join(
		checkAccount(s.Account), checkName("key store id", s.ID, maxID), checkBytes("name of the key store", []byte(s.Name), 1, 4*maxAliasName),
		checkLength("length of the connection error", len(s.Error), maxEnum), checkTime("CreatedAt", s.CreatedAt), checkTime("Since", s.Since),
	)
}
