package fsm

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
)

// KeyDoc is what one region tells another about a multi-Region key: the shared properties as it knows them, and the state of its own key.
// It describes the region's state at one index, so a later document replaces an earlier one.
type KeyDoc struct {
	Account string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"`

	// Version is the newest that the region has, with all its material unless Creating.
	Version SetVersion `cbor:"3,keyasint"`
	Primary string     `cbor:"4,keyasint,omitempty"`
	// Members omit what each region keeps for itself.
	Members []Member `cbor:"5,keyasint,omitempty"`
	Spec    string   `cbor:"6,keyasint,omitempty"`
	Usage   string   `cbor:"7,keyasint,omitempty"`
	Origin  string   `cbor:"8,keyasint,omitempty"`
	// Materials have ids, states and dates. In a command they also have the blobs that the receiver lacked, wrapped under its own domain
	// key.
	Materials  []Material `cbor:"9,keyasint,omitempty"`
	Current    int        `cbor:"10,keyasint"`
	SpreadType string     `cbor:"11,keyasint,omitempty"`
	Rotation   *Rotation  `cbor:"12,keyasint,omitempty"`
	OnDemand   int        `cbor:"13,keyasint,omitempty"`

	// Handover is an audit record made by the region that is to become the primary. That region writes it to its audit log when it does.
	Handover []byte `cbor:"14,keyasint,omitempty"`

	// Since is the membership that the region's own key belongs to, 0 if the region knows of none.
	Since uint64 `cbor:"20,keyasint,omitempty"`
	// Gone says that the region has no key of this membership any more, or made none for the reason Refused. There are no
	// shared properties then, and Version is the newest that the region has seen.
	Gone    bool   `cbor:"21,keyasint,omitempty"`
	Refused string `cbor:"22,keyasint,omitempty"`
	// Creating says that the region's replica does not have all its material yet.
	Creating bool `cbor:"23,keyasint,omitempty"`
	// Holding is the id of the imported material pending rotation that the region has.
	Holding []byte `cbor:"24,keyasint,omitempty"`

	// Said is the signed statement of the region that made Version, nil if it has not signed. Chain has earlier statements, the oldest
	// first, for regions that have missed a change of the primary.
	Said  *Statement  `cbor:"30,keyasint,omitempty"`
	Chain []Statement `cbor:"31,keyasint,omitempty"`
}

// Check checks what apply assumes about a document. The receiver of a document calls it.
func (d *KeyDoc) Check() error {
	if err := errors.Join(checkAccount(d.Account), checkName("key id", d.ID, maxID), checkLength("length of the reason", len(d.Refused), maxEnum*4)); err != nil {
		return err
	}
	if d.Gone {
		if d.Primary != "" || len(d.Members) != 0 || len(d.Materials) != 0 || d.Rotation != nil || d.Said != nil || len(d.Chain) != 0 {
			return errors.New("the end of a replica with properties of a key")
		}
		return nil
	}
	if len(d.Members) < 1 || len(d.Members) > maxOtherRegions+1 {
		return fmt.Errorf("a set of %d regions", len(d.Members))
	}
	if err := d.checkStatements(); err != nil {
		return err
	}
	primary := false
	for i := range d.Members {
		m := &d.Members[i]
		if err := checkName("region", m.Region, maxID); err != nil {
			return err
		}
		if i > 0 && d.Members[i-1].Region >= m.Region {
			return errors.New("regions of a set are not in order")
		}
		if m.New != nil {
			if err := m.New.check(); err != nil {
				return err
			}
		}
		if err := checkLength("length of a digest", len(m.Key), sha256.Size); err != nil {
			return err
		}
		primary = primary || m.Region == d.Primary
	}
	if !primary {
		return errors.New("the primary is not in the set")
	}
	if d.Rotation != nil {
		if err := d.Rotation.check(); err != nil {
			return err
		}
	}
	return errors.Join(
		checkName("key spec", d.Spec, maxEnum), checkName("key usage", d.Usage, maxEnum), checkName("origin", d.Origin, maxEnum),
		checkMaterials(d.Materials, d.Current), checkLength("on-demand rotations", d.OnDemand, maxQuota),
		checkLength("length of the rotation type", len(d.SpreadType), maxEnum), checkLength("length of a material id", len(d.Holding), maxMaterialID),
		checkLength("length of the audit record", len(d.Handover), maxRecord),
	)
}

