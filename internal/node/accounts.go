package node

import (
	"context"
	"errors"
	"net/http"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/region"
)

// AccountWish is the body of POST /v1/accounts.
type AccountWish struct {
	ID string `json:"id"`
}

// routeAccounts adds the admin API's part about accounts.
func (n *Node) routeAccounts(mux adminMux) {
	mux.handle(acts.ListAccounts, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return n.service.Accounts(ctx) }))
	mux.handle(acts.CreateAccount, n.admin(taking(func(ctx context.Context, wish AccountWish) (any, error) { return n.service.CreateAccount(ctx, wish.ID) })))
}

// accountStatusCode returns the HTTP status for an error about accounts, 0 for other errors.
func accountStatusCode(err error) int {
	switch {
	case errors.Is(err, region.ErrAccountID):
		return http.StatusBadRequest
	case errors.Is(err, region.ErrAccountExists):
		return http.StatusConflict
	}
	return 0
}
