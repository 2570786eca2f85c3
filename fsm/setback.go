package fsm

import "errors"

// LevelMachines is the feature level from which on region time can be set back.
const LevelMachines = 7

// KindSetBackTime is the kind of SetBackTime.
const KindSetBackTime Kind = 150

// SetBackTime sets region time back, which never goes back by itself. It is needed if a clock was ahead and the region had no other clock
// to go by. Sessions that began in the false future end, and so do join tokens that were made there. Dates that were set then stay, so that
// what is due at them happens late, never early.
type SetBackTime struct {
	// To is the time that the clocks of a majority have now, milliseconds.
	To int64 `cbor:"1,keyasint"`
	// Ages, from LevelAges on, also takes back the times by which the region judges how old
	// something is. Left in the false future, they would make it look fresh until then.
	Ages bool `cbor:"2,keyasint,omitempty"`
}

// LevelAges is the feature level from which on SetBackTime.Ages may be set.
const LevelAges = 15

// SetBack is what the region records about such changes.
type SetBack struct {
	// Count is how often region time was set back: the region's era. A command that was stamped in an earlier era does not move region
	// time.
	Count uint32 `cbor:"1,keyasint"`
	// To is the earliest time that region time was ever set back to, From the latest that it was set back from.
	To   int64 `cbor:"2,keyasint"`
	From int64 `cbor:"3,keyasint"`
}

// Kind implements Body.
func (SetBackTime) Kind() Kind { return KindSetBackTime }

func (c *SetBackTime) check() error {
	if c.To <= 0 {
		return errors.New("region time is set back to no time")
	}
	return nil
}

func applySetBackTime(t *tx, c *SetBackTime) outcome {
	if c.To >= t.now {
		return conflict("region time is not ahead")
	}
	r := t.regionRow()
	back := SetBack{Count: 1, To: c.To, From: t.now}
	if old := r.SetBack; old != nil {
		back = SetBack{Count: old.Count + 1, To: min(old.To, c.To), From: max(old.From, t.now)}
	}
	r.SetBack = &back
	r.HoldUntil = c.To + holdFor // the hold that began with the jump would last into the false future
	if r.Keys != nil {
		// Other regions do not know about eras. They stop accepting what these keys have sealed, and the region makes another key.
		keys := *r.Keys
		keys.Sessions = nil
		r.Keys = &keys
	}
	for j := range from[JoinToken](&t.view, tableJoinTokens, indexID, nil) {
		if j.CreatedAt > c.To {
			t.remove(tableJoinTokens, j)
		}
	}
	t.endLogins(c.To)
	if c.Ages {
		t.setBackAges(c.To)
	}
	t.now = c.To
	return done()
}

// setBackAges makes what was seen after a time count as seen at that time. Requests that wait for
// a second operator end instead: their time also tells which operators may confirm them.
func (t *tx) setBackAges(to int64) {
	for a := range from[PendingAct](&t.view, tablePendingActs, indexID, nil) {
		if a.RequestedAt > to {
			t.remove(tablePendingActs, a)
		}
	}
	if r := t.regionRow(); r.Home != nil && r.Home.CurrentAt > to {
		home := *r.Home
		home.CurrentAt = to
		r.Home = &home
	}
	setBackRows(t, tableOtherRegions, to, func(o *OtherRegion) *int64 { return &o.HeardAt })
	setBackRows(t, tableKeyStores, to, func(s *KeyStore) *int64 { return &s.Since })
	setBackRows(t, tableKeyUses, to, func(u *KeyUse) *int64 { return &u.At })
	setBackRows(t, tableCredentialUses, to, func(u *CredentialUse) *int64 { return &u.At })
	setBackRows(t, tableRecoveryKeys, to, func(k *RecoveryKey) *int64 { return &k.RehearsedAt })
}

func setBackRows[T any](t *tx, table string, to int64, at func(*T) *int64) {
	for old := range from[T](&t.view, table, indexID, nil) {
		if *at(old) > to {
			row := *old
			*at(&row) = to
			t.put(table, &row)
		}
	}
}

// era returns how often the region's time was set back.
func (r *Region) era() uint32 {
	if r == nil || r.SetBack == nil {
		return 0
	}
	return r.SetBack.Count
}

// Era returns how often region time was set back. Times of different eras cannot be compared.
func (s *State) Era() uint32 { return s.region.era() }

// False reports whether a time of an era lies in a future that has been taken back since.
func (s *State) False(began int64, era uint32) bool {
	return era < s.Era() && began > s.region.SetBack.To
}
