package fsm

import (
	"errors"
	"fmt"
	"iter"
	"slices"
)

// Kinds of commands about multi-Region keys.
const (
	KindAddReplica          Kind = 100
	KindMovePrimary         Kind = 101
	KindScheduleSetDeletion Kind = 102
	KindSyncKeys            Kind = 103
	KindTendKeys            Kind = 104
)

// AddReplica adds a region to the set of a primary that is enabled. The region makes the replica when it learns of this.
type AddReplica struct {
	Key    KeyRef     `cbor:"1,keyasint"`
	Region string     `cbor:"2,keyasint"`
	New    NewReplica `cbor:"3,keyasint"`
}

// MovePrimary gives the primary of an enabled key to another region of the set, in a new term. This region stops being the primary with
// this command, and the other one becomes the primary when it learns of it.
type MovePrimary struct {
	Key    KeyRef `cbor:"1,keyasint"`
	Region string `cbor:"2,keyasint"`
	// Record is the audit record that the new primary's region made when it authorized the call.
	Record []byte `cbor:"3,keyasint,omitempty"`
}

// ScheduleSetDeletion schedules the deletion of a primary that has replicas: its waiting period begins when the last replica is deleted.
type ScheduleSetDeletion struct {
	Key        KeyRef `cbor:"1,keyasint"`
	WindowDays int    `cbor:"2,keyasint"`
}

// TendKeys does what is due in the sets of this region's keys. It takes out regions that have deleted their key or were forgotten, takes
// over from a forgotten primary if this region is the heir, and completes rotations and begins waiting periods that nothing delays any
// more.
type TendKeys struct {
	Keys []KeyRef `cbor:"1,keyasint"`
}

// Kind implements Body.
func (AddReplica) Kind() Kind          { return KindAddReplica }
func (MovePrimary) Kind() Kind         { return KindMovePrimary }
func (ScheduleSetDeletion) Kind() Kind { return KindScheduleSetDeletion }
func (SyncKeys) Kind() Kind            { return KindSyncKeys }
func (TendKeys) Kind() Kind            { return KindTendKeys }

// MaxSyncKeys is how many keys one SyncKeys or TendKeys can be about.
const MaxSyncKeys = 512

func (c *AddReplica) check() error {
	return errors.Join(c.Key.check(), checkName("region", c.Region, maxID), c.New.check())
}

func applyAddReplica(t *tx, c *AddReplica) outcome {
	k, out := t.enabled(&c.Key)
	if !out.ok() {
		return out
	}
	if out := t.leads(k); !out.ok() {
		return out
	}
	s, other := t.setOf(k), t.otherRegion(c.Region)
	switch {
	case !k.MultiRegion:
		return conflict("the key is not a multi-Region key")
	case other == nil || other.State != RegionFederated:
		return stale("the region is not federated")
	case s.Member(c.Region) != nil:
		return stale("the region has a key of the set")
	}
	fresh := c.New
	s.add(Member{Region: c.Region, Since: s.Version.Index + 1, New: &fresh})
	k.Set = s
	t.share(k)
	return done(k.ID)
}

func (c *MovePrimary) check() error {
	return errors.Join(c.Key.check(), checkName("region", c.Region, maxID), checkLength("length of the audit record", len(c.Record), maxRecord))
}

func applyMovePrimary(t *tx, c *MovePrimary) outcome {
	k, out := t.enabled(&c.Key)
	if !out.ok() {
		return out
	}
	if out := t.leads(k); !out.ok() {
		return out
	}
	s := t.setOf(k)
	m := s.Member(c.Region)
	if m == nil || m.New != nil || m.Gone || c.Region == s.Primary {
		return stale("the region has no replica that could be the primary")
	}
	if o := t.otherRegion(c.Region); o == nil || o.State != RegionFederated {
		return stale("the region is not federated")
	}
	s.Primary, s.Updating, s.Handover = c.Region, c.Region, c.Record
	s.Version.Term++
	k.Set = s
	t.share(k)
	return done()
}

func (c *ScheduleSetDeletion) check() error {
	if c.WindowDays < 1 || c.WindowDays > 365 {
		return errors.New("a waiting period outside 1 to 365 days")
	}
	return c.Key.check()
}

