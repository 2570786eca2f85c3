package fsm

import (
	"cmp"
	"encoding/binary"
	"errors"
	"iter"
	"slices"
)

// SetVersion orders the versions of a set of related keys. Only the primary of a term makes versions in it; another primary begins a higher
// term. Index rises with every change, across terms too.
type SetVersion struct {
	Term  uint64 `cbor:"1,keyasint,omitempty"`
	Index uint64 `cbor:"2,keyasint,omitempty"`
}

// Compare returns -1, 0 or 1 if v is older than, the same as or newer than o.
func (v SetVersion) Compare(o SetVersion) int {
	if c := cmp.Compare(v.Term, o.Term); c != 0 {
		return c
	}
	return cmp.Compare(v.Index, o.Index)
}

// KeySet is what a region knows about the set of related multi-Region keys that its own key belongs to. Primary, Version, Members (Region,
// Since, New) and, in the key's row, materials, rotation and the count of on-demand rotations are shared: the primary changes them, every
// other region takes over newer versions and never older ones. The rest is this region's own.
type KeySet struct {
	// Primary is the region whose key is the primary.
	Primary string     `cbor:"1,keyasint"`
	Version SetVersion `cbor:"2,keyasint"`
	// Members are the regions of the set, the primary's included, sorted by name.
	Members []Member `cbor:"3,keyasint"`

	// Replica says that the primary is another region's key.
	Replica bool `cbor:"4,keyasint,omitempty"`
	// Creating says that this region's replica still lacks material.
	Creating bool `cbor:"5,keyasint,omitempty"`
	// Updating is the region to which this one has given the primary, until that region has taken it over; "" otherwise.
	Updating string `cbor:"6,keyasint,omitempty"`
	// SpreadSince is the version from which on a member has the material that is spreading.
	SpreadSince SetVersion `cbor:"7,keyasint"`
	// SpreadType is the type of rotation by which the spreading material becomes current.
	SpreadType string `cbor:"8,keyasint,omitempty"`
	// ChangedAt is the index of the last change that other regions have to learn of: the key's position in the feed.
	ChangedAt uint64 `cbor:"9,keyasint,omitempty"`
	// Handover is the audit record that the next primary's region made of the change of the primary.
	Handover []byte `cbor:"10,keyasint,omitempty"`

	// Said is the statement for the version that this region has, or had before it made the present one; nil if there is none.
	Said *Statement `cbor:"20,keyasint,omitempty"`
	// Chain has the signed statements that lead other regions to Said across changes of the primary, the oldest first.
	Chain []Statement `cbor:"21,keyasint,omitempty"`
	// Left are regions that were in the set and have deleted their key.
	Left []Party `cbor:"22,keyasint,omitempty"`
}

// Member is one region of a set.
type Member struct {
	Region string `cbor:"1,keyasint"`
	// Since is the Index of the version that added the region's present key to the set. It distinguishes a replica from an earlier one in
	// the same region.
	Since uint64 `cbor:"2,keyasint"`
	// New is what the region's replica begins with. It is kept until the primary knows that the replica exists.
	New *NewReplica `cbor:"3,keyasint,omitempty"`

	// Acked is a version that the region is known to have with all its material, and AckedIn the region's incarnation at that time. They
	// are recorded only while something waits for them.
	Acked   SetVersion `cbor:"4,keyasint"`
	AckedIn uint64     `cbor:"5,keyasint,omitempty"`
	// Holding is the id of the imported material pending rotation that the region has, as far as this one knows.
	Holding []byte `cbor:"6,keyasint,omitempty"`
	// Gone says that the region has deleted its key. The primary then takes the region out of the set.
	Gone bool `cbor:"7,keyasint,omitempty"`
	// Key is the SHA-256 of the region's signing key, nil in a set that nobody has signed.
	Key []byte `cbor:"8,keyasint,omitempty"`
}

// NewReplica is what a replica begins with besides the shared properties.
type NewReplica struct {
	Policy      string            `cbor:"1,keyasint"`
	Principals  []PolicyPrincipal `cbor:"2,keyasint,omitempty"`
	Description string            `cbor:"3,keyasint,omitempty"`
	Tags        []Tag             `cbor:"4,keyasint,omitempty"`
	// Record is the audit record of the creation, which the replica's region made when it authorized the call.
	Record []byte `cbor:"5,keyasint,omitempty"`
}

