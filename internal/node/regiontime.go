package node

import (
	"context"

	"github.com/trentkms/trent/api/acts"
)

// TimeWish is the body of a request for acts.SetBackTime.
type TimeWish struct {
	DryRun bool `json:"dryRun,omitempty"`
}

// routeTime adds the admin API's part about region time.
func (n *Node) routeTime(mux adminMux) {
	mux.handle(acts.SetBackTime, n.admin(taking(func(ctx context.Context, wish TimeWish) (any, error) {
		return n.members.SetBackTime(ctx, wish.DryRun)
	})))
}
