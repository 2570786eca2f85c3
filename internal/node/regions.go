package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/trentkms/trent/api/acts"
)

// Other regions in the admin API.

// maxRegionToken bounds a federation token, in bytes.
const maxRegionToken = 32 << 10

// RegionTokenWish is the body of POST /v1/regions/tokens; the answer is a JoinTokenGiven.
type RegionTokenWish struct {
	Region string `json:"region"`
	Life   string `json:"life,omitempty"` // a duration such as 30m
}

// RegionAcceptWish is the body of POST /v1/regions/accept.
type RegionAcceptWish struct {
	Token  string `json:"token"`
	DryRun bool   `json:"dryRun,omitempty"`
}

// RegionForgetWish is the body of POST /v1/regions/{name}/forget.
type RegionForgetWish struct {
	DryRun bool `json:"dryRun,omitempty"`
	Force  bool `json:"force,omitempty"`
}

// RegionHomeWish is the body of POST /v1/regions/{name}/home.
type RegionHomeWish struct {
	DryRun  bool `json:"dryRun,omitempty"`
	Replace bool `json:"replace,omitempty"`
}

// RegionRenewWish is the body of POST /v1/region/incarnation.
type RegionRenewWish struct {
	AtLeast uint64 `json:"atLeast,omitempty"`
}

var errNoRegions = errors.New("this node has no cluster block in its configuration: nodes of other regions cannot reach it")

func (n *Node) routeRegions(mux adminMux) {
	route := func(act *acts.Act, f func(ctx context.Context, name string, body []byte) (any, error)) {
		mux.handle(act, n.admin(func(ctx context.Context, r *http.Request) (any, error) {
			if n.regions == nil {
				return nil, errNoRegions
			}
			body, err := readAdmin(r, 2*maxRegionToken)
			if err != nil {
				return nil, err
			}
			defer clear(body)
			return f(ctx, r.PathValue("name"), body)
		}))
	}
	route(acts.ListRegions, func(ctx context.Context, _ string, _ []byte) (any, error) { return n.regions.List(ctx) })
	route(acts.CreateFederationToken, wished(func(ctx context.Context, _ string, wish RegionTokenWish) (any, error) {
		life, err := tokenLife(wish.Life)
		if err != nil {
			return nil, err
		}
		token, expires, err := n.regions.NewToken(ctx, wish.Region, life)
		return JoinTokenGiven{token, expires}, err
	}))
	route(acts.ListFederationTokens, func(ctx context.Context, _ string, _ []byte) (any, error) { return n.regions.Tokens(ctx) })
	route(acts.WithdrawFederationToken, func(ctx context.Context, id string, _ []byte) (any, error) {
		return struct{}{}, n.regions.WithdrawToken(ctx, id)
	})
	route(acts.FederateRegion, wished(func(ctx context.Context, _ string, wish RegionAcceptWish) (any, error) {
		return n.regions.Accept(ctx, wish.Token, wish.DryRun)
	}))
	route(acts.ConfirmRegion, func(ctx context.Context, name string, _ []byte) (any, error) {
		return struct{}{}, n.regions.Confirm(ctx, name)
	})
	route(acts.UnfederateRegion, func(ctx context.Context, name string, _ []byte) (any, error) {
		return struct{}{}, n.regions.Unfederate(ctx, name)
	})
	route(acts.ForgetRegion, wished(func(ctx context.Context, name string, wish RegionForgetWish) (any, error) {
		return n.regions.ForgetRegion(ctx, name, wish.DryRun, wish.Force)
	}))
	route(acts.BeginIncarnation, wished(func(ctx context.Context, _ string, wish RegionRenewWish) (any, error) {
		return n.regions.Renew(ctx, wish.AtLeast)
	}))
	route(acts.TrustRegion, func(ctx context.Context, name string, _ []byte) (any, error) {
		return n.regions.TrustRegion(ctx, name, true)
	})
	route(acts.DistrustRegion, func(ctx context.Context, name string, _ []byte) (any, error) {
		return n.regions.TrustRegion(ctx, name, false)
	})
	route(acts.ShareIdentities, func(ctx context.Context, name string, _ []byte) (any, error) {
		return struct{}{}, n.service.ShareIdentities(ctx, name, true)
	})
	route(acts.UnshareIdentities, func(ctx context.Context, name string, _ []byte) (any, error) {
		return struct{}{}, n.service.ShareIdentities(ctx, name, false)
	})
	route(acts.SetHomeRegion, wished(func(ctx context.Context, name string, wish RegionHomeWish) (any, error) {
		return n.service.AdoptHome(ctx, name, wish.DryRun, wish.Replace)
	}))
}

// wished decodes the body of a request about a region.
func wished[Wish any](f func(ctx context.Context, name string, wish Wish) (any, error)) func(context.Context, string, []byte) (any, error) {
	return func(ctx context.Context, name string, body []byte) (any, error) {
		var wish Wish
		if err := json.Unmarshal(body, &wish); err != nil {
			return nil, fmt.Errorf("the request: %w", err)
		}
		return f(ctx, name, wish)
	}
}
