package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region"
)

// DefaultSite is the site of a node whose configuration names none.
const DefaultSite = "default"

// Place is a node's name and site. Both are empty where they are not known.
type Place struct {
	Name string `json:"name,omitempty"`
	Site string `json:"site,omitempty"`
}

// SetPlace gives the node the name and site that it announces. It is called before Keep.
func (m *Members) SetPlace(p Place) { m.place = p }

// PlaceOf returns a node's name and site as the region has them. Until it has, only this node's own
// are known.
func (m *Members) PlaceOf(id string) Place {
	p := placeOf(m.node.State().Node(id))
	if p.Site == "" && id == m.node.Identity().NodeID {
		return m.place
	}
	return p
}

func placeOf(row *fsm.Node) Place {
	if row == nil || row.Placement == nil {
		return Place{}
	}
	return Place{row.Placement.Name, row.Placement.Site}
}

// knowsSites reports whether all nodes can read the commands about sites.
func (m *Members) knowsSites() bool { return min(m.level, m.node.FeatureLevel()) >= fsm.LevelSites }

// Site is a site of the region.
type Site struct {
	Name string `json:"name"`
	// Nodes counts all its nodes, Voters those that have a vote now.
	Nodes  int `json:"nodes"`
	Voters int `json:"voters"`
	// Standby says that its nodes are to have no vote.
	Standby bool `json:"standby,omitempty"`
	// MayBeLost says that the other sites have a majority of the voters, all of them up, and
	// that no switchover is about to change the voters.
	MayBeLost bool `json:"mayBeLost"`
}

// Sites lists the sites by name, as of the state that this node has applied. down are the voters
// that are known to be down. It returns nil while the site of a node is not known.
func (m *Members) Sites(down []string) []Site {
	st := m.node.State()
	_, cfg := st.Config()
	sites, upAt := map[string]Site{}, map[string]int{}
	voters, up := 0, 0
	for _, s := range cfg.Servers {
		id := string(s.ID)
		name := m.PlaceOf(id).Site
		if name == "" {
			return nil
		}
		site := sites[name]
		site.Name, site.Standby = name, st.Node(id).Standby()
		site.Nodes++
		if s.Suffrage == raft.Voter {
			site.Voters++
			voters++
			if !slices.Contains(down, id) {
				upAt[name]++
				up++
			}
		}
		sites[name] = site
	}
	_, _, losing := pendingVotes(st)
	var all []Site
	for _, name := range slices.Sorted(maps.Keys(sites)) {
		site := sites[name]
		site.MayBeLost = len(losing) == 0 && up-upAt[name] > voters/2
		all = append(all, site)
	}
	return all
}

// sitesTimeout bounds the wait of CheckedSites for a current state.
const sitesTimeout = time.Second

// CheckedSites is Sites after asking the voters. A node that cannot confirm its state says of no
// site that it may be lost: the votes may have moved.
func (m *Members) CheckedSites(ctx context.Context) []Site {
	if sites := m.Sites(nil); len(sites) < 2 {
		return sites
	}
	limit, cancel := context.WithTimeout(ctx, sitesTimeout)
	defer cancel()
	if _, err := m.node.View(limit); err != nil {
		return m.Sites(m.Nodes())
	}
	var down []string
	for _, member := range m.node.Members(ctx) {
		if !member.Reachable {
			down = append(down, member.ID)
		}
	}
	return m.Sites(down)
}

// siteRoles says for each site whether it is a standby site, leaving one node out.
func siteRoles(st *fsm.State, without string) map[string]bool {
	standby := map[string]bool{}
	for n := range st.Nodes() {
		if n.ID != without && n.Placement != nil {
			standby[n.Placement.Site] = n.Placement.Standby
		}
	}
	return standby
}

