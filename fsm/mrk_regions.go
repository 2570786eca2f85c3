package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
)

// LevelFederation is the feature level of the commands about other regions and multi-Region keys with replicas.
const LevelFederation = 2

// Kinds of commands about the regions of the federation.
const (
	KindPutRegionKeys    Kind = 90
	KindPutOtherRegion   Kind = 91
	KindForgetRegion     Kind = 92
	KindBeginIncarnation Kind = 93
	KindMarkFeed         Kind = 94
)

// OtherRegion is a region that this one is, or is about to be, federated with.
type OtherRegion struct {
	Name      string `cbor:"1,keyasint"`
	ClusterID string `cbor:"2,keyasint"`
	// Incarnation is the region's incarnation at the federation, and since then the highest that it has proven. Messages from a lower one
	// are refused.
	Incarnation uint64 `cbor:"3,keyasint"`
	// CA is the certificate (DER) of the authority that certifies the region's nodes, pinned at the federation.
	CA []byte `cbor:"4,keyasint"`
	// Addresses are the host:port addresses of the region's nodes.
	Addresses []string `cbor:"5,keyasint,omitempty"`
	// Transport is the DER SubjectPublicKeyInfo of the RSA key under which key material is wrapped for the region, and Mechanism how it is
	// wrapped (hsm.WrapMechanism). Signing is the SubjectPublicKeyInfo of the P-256 key with which the region signs what it hands out.
	Transport []byte      `cbor:"6,keyasint"`
	Mechanism uint8       `cbor:"7,keyasint"`
	Signing   []byte      `cbor:"8,keyasint"`
	State     RegionState `cbor:"9,keyasint"`
	// Fence is 0 unless the region was forgotten. Terms below it in which the region was the primary no longer count, and the terms that
	// replace them are at or above it.
	Fence     uint64 `cbor:"10,keyasint,omitempty"`
	CreatedAt int64  `cbor:"11,keyasint"`
	// Version is the index of the last change that PutOtherRegion or ForgetRegion made.
	Version uint64 `cbor:"12,keyasint"`
	// Position is how far the region's changes have been taken over: an index of its log, in its present incarnation.
	Position uint64 `cbor:"13,keyasint,omitempty"`
	// HeardIn is this region's incarnation in which it last took over everything from the other one, and HeardOf the other one's
	// incarnation at that time.
	HeardIn uint64 `cbor:"14,keyasint,omitempty"`
	HeardOf uint64 `cbor:"15,keyasint,omitempty"`
	// Forgets is the number of forgotten regions that the other one knew of when its changes were last taken over in full.
	Forgets int `cbor:"16,keyasint,omitempty"`
	// Lives are the incarnations in which the other one knew its regions when its changes were last taken over in full. They are recorded
	// while this region is restored and not Whole yet.
	Lives []RegionLife `cbor:"18,keyasint,omitempty"`
	// HeardAt is when the changes were last taken over in full, to the day.
	HeardAt int64 `cbor:"53,keyasint,omitempty"`
	// By is the region that introduced it; only for a region in state RegionIntroduced.
	By string `cbor:"17,keyasint,omitempty"`
	// Sessions are the region's session keys, wrapped under this region's domain key.
	Sessions []SessionKey `cbor:"40,keyasint,omitempty"`
	// Follows says that this region is the home of the other one's identities.
	Follows bool `cbor:"30,keyasint,omitempty"`
	// Allowed says that this region's operator lets the other one follow it.
	Allowed bool `cbor:"31,keyasint,omitempty"`
	// Trusted is the incarnation of this region in which its operator has told it to trust the other one about sets (TrustRegion), 0 if
	// there is none.
	Trusted uint64 `cbor:"50,keyasint,omitempty"`
	// Forgotten are the regions that Forgets counts, nil if the other one has reported only their number.
	Forgotten []Forgot `cbor:"51,keyasint,omitempty"`
	// Returns is the lowest incarnation in which the region can come back after it was forgotten or unfederated. It stays when another
	// region introduces one of that name, since that proves nothing.
	Returns uint64 `cbor:"52,keyasint,omitempty"`
	// Unasked says that the region was federated after this one, in a new incarnation, had heard everything from all others: it may lead
	// keys that this one leads too. Until this region has heard everything from it as well, it does not act as the primary of any key.
	Unasked bool `cbor:"54,keyasint,omitempty"`
}

