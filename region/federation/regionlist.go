package federation

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region/link"
)

// Lag is how far the synchronization with another region is behind, as the leader measures it.
type Lag struct {
	// Behind bounds the age of the oldest change of the region that this one has not taken over. While the region does not answer it grows,
	// whether there are such changes or not.
	Behind time.Duration
	// Delay is how old the changes of the latest part were when they were taken over, 0 if there were none.
	Delay time.Duration
	// Missing is how many changed keys the region has announced that are not taken over yet.
	Missing int
	// Untaken is how many keys were changed here that the region has not taken over, UntakenAge the age of the oldest of these changes.
	Untaken    int
	UntakenAge time.Duration
	// Pending is the number of multi-Region keys shared with the region for which a change waits for another region.
	Pending int
}

// RegionInfo is a region as this node knows it.
type RegionInfo struct {
	Region      string   `json:"region"`
	State       string   `json:"state"` // self, federated, pending, introduced, forgotten
	By          string   `json:"introducedBy,omitempty"`
	ClusterID   string   `json:"clusterId"`
	Incarnation uint64   `json:"incarnation"`
	Authority   string   `json:"authority"` // fingerprint
	Addresses   []string `json:"addresses,omitempty"`
	// Members is the number of its nodes that are alive in the pool.
	Members     int       `json:"members"`
	Reachable   bool      `json:"reachable"`
	LastContact time.Time `json:"lastContact,omitzero"`
	// The lag is known only on the leader; type Lag describes its values. KeysShared counts the multi-Region keys with a member there.
	LagSeconds       *float64 `json:"lagSeconds,omitempty"`
	LastDelaySeconds *float64 `json:"lastDelaySeconds,omitempty"`
	MissingChanges   *int     `json:"missingChanges,omitempty"`
	UntakenChanges   *int     `json:"untakenChanges,omitempty"`
	UntakenSeconds   *float64 `json:"untakenSeconds,omitempty"`
	PendingChanges   *int     `json:"pendingChanges,omitempty"`
	KeysShared       int      `json:"keysShared"`
	Fence            uint64   `json:"fence,omitempty"`
	// ForgottenBy says that a federated region has forgotten this one, with this fence.
	ForgottenBy *Forgotten `json:"forgottenBy,omitempty"`
	// StillKnownBy are the regions that still have to forget this one, which was forgotten here.
	StillKnownBy []string `json:"stillKnownBy,omitempty"`
	// IdentityHome is, for this region, the home of its identities, and IdentitySeconds for how long they may have differed there.
	IdentityHome    string   `json:"identityHome,omitempty"`
	IdentitySeconds *float64 `json:"identityStalenessSeconds,omitempty"`
	// FollowsHere says that this region is the home of the other one's identities.
	FollowsHere bool `json:"followsIdentitiesHere,omitempty"`
	// SessionsAccepted says that temporary credentials of the other region are valid in this one.
	SessionsAccepted bool `json:"sessionsAccepted,omitempty"`
	// Problem is why the last exchange with the region failed.
	Problem string `json:"problem,omitempty"`
}

// Forgotten says that a region was forgotten, and with which fence.
type Forgotten struct {
	Region string `json:"region"` // the forgotten region; in RegionInfo the one that has forgotten it
	Fence  uint64 `json:"fence"`
}

func stateName(s fsm.RegionState) string {
	switch s {
	case fsm.RegionPending:
		return "pending"
	case fsm.RegionFederated:
		return "federated"
	case fsm.RegionForgotten:
		return "forgotten"
	case fsm.RegionIntroduced:
		return "introduced"
	}
	return fmt.Sprint("state ", uint8(s))
}

// PendingAdvice says what makes a region that is pending here, in the region of that name, a federated one. A token helps where consent does
// not: the region that introduced the two may know only an earlier region of either name.
func PendingAdvice(here string) []string {
	return []string{
		"its operator must still confirm: 'trent operator region confirm " + here + "' there",
		"if that is refused or changes nothing, join with a token from it: 'trent operator region token create " + here + "' there",
	}
}

// SetLag sets the function that returns the lag of each region. It is known only on the leader.
func (r *Regions) SetLag(lag func() map[string]Lag) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lag = lag
}

// Lags returns the lag of each region, nil if this node does not know it.
func (r *Regions) Lags() map[string]Lag {
	r.mu.Lock()
	lag := r.lag
	r.mu.Unlock()
	if _, leads := r.node.Leading(); lag == nil || !leads {
		return nil
	}
	return lag()
}

// List lists this region and the others, as this node sees them.
func (r *Regions) List(ctx context.Context) ([]RegionInfo, error) {
	st, err := r.service.View(ctx)
	if err != nil {
		return nil, err
	}
	if st.Region() == nil {
		return nil, errors.New("the region is not initialized")
	}
	members, lags := r.wire.Members(), r.Lags()
	peers := map[string]link.Peer{}
	for _, p := range r.wire.Peers() {
		peers[p.Region] = p
	}
	self := r.selfInfo(st)
	self.Members = members[self.Region]
	all := []RegionInfo{self}
	for o := range st.OtherRegions() {
		info := r.info(st, o, peers[o.Name])
		info.Members = members[o.Name]
		if lag, ok := lags[o.Name]; ok {
			info.lag(&lag)
		}
		all = append(all, info)
	}
	return all, nil
}

// selfInfo describes this region, without its nodes.
func (r *Regions) selfInfo(st *fsm.State) RegionInfo {
	self := RegionInfo{
		Region: st.Region().Name, State: "self", ClusterID: st.Region().ClusterID, Incarnation: st.Region().Incarnation(),
		Addresses: r.addresses(st), Reachable: true, LastContact: r.service.Now().UTC(),
	}
	if a := st.Authority(); a != nil {
		self.Authority = fingerprint(a.Cert)
	}
	if h := st.Home(); h != nil {
		age := r.service.IdentityStaleness(st).Seconds()
		self.IdentityHome, self.IdentitySeconds = h.Name, &age
	}
	return self
}

// info describes another region, without its nodes and the synchronization with it.
func (r *Regions) info(st *fsm.State, o *fsm.OtherRegion, p link.Peer) RegionInfo {
	info := RegionInfo{
		Region: o.Name, State: stateName(o.State), By: o.By, ClusterID: o.ClusterID, Incarnation: o.Incarnation, Authority: fingerprint(o.CA),
		Addresses: o.Addresses, Reachable: p.Reachable, Fence: o.Fence,
	}
	if at := p.LastContact; !at.IsZero() {
		info.LastContact = at.UTC()
	}
	info.KeysShared, _ = st.SharedWith(o.Name)
	info.FollowsHere, info.SessionsAccepted = o.Follows, st.AcceptsSessionsOf(o.Name)
	info.StillKnownBy = r.stillKnownBy(st, o)
	r.mu.Lock()
	if t := r.talks[o.Name]; t != nil && o.State != fsm.RegionForgotten {
		info.Problem = t.failed
	}
	r.mu.Unlock()
	if f, ok := r.forgottenElsewhere(o); ok {
		info.ForgottenBy = &f
	}
	return info
}

// lag adds the state of the synchronization.
func (i *RegionInfo) lag(l *Lag) {
	behind, delay, untaken := l.Behind.Seconds(), l.Delay.Seconds(), l.UntakenAge.Seconds()
	i.LagSeconds, i.LastDelaySeconds, i.UntakenSeconds = &behind, &delay, &untaken
	i.MissingChanges, i.UntakenChanges, i.PendingChanges = &l.Missing, &l.Untaken, &l.Pending
}