func (d *KeyDoc) checkStatements() error {
	if err := checkLength("number of statements", len(d.Chain), maxChain); err != nil {
		return err
	}
	if d.Said != nil {
		if err := d.Said.check(); err != nil {
			return err
		}
	}
	for i := range d.Chain {
		if err := d.Chain[i].check(); err != nil {
			return err
		}
	}
	return nil
}

// Doc returns what this region tells others about a key, nil if the key is in no set. It shares memory with the state.
func (s *State) Doc(k *Key) *KeyDoc {
	if k == nil || k.Set == nil || s.region == nil {
		return nil
	}
	set := k.Set
	d := &KeyDoc{
		Account: k.Account, ID: k.ID, Version: set.Version, Primary: set.Primary, Spec: k.Spec, Usage: k.Usage, Origin: k.Origin,
		Current: int(k.Current), SpreadType: set.SpreadType, Rotation: k.Rotation, OnDemand: int(k.OnDemandRotations), Creating: set.Creating,
		Handover: set.Handover,
		Members:  make([]Member, len(set.Members)), Materials: make([]Material, len(k.Materials)),
	}
	for i := range set.Members {
		m := &set.Members[i]
		d.Members[i] = Member{Region: m.Region, Since: m.Since, New: m.New, Key: m.Key}
		if m.Region == s.region.Name {
			d.Since = m.Since
		}
	}
	for i := range k.Materials {
		m := &k.Materials[i]
		d.Materials[i] = Material{ID: m.ID, Public: m.Public, State: m.State, AddedAt: m.AddedAt, RotatedAt: m.RotatedAt, RotationType: m.RotationType}
		if k.Origin == originExternal {
			d.Materials[i].Public = ""
			if m.State == MaterialPendingRotation && m.Present() {
				d.Holding = m.ID
			}
		}
	}
	if said := set.Said; said != nil && said.Version == set.Version && len(said.Signature) > 0 {
		d.Said = said
		d.Materials = d.Materials[:min(said.Materials, len(d.Materials))] // the rest was kept from an earlier incarnation
	}
	d.Chain = set.Chain
	return d
}

// EndDoc returns what this region tells others about the end of a replica.
func (s *State) EndDoc(e *ReplicaEnd) *KeyDoc {
	return &KeyDoc{Account: e.Account, ID: e.ID, Version: e.Seen, Since: e.Since, Gone: true, Refused: e.Refused}
}

func (d *KeyDoc) member(region string) *Member {
	for i := range d.Members {
		if d.Members[i].Region == region {
			return &d.Members[i]
		}
	}
	return nil
}

// Has reports whether a document lists a region as a member of the set.
func (d *KeyDoc) Has(region string) bool { return d.member(region) != nil }

// Join adds a region to the members of the set in a document.
func (d *KeyDoc) Join(region string, since uint64) {
	set := KeySet{Members: slices.Clone(d.Members)}
	set.add(Member{Region: region, Since: since})
	d.Members = set.Members
}

// Lacks returns the ids of the generated materials that this region still needs before it can take a document over.
func (s *State) Lacks(d *KeyDoc) (ids [][]byte) {
	if d.Gone || d.Origin == originExternal || s.region == nil || s.own(s.region, d) == nil {
		return nil
	}
	k := s.key(d.Account, d.ID)
	if k == nil || !k.MultiRegion || d.Version.Compare(k.setVersion()) <= 0 {
		return nil
	}
	for i := range d.Materials {
		id := d.Materials[i].ID
		if j := findMaterial(k.Materials, id); j < 0 || !k.Materials[j].Present() {
			ids = append(ids, id)
		}
	}
	return ids
}