// Forgot is a region that another one has forgotten, with the fence.
type Forgot struct {
	Region string `cbor:"1,keyasint"`
	Fence  uint64 `cbor:"2,keyasint"`
}

// RegionLife is a region and the incarnation in which another one knows it. The other one accepts nothing from an earlier incarnation any
// more.
type RegionLife struct {
	Region      string `cbor:"1,keyasint"`
	Incarnation uint64 `cbor:"2,keyasint"`
}

// RegionState is how far the federation with a region is.
type RegionState uint8

// States of other regions. The numbers are stored and never reused.
const (
	RegionPending   RegionState = 1 // one side has consented
	RegionFederated RegionState = 2
	RegionForgotten RegionState = 3 // lost for good, or unfederated: nothing from it is accepted, and nothing waits for it
)

// RegionKeys are the key pairs that this region uses with others. The private keys are wrapped under the domain key.
type RegionKeys struct {
	Domain    uint32     `cbor:"1,keyasint"` // domain key version that wraps both
	Transport RegionPair `cbor:"2,keyasint"`
	// Mechanism is how others wrap for Transport (hsm.WrapMechanism).
	Mechanism uint8      `cbor:"3,keyasint"`
	Signing   RegionPair `cbor:"4,keyasint"`
	// Sessions are the keys with which the region seals session tokens, the newest first.
	Sessions []SessionKey `cbor:"5,keyasint,omitempty"`
}

// RegionPair is one key pair: its DER SubjectPublicKeyInfo and its wrapped private key.
type RegionPair struct {
	Public []byte `cbor:"1,keyasint"`
	Blob   []byte `cbor:"2,keyasint"`
	// Domain is the domain key version that wraps Blob, 0 while it is that of RegionKeys.
	Domain uint32 `cbor:"3,keyasint,omitempty"`
}

// DomainOf returns the domain key version that wraps one of these key pairs.
func (k *RegionKeys) DomainOf(p *RegionPair) uint32 {
	if p.Domain != 0 {
		return p.Domain
	}
	return k.Domain
}

// PutRegionKeys sets the region's own key pairs. If it has some already, this needs Replace.
type PutRegionKeys struct {
	Keys    RegionKeys `cbor:"1,keyasint"`
	Replace bool       `cbor:"2,keyasint,omitempty"`
}

// PutOtherRegion adds a region, or replaces its row if the row's version is Was (0: the region must be new, or forgotten). What the
// synchronization has written (incarnation, position, what was heard) stays. A forgotten region starts again in a higher incarnation, and
// keeps its fence.
type PutOtherRegion struct {
	Region OtherRegion `cbor:"1,keyasint"`
	Was    uint64      `cbor:"2,keyasint,omitempty"`
}

// ForgetRegion marks a region as lost for good. Fence is the first term in which another region can take its place, and is the same in
// every region: if operators have chosen two, the higher one replaces the other. Forgetting again with the same fence succeeds without
// effect. In a region that does not sign yet the fence must be above that of every region forgotten before.
type ForgetRegion struct {
	Name  string `cbor:"1,keyasint"`
	Fence uint64 `cbor:"2,keyasint"`
}

// BeginIncarnation starts a new incarnation of this region, which was restored from an older state. No multi-Region key acts as a primary
// here until the region has heard from all others again, and none encrypts until it has heard from all regions of the key's set.
type BeginIncarnation struct {
	// Incarnation must be above the last one. ClusterID is that of the new group.
	Incarnation uint64 `cbor:"1,keyasint"`
	ClusterID   string `cbor:"2,keyasint"`
}

// MarkFeed records how far another region's changes were taken over. Incarnation is the other region's when they were read, and one that is
// new here begins at position 0. With Heard everything up to Position was taken over in full, from a region that knew Forgets forgotten
// regions, this region's incarnation HeardIn, and its own federated regions in Lives.
type MarkFeed struct {
	Region      string       `cbor:"1,keyasint"`
	Incarnation uint64       `cbor:"2,keyasint"`
	Position    uint64       `cbor:"3,keyasint,omitempty"`
	Heard       bool         `cbor:"4,keyasint,omitempty"`
	HeardIn     uint64       `cbor:"5,keyasint,omitempty"`
	Forgets     int          `cbor:"6,keyasint,omitempty"`
	Lives       []RegionLife `cbor:"7,keyasint,omitempty"`
	// Forgotten are the regions that Forgets counts. Only a region that signs (BeginSigning) records them.
	Forgotten []Forgot `cbor:"8,keyasint,omitempty"`
}

