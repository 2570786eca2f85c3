package fsm

import (
	"encoding/binary"
	"fmt"
	"sync"
)

// Tables and their indexes. The index "id" is that of the primary key.
const (
	tableKeys       = "keys"
	tableAliases    = "aliases"
	tableAccounts   = "accounts"
	tableAccessKeys = "access-keys"
	tableDomainKeys = "domain-keys"
	tableKeyUses    = "key-uses"
	tableAuditHeads = "audit-heads"
	tableGrants     = "grants"
	tableRemains    = "remains"

	tableIdentities      = "identities"
	tableManagedPolicies = "managed-policies"
	tableOIDCProviders   = "oidc-providers"

	indexID       = "id"
	indexDeletion = "deletion" // keys with a scheduled deletion, by its date
	indexRotation = "rotation" // keys whose automatic rotation would happen, by its date
	indexExpiry   = "expiry"   // keys with expiring material, by the earliest expiry
	indexTarget   = "target"   // aliases by key
	indexAccount  = "account"  // access keys by account
	indexKey      = "key"      // grants by key, then by creation
	indexGrantee  = "grantee"  // grants by key and grantee, then by what they cover
	indexRetiring = "retiring" // grants by retiring principal, then by creation
	indexSame     = "same"     // named grants by key, name and parameters

	indexName      = "name"      // identities and managed policies by lower-case name
	indexPrincipal = "principal" // access keys by principal
)

// schema has the tables. A row is left out of an index for which its key function returns nil. Every key holds the primary key, so that every
// index is unique and ordered.
var schema = sync.OnceValue(func() *schemata {
	s := &schemata{byName: make(map[string]*tableSchema)}
	for _, t := range []*tableSchema{
		tableOf(tableKeys,
			index(indexID, (*Key).primary), index(indexDeletion, (*Key).byDeletion),
			index(indexRotation, (*Key).byRotation), index(indexExpiry, (*Key).byExpiry),
			index(indexFeed, (*Key).byFeed), index(indexUnsettled, (*Key).byUnsettled), index(indexStore, (*Key).byStore)),
		tableOf(tableAliases, index(indexID, (*Alias).primary), index(indexTarget, (*Alias).byTarget)),
		tableOf(tableAccounts, index(indexID, (*Account).primary), index(indexFeed, (*Account).byFeed)),
		tableOf(tableAccessKeys, index(indexID, (*AccessKey).primary), index(indexAccount, (*AccessKey).byAccount),
			index(indexPrincipal, (*AccessKey).byPrincipal), index(indexFeed, (*AccessKey).byFeed)),
		tableOf(tableDomainKeys, index(indexID, (*DomainKey).primary)),
		tableOf(tableKeyUses, index(indexID, (*KeyUse).primary)),
		tableOf(tableAuditHeads, index(indexID, (*AuditHead).primary)),
		tableOf(tableGrants,
			index(indexID, (*Grant).primary), index(indexKey, (*Grant).byKey), index(indexGrantee, (*Grant).byGrantee),
			index(indexRetiring, (*Grant).byRetiring), index(indexSame, (*Grant).bySame)),
		tableOf(tableRemains, index(indexID, (*Remains).primary)),
		tableOf(tableIdentities,
			index(indexID, (*Identity).primary), index(indexName, (*Identity).byName), index(indexFeed, (*Identity).byFeed)),
		tableOf(tableCredentials, index(indexID, (*heldCredential).primary)),
		tableOf(tableManagedPolicies,
			index(indexID, (*ManagedPolicy).primary), index(indexName, (*ManagedPolicy).byName), index(indexFeed, (*ManagedPolicy).byFeed)),
		tableOf(tableOIDCProviders, index(indexID, (*OIDCProvider).primary), index(indexFeed, (*OIDCProvider).byFeed)),
		tableOf(tableGoneIdentities, index(indexID, (*GoneIdentity).primary)),
		tableOf(tableIdentityParts, index(indexID, (*IdentityPart).primary)),
		tableOf(tableAuthorities, index(indexID, (*Authority).primary)),
		tableOf(tableKMIPCertificates, index(indexID, (*KMIPCertificate).primary)),
		tableOf(tableNodes, index(indexID, (*Node).primary)),
		tableOf(tableRemovedNodes, index(indexID, (*RemovedNode).primary)),
		tableOf(tableJoinTokens, index(indexID, (*JoinToken).primary)),
		tableOf(tableRotations, index(indexID, (*DomainRotation).primary)),
		tableOf(tableRecoveryKeys, index(indexID, (*RecoveryKey).primary)),
		tableOf(tableOperatorKeys, index(indexID, (*OperatorKey).primary)),
		tableOf(tablePendingActs, index(indexID, (*PendingAct).primary)),
		tableOf(tableAccountLimits, index(indexID, (*AccountLimits).primary)),
		tableOf(tableStorageLimits, index(indexID, (*StorageLimit).primary)),
		tableOf(tableKeyrings, index(indexID, (*Keyring).primary), index(indexDeletion, (*Keyring).byDeletion)),
		tableOf(tableSecrets, index(indexID, (*Secret).primary), index(indexLive, (*Secret).byLive),
			index(indexDestroyed, (*Secret).byDestroyed), index(indexDeletion, (*Secret).byErasure)),
		tableOf(tableSecretVersions, index(indexID, (*SecretVersion).primary), index(indexDeletion, (*SecretVersion).byErasure)),
		tableOf(tableSecretNames, index(indexID, (*secretName).primary)),
		tableOf(tableCredentialUses, index(indexID, (*CredentialUse).primary)),
		tableOf(tableConsoleSessions, index(indexID, (*ConsoleSession).primary)),
		tableOf(tableLogins, index(indexID, (*Login).primary), index(indexAccount, (*Login).byAccount),
			index(indexPrincipal, (*Login).byHolder)),
		tableOf(tableKeyStores, index(indexID, (*KeyStore).primary)),
		tableOf(tableServedStores, index(indexID, (*ServedStore).primary), index(indexPath, (*ServedStore).byPath)),
		tableOf(tableServedKeys, index(indexID, (*ServedKey).primary)),
		tableOf(tableBackingKeys, index(indexID, (*BackingKey).primary)),
		tableOf(tableOtherRegions, index(indexID, (*OtherRegion).primary)),
		tableOf(tableEnds, index(indexID, (*ReplicaEnd).primary), index(indexFeed, (*ReplicaEnd).byFeed),
			index(indexRegion, (*ReplicaEnd).byRegion)),
		tableOf(tableConsents, index(indexID, (*Consent).primary), index(indexExpiry, (*Consent).byExpiry),
			index(indexRegion, (*Consent).byRegion)),
	} {
		t.first = s.places
		s.places += len(t.indexes)
		s.byName[t.name] = t
	}
	return s
})

