package node

import (
	"context"
	"errors"
	"net/http"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/region"
)

// ServiceWish is the body of POST /v1/services.
type ServiceWish struct {
	Name string `json:"name"`
}

// routeServices adds the admin API's part about registered services.
func (n *Node) routeServices(mux adminMux) {
	mux.handle(acts.ListServices, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return n.service.Services(ctx) }))
	mux.handle(acts.CreateService, n.admin(taking(func(ctx context.Context, wish ServiceWish) (any, error) {
		return n.service.RegisterService(ctx, wish.Name)
	})))
	mux.handle(acts.DeleteService, n.admin(func(ctx context.Context, r *http.Request) (any, error) {
		return struct{}{}, n.service.DeleteService(ctx, r.PathValue("name"), r.URL.Query().Get("access-key-id"))
	}))
}

// serviceStatusCode returns the HTTP status for an error about services, 0 for other errors.
func serviceStatusCode(err error) int {
	switch {
	case errors.Is(err, region.ErrNoService):
		return http.StatusNotFound
	case errors.Is(err, region.ErrServiceKeys):
		return http.StatusConflict
	case errors.Is(err, region.ErrServiceName):
		return http.StatusBadRequest
	}
	return 0
}