// Kind implements Body.
func (PutRegionKeys) Kind() Kind    { return KindPutRegionKeys }
func (PutOtherRegion) Kind() Kind   { return KindPutOtherRegion }
func (ForgetRegion) Kind() Kind     { return KindForgetRegion }
func (BeginIncarnation) Kind() Kind { return KindBeginIncarnation }
func (MarkFeed) Kind() Kind         { return KindMarkFeed }

const (
	tableOtherRegions = "other-regions"
	maxAddresses      = 64
	maxOtherRegions   = 64
)

// MaxIntroduced is how many regions introduced by the same other region are kept at a time. The rest are introduced again later.
const MaxIntroduced = 16

func (o *OtherRegion) primary() []byte { return name1(nil, o.Name) }

func (v *view) otherRegion(name string) *OtherRegion {
	return first[OtherRegion](v, tableOtherRegions, name)
}

func (v *view) otherRegions() iter.Seq[*OtherRegion] {
	return from[OtherRegion](v, tableOtherRegions, indexID, nil)
}

// OtherRegion returns a region that this one knows, nil if there is none of that name.
func (s *State) OtherRegion(name string) *OtherRegion { return s.otherRegion(name) }

// OtherRegions yields the regions that this one knows, in any state, ordered by name.
func (s *State) OtherRegions() iter.Seq[*OtherRegion] { return s.otherRegions() }

// RegionKeys returns the key pairs that this region uses with others, nil before they are made.
func (s *State) RegionKeys() *RegionKeys {
	if s.region == nil {
		return nil
	}
	return s.region.Keys
}

// Incarnation returns the region's present incarnation. A region that is restored from an older state begins a higher one.
func (r *Region) Incarnation() uint64 {
	if r.Restored != 0 {
		return r.Restored
	}
	return uint64(r.CreatedAt)
}

// Lives returns the regions that this one is federated with and the incarnations in which it knows them, ordered by name.
func (s *State) Lives() (all []RegionLife) {
	for o := range s.otherRegions() {
		if o.State == RegionFederated {
			all = append(all, RegionLife{o.Name, o.Incarnation})
		}
	}
	return all
}

// Forgets counts the regions that were forgotten.
func (s *State) Forgets() int { return s.forgets() }

func (v *view) forgets() (n int) {
	for o := range v.otherRegions() {
		if o.Fence != 0 {
			n++
		}
	}
	return n
}

// Forgotten returns the regions that this one has forgotten, including those that have come back since, ordered by name.
func (s *State) Forgotten() (all []Forgot) {
	for o := range s.otherRegions() {
		if o.Fence != 0 {
			all = append(all, Forgot{o.Name, o.Fence})
		}
	}
	return all
}

// Awaits reports whether another region has yet to forget a region that this one has forgotten. Until then it may still accept something
// from that region.
func (s *State) Awaits(o *OtherRegion) bool { return s.awaits(s.region, o) }

// TellsForgotten reports whether this region knows which regions another one has forgotten, and not only how many.
func (s *State) TellsForgotten(o *OtherRegion) bool { return s.region.tellsForgotten(o) }

func (r *Region) tellsForgotten(o *OtherRegion) bool { return r.Signs && len(o.Forgotten) == o.Forgets }

func (v *view) awaits(home *Region, o *OtherRegion) bool {
	if !home.tellsForgotten(o) { // then all regions forget in the same order, and the number is enough
		return o.Forgets < v.forgets()
	}
	for mine := range v.otherRegions() {
		if mine.Fence != 0 && mine.Name != o.Name && !o.hasForgotten(mine) {
			return true
		}
	}
	return false
}

// Away reports whether a region was forgotten and is not back. It is not back if another region introduces it, or if only one side
// consents.
func (o *OtherRegion) Away() bool {
	return o.State == RegionForgotten || o.Fence != 0 && o.State != RegionFederated
}

// away reports the same where sets depend on it. Before a region signs, its nodes may run a release that looks only at the state.
func (r *Region) away(o *OtherRegion) bool {
	return o.State == RegionForgotten || r.Signs && o.Away()
}

