package fsm

import (
	"errors"
	"fmt"
)

// LevelSignedSets is the feature level from which on a region signs what it says of multi-Region keys.
const LevelSignedSets = 6

// LevelAsking is the feature level from which on a region in a new incarnation also asks regions that it is federated with later.
const LevelAsking = 13

// Kinds of commands about what regions believe of each other's reports about multi-Region keys.
const (
	KindBeginSigning Kind = 106
	KindSignSets     Kind = 107
	KindTrustRegion  Kind = 108
	KindBeginAsking  Kind = 109
)

// BeginSigning makes the region sign what it says about sets from now on, and believe others by the rules of follows. Until every node of
// the region knows these rules, a newer version counts, whichever region reports it.
type BeginSigning struct{}

// SignSets adds this region's signed statements to the versions of sets that it has made. Only then are others told about a version.
type SignSets struct {
	Sets []SignedSet `cbor:"1,keyasint"`
}

// SignedSet is one key with its signed statement.
type SignedSet struct {
	Account string    `cbor:"1,keyasint"`
	ID      string    `cbor:"2,keyasint"`
	Said    Statement `cbor:"3,keyasint"`
}

// TrustRegion is how this region's operator confirms that another region is right about sets where that cannot be proven: this region was
// restored, and the other one knows something newer that no region has signed, or knows that this region was forgotten in the meantime. The
// trust ends when everything from the other region was taken over, or with Stop.
type TrustRegion struct {
	Name string `cbor:"1,keyasint"`
	Stop bool   `cbor:"2,keyasint,omitempty"`
}

// BeginAsking makes a region in a new incarnation also ask the regions that it is federated with later, after it had heard everything from
// all others, what has happened to its keys. The region must sign already.
type BeginAsking struct{}

// Kind implements Body.
func (BeginSigning) Kind() Kind { return KindBeginSigning }
func (SignSets) Kind() Kind     { return KindSignSets }
func (TrustRegion) Kind() Kind  { return KindTrustRegion }
func (BeginAsking) Kind() Kind  { return KindBeginAsking }

func (*BeginSigning) check() error { return nil }
func (*BeginAsking) check() error  { return nil }

func (c *SignSets) check() error {
	if len(c.Sets) == 0 || len(c.Sets) > MaxSyncKeys {
		return fmt.Errorf("%d keys, 1 to %d are allowed", len(c.Sets), MaxSyncKeys)
	}
	for i := range c.Sets {
		if err := c.Sets[i].Said.check(); err != nil {
			return err
		}
		if len(c.Sets[i].Said.Signature) == 0 {
			return errors.New("a statement without signature")
		}
	}
	return checkRefs(len(c.Sets), func(i int) KeyRef { return KeyRef{c.Sets[i].Account, c.Sets[i].ID} })
}

func (c *TrustRegion) check() error { return checkName("region", c.Name, maxID) }

func applyBeginSigning(t *tx, _ *BeginSigning) outcome {
	if t.d.region.Signs {
		return conflict("the region signs already")
	}
	t.regionRow().Signs = true
	return done()
}

func applyBeginAsking(t *tx, _ *BeginAsking) outcome {
	if !t.d.region.Signs || t.d.region.Asks {
		return conflict("the region does not sign yet, or asks already")
	}
	t.regionRow().Asks = true
	return done()
}

func applySignSets(t *tx, c *SignSets) outcome {
	for i := range c.Sets {
		said := c.Sets[i].Said
		k := t.key(c.Sets[i].Account, c.Sets[i].ID)
		if k == nil || k.Set == nil || k.Set.Version != said.Version || k.Set.Primary != said.Primary || said.By != t.d.region.Name ||
			k.Set.Said != nil && k.Set.Said.Version == said.Version && len(k.Set.Said.Signature) > 0 {
			continue // changed since, or signed by another leader
		}
		row := *k
		row.Set = k.Set.clone()
		row.Set.supersede(said.By)
		row.Set.Said = &said
		for j := range row.Set.Members {
			if p := said.party(row.Set.Members[j].Region); p != nil {
				row.Set.Members[j].Key = p.Key
			}
		}
		t.tell(&row)
	}
	if len(t.changes) == 0 {
		return conflict("nothing to sign")
	}
	return done()
}

func applyTrustRegion(t *tx, c *TrustRegion) outcome {
	old := t.otherRegion(c.Name)
	if old == nil || old.State != RegionFederated {
		return conflict("the region is not federated")
	}
	o := *old
	o.Trusted = t.incarnation()
	if c.Stop {
		o.Trusted = 0
	}
	if o.Trusted == old.Trusted {
		return done()
	}
	t.putOther(&o)
	return done()
}
