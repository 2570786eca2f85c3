package fsm

import (
	"bytes"
	"slices"
)

// This file decides which reports about a set a region believes. The region moves from its present statement to a next one only if the
// region that made the next one was entitled to make it.

// farAhead bounds, in milliseconds ahead of region time, the numbers of a version that another region reports. Indexes and terms are
// counted up, and a term can also begin at the time at which an operator forgot a region, so honest numbers stay below region time. With
// the bound, even a false version leaves room for all later ones.
const farAhead = 366 * dayMillis

// step is how much higher than the version before it a version may be, whatever the time. Without it, regions whose time is a little behind
// would refuse what follows a false version that was just within the bound.
const step = 1024

// latest returns the highest number that an honest region can have reached.
func latest(now int64) uint64 { return uint64(max(now, 0)) + farAhead }

func (t *tx) possible(before, v SetVersion) bool {
	limit := latest(t.now)
	return v.Term <= max(limit, before.Term+step) && v.Index <= max(limit, before.Index+step)
}

// standing returns the newest statement that this region has about who leads a set. It is the statement of the region's version, or a later
// one that gives the primary to a region whose own versions have not arrived yet.
func (s *KeySet) standing(home string) *Statement {
	if n := len(s.Chain); n > 0 && s.Chain[n-1].Version.Compare(s.Version) > 0 {
		return &s.Chain[n-1]
	}
	if s.Said != nil && (s.Said.Version == s.Version || s.began()) {
		return s.Said
	}
	st := &Statement{By: s.Primary, Version: s.Version, Primary: s.Primary, Parties: parties(s.Members)}
	if s.Updating != "" {
		st.By = home
	}
	return st
}

// hasSigned reports whether this region has a statement about the set that the given region signed. From then on, unsigned statements of
// that region do not count.
func (s *KeySet) hasSigned(region string) bool {
	signed := func(st Statement) bool { return st.By == region && len(st.Signature) > 0 }
	return s.Said != nil && signed(*s.Said) || slices.ContainsFunc(s.Chain, signed)
}

// follows reports whether this region, being at one statement, believes the next one.
func (t *tx) follows(s *KeySet, at, next *Statement) bool {
	if next.Version.Term < at.Version.Term || next.Version.Index <= at.Version.Index || !t.possible(at.Version, next.Version) {
		return false
	}
	by := at.party(next.By)
	if by == nil || next.party(next.Primary) == nil || len(by.Key) > 0 && !bytes.Equal(by.Key, t.signingKey(t.d.region, next.By)) {
		return false
	}
	// In each new term a region either gives the primary away or takes it back from a region that has deleted its key. A region that signs
	// has a statement for each of these steps. One that does not sign may have taken several steps without leaving a trace.
	keeps, risen := next.Primary == next.By, next.Version.Term-at.Version.Term
	single := risen <= 1 || len(next.Signature) == 0
	switch {
	case next.By == at.Primary && single:
		return keeps == (risen%2 == 0)
	case next.By == at.By && risen > 0 && single:
		return keeps == (risen%2 == 1)
	}
	// The region that takes over from a lost one begins the next term, or the term of a fence that this region's operator has set here too.
	return keeps && risen > 0 && next.Version.Term <= max(at.Version.Term+1, t.fenced(t.d.region, t.now)) && t.lost(s, at) && t.inherited(s, at, next.By)
}

// inherited reports whether a region is the heir after a statement, or may have been the heir while regions were away that have come back
// since.
func (t *tx) inherited(s *KeySet, at *Statement, by string) bool {
	for region := range t.heirs(s, at) {
		if region == by {
			return true
		}
		if o := t.otherRegion(region); o == nil || o.Fence <= at.Version.Term {
			return false
		}
	}
	return false
}

// lost reports whether the primary after a statement is lost. Either this region's operator has forgotten it, or it had deleted its key and
// the operator has forgotten the region that gave it the primary.
func (t *tx) lost(s *KeySet, at *Statement) bool {
	forgotten := func(region string) bool {
		o := t.otherRegion(region)
		return o != nil && (t.d.region.away(o) || o.Fence > at.Version.Term)
	}
	return forgotten(at.Primary) || at.By != at.Primary && forgotten(at.By) && s.ended(at.party(at.Primary))
}

// ended reports whether a region of a set is known to have deleted its key.
func (s *KeySet) ended(p *Party) bool {
	if p == nil {
		return false
	}
	m := s.Member(p.Region)
	return m != nil && m.Since == p.Since && m.Gone
}

// believes reports whether this region believes a newer version of a set that another one reports. It also records where the primary has
// moved (learned), which can be known before the new primary's own versions arrive.
func (m *merge) believes(s *KeySet, d *KeyDoc) (ok, learned bool) {
	at := s.standing(m.d.region.Name)
	for i := range d.Chain {
		if next := &d.Chain[i]; m.follows(s, at, next) {
			s.chain(next)
			at, learned = next, true
		}
	}
	if m.trusted() {
		return m.possible(s.Version, d.Version), learned
	}
	said := m.said(d)
	if len(said.Signature) == 0 && s.hasSigned(said.By) {
		return false, learned
	}
	same := s.began() && said.By == at.By && said.Version == at.Version && said.Primary == at.Primary // the same version, now with its material
	return same || m.follows(s, at, said), learned
}

// began reports whether the key is a replica that has not taken over any version yet. Said is then the statement of the version that
// created it.
func (s *KeySet) began() bool { return s.Version == SetVersion{} }

// said returns the statement behind a document. Without a signature, a region speaks only for itself.
func (m *merge) said(d *KeyDoc) *Statement {
	if d.Said != nil {
		return d.Said
	}
	by := m.from.Name
	if m.trusted() {
		by = d.Primary
	}
	return &Statement{By: by, Version: d.Version, Primary: d.Primary, Parties: parties(d.Members)}
}

// trusted reports whether this region's operator has told it to trust the other one (TrustRegion).
func (m *merge) trusted() bool { return m.from.Trusted != 0 && m.from.Trusted == m.incarnation() }

// chain adds a statement to the set's chain.
func (s *KeySet) chain(st *Statement) {
	if n := len(s.Chain); n > 0 && s.Chain[n-1].Version.Compare(st.Version) >= 0 {
		return
	}
	s.Chain = append(s.Chain[max(0, len(s.Chain)+1-maxChain):len(s.Chain):len(s.Chain)], *st)
}

// supersede makes room for the statement of a new version that the region by has made. The old statement moves to the chain if other
// regions need it to follow: if it gives the primary away, is the last one of a lost region, or shows how the primary of the ending term
// became the primary.
func (s *KeySet) supersede(by string) {
	old := s.Said
	if old == nil || old.Version == s.Version || s.began() {
		return
	}
	s.Said = nil
	if len(old.Signature) == 0 {
		return
	}
	needed := old.By != old.Primary || old.Primary != by
	if n := len(s.Chain); n > 0 && old.Version.Term != s.Version.Term {
		last := &s.Chain[n-1]
		needed = needed || last.Version.Term != old.Version.Term || last.Primary != by
	}
	if needed {
		s.chain(old)
	}
}