// cameBack reports whether a region that was forgotten has come back since. It may have been unfederated after that.
func (o *OtherRegion) cameBack() bool {
	return o.State == RegionFederated || o.Returns != 0 && o.Returns <= o.Incarnation && o.State == RegionForgotten
}

// hasForgotten reports whether a region no longer accepts anything that a region forgotten here said before it was forgotten.
func (o *OtherRegion) hasForgotten(lost *OtherRegion) bool {
	return slices.Contains(o.Forgotten, Forgot{lost.Name, lost.Fence}) ||
		lost.cameBack() && slices.Contains(o.Forgotten, Forgot{lost.Name, 0})
}

// Outdated returns the regions from which another one (by) no longer accepts anything that they said before they were forgotten here. These
// are the regions that it says it has forgotten; those that it has never known, and accepts only in a later incarnation (forgottenBy); and,
// with the fence 0, those that have come back here and that it knows in the same incarnation.
func (s *State) Outdated(by string, forgotten []Forgot, lives []RegionLife) []Forgot {
	all := slices.Clone(forgotten)
	for mine := range s.otherRegions() {
		if mine.Fence == 0 || mine.Name == by || slices.Contains(forgotten, Forgot{mine.Name, mine.Fence}) {
			continue
		}
		i := slices.IndexFunc(lives, func(l RegionLife) bool { return l.Region == mine.Name })
		switch {
		case i < 0 && !slices.ContainsFunc(forgotten, func(f Forgot) bool { return f.Region == mine.Name }):
			all = append(all, Forgot{mine.Name, mine.Fence})
		case i >= 0 && mine.cameBack() && lives[i].Incarnation >= mine.Incarnation:
			all = append(all, Forgot{mine.Name, 0})
		}
	}
	return all[max(0, len(all)-maxOtherRegions):]
}

// skew is how far ahead, in milliseconds, the clock of a region may be when its operator chooses a fence.
const skew = dayMillis

// forgottenBy returns the highest fence with which regions that are, or were, federated with this one have forgotten a region of that name,
// 0 if none has.
func (v *view) forgottenBy(now int64, name string) (fence uint64) {
	for o := range v.otherRegions() {
		for _, f := range o.Forgotten {
			if f.Region == name && f.Fence <= uint64(max(now, 0)+skew) {
				fence = max(fence, f.Fence)
			}
		}
	}
	return fence
}

func (c *PutRegionKeys) check() error {
	k := &c.Keys
	if k.Domain == 0 || len(k.Sessions) != 0 {
		return errors.New("region keys without domain key version, or with session keys")
	}
	return errors.Join(k.Transport.check(), k.Signing.check())
}

func (p *RegionPair) check() error {
	return errors.Join(checkBytes("public key", p.Public, 1, maxPublic), checkBytes("wrapped private key", p.Blob, 1, maxBlob))
}

func (c *PutOtherRegion) check() error {
	o := &c.Region
	if o.State != RegionPending && o.State != RegionFederated && o.State != RegionIntroduced {
		return fmt.Errorf("a region is put as pending, federated or introduced, not as %d", o.State)
	}
	if err := checkLength("who introduced it", len(o.By), maxID); err != nil || (o.By != "") != (o.State == RegionIntroduced) {
		return errors.Join(errors.New("who introduced a region is known of those that were introduced only"), err)
	}
	if o.Incarnation == 0 || len(o.Sessions) != 0 || o.Fence != 0 || o.Position != 0 || o.HeardIn != 0 || o.HeardOf != 0 || o.Forgets != 0 || len(o.Forgotten) != 0 || len(o.Lives) != 0 || o.HeardAt != 0 || o.Follows || o.Allowed || o.Trusted != 0 || o.Returns != 0 || o.Unasked {
		return errors.New("a region without incarnation, or with what only synchronization writes")
	}
	if err := checkLength("number of addresses", len(o.Addresses), maxAddresses); err != nil {
		return err
	}
	for _, a := range o.Addresses {
		if err := checkName("address", a, maxPrincipal*4); err != nil {
			return err
		}
	}
	return errors.Join(
		checkName("region", o.Name, maxID), checkName("cluster id", o.ClusterID, maxID),
		checkBytes("certificate", o.CA, 1, maxPublic), checkBytes("transport key", o.Transport, 1, maxPublic),
		checkBytes("signing key", o.Signing, 1, maxPublic), checkTime("CreatedAt", o.CreatedAt),
	)
}

