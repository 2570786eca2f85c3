package fsm

import (
	"bytes"
	"cmp"
	"slices"
)

// A region that was forgotten and has come back, or was restored, may still count itself in sets that have gone on without it, even as
// their primary or its heir. Before it leads any key again, it asks every other region about each key that it shares. Regions that have the
// key answer with who leads it now. The returning region follows by itself if the statements in the answer show how the primary got there.
// Otherwise it believes the answer only if its operator says so (TrustRegion): others have forgotten it, and its own state has no record of
// that.

// GoneOn reports whether a key's set has gone on without a region that may not know it. Such a region was forgotten, here or by a region
// that is federated with this one, or had left the set and may have been restored from before that. Answering reveals nothing: a region
// that asks about a key knows it.
func (s *State) GoneOn(k *Key, region string) bool {
	o := s.otherRegion(region)
	if o == nil || o.State != RegionFederated || k == nil || k.Set == nil || k.Set.Member(region) != nil {
		return false
	}
	return o.Fence != 0 || s.forgottenBy(s.now, region) != 0 || slices.ContainsFunc(k.Set.Left, func(p Party) bool {
		return p.Region == region && bytes.Equal(p.Key, s.signingKey(nil, region))
	})
}

// WasIn reports the same for a region that this one may never have seen in the set. The region shows a signed statement in which a third
// one lists it in the set.
func (s *State) WasIn(ref KeyRef, region string, shown *Statement, verify func(signing, message, signature []byte) error) bool {
	o := s.otherRegion(region)
	if o == nil || o.State != RegionFederated || shown == nil || shown.By == region {
		return false
	}
	p := shown.party(region)
	return p != nil && len(p.Key) > 0 && bytes.Equal(p.Key, s.signingKey(nil, region)) && s.signed(ref, shown, verify)
}

// Shown returns the statement that this region shows others as proof (WasIn): the newest one in which another region lists it in the key's
// set, nil if there is none.
func (s *State) Shown(k *Key) *Statement {
	if k == nil || k.Set == nil {
		return nil
	}
	home := s.region.Name
	counts := func(st *Statement) bool {
		return st != nil && len(st.Signature) > 0 && st.By != home && st.party(home) != nil
	}
	if counts(k.Set.Said) {
		return k.Set.Said
	}
	for i := len(k.Set.Chain) - 1; i >= 0; i-- {
		if st := &k.Set.Chain[i]; counts(st) {
			return st
		}
	}
	return nil
}

// GoneOnDoc returns what a region without which the set has gone on (GoneOn) is told about the key: which regions are in the set, which one
// leads it and how it became the primary, but nothing about material or changes under way.
func (s *State) GoneOnDoc(k *Key) *KeyDoc {
	d := &KeyDoc{
		Account: k.Account, ID: k.ID, Version: k.Set.Version, Primary: k.Set.Primary, Spec: k.Spec, Usage: k.Usage, Origin: k.Origin, Current: -1,
		Members: make([]Member, len(k.Set.Members)), Chain: slices.Clone(k.Set.Chain),
	}
	if said := k.Set.Said; said != nil && said.Version == d.Version && len(said.Signature) > 0 {
		d.Chain = append(d.Chain, *said)
		d.Chain = d.Chain[max(0, len(d.Chain)-maxChain):]
	}
	for i := range k.Set.Members {
		m := &k.Set.Members[i]
		d.Members[i] = Member{Region: m.Region, Since: m.Since, Key: m.Key}
	}
	return d
}

// Shared returns the keys that other regions have, or had.
func (s *State) Shared() (keys []KeyRef) {
	for k := range s.SetChanges(0, KeyRef{}) {
		keys = append(keys, KeyRef{k.Account, k.ID})
	}
	return keys
}

// stray reports whether this region's key is in a set that has gone on without it, and the region knows that (stepDown).
func (s *KeySet) stray(home string) bool {
	m := s.Member(home)
	return s.Primary != home && m != nil && m.Since == 0
}

