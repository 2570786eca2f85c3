package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/region"
)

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

type ShownQuotas struct {
	Quotas []ShownQuota `json:"Quotas"`
}

// QuotaWish is the body of PUT /v1/quotas. Without an Account it applies to all accounts that have no such quota of their own. Without a
// Value the account gets the region's quota again.
type QuotaWish struct {
	Name    string   `json:"name"`
	Value   *float64 `json:"value"`
	Account string   `json:"account,omitempty"`
}

// routeQuotas adds the admin API's part about quotas.
func (n *Node) routeQuotas(mux adminMux) {
	mux.handle(acts.ListQuotas, n.admin(func(ctx context.Context, r *http.Request) (any, error) {
		q := r.URL.Query()
		return n.showQuotas(ctx, q.Get("account"), q.Get("use") != "")
	}))
	mux.handle(acts.SetQuota, n.admin(taking(func(ctx context.Context, wish QuotaWish) (any, error) {
		return struct{}{}, n.setQuota(ctx, &wish)
	})))
}

func (n *Node) setQuota(ctx context.Context, wish *QuotaWish) error {
	if region.IsResourceQuota(wish.Name) {
		return n.setResourceQuota(ctx, wish)
	}
	value := 0.0
	if wish.Value != nil {
		value = *wish.Value
	}
	rate, err := api.RequestRate(wish.Name, value)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", region.ErrQuota, err)
	case wish.Account == "":
		return fmt.Errorf("%w: the request quotas of all accounts are in the nodes' configuration (quota_profile); here they are set for one account", region.ErrQuota)
	}
	name := rate.Name
	if wish.Value == nil {
		rate = nil
	}
	return n.service.SetRequestRate(ctx, wish.Account, name, rate)
}

func (n *Node) setResourceQuota(ctx context.Context, wish *QuotaWish) error {
	var value *int
	if wish.Value != nil {
		whole := int(*wish.Value)
		if float64(whole) != *wish.Value {
			return fmt.Errorf("%w: %v is not a whole number", region.ErrQuota, *wish.Value)
		}
		value = &whole
	}
	switch {
	case wish.Account != "":
		return n.service.SetAccountQuota(ctx, wish.Account, wish.Name, value)
	case value == nil:
		return fmt.Errorf("%w: the value is missing", region.ErrQuota)
	}
	return n.service.SetResourceQuota(ctx, wish.Name, *value)
}

// showQuotas lists the resource quotas, then the request quotas, of an account, or for "" those of accounts without quotas of their own.
// The request quotas are this node's.
func (n *Node) showQuotas(ctx context.Context, account string, withUse bool) (ShownQuotas, error) {
	all, err := n.service.ResourceQuotas(ctx, account)
	if err != nil {
		return ShownQuotas{}, err
	}
	var uses map[string]region.QuotaUse
	if withUse {
		if uses, err = n.service.QuotaUses(ctx); err != nil {
			return ShownQuotas{}, err
		}
	}
	var out ShownQuotas
	for _, q := range all {
		shown := ShownQuota{ServiceCode: "kms", QuotaName: q.Name, Value: float64(q.Value), Unit: "None", Adjustable: q.Adjustable}
		if withUse {
			use := uses[q.Name]
			shown.InUse, shown.InUseBy = &use.Most, use.By
		}
		out.Quotas = append(out.Quotas, shown)
	}
	rates := n.cfg.Limits.Quotas.In(n.service.State(), account)
	for _, name := range slices.Sorted(maps.Keys(rates)) {
		out.Quotas = append(out.Quotas, ShownQuota{ServiceCode: "kms", QuotaName: name, Value: rates[name].Rate(), Unit: "None", Adjustable: true})
	}
	return out, nil
}

// quotaStatusCode returns the HTTP status for an error about quotas, 0 for other errors.
func quotaStatusCode(err error) int {
	if errors.Is(err, region.ErrQuota) {
		return http.StatusBadRequest
	}
	return 0
}