type schemata struct {
	byName map[string]*tableSchema
	places int // of all indexes together
}

type tableSchema struct {
	name    string
	first   int           // place of the first index; the others follow
	indexes []indexSchema // the primary key's first
}

type indexSchema struct {
	name string
	key  func(row any) ([]byte, error)
}

// table finds a table, which must be one of the schema's.
func (s *schemata) table(name string) *tableSchema {
	t := s.byName[name]
	if t == nil {
		panic("fsm: there is no table " + name)
	}
	return t
}

// place finds an index, which must be one of the schema's.
func (s *schemata) place(table, index string) int {
	t := s.table(table)
	for i := range t.indexes {
		if t.indexes[i].name == index {
			return t.first + i
		}
	}
	panic("fsm: table " + table + " has no index " + index)
}

func tableOf(name string, indexes ...indexSchema) *tableSchema {
	return &tableSchema{name: name, indexes: indexes}
}

func index[T any](name string, key func(*T) []byte) indexSchema {
	return indexSchema{name, func(raw any) ([]byte, error) {
		row, ok := raw.(*T)
		if !ok {
			return nil, fmt.Errorf("fsm: row of type %T in a table of %T", raw, row)
		}
		return key(row), nil
	}}
}

// Keys of the indexes. Names are separated by NUL, which check.go keeps out of them, so that the rows of one account
// lie together in the order of their names.

func name1(dst []byte, a string) []byte { return append(dst, a...) }

func name2(dst []byte, a, b string) []byte {
	dst = append(dst, a...)
	dst = append(dst, 0)
	return append(dst, b...)
}

func name3(dst []byte, a, b, c string) []byte {
	dst = append(name2(dst, a, b), 0)
	return append(dst, c...)
}

// dated is the key of a row that is due at ms (not negative).
func dated(ms int64, account, id string) []byte {
	key := make([]byte, 0, 8+len(account)+1+len(id))
	return name2(binary.BigEndian.AppendUint64(key, uint64(ms)), account, id)
}

func domainKey(dst []byte, version uint32) []byte { return binary.BigEndian.AppendUint32(dst, version) }

func (k *Key) primary() []byte { return keyName(k.Account, k.ID) }

// keyName has nothing between its parts, since all accounts have 12 digits: the text of 48 bytes would take 64 with another one.
func keyName(account, id string) []byte {
	return append(append(make([]byte, 0, len(account)+len(id)), account...), id...)
}

// share implements sharing.
func (k *Key) share(key string) { k.Account, k.ID = key[:len(k.Account)], key[len(k.Account):] }

func (k *Key) byDeletion() []byte {
	if k.DeletionAt == 0 {
		return nil
	}
	return dated(k.DeletionAt, k.Account, k.ID)
}

// byRotation leaves out keys that another region rotates, and those that are disabled or pending deletion: their overdue rotation happens
// once they are enabled again, and until then they would only be in the scheduler's way.
func (k *Key) byRotation() []byte {
	if k.Rotation == nil || !k.Rotation.Enabled || !k.Enabled || k.Ending() || !k.rotatesHere() {
		return nil
	}
	return dated(k.Rotation.NextAt, k.Account, k.ID)
}

func (k *Key) byExpiry() []byte {
	first, found := int64(0), false
	for i := range k.Materials {
		if m := &k.Materials[i]; m.expires() && (!found || m.ExpiresAt < first) {
			first, found = m.ExpiresAt, true
		}
	}
	if !found {
		return nil
	}
	return dated(first, k.Account, k.ID)
}

// expires reports whether there is something that an expiry would take away.
func (m *Material) expires() bool { return m.Present() && m.Expires }

func (a *Alias) primary() []byte     { return name2(nil, a.Account, a.Name) }
func (a *Alias) share(key string)    { a.Name = key[len(a.Account)+1:] }
func (a *Alias) byTarget() []byte    { return name3(nil, a.Account, a.KeyID, a.Name) }
func (a *Account) primary() []byte   { return name1(nil, a.ID) }
func (a *AccessKey) primary() []byte { return name1(nil, a.ID) }
func (a *AccessKey) byAccount() []byte {
	return name2(nil, a.Account, a.ID)
}
func (d *DomainKey) primary() []byte { return domainKey(nil, d.Version) }
func (u *KeyUse) primary() []byte    { return name2(nil, u.Account, u.KeyID) }
func (h *AuditHead) primary() []byte { return name1(nil, h.NodeID) }