// strayLeads reports whether this region can lead a stray key after all. It can if its operator has had it begin a new incarnation after
// the primary was forgotten, and none of the regions, all of which it has asked since, has named another primary. The lost region can be
// back by then, without the key.
func (t *tx) strayLeads(at *Statement) bool {
	o := t.otherRegion(at.Primary)
	return o != nil && o.Fence != 0 && (o.Away() || t.d.region.Asks) && t.d.region.Restored > o.Fence && !t.unheard()
}

// LeavesTo reports whether this region leaves a stray key to another one that could lead it too (strayLeads) and has answered with a document.
// Of two such regions that know the same version, the one whose incarnation began first leads. Each knows the other's incarnation before it
// is told anything in it.
func (s *State) LeavesTo(k *Key, region string, d *KeyDoc) bool {
	home, o, m := s.region.Name, s.otherRegion(region), d.member(region)
	if !k.Set.stray(home) || o == nil || m == nil || m.Since != 0 || d.Version != k.Set.Version {
		return false
	}
	lost := s.otherRegion(k.Set.standing(home).Primary)
	return lost != nil && o.Incarnation > lost.Fence && cmp.Or(cmp.Compare(o.Incarnation, s.region.Incarnation()), cmp.Compare(region, home)) < 0
}

// deposes reports whether a document is about a set that has gone on without this region.
func (v *view) deposes(home *Region, s *KeySet, d *KeyDoc) bool {
	if s.Primary != home.Name && d.left(home.Name) {
		return false // this region tells the primary that it has the key again, and is taken back into the set
	}
	return home.Signs && !d.Gone && v.own(home, d) == nil && d.Version.Compare(s.Version) > 0
}

// left reports whether a region has left the set of such a document by deleting its key. Once restored, it comes back.
func (d *KeyDoc) left(region string) bool {
	n := len(d.Chain)
	return n > 0 && slices.ContainsFunc(d.Chain[n-1].Parties, func(p Party) bool { return p.Left && p.Region == region })
}

// own returns this region's membership in a set that another one reports, nil if it has none. A member that only has this region's name
// does not count.
func (v *view) own(home *Region, d *KeyDoc) *Member {
	mine := d.member(home.Name)
	if mine == nil || v.another(home, &Party{Region: home.Name, Key: mine.Key}) {
		return nil
	}
	return mine
}

// resigns reports whether this region believes that a set has gone on without it. It does if statements lead there from what it has signed
// itself, or if its operator says so. As long as the others name as primary an earlier region of this one's name, one of them still has to
// take over.
func (m *merge) resigns(s *KeySet, d *KeyDoc) bool {
	if d.Primary == m.d.region.Name {
		return false
	}
	if m.trusted() {
		return m.possible(s.Version, d.Version)
	}
	at := s.standing(m.d.region.Name)
	for i := range d.Chain {
		if next := &d.Chain[i]; m.follows(s, at, next) {
			at = next
		}
	}
	return at.Version == d.Version && at.Primary == d.Primary
}

// stepDown takes over which region leads a set that has gone on without this one. This region's key stays, as a replica that no other
// region lists: it still decrypts what it could decrypt before, and can be deleted and replicated again.
func (m *merge) stepDown(k *Key, d *KeyDoc) bool {
	s := k.Set
	if !m.deposes(m.d.region, s, d) || !m.resigns(s, d) {
		return false
	}
	own := *s.Member(m.d.region.Name)
	*s = KeySet{Primary: d.Primary, Version: d.Version, SpreadSince: d.Version, ChangedAt: s.ChangedAt, Members: slices.Clone(d.Members)}
	s.drop(own.Region)
	if !d.left(own.Region) {
		own.Since = 0
	}
	s.add(Member{Region: own.Region, Since: own.Since, Key: own.Key})
	if i := k.spreading(); i >= 0 { // no region will complete that rotation
		k.Materials = slices.Clone(k.Materials)
		k.Materials[i].State = MaterialNonCurrent
	}
	if k.PendingWindowDays != 0 && k.DeletionAt == 0 { // it was waiting for its replicas to be deleted
		k.DeletionAt = m.now + int64(k.PendingWindowDays)*dayMillis
	}
	return true
}
