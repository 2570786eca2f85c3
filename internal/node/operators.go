package node

import (
	"context"
	"errors"
	"net/http"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/region"
)

// OperatorWish is the body of POST /v1/operators.
type OperatorWish struct {
	Name string `json:"name"`
}

// routeOperators adds the admin API's part about named operators.
func (n *Node) routeOperators(mux adminMux) {
	mux.handle(acts.ListOperators, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return n.service.Operators(ctx) }))
	mux.handle(acts.AddOperator, n.admin(taking(func(ctx context.Context, wish OperatorWish) (any, error) {
		return n.service.AddOperator(ctx, wish.Name)
	})))
	mux.handle(acts.RemoveOperator, n.admin(func(ctx context.Context, r *http.Request) (any, error) {
		return struct{}{}, n.service.RemoveOperator(ctx, r.PathValue("name"), r.URL.Query().Get("access-key-id"))
	}))
}

// operatorStatusCode returns the HTTP status for an error about named operators, 0 for other errors.
func operatorStatusCode(err error) int {
	switch {
	case errors.Is(err, region.ErrNoOperator):
		return http.StatusNotFound
	case errors.Is(err, region.ErrOperatorKeys):
		return http.StatusConflict
	case errors.Is(err, region.ErrOperatorName):
		return http.StatusBadRequest
	}
	return 0
}
