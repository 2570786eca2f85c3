package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"
)

// LevelConsents is the feature level from which on a region makes a replica only with a consent of its own.
const LevelConsents = 5

// Kinds of commands about what this region has consented to.
const (
	KindRequireConsents Kind = 111
	KindPutConsent      Kind = 112
)

const (
	// ConsentLife is how long a consent can be used, in milliseconds of region time. The region that asked makes use of it at once, but this
	// one learns of that only when the two can talk again: a consent has to outlive every cut that people would wait out. After it the
	// replica is refused, the primary takes it out of the set, and the caller can ask again.
	ConsentLife = 90 * dayMillis
	// What was promised before consents were kept is told in the first full comparison that begins after the last call of that time
	// has ended; promiseCalls is ample for one. A region that never compares has its promises kept for promiseLife.
	promiseCalls = 10 * 60 * 1000
	promiseLife  = 30 * dayMillis
	// maxConsents bounds how many consents this region keeps for another one. Each has a few hundred KiB at most. An honest region has one
	// for each call under way. For one key the last consentsPerKey are kept, since calls can overlap, and a call whose answer was lost is
	// repeated.
	maxConsents    = 1024
	consentsPerKey = 4
	// sweptConsents is how many expired consents a new one removes.
	sweptConsents = 16
)

// Consent is this region's agreement to what another region asked for on behalf of a caller: to make a replica here, or to make
// the replica here the primary. The consent decides what happens, not what the other region says later.
type Consent struct {
	Account string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"` // of the key
	// Region is the region that asked. No other region can use the consent.
	Region string `cbor:"3,keyasint"`
	// Call is the request id of the call that the consent is for.
	Call string `cbor:"11,keyasint"`
	At   int64  `cbor:"4,keyasint"`

	// New is what the replica begins with, nil if the consent is to a change of the primary. Spec, Usage and Origin are the replica's.
	New    *NewReplica `cbor:"5,keyasint,omitempty"`
	Spec   string      `cbor:"6,keyasint,omitempty"`
	Usage  string      `cbor:"7,keyasint,omitempty"`
	Origin string      `cbor:"8,keyasint,omitempty"`

	// Term is the term in which the replica here becomes the primary, Record the audit record of that change.
	Term   uint64 `cbor:"9,keyasint,omitempty"`
	Record []byte `cbor:"10,keyasint,omitempty"`
}

// ConsentRule says that replicas need a consent.
type ConsentRule struct {
	// Since is when the rule began.
	Since int64 `cbor:"1,keyasint"`
	// Promised are the regions that may have been promised replicas before, and that have not yet reported everything they made of these promises.
	Promised []string `cbor:"2,keyasint,omitempty"`
	// Prove are the regions that have once proven who was calling. From then on they must prove it every time.
	Prove []string `cbor:"3,keyasint,omitempty"`
}

// RequireConsents makes replicas need a consent from now on. It takes effect once.
type RequireConsents struct{}

// PutConsent stores a consent. Apply sets its date.
type PutConsent struct {
	Consent Consent `cbor:"1,keyasint"`
	// Proven says that the other region has brought the caller's own signature. From now on it always has to.
	Proven bool `cbor:"2,keyasint,omitempty"`
}

// Kind implements Body.
func (RequireConsents) Kind() Kind { return KindRequireConsents }
func (PutConsent) Kind() Kind      { return KindPutConsent }

const (
	tableConsents = "consents"
	indexRegion   = "region" // consents by the region that asked
)

func (c *Consent) primary() []byte { return name2(name3(nil, c.Account, c.ID, c.Region), "", c.Call) }
func (c *Consent) byExpiry() []byte {
	return append(binary.BigEndian.AppendUint64(nil, uint64(c.At)), c.primary()...)
}
func (c *Consent) byRegion() []byte { return append(name2(nil, c.Region, ""), c.primary()...) }

// consentsTo yields the consents about a key, ordered by the region that asked.
func (v *view) consentsTo(account, id string) iter.Seq[*Consent] {
	return while(from[Consent](v, tableConsents, indexID, name3(nil, account, id, "")),
		func(c *Consent) bool { return c.Account == account && c.ID == id })
}