func applyScheduleSetDeletion(t *tx, c *ScheduleSetDeletion) outcome {
	k, out := t.notPending(&c.Key)
	if !out.ok() {
		return out
	}
	if !k.waitsForReplicas() || k.Set.Updating != "" {
		return stale("the key is no primary with replicas")
	}
	k.PendingWindowDays = int32(c.WindowDays)
	t.putKey(k)
	t.event(EventKeyUnusable, k.Account, k.ID, nil)
	return done()
}

func (c *TendKeys) check() error {
	if len(c.Keys) == 0 || len(c.Keys) > MaxSyncKeys {
		return fmt.Errorf("%d keys, 1 to %d are allowed", len(c.Keys), MaxSyncKeys)
	}
	return checkRefs(len(c.Keys), func(i int) KeyRef { return c.Keys[i] })
}

// checkRefs requires keys in ascending order, each only once.
func checkRefs(n int, at func(int) KeyRef) error {
	for i := range n {
		ref := at(i)
		if err := ref.check(); err != nil {
			return err
		}
		if i == 0 {
			continue
		}
		if before := at(i - 1); before.Account > ref.Account || before.Account == ref.Account && before.ID >= ref.ID {
			return errors.New("keys are not in order")
		}
	}
	return nil
}

func applyTendKeys(t *tx, c *TendKeys) outcome {
	changed := false
	for i := range c.Keys {
		k := t.key(c.Keys[i].Account, c.Keys[i].ID)
		if k == nil || k.Set == nil {
			continue
		}
		row := *k
		row.Set = k.Set.clone()
		if t.tend(&row) {
			changed = true
			t.tell(&row)
		}
	}
	if !changed {
		return conflict("there is nothing to do")
	}
	return done()
}

// tend does what is due in a key's set, and reports whether anything was. k is a copy with a set of its own.
func (t *tx) tend(k *Key) (changed bool) {
	s, home := k.Set, t.d.region.Name
	if t.inherits(k) {
		last := s.standing(home).Version
		s.Primary, s.Updating = home, ""
		s.Version = SetVersion{max(last.Term+1, t.fenced(t.d.region, t.now)), last.Index + 1}
		s.SpreadSince = s.Version
		changed = true
	}
	if s.Primary != home || t.unheard() {
		return changed
	}
	for i := len(s.Members) - 1; i >= 0; i-- {
		m := &s.Members[i]
		if m.Region != home && (m.Gone || t.parted(t.d.region, m)) {
			if !t.parted(t.d.region, m) {
				t.leave(s, m)
			}
			s.drop(m.Region)
			s.Version.Index++
			changed = true
		}
	}
	if t.completeRotation(k) {
		changed = true
	}
	if k.PendingWindowDays != 0 && k.DeletionAt == 0 && len(s.Members) == 1 {
		k.DeletionAt = t.now + int64(k.PendingWindowDays)*dayMillis
		changed = true
	}
	return changed
}

const dayMillis = 24 * 60 * 60 * 1000

// inherits reports whether this region takes over from a forgotten primary. It does if it is the first by name of the set's remaining
// regions, and if it has heard from all regions after they forgot the primary, so that none knows a newer version of the set.
func (t *tx) inherits(k *Key) bool {
	at := k.Set.standing(t.d.region.Name)
	if o := t.otherRegion(at.Primary); o == nil || !t.d.region.away(o) {
		if !t.d.region.Signs || at.Primary == t.d.region.Name || !t.vacant(k.Set, at) {
			return false
		}
	}
	if t.unheard() || k.Set.Creating {
		return false
	}
	for other := range t.otherRegions() {
		if other.State == RegionFederated && t.awaits(t.d.region, other) {
			return false
		}
	}
	return t.heir(k.Set, at) == t.d.region.Name
}

