package fsm

import (
	"errors"
	"fmt"
	"slices"
)

// SyncKeys takes over what another region, in an incarnation, reports about keys. Each key is judged on its own, and a report that is not
// newer than this region's state has no effect. The command is refused if none of its reports has an effect.
type SyncKeys struct {
	Region      string   `cbor:"1,keyasint"`
	Incarnation uint64   `cbor:"2,keyasint"`
	Docs        []KeyDoc `cbor:"3,keyasint"`
}

func (c *SyncKeys) check() error {
	if c.Incarnation == 0 {
		return errors.New("no incarnation")
	}
	if len(c.Docs) == 0 || len(c.Docs) > MaxSyncKeys {
		return fmt.Errorf("%d keys, 1 to %d are allowed", len(c.Docs), MaxSyncKeys)
	}
	if err := checkRefs(len(c.Docs), func(i int) KeyRef { return KeyRef{c.Docs[i].Account, c.Docs[i].ID} }); err != nil {
		return err
	}
	for i := range c.Docs {
		if err := c.Docs[i].Check(); err != nil {
			return err
		}
	}
	return checkName("region", c.Region, maxID)
}

func applySyncKeys(t *tx, c *SyncKeys) outcome {
	from, out := t.source(c.Region, c.Incarnation)
	if !out.ok() {
		return out
	}
	m := &merge{tx: t, from: from}
	for i := range c.Docs {
		m.doc(&c.Docs[i])
	}
	m.countCreated()
	if len(t.changes) == 0 {
		return conflict("nothing new")
	}
	if old := t.otherRegion(c.Region); old.Incarnation != from.Incarnation {
		t.putOther(from)
	}
	return done()
}

// rehearsal is a command that is judged against a published state and never takes effect.
func (s *State) rehearsal() *tx {
	return &tx{
		view: s.view, index: s.index + 1, time: s.now, now: s.now,
		d: &draft{view: s.view, region: s.region, quotas: s.quotas, now: s.now},
	}
}

// Wants reports whether a SyncKeys of this document alone, from a region in an incarnation, would have any effect.
func (s *State) Wants(region string, incarnation uint64, d *KeyDoc) bool {
	if s.region == nil {
		return false
	}
	t := s.rehearsal()
	from, out := t.source(region, incarnation)
	if !out.ok() {
		return false
	}
	(&merge{tx: t, from: from}).doc(d)
	return len(t.changes) > 0
}

// News reports whether the document itself would have an effect on a key that this region has, besides what is due in the key's set anyway
// (Owes): SyncKeys does that as well.
func (s *State) News(region string, incarnation uint64, d *KeyDoc) bool {
	k, t := s.key(d.Account, d.ID), s.rehearsal()
	from, out := t.source(region, incarnation)
	if k == nil || !k.MultiRegion || !out.ok() {
		return false
	}
	m, row := &merge{tx: t, from: from}, *k
	row.Set = t.setOf(k)
	return m.adopt(&row, d) || m.status(&row, d)
}

// Doubts reports whether a region reports a newer version of a key that this one does not believe.
func (s *State) Doubts(region string, incarnation uint64, d *KeyDoc) bool {
	return s.Signs() && s.Unproven(region, incarnation, d)
}

// Unproven reports the same even while this region does not sign yet. Its state machine then believes every region, so unproven versions
// must not be proposed.
func (s *State) Unproven(region string, incarnation uint64, d *KeyDoc) bool {
	k := s.key(d.Account, d.ID)
	if k == nil || !k.MultiRegion || d.Gone || d.Creating || d.Version.Compare(k.setVersion()) <= 0 {
		return false
	}
	t := s.rehearsal()
	from, out := t.source(region, incarnation)
	if !out.ok() {
		return false
	}
	m, set := &merge{tx: t, from: from}, t.setOf(k)
	if s.own(s.region, d) == nil {
		return m.deposes(s.region, set, d) && !m.resigns(set, d)
	}
	ok, _ := m.believes(set, d)
	return !ok
}

// mayOwe is a quick test before Owes, since a region checks each of its keys regularly. It is false only if nothing is due for the key, and
// then nearly always.
func (s *State) mayOwe(k *Key) bool {
	home := s.region.Name
	if k.Set.Primary != home {
		at := k.Set.standing(home)
		o := s.otherRegion(at.Primary)
		return o == nil || s.region.away(o) || o.Fence > at.Version.Term || at.By != at.Primary && s.forgets() > 0
	}
	return k.spreading() >= 0 || k.PendingWindowDays != 0 || slices.ContainsFunc(k.Set.Members, func(m Member) bool {
		return m.Gone || m.Region != home && s.parted(s.region, &m)
	})
}

// Owes reports whether a TendKeys of this key alone would have any effect.
func (s *State) Owes(k *Key) bool {
	if k.Set == nil || s.region == nil || !s.mayOwe(k) {
		return false
	}
	row := *k
	row.Set = k.Set.clone()
	return s.rehearsal().tend(&row)
}
