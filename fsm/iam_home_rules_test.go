package fsm

import "testing"

func TestWhichPartsBelongTogether(t *testing.T) {
	s := newScene(t)
	var kept IdentityPart
	var c SyncIdentities
	var h HomeRegion
	p := &kept.Part
	const meanwhile = "the identities were synchronized in the meantime"
	second := func() {
		*p = SyncIdentities{Home: "a", WasIn: 5, Was: 9, Incarnation: 5, Position: 9, Operator: account1, Parts: 2}
		c, h, s.b.Home, s.rows = *p, HomeRegion{"a", 5, 9, 4, 5, nil}, &h, []change{{tableIdentityParts, &kept, false}}
		c.Part = 1
	}
	s.rule("", func() any { return applySyncIdentities(s.m.tx, &c).detail }, second)
	s.gives("parts of the identities are missing", to(&p.Home, "c"), to(&p.WasIn, 4), to(&p.Was, 8), to(&p.Incarnation, 6), to(&p.Position, 10), to(&p.Full, true), to(&p.Parts, 3), to(&p.Part, 1))
	s.gives("the region is not the home of this one's identities", to(&h.Name, "c"))
	s.gives("changes since another life say nothing", to(&s.b.Restored, 6))
	s.gives("the region is not federated", s.lose, func() { s.lose(); c.Part = 0 })
	s.gives(meanwhile, to(&c.WasIn, 4))
	// How current the identities are never goes back under one home, and is never in the future. The parts are dropped.
	s.rule("4 1 1", func() any {
		s.m.takeIdentities(&c)
		return spaced(s.m.region.Home.CurrentAt, len(s.m.changes), len(s.m.events))
	}, second)
	s.gives("0 1 1", to(&h.Name, "c"))
	s.gives(spaced(now0, 1, 1), to(&c.CurrentAt, now0+1))
	s.gives("4 2 1", to(&s.a.Incarnation, 4))
	s.rule("", func() any { return applyAdoptHome(s.m.tx, &AdoptHome{Sync: c}).detail }, func() { second(); h.Name = "c" })
	s.gives(meanwhile, to(&h.Incarnation, 4), to(&h.Position, 8), func() { s.b.Home, c.Was = nil, 0 }, func() { s.b.Home, c.WasIn = nil, 0 })
	s.rule(2, func() any { s.m.keepPart(&c, &h); return len(s.m.changes) }, func() { second(); c.Part = 0 })
	s.gives(1, to(&c.Part, 1))
	s.rule(0, func() any { s.m.leaveHome("c"); return len(s.m.changes) }, second)
}

func TestRemovalsAreKeptForFollowers(t *testing.T) {
	s := newScene(t)
	var index uint64
	removals := func() {
		s.b.SharedFrom, s.a.Follows, index = 1, true, goneWindow+2
		for i := range uint64(10) {
			s.rows = append(s.rows, change{tableGoneIdentities, &GoneIdentity{Index: i + 2}, false})
		}
	}
	staged := func() any { return spaced(len(s.m.changes), s.m.regionRow().SharedFrom) }
	s.rule("1 1", func() any { s.m.index = index; s.m.tx.gone(IdentityRef{}); return staged() }, removals)
	s.gives("2 2", to(&index, goneWindow+3))
	s.gives("9 9", to(&index, 2*goneWindow))
	s.gives("0 0", to(&s.b.SharedFrom, 0))
	s.rule("10 0", func() any { s.m.sharesWith("a", false); return staged() }, removals)
	s.gives("0 1", to(&s.c.Follows, true))
	s.rule(true, func() any { return s.IdentitiesSince(s.index) }, removals)
	s.gives(false, to(&s.b.SharedFrom, 0), to(&s.b.Home, &HomeRegion{}))

	// Neither counters nor sealed secrets leave the home.
	var rows IdentityRows
	for _, row := range []any{&ManagedPolicy{Attachments: 1, Boundaries: 1}, &Identity{Members: 1}, &OIDCProvider{}, &AccessKey{Domain: 1, Secret: []byte{1}}} {
		rows.Add(row)
	}
	eq(t, "rows", rows, IdentityRows{Policies: []ManagedPolicy{{}}, Identities: []Identity{{}}, Providers: []OIDCProvider{{}}, AccessKeys: []AccessKey{{}}})
	for _, k := range []AccessKey{{Domain: 1}, {Secret: []byte{1}}} {
		eq(t, "refusal", spaced((&IdentityRows{AccessKeys: []AccessKey{k}}).Check()), "a sealed secret on its way between regions")
	}
}
