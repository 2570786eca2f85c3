package federation

import (
	"context"
	"fmt"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// Trusting says whether this region trusts another one on multi-Region keys.
type Trusting struct {
	Region string `json:"region"`
	// Trusted ends by itself once this region has heard everything from the other one.
	Trusted bool `json:"trusted"`
}

// TrustRegion makes this region trust another one on multi-Region keys without proof. It is for a restored region, when the other one has
// newer versions that were not signed by the region that was the primary then.
func (r *Regions) TrustRegion(ctx context.Context, name string, trust bool) (*Trusting, error) {
	o, err := r.find(ctx, name)
	if err != nil {
		return nil, err
	}
	st, err := r.service.View(ctx)
	if err != nil {
		return nil, err
	}
	switch {
	case o.State != fsm.RegionFederated:
		return nil, fmt.Errorf("region %s is %s: nothing is synced from it", name, stateName(o.State))
	case trust && !st.Unheard():
		return nil, heldError{fmt.Errorf("this region has not lost anything that region %s could know: only one that was restored trusts another", name)}
	}
	err = r.commit(ctx, &fsm.TrustRegion{Name: name, Stop: !trust}, "TrustRegion", name, region.Note{Name: "trusted", Value: fmt.Sprint(trust)})
	return &Trusting{name, trust}, err
}
