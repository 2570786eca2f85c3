package fsm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
)

// LevelSessions is the feature level of session keys.
const LevelSessions = 3

// Kinds of commands about session keys.
const (
	KindPutSessionKey   Kind = 97
	KindTakeSessionKeys Kind = 98
)

// SessionKey is the key with which a region seals its session tokens, and with which the regions that it is federated with open them. The
// key itself is wrapped under the domain key of the region whose state it is in.
type SessionKey struct {
	// ID has 16 random bytes. Tokens name the key by it.
	ID []byte `cbor:"1,keyasint"`
	// Incarnation is the sealing region's. Once that region is in another one, nothing that the key has sealed is accepted.
	Incarnation uint64 `cbor:"2,keyasint"`
	Domain      uint32 `cbor:"3,keyasint"`
	Blob        []byte `cbor:"4,keyasint"`
	CreatedAt   int64  `cbor:"5,keyasint"`
	// UseFrom is when its region begins to seal with the key, in milliseconds. By then the other regions should have it.
	UseFrom int64 `cbor:"6,keyasint"`
	// Until is when everything that the key has sealed has expired, 0 while its region seals with the key or is about to.
	Until int64 `cbor:"7,keyasint,omitempty"`
}

// Bounds of session keys.
const (
	SessionKeySize = 16 // of an ID, in bytes
	MaxSessionKeys = 16 // of one region
	// SessionTail is how long a key still opens tokens after its region has ceased to seal with it, in milliseconds: longer than any
	// session.
	SessionTail = 37 * 60 * 60 * 1000
	// MaxSessionKeyUse is how long, in milliseconds, this region accepts what another one seals with one key, even if the other one never
	// says that the key has ended. It is well above the week after which a region normally replaces its key.
	MaxSessionKeyUse = 30 * 24 * 60 * 60 * 1000
	// MaxSessionKeyLead is how long before its use another region may hand out a key, in milliseconds, including the difference of the
	// clocks.
	MaxSessionKeyLead = 60 * 60 * 1000
)

// PutSessionKey gives the region another session key. From then on the older keys only open tokens, and expired keys are dropped.
type PutSessionKey struct {
	Key SessionKey `cbor:"1,keyasint"`
}

// TakeSessionKeys replaces the stored session keys of another region by those that it has handed out, in an incarnation.
type TakeSessionKeys struct {
	Region      string       `cbor:"1,keyasint"`
	Incarnation uint64       `cbor:"2,keyasint"`
	Keys        []SessionKey `cbor:"3,keyasint"`
}

// Kind implements Body.
func (PutSessionKey) Kind() Kind   { return KindPutSessionKey }
func (TakeSessionKeys) Kind() Kind { return KindTakeSessionKeys }

func (k *SessionKey) check() error {
	if len(k.ID) != SessionKeySize || k.Incarnation == 0 || k.Domain == 0 {
		return errors.New("a session key without id, incarnation or domain key version")
	}
	if k.Until < 0 {
		return errors.New("a session key that ends before time began")
	}
	return errors.Join(checkBytes("wrapped session key", k.Blob, 1, maxBlob), checkTime("CreatedAt", k.CreatedAt), checkTime("UseFrom", k.UseFrom))
}

func (c *PutSessionKey) check() error {
	if c.Key.Until != 0 {
		return errors.New("a new session key does not end")
	}
	return c.Key.check()
}

func (c *TakeSessionKeys) check() error {
	if len(c.Keys) > MaxSessionKeys {
		return fmt.Errorf("%d session keys, %d are allowed", len(c.Keys), MaxSessionKeys)
	}
	for i := range c.Keys {
		k := &c.Keys[i]
		if err := k.check(); err != nil {
			return err
		}
		if k.Incarnation != c.Incarnation || findSessionKey(c.Keys[:i], k.ID) != nil {
			return errors.New("a session key of another incarnation, or one twice")
		}
	}
	return checkName("region", c.Region, maxID)
}

func findSessionKey(keys []SessionKey, id []byte) *SessionKey {
	for i := range keys {
		if bytes.Equal(keys[i].ID, id) {
			return &keys[i]
		}
	}
	return nil
}

func applyPutSessionKey(t *tx, c *PutSessionKey) outcome {
	r := t.regionRow()
	switch {
	case r.Keys == nil:
		return conflict("the region has no key pairs towards others")
	case c.Key.Incarnation != t.incarnation():
		return stale("the region has begun a new incarnation")
	case findSessionKey(r.Keys.Sessions, c.Key.ID) != nil:
		return stale("the region has the session key")
	case !t.wraps(c.Key.Domain):
		return stale(noDomain)
	}
	keys := *r.Keys
	keys.Sessions = []SessionKey{c.Key}
	for _, old := range r.Keys.Sessions {
		if old.Until == 0 {
			old.Until = max(t.now, c.Key.UseFrom) + SessionTail
		}
		if old.Incarnation == t.incarnation() && old.Until > t.now && len(keys.Sessions) < MaxSessionKeys {
			keys.Sessions = append(keys.Sessions, old)
		}
	}
	r.Keys = &keys
	return done()
}