// consentsOf yields the consents that a region was given.
func (v *view) consentsOf(region string) iter.Seq[*Consent] {
	return while(from[Consent](v, tableConsents, indexRegion, name2(nil, region, "")), func(c *Consent) bool { return c.Region == region })
}

// Consents yields the stored consents about a key, ordered by the region that asked.
func (s *State) Consents(account, id string) iter.Seq[*Consent] { return s.consentsTo(account, id) }

func (c *RequireConsents) check() error { return nil }

func (c *PutConsent) check() error {
	o := &c.Consent
	err := errors.Join(checkAccount(o.Account), checkName("key id", o.ID, maxID), checkName("region", o.Region, maxID), checkName("request id", o.Call, maxID), checkTime("At", o.At))
	switch {
	case err != nil:
		return err
	case o.New == nil && o.Term == 0:
		return errors.New("a consent to nothing")
	case o.New == nil:
		return checkLength("length of the audit record", len(o.Record), maxRecord)
	}
	return errors.Join(
		o.New.check(), checkName("key spec", o.Spec, maxEnum), checkName("key usage", o.Usage, maxEnum), checkName("origin", o.Origin, maxEnum),
	)
}

func applyRequireConsents(t *tx, _ *RequireConsents) outcome {
	if t.d.region.Consents != nil {
		return stale("replicas need a consent already")
	}
	t.regionRow().Consents = &ConsentRule{Since: t.now, Promised: t.federated()}
	return done()
}

func applyPutConsent(t *tx, c *PutConsent) outcome {
	o := c.Consent
	if other := t.otherRegion(o.Region); other == nil || other.State != RegionFederated {
		return conflict("the region is not federated")
	}
	kept, same := 0, 0
	var oldest *Consent // of the same key
	for old := range t.consentsOf(o.Region) {
		if old.valid(t.now) {
			kept++
		}
		if old.Account != o.Account || old.ID != o.ID || old.Call == o.Call {
			continue
		}
		if same++; oldest == nil || old.At < oldest.At {
			oldest = old
		}
	}
	if same >= consentsPerKey {
		t.remove(tableConsents, oldest)
	} else if kept >= maxConsents {
		return conflict(fmt.Sprintf("region %s has not made use of %d consents", o.Region, kept))
	}
	swept := 0
	for old := range from[Consent](&t.view, tableConsents, indexExpiry, nil) {
		if old.valid(t.now) || swept == sweptConsents {
			break
		}
		if old != oldest {
			t.remove(tableConsents, old)
			swept++
		}
	}
	if r := t.d.region.Consents; c.Proven && r != nil && !slices.Contains(r.Prove, o.Region) {
		rule := *r
		rule.Prove = append(slices.Clip(r.Prove), o.Region)
		t.regionRow().Consents = &rule
	}
	o.At = t.now
	t.put(tableConsents, &o)
	return done()
}

// dropConsents withdraws the consents given to a region that was forgotten or unfederated.
func (t *tx) dropConsents(region string) {
	for c := range t.consentsOf(region) {
		t.remove(tableConsents, c)
	}
	if r := t.d.region.Consents; r != nil {
		rule := *r
		rule.Promised, rule.Prove = without(r.Promised, region), without(r.Prove, region)
		t.regionRow().Consents = &rule
	}
}

func without(names []string, name string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return n == name })
}

// SharesIdentities reports whether the region of that name has the same identities as this one, because one is the other's home or both
// follow the same home.
func (s *State) SharesIdentities(region string) bool {
	o := s.otherRegion(region)
	return o != nil && s.region != nil && s.sharesIdentities(o)
}

// Proves reports whether another region must always prove who is calling.
func (s *State) Proves(region string) bool {
	return s.region != nil && s.region.Consents != nil && slices.Contains(s.region.Consents.Prove, region)
}

func (c *Consent) valid(now int64) bool { return now < c.At+ConsentLife }

// promised reports whether a region may have been promised replicas before consents were kept, and has not reported all of them since.
func (r *ConsentRule) promised(region string, now int64) bool {
	return now < r.Since+promiseLife && slices.Contains(r.Promised, region)
}

// promisesTold records that a region has reported everything it was promised, and reports whether that is new.
func (t *tx) promisesTold(region string) bool {
	r := t.d.region.Consents
	if r == nil || t.now < r.Since+promiseCalls || !slices.Contains(r.Promised, region) {
		return false
	}
	left := *r
	left.Promised = without(r.Promised, region)
	t.regionRow().Consents = &left
	return true
}

