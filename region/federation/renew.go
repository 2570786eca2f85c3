package federation

import (
	"context"
	"errors"
	"fmt"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// Renewal is the new incarnation that a region has begun.
type Renewal struct {
	Region      string `json:"region"`
	Incarnation uint64 `json:"incarnation"`
	// IdentityHome is the region in which this one's identities are decided. Until this region has heard from it again, it refuses what they sign.
	IdentityHome string `json:"identityHome,omitempty"`
}

// Renew begins a new incarnation of this region, as a restore does, because the region was forgotten elsewhere or others know a later
// incarnation of it. The new one is atLeast or higher; a region that has reached atLeast stays as it is. Until the region has heard
// everything from the regions that it is federated with, it is the primary of no key, and the keys that it shares with them do not encrypt.
func (r *Regions) Renew(ctx context.Context, atLeast uint64) (*Renewal, error) {
	st, err := r.service.View(ctx)
	if err != nil {
		return nil, err
	}
	if st.Region() == nil || st.Region().Reborn {
		return nil, errors.New("the region is not initialized, or about to begin a new incarnation")
	}
	if life := st.Region().Incarnation(); atLeast != 0 && life >= atLeast { // the command is repeated
		return &Renewal{Region: r.service.Region(), Incarnation: life}, nil
	}
	now := uint64(r.service.Now().UnixMilli())
	if atLeast > now+farAhead {
		return nil, fmt.Errorf("incarnation %d is too far ahead of region time: no region would accept it", atLeast)
	}
	next := max(now, st.Region().Incarnation()+1, atLeast)
	body := &fsm.BeginIncarnation{Incarnation: next, ClusterID: st.Region().ClusterID}
	if err := r.commit(ctx, body, "BeginIncarnation", r.service.Region(), region.Note{Name: "incarnation", Value: fmt.Sprint(next)}); err != nil {
		return nil, err
	}
	r.log.Warn("federation: this region has started a new incarnation at its operator's request", "incarnation", next)
	out := &Renewal{Region: r.service.Region(), Incarnation: next}
	if h := st.Home(); h != nil {
		out.IdentityHome = h.Name
	}
	return out, nil
}

// farAhead is how far ahead of region time, in milliseconds, an incarnation may be for others to accept it.
const farAhead = 365 * 24 * 60 * 60 * 1000
