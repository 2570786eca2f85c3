package fsm

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"
)

// Statement is what a region says about a set of related keys in a version that it has made. The region's HSM signs it, so that every other
// region can pass it on.
type Statement struct {
	// By is the region that has made the version: the primary or, if Primary is another region, the one that gave the primary to it.
	By      string     `cbor:"1,keyasint"`
	Version SetVersion `cbor:"2,keyasint"`
	Primary string     `cbor:"3,keyasint"`
	Parties []Party    `cbor:"4,keyasint"`
	// Shared is the SHA-256 of all other shared properties (KeyDoc.digest), and Materials the number of materials among them.
	Shared    []byte `cbor:"5,keyasint,omitempty"`
	Materials int    `cbor:"6,keyasint,omitempty"`
	// Signature is nil if only the connection to the region has proven the statement. Such a statement is not passed on.
	Signature []byte `cbor:"7,keyasint,omitempty"`
}

// Party is one region of a set in a Statement.
type Party struct {
	Region string `cbor:"1,keyasint"`
	Since  uint64 `cbor:"2,keyasint"`
	// Key is the SHA-256 of the region's signing key. It distinguishes the region from another one of the same name.
	Key []byte `cbor:"3,keyasint,omitempty"`
	// New says that the region is not known to have made its replica.
	New bool `cbor:"4,keyasint,omitempty"`
	// Left says that the region has left the set by deleting its key, as the region itself has reported. If it is restored from before
	// that, it has the key again and comes back.
	Left bool `cbor:"5,keyasint,omitempty"`
}

// maxChain is how many statements of earlier versions are kept with a set. A region that has missed more changes of the primary cannot
// follow by itself.
const maxChain = 16

const maxSignature = 256

func (s *Statement) check() error {
	err := errors.Join(
		checkName("region", s.By, maxID), checkName("region", s.Primary, maxID), checkLength("length of a signature", len(s.Signature), maxSignature),
		checkLength("length of a digest", len(s.Shared), sha256.Size), checkLength("number of materials", s.Materials, MaxMaterials),
		checkLength("regions of a set", len(s.Parties), 2*maxOtherRegions),
	)
	for i := range s.Parties {
		err = errors.Join(err, checkName("region", s.Parties[i].Region, maxID), checkLength("length of a digest", len(s.Parties[i].Key), sha256.Size))
	}
	return err
}

func (s *Statement) party(region string) *Party {
	for i := range s.Parties {
		if s.Parties[i].Region == region && !s.Parties[i].Left {
			return &s.Parties[i]
		}
	}
	return nil
}

// Message returns what the region signs: the statement about this key in its canonical encoding.
func (s *Statement) Message(key KeyRef) ([]byte, error) {
	bare := *s
	bare.Signature = nil
	var b bytes.Buffer
	err := marshalTo(&b, &struct {
		Key  KeyRef    `cbor:"1,keyasint"`
		Said Statement `cbor:"2,keyasint"`
	}{key, bare})
	return b.Bytes(), err
}

// digest returns the SHA-256 of the canonical encoding of a document's shared properties, except those that a Statement names.
func (d *KeyDoc) digest() ([]byte, error) {
	type begins struct {
		Region string      `cbor:"1,keyasint"`
		New    *NewReplica `cbor:"2,keyasint"`
	}
	shared := struct {
		Spec       string     `cbor:"1,keyasint"`
		Usage      string     `cbor:"2,keyasint"`
		Origin     string     `cbor:"3,keyasint"`
		Materials  []Material `cbor:"4,keyasint"`
		Current    int        `cbor:"5,keyasint"`
		SpreadType string     `cbor:"6,keyasint"`
		Rotation   *Rotation  `cbor:"7,keyasint"`
		OnDemand   int        `cbor:"8,keyasint"`
		Handover   []byte     `cbor:"9,keyasint"`
		New        []begins   `cbor:"10,keyasint"`
	}{d.Spec, d.Usage, d.Origin, make([]Material, len(d.Materials)), d.Current, d.SpreadType, d.Rotation, d.OnDemand, d.Handover, nil}
	for i := range d.Materials {
		m := &d.Materials[i]
		shared.Materials[i] = Material{ID: m.ID, Public: m.Public, State: m.State, AddedAt: m.AddedAt, RotatedAt: m.RotatedAt, RotationType: m.RotationType}
	}
	for i := range d.Members {
		if d.Members[i].New != nil {
			shared.New = append(shared.New, begins{d.Members[i].Region, d.Members[i].New})
		}
	}
	var b bytes.Buffer
	if err := marshalTo(&b, &shared); err != nil {
		return nil, err
	}
	sum := sha256.Sum256(b.Bytes())
	return sum[:], nil
}