func (c *ForgetRegion) check() error {
	if c.Fence == 0 {
		return errors.New("no fence")
	}
	return checkName("region", c.Name, maxID)
}

func (c *BeginIncarnation) check() error {
	if c.Incarnation == 0 {
		return errors.New("incarnations are above 0")
	}
	return checkName("cluster id", c.ClusterID, maxID)
}

func (c *MarkFeed) check() error {
	if c.Incarnation == 0 || c.Heard != (c.HeardIn != 0) {
		return errors.New("no incarnation")
	}
	return errors.Join(checkName("region", c.Region, maxID), checkLength("forgotten regions", c.Forgets, maxOtherRegions), CheckLives(c.Lives), CheckForgotten(c.Forgotten))
}

// CheckForgotten does the same as CheckLives for the regions that another one has forgotten.
func CheckForgotten(all []Forgot) error {
	if err := checkLength("forgotten regions", len(all), maxOtherRegions); err != nil {
		return err
	}
	for _, f := range all {
		if err := checkName("region", f.Region, maxID); err != nil {
			return err
		}
	}
	return nil
}

// CheckLives checks what apply assumes about the incarnations that another region reports. The receiver of a report calls it.
func CheckLives(all []RegionLife) error {
	if err := checkLength("regions", len(all), maxOtherRegions); err != nil {
		return err
	}
	for _, l := range all {
		if err := checkName("region", l.Region, maxID); err != nil {
			return err
		}
	}
	return nil
}

func applyPutRegionKeys(t *tx, c *PutRegionKeys) outcome {
	r := t.regionRow()
	switch {
	case r.Keys != nil && !c.Replace:
		return stale("the region has its key pairs")
	case t.domainKey(c.Keys.Domain) == nil:
		return conflict("the domain key version does not exist")
	}
	keys := c.Keys
	r.Keys = &keys
	return done()
}

// RefusedSigning is the detail of a refusal: what a region is allowed does not pass to another one of its name.
const RefusedSigning = "the region is federated under another signing key: end that federation first"

// refusedLife is the detail of a refusal: a region that was forgotten comes back by a command of its operator, which begins a new incarnation.
const refusedLife = "the region was forgotten: it comes back as a new incarnation only"

// refusedIncarnation is the detail of a refusal: nothing could follow a false incarnation, not even a new region of that name.
const refusedIncarnation = "the incarnation is far ahead of region time"

func applyPutOtherRegion(t *tx, c *PutOtherRegion) outcome {
	o, old := c.Region, t.otherRegion(c.Region.Name)
	switch {
	case o.Name == t.d.region.Name:
		return conflict("a region is not federated with itself")
	case old == nil && c.Was != 0, old != nil && old.State != RegionForgotten && old.Version != c.Was:
		return stale("the region was changed in the meantime")
	case old != nil && o.State == RegionIntroduced && (old.State == RegionPending || old.State == RegionFederated):
		return conflict("the region is known already")
	case t.d.region.Signs && o.Incarnation > latest(t.now):
		return conflict(refusedIncarnation)
	case !t.d.region.Signs && old != nil && old.State == RegionForgotten && o.Incarnation <= old.Incarnation:
		return conflict(refusedLife)
	case old != nil && old.State == RegionFederated && !bytes.Equal(old.Signing, o.Signing):
		return conflict(RefusedSigning)
	case t.d.region.Signs && o.Incarnation < old.least(t.now, o.ClusterID):
		return conflict(refusedLife)
	case t.d.region.Signs && o.State != RegionIntroduced && o.Incarnation < t.least(t.now, o.Name, o.ClusterID):
		return conflict(refusedLife)
	}
	if old == nil || o.State != RegionIntroduced && old.State == RegionIntroduced {
		if !t.room(&o) {
			return conflict("too many regions")
		}
	}
	if old != nil {
		o.CreatedAt, o.Fence = old.CreatedAt, old.Fence
		if old.State != RegionForgotten {
			o.Follows, o.Allowed, o.Trusted = old.Follows, old.Allowed, old.Trusted
			if !t.d.region.Signs { // a region that signs counts only what the other one itself has proven
				o.Incarnation = max(old.Incarnation, o.Incarnation)
			}
		}
		if t.d.region.Signs {
			o.Returns = old.returns()
		}
		if o.Incarnation == old.Incarnation {
			o.Sessions = old.Sessions
			o.Position, o.HeardIn, o.HeardOf, o.Forgets = old.Position, old.HeardIn, old.HeardOf, old.Forgets
			o.Lives, o.HeardAt, o.Forgotten = old.Lives, old.HeardAt, old.Forgotten
		}
	}
	if r := t.d.region; r.Asks && o.State == RegionFederated {
		if old != nil && old.State == RegionFederated {
			o.Unasked = old.Unasked
		} else { // what it said before the two parted does not tell what happened to keys since
			o.HeardIn, o.HeardOf, o.HeardAt, o.Lives = 0, 0, 0, nil
			o.Unasked = r.Restored != 0 && r.Whole == r.Restored
		}
	}
	o.Version = t.index
	t.putOther(&o)
	return done()
}

