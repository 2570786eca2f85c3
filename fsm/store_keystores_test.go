package fsm

import (
	"fmt"
	"testing"
)

func goldenStoreBodies(key Key) []Body {
	key.Origin, key.MultiRegion, key.Store, key.External = "EXTERNAL_KEY_STORE", false, "cks-1", "foo"
	return []Body{
		&PutKeyStore{KeyStore{
			Account: "111122223333", ID: "cks-1", Name: "n", CreatedAt: 1030, Connection: StoreFailed, Error: "NETWORK_ERRORS", Since: 1031, Version: 30,
			External: &ExternalStore{
				Connectivity: "VPC_ENDPOINT_SERVICE", Endpoint: "https://xks.example", Path: "/a/kms/xks/v1", AccessKeyID: "AKIAX", Domain: 3,
				Secret: []byte{0xca}, CredentialAt: 1032, Service: "com.amazonaws.vpce.us-east-1.vpce-svc-1", ServiceOwner: "111122223333",
			},
		}, 31},
		&DeleteKeyStore{"111122223333", "cks-1"},
		&CreateStoreKey{key},
		&PutServedStore{ServedStore{
			Name: "aws", Path: "/a/kms/xks/v1", CreatedAt: 1033, Credentials: []ServedCredential{{"AKIAY", 3, []byte{0xcb}, 1034}}, Policy: "{}",
			Blocked: true, Version: 32,
		}, 33},
		&DeleteServedStore{"aws"},
		&PutServedKey{ServedKey{"aws", "foo", "111122223333", "key-1", true, true, true, 1035, 34}},
	}
}

func storeID(n int) string { return fmt.Sprintf("cks-%017x", n) }

// newStore is a public store with a host of its own.
func newStore(account string, n int) *PutKeyStore {
	return &PutKeyStore{Store: KeyStore{
		Account: account, ID: storeID(n), Name: fmt.Sprint("store ", n), CreatedAt: now0, Connection: StoreDisconnected,
		External: &ExternalStore{
			Connectivity: "PUBLIC_ENDPOINT", Endpoint: fmt.Sprintf("https://xks%d.example", n), Path: "/kms/xks/v1", AccessKeyID: "AKIAX", Domain: 1, Secret: []byte("s"),
		},
	}}
}

// stored draws a command about the few stores there are.
func (c chance) storeBody() Body {
	account, n := []string{account1, account2}[c.Intn(2)], c.Intn(3)
	id := storeID(n)
	if c.Intn(3) == 0 {
		return c.clusterBody(account, n+3) // stores of their own: the type of one stays
	}
	switch c.Intn(10) {
	case 0:
		return &DeleteKeyStore{account, id}
	case 1, 2, 3:
		k := newKey(account, c.Intn(8))
		k.Key.Origin, k.Key.Store, k.Key.External = originExternalStore, id, fmt.Sprint("x", c.Intn(3))
		k.Key.Materials = []Material{c.material(MaterialCurrent)}
		k.Key.Materials[0].Expires, k.Key.Materials[0].ExpiresAt = false, 0
		return &CreateStoreKey{k.Key}
	case 4:
		s := PutServedStore{Store: ServedStore{Name: fmt.Sprint("s", n), Path: fmt.Sprintf("/p%d/kms/xks/v1", c.Intn(3)), CreatedAt: now0}}
		for i := range c.Intn(3) {
			s.Store.Credentials = append(s.Store.Credentials, ServedCredential{fmt.Sprintf("AKIAY%d%d", n, i), uint32(c.Intn(4) + 1), []byte("s"), now0})
		}
		if old := c.s.ServedStore(s.Store.Name); old != nil {
			s.Was = old.Version
		}
		return &s
	case 5:
		if c.flag() {
			return &DeleteServedStore{fmt.Sprint("s", n)}
		}
		fallthrough
	case 6:
		ref := c.ref()
		return &PutServedKey{ServedKey{Store: fmt.Sprint("s", n), ID: fmt.Sprint("x", c.Intn(3)), Account: ref.Account, KeyID: ref.ID, Removed: c.Intn(4) == 0, CreatedAt: now0}}
	}
	s := newStore(account, n)
	s.Store.External.Domain = uint32(c.Intn(4) + 1)
	s.Store.Connection = []Connection{StoreDisconnected, StoreConnected, StoreConnected}[c.Intn(3)]
	if old := c.s.KeyStore(account, id); old != nil && c.Intn(8) != 0 {
		s.Was = old.Version
	}
	return s
}