func parties(members []Member) []Party {
	all := make([]Party, len(members))
	for i := range members {
		m := &members[i]
		all[i] = Party{m.Region, m.Since, m.Key, m.New != nil, false}
	}
	return all
}

// left returns the regions that have left the set.
func (s *Statement) left() []Party {
	return slices.DeleteFunc(slices.Clone(s.Parties), func(p Party) bool { return !p.Left })
}

// leave records a region that has deleted its key and is taken out of the set.
func (t *tx) leave(s *KeySet, m *Member) {
	if !t.d.region.Signs {
		return
	}
	s.Left = append(slices.DeleteFunc(slices.Clone(s.Left), func(p Party) bool { return p.Region == m.Region }),
		Party{m.Region, m.Since, t.signingKey(nil, m.Region), false, true})
}

// returns reports whether the sender was in the set, left it by deleting its key, and has that key again. A region that was forgotten since
// does not return.
func (m *merge) returns(s *KeySet, d *KeyDoc) bool {
	return m.from.Fence == 0 && slices.ContainsFunc(s.Left, func(p Party) bool {
		return p.Region == m.from.Name && p.Since == d.Since && bytes.Equal(p.Key, m.signingKey(nil, p.Region))
	})
}

// signingKey returns the SHA-256 of the signing key that this region has for the one of that name, nil if it has none.
func (v *view) signingKey(home *Region, region string) []byte {
	signing := []byte(nil)
	if home != nil && region == home.Name {
		if home.Keys == nil {
			return nil
		}
		signing = home.Keys.Signing.Public
	} else if o := v.otherRegion(region); o != nil {
		signing = o.Signing
	}
	if signing == nil {
		return nil
	}
	sum := sha256.Sum256(signing)
	return sum[:]
}

// another reports whether a region of a set is not the one that has its name now.
func (v *view) another(home *Region, p *Party) bool {
	return p != nil && len(p.Key) > 0 && !bytes.Equal(p.Key, v.signingKey(home, p.Region))
}

// parted reports whether a member no longer belongs in its set: its region was forgotten, or another one has its name.
func (v *view) parted(home *Region, m *Member) bool {
	o := v.otherRegion(m.Region)
	return o == nil || home.away(o) || len(m.Key) > 0 && !bytes.Equal(m.Key, v.signingKey(nil, m.Region))
}

// Shares reports whether the region of that name, as it is federated with this one, is in a key's set.
func (s *State) Shares(k *Key, region string) bool {
	if k == nil || k.Set == nil {
		return false
	}
	m := k.Set.Member(region)
	return m != nil && !s.parted(s.region, m)
}

// Signs reports whether this region signs what it says about sets, and checks what others say by their signatures (BeginSigning).
func (s *State) Signs() bool { return s.region != nil && s.region.Signs }

// ToSign returns the statement about a key's set that this region has to sign before it tells anybody, nil if there is none.
func (s *State) ToSign(k *Key) (*Statement, error) {
	if !s.Signs() || !s.unsigned(k) {
		return nil, nil
	}
	d := s.Doc(k)
	st, err := d.Stated(s.region.Name)
	if err != nil {
		return nil, err
	}
	for i := range st.Parties {
		if p := &st.Parties[i]; len(p.Key) == 0 {
			p.Key = s.signingKey(s.region, p.Region)
		}
	}
	for _, p := range k.Set.Left {
		if k.Set.Member(p.Region) == nil {
			st.Parties = append(st.Parties, p)
		}
	}
	return st, nil
}