// ReplicaEnd records that this region has deleted its key of a set, or refused to make one. It is kept until the primary has taken the
// region out of the set.
type ReplicaEnd struct {
	Account string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"`
	// Since is the membership that has ended.
	Since uint64 `cbor:"3,keyasint"`
	// Seen is the newest version of the set that this region knows. The region will never be the primary in that version's term or an
	// earlier one.
	Seen SetVersion `cbor:"4,keyasint"`
	// Refused says why no replica was made, "" if one was made and then deleted.
	Refused   string `cbor:"5,keyasint,omitempty"`
	ChangedAt uint64 `cbor:"6,keyasint"`
	// Members are the regions of the set, which have to learn that the replica has ended.
	Members []string `cbor:"7,keyasint,omitempty"`
	// By is the region that reported a membership for which this region had no key, "" if there was a key.
	By string `cbor:"8,keyasint,omitempty"`
}

const (
	tableEnds      = "replica-ends"
	indexFeed      = "feed"      // keys and ends that other regions have to learn of, by the index of the change
	indexUnsettled = "unsettled" // sets in which something waits for another region
)

func feedKey(at uint64, account, id string) []byte {
	return name2(binary.BigEndian.AppendUint64(make([]byte, 0, 8+len(account)+1+len(id)), at), account, id)
}

func (e *ReplicaEnd) primary() []byte { return name2(nil, e.Account, e.ID) }
func (e *ReplicaEnd) byRegion() []byte {
	if e.By == "" {
		return nil
	}
	return append(name2(nil, e.By, ""), e.primary()...)
}
func (e *ReplicaEnd) byFeed() []byte { return feedKey(e.ChangedAt, e.Account, e.ID) }

func (k *Key) byFeed() []byte {
	if k.Set == nil {
		return nil
	}
	return feedKey(k.Set.ChangedAt, k.Account, k.ID)
}

func (k *Key) byUnsettled() []byte {
	if !k.Unsettled() {
		return nil
	}
	return k.primary()
}

// Unsettled reports whether the key's set waits for another region, or for this one to do its part.
func (k *Key) Unsettled() bool {
	s := k.Set
	if s == nil {
		return false
	}
	if s.Creating || s.Updating != "" || k.spreading() >= 0 {
		return true
	}
	if !s.Replica && k.PendingWindowDays != 0 && k.DeletionAt == 0 {
		return true
	}
	return slices.ContainsFunc(s.Members, func(m Member) bool {
		return m.New != nil || m.Gone || !s.Replica && k.hasPendingRotation()
	})
}

// spreading returns the position of the material on its way to all regions, -1 if there is none.
func (k *Key) spreading() int {
	return slices.IndexFunc(k.Materials, func(m Material) bool { return m.State == MaterialSpreading })
}

// Spreading returns the material that is on its way to all regions of the set, nil if there is none.
func (k *Key) Spreading() *Material {
	if i := k.spreading(); i >= 0 {
		return &k.Materials[i]
	}
	return nil
}

// Replica reports whether the key is a replica: the primary of its set is in another region.
func (k *Key) Replica() bool { return k != nil && k.Set != nil && k.Set.Replica }

func (k *Key) rotatesHere() bool { return k.Set == nil || !k.Set.Replica && k.spreading() < 0 }

// waitsForReplicas reports whether the key is a primary that has replicas, so that its waiting period cannot begin.
func (k *Key) waitsForReplicas() bool {
	return k.Set != nil && !k.Set.Replica && len(k.Set.Members) > 1
}

// Member returns the set's member of a region, nil if it has none.
func (s *KeySet) Member(region string) *Member {
	for i := range s.Members {
		if s.Members[i].Region == region {
			return &s.Members[i]
		}
	}
	return nil
}

// clone returns a copy that may be changed, its members too.
func (s *KeySet) clone() *KeySet {
	c := *s
	c.Members = slices.Clone(s.Members)
	return &c
}

func (s *KeySet) add(m Member) {
	s.Members = append(s.Members, m)
	slices.SortFunc(s.Members, func(a, b Member) int { return cmp.Compare(a.Region, b.Region) })
}

