package node

import (
	"context"
	"errors"
	"net/http"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/region"
)

// GuardrailWish is the body of PUT /v1/guardrails/{account}.
type GuardrailWish struct {
	Name     string `json:"name"`
	Document string `json:"document,omitempty"`
}

// routeGuardrails adds the admin API's part about policies over accounts.
func (n *Node) routeGuardrails(mux adminMux) {
	mux.handle(acts.ListGuardrails, n.admin(func(ctx context.Context, r *http.Request) (any, error) {
		return n.service.Guardrails(ctx, r.PathValue("account"))
	}))
	mux.handle(acts.PutGuardrail, n.admin(func(ctx context.Context, r *http.Request) (any, error) {
		var wish GuardrailWish
		if err := decodeAdmin(r, &wish); err != nil {
			return nil, err
		}
		return struct{}{}, n.service.PutGuardrail(ctx, r.PathValue("account"), wish.Name, wish.Document)
	}))
	mux.handle(acts.DeleteGuardrail, n.admin(func(ctx context.Context, r *http.Request) (any, error) {
		return struct{}{}, n.service.DeleteGuardrail(ctx, r.PathValue("account"), r.URL.Query().Get("name"))
	}))
}

// guardrailStatusCode returns the HTTP status for an error about the guardrails of an account, 0 for other errors.
func guardrailStatusCode(err error) int {
	switch {
	case errors.Is(err, region.ErrGuardrail):
		return http.StatusBadRequest
	case errors.Is(err, region.ErrNoAccount), errors.Is(err, region.ErrNoGuardrail):
		return http.StatusNotFound
	}
	return 0
}
