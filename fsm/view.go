package fsm

import "iter"

// view reads the tables at one moment: of a published State, or of the changes that are being applied.
type view struct{ tables *tables }

// first finds the row with a primary key.
func first[T any](v *view, table, key string) *T {
	row := v.tables.find(schema().table(table).first, key)
	if row == nil {
		return nil
	}
	return row.(*T)
}

// pair is the primary key of rows that are named by two texts, as name2 writes it.
func pair(a, b string) string { return a + "\x00" + b }

// from yields the rows of an index whose key is at or after bound, in the order of the index.
func from[T any](v *view, table, index string, bound []byte) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		v.tables.indexes[schema().place(table, index)].Ascend(string(bound), func(_ string, row any) bool { return yield(row.(*T)) })
	}
}

// backwards yields the rows of an index whose key is at or before bound, the last first.
func backwards[T any](v *view, table, index string, bound []byte) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		v.tables.indexes[schema().place(table, index)].Descend(string(bound), func(_ string, row any) bool { return yield(row.(*T)) })
	}
}

// last finds the row with the highest key in an index whose keys begin with a number.
func last[T any](v *view, table, index string) *T {
	for row := range backwards[T](v, table, index, []byte{0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}) {
		return row
	}
	return nil
}

// while ends a sequence at the first row that does not belong to it.
func while[T any](rows iter.Seq[*T], belongs func(*T) bool) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for row := range rows {
			if !belongs(row) || !yield(row) {
				return
			}
		}
	}
}

// past is the smallest key after the one that ends in name: names hold no NUL.
func past(key []byte, name string) []byte {
	if name == "" {
		return key
	}
	return append(key, 0)
}

func (v *view) key(account, id string) *Key {
	k := first[Key](v, tableKeys, account+id)
	if k == nil || k.Account != account { // the caller may ask for anything: half an account, and the other half before the id
		return nil
	}
	return k
}

func (v *view) alias(account, name string) *Alias {
	return first[Alias](v, tableAliases, pair(account, name))
}

func (v *view) account(id string) *Account {
	return first[Account](v, tableAccounts, id)
}

func (v *view) accessKey(id string) *AccessKey {
	return first[AccessKey](v, tableAccessKeys, id)
}

func (v *view) domainKey(version uint32) *DomainKey {
	var key [4]byte
	return first[DomainKey](v, tableDomainKeys, string(domainKey(key[:0], version)))
}

func (v *view) keyUse(account, id string) *KeyUse {
	return first[KeyUse](v, tableKeyUses, pair(account, id))
}

func (v *view) auditHead(node string) *AuditHead {
	return first[AuditHead](v, tableAuditHeads, node)
}

func (v *view) aliasesOf(account, keyID, after string) iter.Seq[*Alias] {
	return while(from[Alias](v, tableAliases, indexTarget, past(name3(nil, account, keyID, after), after)),
		func(a *Alias) bool { return a.Account == account && a.KeyID == keyID })
}

// activeDomainKey returns the version that wraps new material. There are as many rows as rotations of the domain key.
func (v *view) activeDomainKey() *DomainKey {
	for d := range from[DomainKey](v, tableDomainKeys, indexID, nil) {
		if d.Active {
			return d
		}
	}
	return nil
}

// version returns the version of a document, 0 if it is absent.
func (v *view) version(r Read) uint64 {
	switch r.Doc {
	case DocKeyPolicy, DocKeyTags, DocKeyAlias, DocKey:
		return v.keyVersion(r)
	case DocAlias:
		if a := v.alias(r.Account, r.Name); a != nil {
			return a.Version
		}
	case DocAccessKey:
		if a := v.accessKey(r.Name); a != nil {
			return a.Version
		}
	case DocAccount:
		if a := v.account(r.Account); a != nil {
			return a.Version
		}
	case DocIdentity:
		if i := v.identity(r.Name); i != nil {
			return i.Version
		}
	case DocManagedPolicy:
		if p := v.managedPolicy(r.Name); p != nil {
			return p.Version
		}
	case DocOIDCProvider:
		if p := v.oidcProvider(r.Account, r.Name); p != nil {
			return p.Version
		}
	case DocAccountLimits:
		if l := v.accountLimits(r.Account); l != nil {
			return l.Version
		}
	case DocLogin:
		if l := v.login(r.Name); l != nil {
			return l.Version
		}
	case DocGrant:
		if g := v.grant(r.Name); g != nil {
			return g.Version
		}
	}
	return 0
}

func (v *view) keyVersion(r Read) uint64 {
	k := v.key(r.Account, r.Name)
	if k == nil {
		return 0
	}
	switch r.Doc {
	case DocKeyPolicy:
		return k.PolicyVersion
	case DocKeyTags:
		return k.TagsVersion
	case DocKeyAlias:
		return k.AliasVersion
	}
	return k.Version
}