func (s *KeySet) drop(region string) {
	s.Members = slices.DeleteFunc(s.Members, func(m Member) bool { return m.Region == region })
}

// setOf returns a copy of a key's set that may be changed. The set of a primary that was never replicated has one member.
func (t *tx) setOf(k *Key) *KeySet {
	if k.Set != nil {
		return k.Set.clone()
	}
	home := t.d.region.Name
	return &KeySet{Primary: home, Version: k.setVersion(), Members: []Member{{Region: home, Since: 1}}}
}

// setVersion is the version of a key's set. A primary that was never replicated is a set of one, in the first version.
func (k *Key) setVersion() SetVersion {
	if k.Set == nil {
		return SetVersion{1, 1}
	}
	return k.Set.Version
}

// share stages a key whose shared properties this region has changed as the primary.
func (t *tx) share(k *Key) {
	if k.Set != nil {
		s := k.Set.clone()
		s.Version.Index++
		k.Set = s
	}
	t.tell(k)
}

// tell stages a key of which other regions have to learn something.
func (t *tx) tell(k *Key) {
	if k.Set != nil {
		s := *k.Set
		s.Replica = s.Primary != t.d.region.Name
		s.ChangedAt = t.index
		s.supersede(t.d.region.Name)
		k.Set = &s
	}
	t.putKey(k)
}

// leads refuses a change of shared properties by a region that is not the primary, or cannot know whether it still is.
func (t *tx) leads(k *Key) outcome {
	switch {
	case !k.MultiRegion:
		return done()
	case k.Replica():
		return stale("the key is not the primary")
	case t.unheard():
		return stale("the region was restored and has not heard from all regions")
	}
	return done()
}

// unheard reports whether this region was restored and another one may still know more than it does.
func (t *tx) unheard() bool { return t.d.region != nil && t.unheardIn(t.now, t.d.region, nil) }

// unheardIn reports whether this region, with the row r, was restored and has not heard from all others. put replaces the stored row of
// that other region.
func (v *view) unheardIn(now int64, r *Region, put *OtherRegion) bool {
	if r.Restored == 0 {
		return false
	}
	for o := range v.otherRegions() {
		if put != nil && o.Name == put.Name {
			o = put
		}
		if o.State == RegionFederated && !v.heardFrom(now, r, o, put) {
			return true
		}
	}
	return false
}

// heardFor is how long, in milliseconds, it counts that a restored region has heard everything from another one while it waits for the
// rest. It is less than a replica's waiting period: in that time a key can have come from the last region that is heard to the first one,
// but the last one cannot have deleted it yet.
const heardFor = 6 * dayMillis

// heardFrom reports whether this region has heard everything from another one that it must know before it leads a key. Once it has heard
// everything from all regions, that holds for good, except for regions that it is federated with later: either may have taken over keys of
// the other in the meantime.
func (v *view) heardFrom(now int64, r *Region, o, put *OtherRegion) bool {
	return r.Restored == 0 || r.Whole == r.Restored && !o.Unasked || v.heardAll(now, r, o, put)
}

// heardAll reports whether this region, in a new incarnation, has taken over everything from another one after that one had learned the
// present incarnations of all others. Until it has learned them, the other region can still accept something from an earlier incarnation,
// and this region would not know of it.
func (v *view) heardAll(now int64, r *Region, o, put *OtherRegion) bool {
	if o.HeardIn != r.Restored || o.HeardAt != 0 && now > o.HeardAt+heardFor {
		return false
	}
	for _, l := range o.Lives {
		other := v.otherRegion(l.Region)
		if put != nil && l.Region == put.Name {
			other = put
		}
		if other != nil && other.State == RegionFederated && other.Incarnation > l.Incarnation {
			return false
		}
	}
	return true
}

// Unheard reports whether this region was restored and may still know less than another one. Until it has heard from all, it does not act
// as the primary of any key.
func (s *State) Unheard() bool { return s.region != nil && s.unheardIn(s.now, s.region, nil) }

// Heard reports whether this region knows everything that another one knew when this one, if it was restored, began its incarnation.
func (s *State) Heard(o *OtherRegion) bool {
	return s.region == nil || s.heardFrom(s.now, s.region, o, nil)
}

