package node

import (
	"context"
	"errors"
	"net/http"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/region"
)

// ServedStoreWish is the body of POST /v1/served-stores.
type ServedStoreWish struct {
	Name string `json:"name"`
	Path string `json:"path,omitempty"`
}

// ServedPolicyWish is the body of PUT /v1/served-stores/{name}/policy.
type ServedPolicyWish struct {
	Policy string `json:"policy"`
}

// routeServedStores adds the admin API's part about stores that the region serves to others.
func (n *Node) routeServedStores(mux adminMux) {
	s := n.service
	named := func(f func(ctx context.Context, name string, r *http.Request) (any, error)) http.HandlerFunc {
		return n.admin(func(ctx context.Context, r *http.Request) (any, error) { return f(ctx, r.PathValue("name"), r) })
	}
	mux.handle(acts.ListServedStores, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return s.ServedStores(ctx) }))
	mux.handle(acts.CreateServedStore, n.admin(taking(func(ctx context.Context, wish ServedStoreWish) (any, error) {
		return s.ServeStore(ctx, wish.Name, wish.Path)
	})))
	mux.handle(acts.DeleteServedStore, named(func(ctx context.Context, name string, _ *http.Request) (any, error) {
		return struct{}{}, s.DeleteServedStore(ctx, name)
	}))
	mux.handle(acts.CreateServedCredential, named(func(ctx context.Context, name string, _ *http.Request) (any, error) {
		return s.AddServedCredential(ctx, name)
	}))
	mux.handle(acts.DeleteServedCredential, named(func(ctx context.Context, name string, r *http.Request) (any, error) {
		return struct{}{}, s.RemoveServedCredential(ctx, name, r.URL.Query().Get("access-key-id"))
	}))
	mux.handle(acts.PutServedKey, named(func(ctx context.Context, name string, r *http.Request) (any, error) {
		var wish region.ServedKeyWish
		if err := decodeAdmin(r, &wish); err != nil {
			return nil, err
		}
		return s.ServeKey(ctx, name, wish)
	}))
	mux.handle(acts.DeleteServedKey, named(func(ctx context.Context, name string, r *http.Request) (any, error) {
		return struct{}{}, s.StopServingKey(ctx, name, r.URL.Query().Get("id"))
	}))
	mux.handle(acts.PutServedPolicy, named(func(ctx context.Context, name string, r *http.Request) (any, error) {
		var wish ServedPolicyWish
		if err := decodeAdmin(r, &wish); err != nil {
			return nil, err
		}
		return struct{}{}, s.SetServedPolicy(ctx, name, wish.Policy)
	}))
	for act, blocked := range map[*acts.Act]bool{acts.BlockServedStore: true, acts.UnblockServedStore: false} {
		mux.handle(act, named(func(ctx context.Context, name string, _ *http.Request) (any, error) {
			return struct{}{}, s.BlockServedStore(ctx, name, blocked)
		}))
	}
}

// servedStatusCode returns the HTTP status for an error about served stores, 0 for other errors.
func servedStatusCode(err error) int {
	switch {
	case errors.Is(err, region.ErrNoServed):
		return http.StatusNotFound
	case errors.Is(err, region.ErrServedExists):
		return http.StatusConflict
	case errors.Is(err, region.ErrServedWish):
		return http.StatusBadRequest
	}
	return 0
}