// room reports whether there is room for another region. Introduced regions take no room from those that an operator has consented to, nor
// from those that a different region introduces.
func (t *tx) room(o *OtherRegion) bool {
	introduced := func(o *OtherRegion) bool { return t.d.region.Signs && o.State == RegionIntroduced }
	n := 0
	for other := range t.otherRegions() {
		if introduced(other) == introduced(o) && (!introduced(o) || other.By == o.By) && other.Name != o.Name {
			n++
		}
	}
	if introduced(o) {
		return n < MaxIntroduced
	}
	return n < maxOtherRegions
}

// returns returns the lowest incarnation in which a region that was forgotten or unfederated can come back.
func (o *OtherRegion) returns() uint64 {
	if o.Returns == 0 && o.State == RegionForgotten { // by a release that did not record it
		return o.Incarnation + 1
	}
	return o.Returns
}

// least returns the lowest incarnation in which the cluster of that id can be federated as this region, 0 for any. An incarnation that no
// honest region can have reached is ignored, so that it keeps nobody away.
func (o *OtherRegion) least(now int64, clusterID string) uint64 {
	if o == nil {
		return 0
	}
	least := o.returns()
	if o.State == RegionFederated {
		least = max(least, o.Incarnation)
		if clusterID != o.ClusterID { // each incarnation belongs to one cluster
			least = max(least, o.Incarnation+1)
		}
	}
	if least > latest(now)+1 {
		return 0
	}
	return least
}

// least also considers what others have said about the region. If they have forgotten a region that was never federated here, it does not
// know what has happened to its keys, and has to come in an incarnation that began later.
func (v *view) least(now int64, name, clusterID string) uint64 {
	o := v.otherRegion(name)
	least := o.least(now, clusterID)
	if o == nil || o.State != RegionFederated && o.returns() == 0 {
		least = max(least, v.forgottenBy(now, name))
	}
	return least
}

// LeastIncarnation returns the lowest incarnation in which the cluster of that id can be federated as the region of that name, 0 for any.
// Earlier ones were forgotten, here or by other regions, or are over.
func (s *State) LeastIncarnation(name, clusterID string) uint64 {
	return s.least(s.now, name, clusterID)
}

func (t *tx) incarnation() uint64 { return t.d.region.Incarnation() }

func applyForgetRegion(t *tx, c *ForgetRegion) outcome {
	old := t.otherRegion(c.Name)
	if old == nil {
		return conflict("the region is not known")
	}
	if old.State == RegionForgotten && old.Fence == c.Fence {
		return done()
	}
	signs := t.d.region.Signs
	switch {
	case old.State == RegionForgotten && (!signs || c.Fence < old.Fence && old.Fence <= latest(t.now)):
		return conflict("the region was forgotten with another fence")
	case !signs && t.fenced(t.d.region, t.now) >= c.Fence:
		return conflict("the fence is not above that of a region forgotten before")
	case signs && old.State != RegionForgotten && old.Fence >= c.Fence && old.Fence <= latest(t.now):
		return conflict("the region has come back since it was forgotten with this fence")
	case signs && c.Fence > latest(t.now):
		return conflict("the fence is far ahead of region time")
	}
	o := *old
	o.State, o.Fence, o.Version, o.Follows, o.Allowed, o.Sessions = RegionForgotten, c.Fence, t.index, false, false, nil
	if signs {
		o.Returns = old.returns()
		if old.State == RegionFederated { // the incarnation of any other region is only hearsay
			o.Returns = max(o.Returns, old.Incarnation+1)
		}
	}
	t.putOther(&o)
	t.retireSessionKeys()
	if old.Follows {
		t.sharesWith(c.Name, false)
	}
	t.leaveHome(c.Name)
	t.dropConsents(c.Name)
	t.withdrawTokens(c.Name)
	return done()
}