// UnheardOf returns the regions of a key's set from which this region has not heard since it was restored from an older state. The key does
// not encrypt here until there are none left.
func (s *State) UnheardOf(k *Key) (regions []string) {
	if r := s.region; r == nil || r.Restored == 0 || r.Whole == r.Restored || k.Set == nil {
		return nil
	}
	for i := range k.Set.Members {
		name := k.Set.Members[i].Region
		if o := s.otherRegion(name); o != nil && o.State == RegionFederated && !s.Heard(o) {
			regions = append(regions, name)
		}
	}
	return regions
}

func (v *view) replicaEnd(account, id string) *ReplicaEnd {
	return first[ReplicaEnd](v, tableEnds, pair(account, id))
}

// ReplicaEnd returns the recorded end of a key that this region no longer has, nil if there is none.
func (s *State) ReplicaEnd(account, id string) *ReplicaEnd { return s.replicaEnd(account, id) }

// endsBy yields the ends that were recorded because of what a region reported.
func (v *view) endsBy(region string) iter.Seq[*ReplicaEnd] {
	return while(from[ReplicaEnd](v, tableEnds, indexRegion, name2(nil, region, "")), func(e *ReplicaEnd) bool { return e.By == region })
}

// ReplicaEnds yields the recorded ends of keys that this region no longer has, ordered by account and key id.
func (s *State) ReplicaEnds() iter.Seq[*ReplicaEnd] {
	return from[ReplicaEnd](&s.view, tableEnds, indexID, nil)
}

// Unsettled yields the keys whose set waits for something, ordered by account and id, beginning after the given key.
func (s *State) Unsettled(after KeyRef) iter.Seq[*Key] {
	return from[Key](&s.view, tableKeys, indexUnsettled, past(keyName(after.Account, after.ID), after.ID))
}

// SetChanges yields the keys of sets with a change that other regions have to learn of, in the order of the changes. It begins after an
// index or, with a key, after that key's change at the index.
func (s *State) SetChanges(after uint64, key KeyRef) iter.Seq[*Key] {
	return from[Key](&s.view, tableKeys, indexFeed, feedBound(after, key))
}

// EndChanges yields the ends of replicas in the same way.
func (s *State) EndChanges(after uint64, key KeyRef) iter.Seq[*ReplicaEnd] {
	return from[ReplicaEnd](&s.view, tableEnds, indexFeed, feedBound(after, key))
}

func feedBound(after uint64, key KeyRef) []byte {
	if key == (KeyRef{}) {
		return feedKey(after+1, "", "")
	}
	return past(feedKey(after, key.Account, key.ID), key.ID)
}

// endReplica records that a replica is being deleted.
func (t *tx) endReplica(k *Key) {
	if k.Set == nil || !k.Set.Replica {
		return
	}
	e := &ReplicaEnd{Account: k.Account, ID: k.ID, Seen: k.Set.Version, ChangedAt: t.index, Members: k.Set.regions()}
	if m := k.Set.Member(t.d.region.Name); m != nil {
		e.Since = m.Since
	}
	t.put(tableEnds, e)
}

func (s *KeySet) regions() []string {
	names := make([]string, len(s.Members))
	for i := range s.Members {
		names[i] = s.Members[i].Region
	}
	return names
}

func (n *NewReplica) check() error {
	return errors.Join(
		checkPolicy(n.Policy), checkPrincipals(n.Principals), checkTags(n.Tags),
		checkLength("length of the description", len(n.Description), maxDescription),
		checkLength("length of the audit record", len(n.Record), maxRecord),
	)
}

// maxRecord bounds the audit record of a replica's creation, in bytes.
const maxRecord = 64 << 10

// LastSetChange returns the position of the latest change that other regions have to learn of, 0 if there is none.
func (s *State) LastSetChange() (position uint64) {
	if k := last[Key](&s.view, tableKeys, indexFeed); k != nil {
		position = k.Set.ChangedAt
	}
	if e := last[ReplicaEnd](&s.view, tableEnds, indexFeed); e != nil {
		position = max(position, e.ChangedAt)
	}
	return position
}