func storeKey(n, store int, external string) *CreateStoreKey {
	k := newKey(account1, n).Key
	k.Origin, k.Store, k.External = originExternalStore, storeID(store), external
	return &CreateStoreKey{k}
}

func TestApplyKeyStores(t *testing.T) {
	l := newLab(t)
	l.ok(initBody())
	first := newStore(account1, 1)
	l.ok(first)
	refused := func(want string, change func(*KeyStore)) {
		t.Helper()
		s := newStore(account1, 2)
		change(&s.Store)
		l.refused(s, now0, Stale, want)
	}
	refused("another key store has the same name", func(s *KeyStore) { s.Name = first.Store.Name })
	refused("another key store has the same endpoint and path", func(s *KeyStore) { s.External.Endpoint = "https://XKS1.example" })
	refused("another key store has the same private endpoint", func(s *KeyStore) {
		s.External.Endpoint, s.External.Path, s.External.Service = first.Store.External.Endpoint, "/b/kms/xks/v1", "svc"
	})
	refused("the key store has changed", func(s *KeyStore) { s.ID = first.Store.ID })

	l.refused(storeKey(1, 1, "foo"), now0, Stale, "the key store is not connected")
	connected := *first
	connected.Was, connected.Store.Connection = l.state().KeyStore(account1, storeID(1)).Version, StoreConnected
	l.ok(&connected)
	l.refused(&connected, now0, Stale, "the key store has changed")
	l.ok(storeKey(1, 1, "foo"))
	l.refused(storeKey(2, 1, "foo"), now0, Stale, "the external key is tied to another key")
	l.ok(storeKey(2, 1, "fo"))
	if k := l.state().StoreKey(account1, storeID(1), "foo"); k == nil || k.ID != keyID(1) || l.state().StoreKey(account1, storeID(1), "f") != nil {
		t.Errorf("the key of an external key: %+v", k)
	}
	l.refused(&DeleteKeyStore{account1, storeID(1)}, now0, Stale, "the key store is not disconnected")
	connected.Was, connected.Store.Connection = l.state().KeyStore(account1, storeID(1)).Version, StoreDisconnected
	l.ok(&connected)
	l.refused(&DeleteKeyStore{account1, storeID(1)}, now0, Stale, "the key store has keys")

	for n := 2; n <= KeyStoresPerAccount; n++ {
		l.ok(newStore(account1, n))
	}
	l.refused(newStore(account1, 99), now0, Stale, "the account's key stores are at the quota")
	l.ok(&DeleteKeyStore{account1, storeID(2)})
	l.ok(newStore(account1, 99))
}

func TestApplyServedStores(t *testing.T) {
	l := newLab(t)
	l.ok(initBody())
	l.ok(newKey(account1, 1))
	l.ok(newKey(account1, 2))
	store := func(name, path, id string) *PutServedStore {
		return &PutServedStore{Store: ServedStore{Name: name, Path: path, Credentials: []ServedCredential{{id, 1, []byte("s"), now0}}}}
	}
	key := func(id string, n int) *PutServedKey {
		return &PutServedKey{ServedKey{Store: "a", ID: id, Account: account1, KeyID: keyID(n)}}
	}
	l.refused(key("foo", 1), now0, Conflict, "the served store does not exist")
	l.ok(store("a", "/a/kms/xks/v1", "AKIA1"))
	l.refused(store("b", "/a/kms/xks/v1", "AKIA2"), now0, Stale, "another served store has the path")
	l.refused(store("b", "/b/kms/xks/v1", "AKIA1"), now0, Stale, "the access key id is taken")
	l.refused(store("a", "/a/kms/xks/v1", "AKIA1"), now0, Stale, "the served store has changed")
	l.ok(key("foo", 1))
	l.refused(key("foo", 2), now0, Conflict, "the external key id belongs to another key")
	l.refused(key("bar", 1), now0, Conflict, "the key has the external key id foo already")
	l.refused(key("bar", 3), now0, Conflict, "the key does not exist")
	if l.state().ServedStoreAt("/a/kms/xks/v1") == nil || l.state().ServedStoreAt("/a/kms/xks/v") != nil || l.state().ServedKey("a", "foo") == nil {
		t.Error("what was put is not found")
	}
	l.ok(&DeleteServedStore{"a"})
	if l.state().ServedKey("a", "foo") != nil {
		t.Error("the keys of a deleted store are left")
	}
}