// retireSessionKeys makes the region replace its session key, because a region that leaves has the old one.
func (t *tx) retireSessionKeys() {
	r := t.regionRow()
	if r.Keys == nil || len(r.Keys.Sessions) == 0 {
		return
	}
	keys := *r.Keys
	keys.Sessions = slices.Clone(keys.Sessions)
	for i := range keys.Sessions {
		if k := &keys.Sessions[i]; k.Until == 0 {
			k.Until = t.now + SessionTail
		}
	}
	r.Keys = &keys
}

func applyTakeSessionKeys(t *tx, c *TakeSessionKeys) outcome {
	o, out := t.source(c.Region, c.Incarnation)
	if !out.ok() {
		return out
	}
	for i := range c.Keys {
		if !t.wraps(c.Keys[i].Domain) {
			return stale(noDomain)
		}
	}
	if SessionKeysDigest(o.Sessions) == SessionKeysDigest(c.Keys) {
		return conflict("nothing new")
	}
	o.Sessions = c.Keys
	t.putOther(o)
	return done()
}

// SessionKeysDigest returns a digest of a list of session keys that does not depend on what they are wrapped under, 0 if there are none.
func SessionKeysDigest(keys []SessionKey) uint64 {
	if len(keys) == 0 {
		return 0
	}
	h := fnv.New64a()
	for i := range keys {
		k := &keys[i]
		b := append(make([]byte, 0, SessionKeySize+4*8), k.ID...)
		for _, n := range []uint64{k.Incarnation, uint64(k.CreatedAt), uint64(k.UseFrom), uint64(k.Until)} {
			b = binary.BigEndian.AppendUint64(b, n)
		}
		h.Write(b)
	}
	return max(h.Sum64(), 1)
}

// OwnSessionKeys returns the region's own session keys, the newest first. They must not be modified.
func (s *State) OwnSessionKeys() []SessionKey {
	if s.region == nil || s.region.Keys == nil {
		return nil
	}
	return s.region.Keys.Sessions
}

// SealingKey returns the session key that the region seals with, nil if it has none yet.
func (s *State) SealingKey() *SessionKey {
	own := s.OwnSessionKeys()
	for i := range own {
		k := &own[i]
		if k.UseFrom <= s.now && (k.Until == 0 || i > 0 && own[0].Until == 0 && own[0].UseFrom > s.now) && s.SessionKey(s.region.Name, k.ID) != nil {
			return k
		}
	}
	return nil
}

// SessionKey returns the key of that id with which a region, this one or one that it shares identities with, seals session tokens. It
// returns nil if there is none, or if nothing that the key has sealed is accepted, or no longer.
func (s *State) SessionKey(region string, id []byte) *SessionKey {
	if s.region == nil {
		return nil
	}
	keys, incarnation := s.OwnSessionKeys(), s.region.Incarnation()
	if region != s.region.Name {
		o := s.otherRegion(region)
		if o == nil || !s.sharesIdentities(o) {
			return nil
		}
		keys, incarnation = o.Sessions, o.Incarnation
	}
	k := findSessionKey(keys, id)
	if k != nil && region != s.region.Name && (k.UseFrom > s.now+MaxSessionKeyLead || k.UseFrom+MaxSessionKeyUse <= s.now) {
		return nil
	}
	if k == nil || k.Incarnation != incarnation || k.Until != 0 && k.Until <= s.now {
		return nil
	}
	return k
}

// sharesIdentities reports whether this region accepts a region's sessions. It does if that region is the home of this one's identities, if
// the home names it as another follower, or if it follows this region with the consent of this one's operator. A federation alone only
// shares keys.
func (s *State) sharesIdentities(o *OtherRegion) bool {
	if o.State != RegionFederated {
		return false
	}
	if h := s.Home(); h != nil {
		return h.Name == o.Name || h.names(o)
	}
	return o.followsWith() != nil
}

// sessionItems returns the session keys that are wrapped under versions below a domain key version. region is "" for the region's own.
func sessionItems(region string, keys []SessionKey, below uint32) (items []RewrapItem) {
	for i := range keys {
		if k := &keys[i]; k.Domain < below {
			items = append(items, RewrapItem{Kind: RewrapSessionKey, ID: region, Material: k.ID, From: k.Domain, Blob: k.Blob})
		}
	}
	return items
}

// sessionKey replaces the blob of one session key.
func (w *rewrapping) sessionKey(i *RewrapItem) bool {
	replaced := func(keys []SessionKey) []SessionKey {
		out := slices.Clone(keys)
		if k := findSessionKey(out, i.Material); k != nil && k.Domain == i.From {
			k.Domain, k.Blob = w.to, i.Blob
			return out
		}
		return nil
	}
	if i.ID == "" {
		r := w.t.regionRow()
		if r.Keys == nil {
			return false
		}
		keys := *r.Keys
		if keys.Sessions = replaced(keys.Sessions); keys.Sessions == nil {
			return false
		}
		r.Keys = &keys
		return true
	}
	o := w.other(i.ID)
	if o == nil {
		return false
	}
	keys := replaced(o.Sessions)
	if keys != nil {
		o.Sessions = keys
	}
	return keys != nil
}

// other returns the copy of another region's row that the command changes.
func (w *rewrapping) other(name string) *OtherRegion {
	at := slices.IndexFunc(w.others, func(o *OtherRegion) bool { return o.Name == name })
	if at >= 0 {
		return w.others[at]
	}
	old := w.t.otherRegion(name)
	if old == nil {
		return nil
	}
	o := *old
	w.others = append(w.others, &o)
	return &o
}