func applyBeginIncarnation(t *tx, c *BeginIncarnation) outcome {
	if c.Incarnation <= t.incarnation() {
		return stale("the incarnation is not above the last one")
	}
	r := t.regionRow()
	r.Restored, r.ClusterID, r.Reborn = c.Incarnation, c.ClusterID, false
	if r.Keys != nil { // the session keys belong to the earlier incarnation
		keys := *r.Keys
		keys.Sessions = nil
		r.Keys = &keys
	}
	return done()
}

// applyMarkFeed never goes back within an incarnation, and never to an older incarnation.
func applyMarkFeed(t *tx, c *MarkFeed) outcome {
	o, out := t.source(c.Region, c.Incarnation)
	if !out.ok() {
		return out
	}
	was := t.otherRegion(c.Region)
	o.Position = max(o.Position, c.Position)
	if c.Heard && c.HeardIn == t.incarnation() {
		o.HeardIn, o.HeardOf, o.Forgets, o.Trusted = c.HeardIn, c.Incarnation, max(o.Forgets, c.Forgets), 0
		if t.d.region.Signs {
			o.Forgotten = c.Forgotten
			if len(c.Forgotten) == c.Forgets { // the list is complete, so the number may also fall
				o.Forgets = c.Forgets
			}
		}
		if r := t.d.region; r.Restored != 0 && (r.Whole != r.Restored || o.Unasked) {
			o.Lives = c.Lives
			if t.d.region.Signs && t.now > o.HeardAt+dayMillis { // idle regions write nothing
				o.HeardAt = t.now
			}
		}
		o.Unasked = o.Unasked && !t.heardAll(t.now, t.d.region, o, o)
	}
	told := c.Heard && t.promisesTold(c.Region)
	if !told && o.Incarnation == was.Incarnation && o.Position == was.Position && o.HeardIn == was.HeardIn && o.HeardOf == was.HeardOf &&
		o.Forgets == was.Forgets && o.Trusted == was.Trusted && o.HeardAt == was.HeardAt && o.Unasked == was.Unasked && slices.Equal(o.Lives, was.Lives) && slices.Equal(o.Forgotten, was.Forgotten) {
		return conflict("nothing new")
	}
	t.putOther(o)
	if len(o.Lives) > 0 && !t.unheardIn(t.now, t.d.region, o) {
		t.regionRow().Whole = t.d.region.Restored
	}
	return done()
}

// source returns a copy of a federated region's row, in the incarnation that a message comes from. If that one is new here, the row starts
// again: what was taken over from the last incarnation says nothing about this one.
func (t *tx) source(name string, incarnation uint64) (*OtherRegion, outcome) {
	old := t.otherRegion(name)
	switch {
	case old == nil || old.State != RegionFederated:
		return nil, conflict("the region is not federated")
	case incarnation < old.Incarnation:
		return nil, conflict("the region has begun a new incarnation")
	case t.d.region.Signs && incarnation > max(old.Incarnation, latest(t.now)):
		return nil, conflict(refusedIncarnation)
	}
	o := *old
	if incarnation > o.Incarnation {
		o.Incarnation, o.Position, o.HeardIn, o.HeardOf, o.Forgets, o.Lives = incarnation, 0, 0, 0, 0, nil
		o.HeardAt = 0
		o.Sessions, o.Forgotten = nil, nil
	}
	return &o, done()
}

// fenced returns the highest fence of all forgotten regions. It ignores fences that no honest region can have chosen, since no term could
// follow them.
func (v *view) fenced(home *Region, now int64) (fence uint64) {
	for o := range v.otherRegions() {
		if home == nil || !home.Signs || o.Fence <= latest(now) {
			fence = max(fence, o.Fence)
		}
	}
	return fence
}

// Fenced returns the highest fence of all regions that were forgotten, 0 if none was.
func (s *State) Fenced() uint64 { return s.fenced(s.region, s.now) }

// FederatedRegions returns the names of the regions that this one is federated with, in order.
func (s *State) FederatedRegions() []string { return s.federated() }

func (v *view) federated() (names []string) {
	for o := range v.otherRegions() {
		if o.State == RegionFederated {
			names = append(names, o.Name)
		}
	}
	return slices.Clip(names)
}