// Stated returns the statement that a region would sign for a document, without the signature.
func (d *KeyDoc) Stated(by string) (*Statement, error) {
	sum, err := d.digest()
	return &Statement{By: by, Version: d.Version, Primary: d.Primary, Parties: parties(d.Members), Shared: sum, Materials: len(d.Materials)}, err
}

// unsigned reports whether this region has made its version of the set and not signed it yet.
func (s *State) unsigned(k *Key) bool {
	set, home := k.Set, s.region.Name
	if set == nil || set.Said != nil && set.Said.Version == set.Version && len(set.Said.Signature) > 0 {
		return false
	}
	return set.Primary == home && !s.Unheard() || set.Updating != ""
}

// Held reports whether other regions must not be told about a key yet, because this region still has to sign its version.
func (s *State) Held(k *Key) bool { return k != nil && s.Signs() && s.unsigned(k) }

// Verify removes from a document every statement that the region named as its author has not signed. verify checks one signature under a
// signing key (DER SubjectPublicKeyInfo). Only what Verify leaves may be proposed.
func (s *State) Verify(d *KeyDoc, verify func(signing, message, signature []byte) error) {
	key := KeyRef{d.Account, d.ID}
	known := &KeySet{}
	if k := s.key(d.Account, d.ID); k != nil && k.Set != nil {
		known = k.Set
		if d.Version.Compare(known.Version) <= 0 && !known.attests(d) { // nothing new, so no signature is checked
			d.Said, d.Chain = nil, nil
			return
		}
	}
	if d.Said != nil && !(d.Said.tells(d) && s.signed(key, d.Said, verify)) {
		d.Said = nil
	}
	d.Chain = slices.DeleteFunc(slices.Clone(d.Chain), func(st Statement) bool {
		return st.Version.Compare(known.Version) <= 0 && len(known.Members) > 0 || !s.signed(key, &st, verify)
	})
	// A new replica begins with Said. It would wait without end for proof that leads there from a region that it has never known.
	if n := len(d.Chain); n > 0 && d.Said != nil && s.region != nil && s.key(d.Account, d.ID) == nil && !s.rehearsal().follows(known, &d.Chain[n-1], d.Said) {
		d.Chain = nil
	}
}

// signed reports whether the region named as a statement's author has signed it.
func (s *State) signed(key KeyRef, st *Statement, verify func(signing, message, signature []byte) error) bool {
	signing := []byte(nil)
	if s.region != nil && st.By == s.region.Name {
		if s.region.Keys != nil {
			signing = s.region.Keys.Signing.Public
		}
	} else if o := s.otherRegion(st.By); o != nil {
		signing = o.Signing
	}
	message, err := st.Message(key)
	return err == nil && len(st.Signature) > 0 && signing != nil && verify(signing, message, st.Signature) == nil
}

// attests reports whether a document may bring the missing signature of the version that this region has. It is missing if the set is older
// than signatures.
func (s *KeySet) attests(d *KeyDoc) bool {
	return d.Said != nil && d.Version == s.Version && !s.began() && d.Primary == s.Primary && !d.Gone && !d.Creating &&
		(s.Said == nil || len(s.Said.Signature) == 0) && slices.EqualFunc(s.Members, d.Members, func(a, b Member) bool { return a.Region == b.Region && a.Since == b.Since })
}

// tells reports whether a document agrees with the statement that comes with it.
func (s *Statement) tells(d *KeyDoc) bool {
	if s.Version != d.Version || s.Primary != d.Primary || s.Materials != len(d.Materials) {
		return false
	}
	present := slices.DeleteFunc(slices.Clone(s.Parties), func(p Party) bool { return p.Left })
	if !slices.EqualFunc(present, parties(d.Members), func(a, b Party) bool {
		return a.Region == b.Region && a.Since == b.Since && a.New == b.New && bytes.Equal(a.Key, b.Key)
	}) {
		return false
	}
	sum, err := d.digest()
	return err == nil && bytes.Equal(sum, s.Shared)
}
