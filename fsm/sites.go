package fsm

import (
	"errors"
	"fmt"
	"slices"
)

// LevelSites is the feature level that introduced the names and sites of nodes, and standby nodes.
const LevelSites = 15

// Kinds of commands about sites.
const (
	KindPlaceNode       Kind = 370
	KindAdmitPlacedNode Kind = 371
	KindSetVotingSites  Kind = 372
)

// maxSites bounds the sites that one command names.
const maxSites = 64

// Placement says where a node is. All nodes of a site have the same Standby. It goes with the
// node's row, so a new cluster (Reincarnate) begins without standby sites.
type Placement struct {
	Name string `cbor:"1,keyasint"`
	Site string `cbor:"2,keyasint"`
	// Standby says that the node is to have no vote. During a switchover it may still have one.
	Standby bool `cbor:"3,keyasint,omitempty"`
}

// Standby reports whether a node is to have no vote. The node may be nil.
func (n *Node) Standby() bool { return n != nil && n.Placement != nil && n.Placement.Standby }

// PlaceNode gives a node its name and site. It never changes whether the node votes.
type PlaceNode struct {
	ID   string `cbor:"1,keyasint"`
	Name string `cbor:"2,keyasint"`
	Site string `cbor:"3,keyasint"`
}

// AdmitPlacedNode is AdmitNode with a placement, so that no leader ever sees a standby node
// without knowing that it is one.
type AdmitPlacedNode struct {
	Admit     AdmitNode `cbor:"1,keyasint"`
	Placement Placement `cbor:"2,keyasint"`
}

// SetVotingSites makes the nodes of all other sites standby nodes. The leader then changes the
// Raft configuration to match.
type SetVotingSites struct {
	Sites []string `cbor:"1,keyasint"`
}

// Kind implements Body.
func (PlaceNode) Kind() Kind       { return KindPlaceNode }
func (AdmitPlacedNode) Kind() Kind { return KindAdmitPlacedNode }
func (SetVotingSites) Kind() Kind  { return KindSetVotingSites }

func (p *Placement) check() error {
	return errors.Join(checkName("node name", p.Name, maxID), checkName("site", p.Site, maxID))
}

func (c *PlaceNode) check() error {
	return errors.Join(checkName("node id", c.ID, maxID), (&Placement{Name: c.Name, Site: c.Site}).check())
}

func (c *AdmitPlacedNode) check() error { return errors.Join(c.Admit.check(), c.Placement.check()) }

func (c *SetVotingSites) check() error {
	if len(c.Sites) == 0 || len(c.Sites) > maxSites {
		return fmt.Errorf("%d voting sites, 1 to %d are allowed", len(c.Sites), maxSites)
	}
	for _, site := range c.Sites {
		if err := checkName("site", site, maxID); err != nil {
			return err
		}
	}
	return nil
}

// Reasons for which a node cannot be at a site.
const (
	refusedVotingSite  = "the nodes of that site vote, and this one is a standby"
	refusedStandbySite = "the nodes of that site are standby nodes, and this one votes"
)

// fitsSite refuses a placement that would mix voters and standby nodes at one site.
func (t *tx) fitsSite(id string, p *Placement) outcome {
	for n := range from[Node](&t.view, tableNodes, indexID, nil) {
		switch {
		case n.ID == id || n.Placement == nil || n.Placement.Site != p.Site || n.Placement.Standby == p.Standby:
		case p.Standby:
			return conflict(refusedVotingSite)
		default:
			return conflict(refusedStandbySite)
		}
	}
	return done()
}

func (t *tx) place(node Node, p Placement) {
	node.Placement, node.Version = &p, t.index
	t.put(tableNodes, &node)
}

func applyPlaceNode(t *tx, c *PlaceNode) outcome {
	node := t.node(c.ID)
	if node == nil {
		return conflict("the node does not belong to the region")
	}
	p := Placement{Name: c.Name, Site: c.Site, Standby: node.Standby()}
	if out := t.fitsSite(c.ID, &p); !out.ok() {
		return out
	}
	t.place(*node, p)
	return done()
}

func applyAdmitPlacedNode(t *tx, c *AdmitPlacedNode) outcome {
	if out := t.fitsSite(c.Admit.Node.ID, &c.Placement); !out.ok() {
		return out
	}
	return t.admit(&c.Admit, &c.Placement)
}

func applySetVotingSites(t *tx, c *SetVotingSites) outcome {
	voters := 0
	for n := range from[Node](&t.view, tableNodes, indexID, nil) {
		if n.Placement == nil {
			return conflict("a node has not reported its site")
		}
		p := *n.Placement
		p.Standby = !slices.Contains(c.Sites, p.Site)
		if !p.Standby && t.configured(n.ID) {
			voters++
		}
		if p != *n.Placement {
			t.place(*n, p)
		}
	}
	if voters == 0 {
		return conflict("no node would vote")
	}
	return done()
}