// checkPlaced names a node whose site is unknown.
func checkPlaced(st *fsm.State) error {
	for n := range st.Nodes() {
		if n.Placement == nil {
			return fmt.Errorf("node %s has not reported its site yet; try again in some seconds, and start or remove it if it is down", n.ID)
		}
	}
	return nil
}

// errNoStandbyYet refuses a standby node below fsm.LevelSites: a node of an earlier release would
// give it a vote.
var errNoStandbyYet = errors.New("standby nodes need release 0.4.0 or later on every node: upgrade the region first")

// placeJoining decides where a joining node belongs, nil while the region cannot store that. A node
// at a standby site is a standby, whether it asks for that or not.
func (m *Members) placeJoining(st *fsm.State, in *joinRequest) (*fsm.Placement, error) {
	asks := in.StandbyLevel > 0
	if !m.knowsSites() || in.Name == "" {
		if asks {
			return nil, errNoStandbyYet
		}
		return nil, nil
	}
	if err := checkPlaced(st); err != nil && asks { // that node may be at the same site
		return nil, err
	}
	roles, site := siteRoles(st, in.NodeID), cmp.Or(in.Site, DefaultSite)
	standby, known := roles[site]
	switch {
	case in.Site == "" && asks && !standby:
		return nil, errors.New("a standby node needs a site of its own: give --site, or set site in the configuration")
	case in.Site == "" && !known && len(roles) > 0:
		return nil, fmt.Errorf("the region's sites are %s: give --site, or set site in the configuration",
			strings.Join(slices.Sorted(maps.Keys(roles)), ", "))
	case asks && known && !standby:
		return nil, fmt.Errorf("the nodes of site %s vote: join without --standby, or at another site", site)
	}
	return &fsm.Placement{Name: in.Name, Site: site, Standby: asks || standby}, nil
}

// Misplaced says why the region does not accept the site in this node's configuration, nil if it
// does. An edited file must not give or take a vote.
func (m *Members) Misplaced() error {
	st, id := m.node.State(), m.node.Identity().NodeID
	standby, known := siteRoles(st, id)[m.place.Site]
	switch row := st.Node(id); {
	case row == nil || !known || standby == row.Standby():
		return nil
	case standby:
		return fmt.Errorf("this node votes, and its configuration names the standby site %s", m.place.Site)
	}
	return fmt.Errorf("this node is a standby, and its configuration names the voting site %s", m.place.Site)
}

// placeToAnnounce is this node's place, or none if the region would not take it.
func (m *Members) placeToAnnounce() Place {
	if !m.knowsSites() || m.Misplaced() != nil {
		return Place{}
	}
	return m.place
}

// recordPlace stores the place that a node has announced.
func (m *Members) recordPlace(ctx context.Context, id string, p Place) error {
	st := m.node.State()
	if p.Site == "" || p == placeOf(st.Node(id)) {
		return nil
	}
	body := &fsm.PlaceNode{ID: id, Name: p.Name, Site: p.Site}
	if placeOf(st.Node(id)).Site == "" { // the first report changes nothing that anybody has seen
		return m.service.ProposeSetup(ctx, body)
	}
	ev := m.nodeEvent("PlaceNode", st, id)
	ev.Details = append(ev.Details, region.Note{Name: "newName", Value: p.Name}, region.Note{Name: "newSite", Value: p.Site})
	return m.service.ProposeOperator(ctx, st, body, ev)
}

// checkLastVoter refuses to remove the only node that is to vote. During a switchover it may have
// no vote yet, so the count of the voters does not show it.
func checkLastVoter(st *fsm.State, id string) error {
	_, cfg := st.Config()
	standbys := 0
	for _, s := range cfg.Servers {
		switch {
		case st.Node(string(s.ID)).Standby():
			standbys++
		case string(s.ID) != id:
			return nil
		}
	}
	if standbys == 0 {
		return nil
	}
	return errkind.Conflict.New("only standby nodes would be left: move the votes to their site first, with 'trent operator switchover'")
}