// vacant reports whether a set has no primary although its last primary is not, or no longer, forgotten here. That happens if the primary
// was given to a region that had deleted its key, and the region that gave it was lost. It also happens if the last primary has come back
// without the key, or another region has come under its name, after all others had forgotten it too.
func (t *tx) vacant(s *KeySet, at *Statement) bool {
	if p := at.party(at.Primary); !s.ended(p) && !t.another(t.d.region, p) {
		return false
	}
	if o := t.otherRegion(at.By); at.By != at.Primary && o != nil && o.Away() {
		return true
	}
	lost := t.otherRegion(at.Primary)
	if lost == nil || lost.Fence <= at.Version.Term {
		return false
	}
	for o := range t.otherRegions() {
		if o.State == RegionFederated && o.Name != lost.Name && t.d.region.tellsForgotten(o) && !slices.Contains(o.Forgotten, Forgot{lost.Name, lost.Fence}) {
			return false
		}
	}
	return true
}

// heirs yields the regions that can take over from a lost primary: first those that are known to have made their replica, then the others,
// each group by name. The order depends only on what all regions know alike, or two regions could each take themselves for the heir.
func (t *tx) heirs(s *KeySet, at *Statement) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, isNew := range []bool{false, true} {
			for i := range at.Parties {
				p := &at.Parties[i]
				if p.Left || p.New != isNew || s.ended(p) || t.another(t.d.region, p) {
					continue
				}
				if o := t.otherRegion(p.Region); p.Region != t.d.region.Name && (o == nil || o.State != RegionFederated) {
					continue
				}
				if p.Region == t.d.region.Name && s.stray(p.Region) {
					continue
				}
				if !yield(p.Region) {
					return
				}
			}
		}
		if home := t.d.region.Name; s.stray(home) && t.strayLeads(at) {
			yield(home)
		}
	}
}

// heir returns the region that takes over from a lost primary, "" if there is none.
func (t *tx) heir(s *KeySet, at *Statement) string {
	for region := range t.heirs(s, at) {
		return region
	}
	return ""
}

// completeRotation makes the spreading material current once every region of the set has it.
func (t *tx) completeRotation(k *Key) bool {
	i := k.spreading()
	if i < 0 {
		return false
	}
	s := k.Set
	for j := range s.Members {
		m := &s.Members[j]
		if m.Region == t.d.region.Name {
			continue
		}
		o := t.otherRegion(m.Region)
		if o == nil || m.AckedIn != o.Incarnation || m.Acked.Compare(s.SpreadSince) < 0 {
			return false
		}
	}
	k.Materials = append([]Material(nil), k.Materials...)
	k.Materials[k.Current].State = MaterialNonCurrent
	m := &k.Materials[i]
	m.State, m.RotatedAt, m.RotationType = MaterialCurrent, t.now, s.SpreadType
	k.Current, s.SpreadType, s.SpreadSince = int32(i), "", SetVersion{}
	s.Version.Index++
	return true
}

// DropEnds removes the recorded ends of replicas that no region lists in the set any more. An end that has changed since is kept.
type DropEnds struct {
	Ends []EndRef `cbor:"1,keyasint"`
}

// EndRef names the end of a replica as it was at the index of its last change.
type EndRef struct {
	Account   string `cbor:"1,keyasint"`
	ID        string `cbor:"2,keyasint"`
	ChangedAt uint64 `cbor:"3,keyasint"`
}

// KindDropEnds is the kind of DropEnds.
const KindDropEnds Kind = 105

// Kind implements Body.
func (DropEnds) Kind() Kind { return KindDropEnds }

func (c *DropEnds) check() error {
	if len(c.Ends) == 0 || len(c.Ends) > MaxSyncKeys {
		return fmt.Errorf("%d keys, 1 to %d are allowed", len(c.Ends), MaxSyncKeys)
	}
	return checkRefs(len(c.Ends), func(i int) KeyRef { return KeyRef{c.Ends[i].Account, c.Ends[i].ID} })
}

func applyDropEnds(t *tx, c *DropEnds) outcome {
	for i := range c.Ends {
		e := t.replicaEnd(c.Ends[i].Account, c.Ends[i].ID)
		if e != nil && e.ChangedAt == c.Ends[i].ChangedAt {
			t.remove(tableEnds, e)
		}
	}
	if len(t.changes) == 0 {
		return conflict("nothing to forget")
	}
	return done()
}
