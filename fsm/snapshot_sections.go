package fsm

import (
	"errors"
	"fmt"
	"io"
)

// section is one table in a snapshot: how its rows are written and read back.
type section struct {
	number byte
	name   string
	// rows passes the rows on in ascending order of their primary key until yield returns false.
	rows func(s *State, yield func(row any) bool)
	// decode reads one row. Its result depends on nothing but the data, so that rows can be decoded in any order. It may share texts with a
	// previous row, which is nil if there is none.
	decode func(data []byte, previous any) (row any, err error)
	// take adds one row to a state and returns its primary key, nil if the order of the rows is their own.
	take func(l *loader, row any) ([]byte, error)
	// later says that earlier versions do not know the section: it is left out while it has no rows, which commands of a
	// higher feature level bring, so that such versions read the snapshots of this one and come to the same digest.
	later bool
}

func later(s section) section {
	s.later = true
	return s
}

// sections is the order of the stream. Numbers are never reused; a new one comes at the end. Keys come before what
// shares their strings.
func sections() []section {
	return []section{
		sectionOf(1, "region", regionRows, takeRegion),
		tableSection(2, tableAccounts, (*Account).primary, nil),
		tableSection(3, tableAccessKeys, (*AccessKey).primary, nil),
		tableSection(4, tableDomainKeys, (*DomainKey).primary, nil),
		keySection(),
		tableSection(6, tableAliases, (*Alias).primary, (*loader).takeAlias),
		tableSection(7, tableKeyUses, (*KeyUse).primary, (*loader).takeUse),
		tableSection(8, tableAuditHeads, (*AuditHead).primary, nil),
		sectionOf(9, "remembered", rememberedRows, takeRemembered),
		tableSection(10, tableGrants, (*Grant).primary, (*loader).takeGrant),
		tableSection(11, tableRemains, (*Remains).primary, nil),
		tableSection(12, tableIdentities, (*Identity).primary, (*loader).takeIdentity),
		tableSection(13, tableManagedPolicies, (*ManagedPolicy).primary, (*loader).takeManagedPolicy),
		later(tableSection(14, tableOIDCProviders, (*OIDCProvider).primary, nil)),
		tableSection(30, tableAuthorities, (*Authority).primary, nil),
		tableSection(31, tableNodes, (*Node).primary, nil),
		tableSection(32, tableRemovedNodes, (*RemovedNode).primary, nil),
		tableSection(33, tableJoinTokens, (*JoinToken).primary, nil),
		later(tableSection(40, tableRotations, (*DomainRotation).primary, nil)),
		later(tableSection(41, tableRecoveryKeys, (*RecoveryKey).primary, nil)),
		later(tableSection(50, tableOtherRegions, (*OtherRegion).primary, nil)),
		later(tableSection(51, tableEnds, (*ReplicaEnd).primary, nil)),
		later(tableSection(52, tableConsents, (*Consent).primary, nil)),
		later(tableSection(60, tableGoneIdentities, (*GoneIdentity).primary, nil)),
		later(tableSection(61, tableIdentityParts, (*IdentityPart).primary, nil)),
		later(tableSection(70, tableOperatorKeys, (*OperatorKey).primary, nil)),
		later(tableSection(71, tablePendingActs, (*PendingAct).primary, nil)),
		later(tableSection(72, tableAccountLimits, (*AccountLimits).primary, nil)),
		later(tableSection(73, tableCredentialUses, (*CredentialUse).primary, nil)),
		later(tableSection(80, tableKeyStores, (*KeyStore).primary, takeKeyStore)),
		later(tableSection(81, tableServedStores, (*ServedStore).primary, nil)),
		later(tableSection(82, tableServedKeys, (*ServedKey).primary, nil)),
		later(tableSection(83, tableBackingKeys, (*BackingKey).primary, nil)),
		later(tableSection(109, tableConsoleSessions, (*ConsoleSession).primary, nil)),
		later(tableSection(115, tableStorageLimits, (*StorageLimit).primary, nil)),
		later(tableSection(116, tableKeyrings, (*Keyring).primary, nil)),
		later(tableSection(117, tableSecrets, (*Secret).primary, (*loader).takeSecret)),
		later(tableSection(118, tableSecretVersions, (*SecretVersion).primary, (*loader).takeSecretVersion)),
		later(tableSection(125, tableLogins, (*Login).primary, nil)),
		later(tableSection(140, tableKMIPCertificates, (*KMIPCertificate).primary, nil)),
	}
}

