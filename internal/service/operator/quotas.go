package operator

import (
	"context"

	"github.com/trentkms/trent/internal/base/effect"
)

// Quotas.
var (
	ListQuotas = row("GET /v1/quotas", "ListQuotas", Policy, effect.ReadsMetadata, "operator quotas",
		func(ctx context.Context, b *Backend, in ListQuotasRequest) (ShownQuotas, error) {
			return b.Node.Quotas(ctx, in.Account, in.Use)
		})
	SetQuota = row("PUT /v1/quotas", "SetQuota", Policy, effect.ChangesRights, "operator quotas set",
		func(ctx context.Context, b *Backend, in SetQuotaRequest) (None, error) {
			return None{}, b.Node.SetQuota(ctx, in)
		})
)

type quotasNode interface {
	Quotas(ctx context.Context, account string, withUse bool) (ShownQuotas, error)
	SetQuota(ctx context.Context, in SetQuotaRequest) error
}

// ListQuotasRequest is the request of ListQuotas.
type ListQuotasRequest struct {
	Account string `json:"-" query:"account"`
	Use     bool   `json:"-" query:"use"`
}

// ShownQuotas is its response.
type ShownQuotas struct {
	Quotas []ShownQuota `json:"Quotas"`
}

// ShownQuota is a quota in the shape of Service Quotas.
type ShownQuota struct {
	ServiceCode string  `json:"ServiceCode"`
	QuotaName   string  `json:"QuotaName"`
	Value       float64 `json:"Value"`
	Unit        string  `json:"Unit"`
	Adjustable  bool    `json:"Adjustable"`
	GlobalQuota bool    `json:"GlobalQuota"`
	// InUse is the highest use of a resource quota, by the account or key InUseBy. It is only set on request, with ?use=1.
	InUse   *int   `json:"InUse,omitempty"`
	InUseBy string `json:"InUseBy,omitempty"`
}

// SetQuotaRequest is the request of SetQuota.
type SetQuotaRequest struct {
	Name    string   `json:"name"`
	Value   *float64 `json:"value"`             // nil gives the account the region's quota again
	Account string   `json:"account,omitempty"` // if empty, all accounts that have no such quota of their own
}
