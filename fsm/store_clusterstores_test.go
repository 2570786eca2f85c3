package fsm

import (
	"fmt"
	"testing"
)

func goldenClusterBodies(key Key) []Body {
	key.Origin, key.MultiRegion, key.Store, key.External, key.Materials, key.Current = OriginCluster, false, "cks-1", "ab12", nil, -1
	return []Body{
		&PutClusterStore{KeyStore{
			Account: "111122223333", ID: "cks-1", Name: "n", CreatedAt: 1040, Connection: StoreFailed, Error: "USER_LOCKED_OUT", Since: 1041, Version: 40,
			Cluster: &ClusterStore{"cluster-2a23b4cdefg", "-----BEGIN", 3, []byte{0xcc}, 2},
		}, 41},
		&CreateClusterKey{key},
		&EndBackingKey{"111122223333", "key-1"},
	}
}

// newClusterStore is a store in a cluster of its own.
func newClusterStore(account string, n int) *PutClusterStore {
	return &PutClusterStore{Store: KeyStore{
		Account: account, ID: storeID(n), Name: fmt.Sprint("store ", n), CreatedAt: now0, Connection: StoreDisconnected,
		Cluster: &ClusterStore{Cluster: fmt.Sprint("cluster-", n), TrustAnchor: "anchor", Domain: 1, Secret: []byte("s"), Login: 1},
	}}
}

func clusterKey(n, store int, backing string) *CreateClusterKey {
	k := newKey(account1, n).Key
	k.Origin, k.Store, k.External, k.Materials, k.Current = OriginCluster, storeID(store), backing, nil, -1
	return &CreateClusterKey{k}
}

// clusterBody draws a command about stores in HSM clusters, whose ids others have too.
func (c chance) clusterBody(account string, n int) Body {
	for b := range c.s.BackingKeys() {
		if c.flag() {
			return &EndBackingKey{b.Account, b.KeyID}
		}
	}
	for k := range c.s.StoreKeys(account, storeID(n)) {
		if ref := (KeyRef{k.Account, k.ID}); k.InCluster() && c.flag() { // towards its end
			if k.DeletionAt == 0 {
				return &ScheduleDeletion{ref, c.s.Now() + 1, 7}
			}
			return &DeleteKey{ref, k.DeletionAt}
		}
	}
	switch c.Intn(3) {
	case 0:
		k := clusterKey(c.Intn(8), n, fmt.Sprint("b", c.Intn(4)))
		k.Key.Account = account
		return k
	case 1:
		return &EndBackingKey{account, keyID(c.Intn(8))}
	}
	s := newClusterStore(account, n)
	s.Store.Cluster.Cluster, s.Store.Cluster.Domain = fmt.Sprint("cluster-", c.Intn(3)), uint32(c.Intn(4)+1)
	s.Store.Connection = []Connection{StoreDisconnected, StoreConnected, StoreConnected}[c.Intn(3)]
	if old := c.s.KeyStore(account, s.Store.ID); old != nil {
		s.Was = old.Version
	}
	return s
}

func TestApplyClusterStores(t *testing.T) {
	l := newLab(t)
	l.ok(initBody())
	first := newClusterStore(account1, 1)
	l.ok(first)
	other := newClusterStore(account1, 2)
	other.Store.Cluster.Cluster = first.Store.Cluster.Cluster
	l.refused(other, now0, Stale, "another key store has the same HSM cluster")
	other.Store.Account = account2
	l.ok(&PutAccount{Account{ID: account2, CreatedAt: now0}})
	l.ok(other) // another account has a key store of its own there
	proxied := newStore(account1, 1)
	proxied.Was = l.state().KeyStore(account1, storeID(1)).Version
	l.refused(proxied, now0, Stale, "the key store has changed") // the type stays

	l.refused(clusterKey(1, 1, "b1"), now0, Stale, "the key store is not connected")
	connected := *first
	connected.Was, connected.Store.Connection = proxied.Was, StoreConnected
	l.ok(&connected)
	l.refused(storeKey(1, 1, "foo"), now0, Stale, "the key store is not connected") // an external key
	l.ok(clusterKey(1, 1, "b1"))
	l.refused(clusterKey(2, 1, "b1"), now0, Stale, "the backing key belongs to another key")

	// The state records what a deleted key leaves in the cluster until the region has tried to remove it.
	ref := KeyRef{account1, keyID(1)}
	l.ok(&ScheduleDeletion{ref, now0 + 7*day, 7})
	l.walk(now0 + 7*day)
	if res := l.do(&DeleteKey{ref, now0 + 7*day}, now0+7*day); res.Code != OK {
		t.Fatal(res)
	}
	var left []BackingKey
	for b := range l.state().BackingKeys() {
		left = append(left, *b)
	}
	if len(left) != 1 || left[0] != (BackingKey{account1, keyID(1), storeID(1), "b1", now0 + 7*day}) {
		t.Errorf("a deleted key has left %+v", left)
	}
	l.ok(&EndBackingKey{account1, keyID(1)})
	for b := range l.state().BackingKeys() {
		t.Errorf("%+v is left", b)
	}
}