func sectionOf[T any](number byte, name string, rows func(*State, func(any) bool), take func(*loader, *T) ([]byte, error)) section {
	return section{
		number: number, name: name, rows: rows, decode: decodeRow[T],
		take: func(l *loader, row any) ([]byte, error) { return take(l, row.(*T)) },
	}
}

func decodeRow[T any](data []byte, _ any) (any, error) {
	row := new(T)
	return row, unmarshal(data, row)
}

func keySection() section {
	s := tableSection(5, tableKeys, (*Key).primary, (*loader).takeKey)
	s.decode = decodeKey
	return s
}

func tableSection[T any](number byte, table string, primary func(*T) []byte, take func(*loader, *T) error) section {
	rows := func(s *State, yield func(any) bool) {
		for row := range from[T](&s.view, table, indexID, nil) {
			if !yield(row) {
				return
			}
		}
	}
	return sectionOf(number, table, rows, func(l *loader, row *T) ([]byte, error) {
		if take != nil {
			if err := take(l, row); err != nil {
				return nil, err
			}
		}
		key := primary(row)
		return key, l.tables.load(table, key, row)
	})
}

// regionRow is the one row of section 1, absent before InitRegion.
type regionRow struct {
	Region Region `cbor:"1,keyasint"`
	Quotas Quotas `cbor:"2,keyasint"`
}

func regionRows(s *State, yield func(any) bool) {
	if s.region != nil {
		yield(&regionRow{*s.region, s.quotas})
	}
}

func takeRegion(l *loader, row *regionRow) ([]byte, error) {
	if l.state.region != nil {
		return nil, errors.New("two regions")
	}
	l.state.region, l.state.quotas = &row.Region, row.Quotas
	return nil, nil
}

// rememberedRow is one row of section 9; they are in the order of the log.
type rememberedRow struct {
	ID        []byte   `cbor:"1,keyasint"`
	Signature []byte   `cbor:"2,keyasint"`
	Index     uint64   `cbor:"3,keyasint"`
	Objects   []string `cbor:"4,keyasint,omitempty"`
	Settles   bool     `cbor:"5,keyasint,omitempty"` // from LevelSettles on
}

func rememberedRows(s *State, yield func(any) bool) {
	var row rememberedRow
	for id, r := range s.repeats.all() {
		row = rememberedRow{id[:], r.Signature[:], r.Index, r.Objects, r.Settles}
		if !yield(&row) {
			return
		}
	}
}

func takeRemembered(l *loader, row *rememberedRow) ([]byte, error) {
	size := len(row.Objects)
	for _, object := range row.Objects {
		size += len(object)
	}
	if len(row.ID) != len(CommandID{}) || len(row.Signature) != len(Remembered{}.Signature) || size > maxRememberedSize {
		return nil, errors.New("fields of the wrong size")
	}
	if l.state.repeats.next == l.state.repeats.limit {
		return nil, errors.New("more rows than are kept")
	}
	l.state.repeats = l.state.repeats.add(CommandID(row.ID), Remembered{[16]byte(row.Signature), row.Index, row.Objects, row.Settles})
	return nil, nil
}

// loader builds a state from a snapshot, beside whatever state there is.
type loader struct {
	view
	interner *interner
	state    *State
}

func newLoader() *loader {
	l := &loader{interner: new(interner), state: emptyState()}
	l.tables = l.state.tables.draft()
	return l
}