// permission is this region's decision about a replica that another region reports.
type permission uint8

const (
	refused permission = iota
	granted
	// undecided means that the decision depends on another region, which has not reported yet.
	undecided
)

// consentFor returns the consent that a region was given to the replica that it reports, nil if there is none. others says that another
// region was given such a consent. The audit record identifies the call.
func (v *view) consentFor(now int64, region string, d *KeyDoc, mine *Member) (own *Consent, others bool) {
	for c := range v.consentsTo(d.Account, d.ID) {
		switch {
		case c.New == nil || mine.New == nil || !c.valid(now) || c.Spec != d.Spec || c.Usage != d.Usage || c.Origin != d.Origin ||
			!bytes.Equal(c.New.Record, mine.New.Record):
		case c.Region == region:
			own = c
		default:
			others = true
		}
	}
	return own, others
}

// heeds reports whether a region counts when the end of a replica is remembered: the regions of its set wait for the news, and so does a
// region that was given a consent, even an expired one. If any other region counted, it could make them wait for ever.
func (m *merge) heeds(end *ReplicaEnd) bool {
	r := m.d.region.Consents
	if r == nil || r.promised(m.from.Name, m.now) || slices.Contains(end.Members, m.from.Name) {
		return true
	}
	for c := range m.consentsTo(end.Account, end.ID) {
		if c.Region == m.from.Name {
			return true
		}
	}
	return false
}

// permits reports whether a replica may be made because of what a region reports, and returns what the replica begins with.
func (v *view) permits(r *Region, now int64, region string, d *KeyDoc, mine *Member) (*NewReplica, permission) {
	if r.Consents == nil {
		return mine.New, granted
	}
	own, others := v.consentFor(now, region, d, mine)
	if own != nil {
		return own.New, granted
	}
	for _, name := range r.Consents.Promised {
		o := v.otherRegion(name)
		others = others || name != region && o != nil && o.State == RegionFederated && r.Consents.promised(name, now)
	}
	switch {
	case r.Consents.promised(region, now):
		return mine.New, granted
	case others:
		return nil, undecided
	}
	return nil, refused
}

// RefusedConsent is why a region makes no replica if no caller has asked it for one, or only too long ago.
const RefusedConsent = "the region has not consented to it, or too long ago"

// consented returns this region's membership of a set, with New as its consent says, and uses the consent up. It returns nil if no replica
// is to be made, or not yet.
func (m *merge) consented(d *KeyDoc, mine *Member) *Member {
	fresh, p := m.permits(m.d.region, m.now, m.from.Name, d, mine)
	switch p {
	case undecided:
		return nil
	case refused:
		m.end(d, mine.Since, RefusedConsent)
		return nil
	}
	for c := range m.consentsTo(d.Account, d.ID) {
		m.remove(tableConsents, c)
	}
	with := *mine
	with.New = fresh
	return &with
}

// ConsentRecord returns the audit record of what happens here when a region's document is taken over: a replica is made, or becomes the
// primary. This region made the record when it consented. It is nil if the document causes neither, or if this region did not consent.
func (s *State) ConsentRecord(region string, incarnation uint64, d *KeyDoc) []byte {
	if s.key(d.Account, d.ID) == nil {
		return s.creationRecord(region, incarnation, d)
	}
	for c := range s.consentsTo(d.Account, d.ID) {
		if c.New == nil && c.Term == d.Version.Term && c.valid(s.now) && bytes.Equal(c.Record, d.Handover) {
			return c.Record
		}
	}
	if r := s.region.Consents; r == nil || r.promised(region, s.now) {
		return d.Handover
	}
	return nil
}

func (s *State) creationRecord(region string, incarnation uint64, d *KeyDoc) []byte {
	t := s.rehearsal()
	from, out := t.source(region, incarnation)
	if !out.ok() {
		return nil
	}
	(&merge{tx: t, from: from}).doc(d)
	if !slices.ContainsFunc(t.changes, func(c change) bool { return c.table == tableKeys }) {
		return nil // for example at the quota
	}
	fresh, _ := s.permits(s.region, s.now, region, d, d.member(s.region.Name))
	return fresh.Record
}
