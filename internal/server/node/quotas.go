package node

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

func (n backend) SetQuota(ctx context.Context, in operator.SetQuotaRequest) error {
	if region.IsResourceQuota(in.Name) {
		return n.setResourceQuota(ctx, in)
	}
	value := 0.0
	if in.Value != nil {
		value = *in.Value
	}
	rate, err := api.RequestRate(in.Name, value)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", region.ErrQuota, err)
	case in.Account == "":
		return fmt.Errorf("%w: the request quotas of all accounts are in the nodes' configuration (quota_profile); here they are set for one account", region.ErrQuota)
	}
	name := rate.Name
	if in.Value == nil {
		rate = nil
	}
	return n.service.SetRequestRate(ctx, in.Account, name, rate)
}

func (n *Node) setResourceQuota(ctx context.Context, in operator.SetQuotaRequest) error {
	var value *int
	if in.Value != nil {
		whole := int(*in.Value)
		if float64(whole) != *in.Value {
			return fmt.Errorf("%w: %v is not a whole number", region.ErrQuota, *in.Value)
		}
		value = &whole
	}
	switch {
	case in.Account != "":
		return n.service.SetAccountQuota(ctx, in.Account, in.Name, value)
	case value == nil:
		return fmt.Errorf("%w: the value is missing", region.ErrQuota)
	}
	return n.service.SetResourceQuota(ctx, in.Name, *value)
}

// Quotas lists the resource quotas, then the request quotas, of an account, or for "" those of accounts without quotas of their own.
// The request quotas are this node's.
func (n backend) Quotas(ctx context.Context, account string, withUse bool) (operator.ShownQuotas, error) {
	all, err := n.service.ResourceQuotas(ctx, account)
	if err != nil {
		return operator.ShownQuotas{}, err
	}
	var uses map[string]region.QuotaUse
	if withUse {
		if uses, err = n.service.QuotaUses(ctx); err != nil {
			return operator.ShownQuotas{}, err
		}
	}
	var out operator.ShownQuotas
	for _, q := range all {
		shown := operator.ShownQuota{ServiceCode: "kms", QuotaName: q.Name, Value: float64(q.Value), Unit: "None", Adjustable: q.Adjustable}
		if withUse {
			use := uses[q.Name]
			shown.InUse, shown.InUseBy = &use.Most, use.By
		}
		out.Quotas = append(out.Quotas, shown)
	}
	rates := n.cfg.Limits.Quotas.In(n.service.State(), account)
	for _, name := range slices.Sorted(maps.Keys(rates)) {
		out.Quotas = append(out.Quotas, operator.ShownQuota{ServiceCode: "kms", QuotaName: name, Value: rates[name].Rate(), Unit: "None", Adjustable: true})
	}
	return out, nil
}