// load reads a whole snapshot. accept is asked as soon as the snapshot's index is known.
func load(r io.Reader, accept func(index uint64) error) (*loader, error) {
	l := newLoader()
	sr := newStreamReader(r)
	if err := l.header(sr); err != nil {
		return nil, fmt.Errorf("%w: header: %w", ErrSnapshot, err)
	}
	if err := accept(l.state.index); err != nil {
		return nil, err
	}
	if err := l.sections(sr); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	l.tables.compact()
	l.state.tables = l.tables.finish()
	return l, nil
}

func (l *loader) header(sr *streamReader) error {
	var start [len(snapshotMagic) + 1]byte
	if err := sr.fixed(start[:]); err != nil {
		return err
	}
	if string(start[:len(snapshotMagic)]) != snapshotMagic {
		return errors.New("bad magic")
	}
	if v := start[len(snapshotMagic)]; v != snapshotVersion {
		return fmt.Errorf("unknown version %d", v)
	}
	data, err := sr.item(nil)
	if err != nil {
		return err
	}
	var h snapshotHeader
	if err := unmarshal(data, &h); err != nil {
		return err
	}
	l.state.index, l.state.cfgIndex, l.state.cfg, l.state.now = h.Index, h.CfgIndex, h.configuration(), h.Now
	return nil
}

// sections reads the sections, each at most once and in order; one that is missing was unknown to the writer, and its
// table stays empty. Then it compares the digest.
func (l *loader) sections(sr *streamReader) error {
	rest := sections()
	for {
		number, err := sr.byte()
		if err != nil {
			return err
		}
		if number == endOfSections {
			return sr.end()
		}
		for len(rest) > 0 && rest[0].number < number {
			rest = rest[1:]
		}
		if len(rest) == 0 || rest[0].number != number {
			return fmt.Errorf("section %d is unknown or out of order", number)
		}
		if err := l.section(sr, &rest[0]); err != nil {
			return fmt.Errorf("section %s: %w", rest[0].name, err)
		}
		rest = rest[1:]
	}
}

// takeKey also refuses keys that the apply functions could not handle.
func (l *loader) takeKey(k *Key) error {
	if k.Current < -1 || int(k.Current) >= len(k.Materials) {
		return fmt.Errorf("current material %d of %d", k.Current, len(k.Materials))
	}
	l.interner.key(k)
	return nil
}

// takeAlias does not look for the key to share its texts, and neither does takeGrant: these rows are not in the order of their keys, so that
// each search among millions would miss the processor's caches.
func (l *loader) takeAlias(a *Alias) error {
	a.Account = l.interner.string(a.Account)
	return nil
}

// takeGrant also refuses grants that lookups could not handle.
func (l *loader) takeGrant(g *Grant) error {
	if g.Constraint != nil && len(g.Constraint.Pairs) == 0 {
		return errors.New("a constraint without pairs")
	}
	g.Account, g.KeyID = l.interner.string(g.Account), l.interner.string(g.KeyID)
	l.interner.grant(g)
	return nil
}

func (l *loader) takeUse(u *KeyUse) error {
	u.Operation = l.interner.string(u.Operation)
	if k := l.key(u.Account, u.KeyID); k != nil {
		u.Account, u.KeyID = k.Account, k.ID
	}
	return nil
}

// takeIdentity also refuses identities that lookups could not handle.
func (l *loader) takeIdentity(i *Identity) error {
	if i.Type < IdentityUser || i.Type > IdentityProfile {
		return fmt.Errorf("unknown type of identity %d", i.Type)
	}
	i.Account, i.Path = l.interner.string(i.Account), l.interner.string(i.Path)
	return nil
}

// takeKeyStore also refuses stores that the apply functions could not handle.
func takeKeyStore(_ *loader, s *KeyStore) error {
	if (s.External == nil) == (s.Cluster == nil) {
		return errors.New("a custom key store without a proxy or HSM cluster, or with both")
	}
	return nil
}

func (l *loader) takeManagedPolicy(p *ManagedPolicy) error {
	p.Account, p.Path = l.interner.string(p.Account), l.interner.string(p.Path)
	return nil
}
