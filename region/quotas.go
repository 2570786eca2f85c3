package region

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
)

// ResourceQuota is one quota on what an account or a key can have.
type ResourceQuota struct {
	Name       string
	Value      int
	Adjustable bool
}

// quotaRow ties a quota's name to its value, to the one that an account can have for itself, nil if it cannot, and to how much a key uses of it,
// nil if it is on accounts.
type quotaRow struct {
	name       string
	adjustable bool
	value      func(*fsm.Quotas) *int
	own        func(*fsm.AccountQuotas) *int
	used       func(*fsm.Key) int
}

// resourceQuotas is the table of the resource quotas.
var resourceQuotas = []quotaRow{
	{"KMS keys", true, func(q *fsm.Quotas) *int { return &q.KeysPerAccount }, func(q *fsm.AccountQuotas) *int { return &q.Keys }, nil},
	{"Aliases per KMS key", true, func(q *fsm.Quotas) *int { return &q.AliasesPerKey }, func(q *fsm.AccountQuotas) *int { return &q.AliasesPerKey }, func(k *fsm.Key) int { return int(k.AliasCount) }},
	{"Grants per KMS key", true, func(q *fsm.Quotas) *int { return &q.GrantsPerKey }, func(q *fsm.AccountQuotas) *int { return &q.GrantsPerKey }, func(k *fsm.Key) int { return int(k.GrantCount) }},
	{"Tags per KMS key", false, func(q *fsm.Quotas) *int { return &q.TagsPerKey }, nil, func(k *fsm.Key) int { return len(k.Tags) }},
	{"Key policy document size", false, func(q *fsm.Quotas) *int { return &q.PolicyBytes }, nil, func(k *fsm.Key) int { return len(k.Policy) }},
	{"On-demand rotations per KMS key", false, func(q *fsm.Quotas) *int { return &q.OnDemandRotations }, nil, func(k *fsm.Key) int { return int(k.OnDemandRotations) }},
}

// ErrQuota reports a quota that cannot be set, or not to this value.
var ErrQuota = errkind.Invalid.New("the quota cannot be set")

// ResourceQuotas lists the resource quotas in force: those of an account, or those of accounts that have none of their own for "".
func (s *Service) ResourceQuotas(ctx context.Context, account string) ([]ResourceQuota, error) {
	st, err := s.View(ctx)
	if err != nil {
		return nil, err
	}
	if account != "" && st.Account(account) == nil {
		return nil, ErrNoAccount
	}
	q := st.QuotasOf(account)
	list := make([]ResourceQuota, len(resourceQuotas))
	for i, r := range resourceQuotas {
		list[i] = ResourceQuota{r.name, *r.value(&q), r.adjustable}
	}
	return append(list, storageQuotas(st, account)...), nil
}

// IsResourceQuota reports whether a name is that of a resource quota, in any case.
func IsResourceQuota(name string) bool {
	return isStorageQuota(name) || slices.ContainsFunc(resourceQuotas, func(r quotaRow) bool { return strings.EqualFold(r.name, name) })
}

// adjustable finds a quota that can be set to a value.
func adjustable(name string, value int) (quotaRow, error) {
	for _, r := range resourceQuotas {
		switch {
		case !strings.EqualFold(r.name, name):
		case !r.adjustable:
			return r, fmt.Errorf("%w: %q is fixed", ErrQuota, r.name)
		case value < 1 || value > maxResourceQuota:
			return r, fmt.Errorf("%w: %q is %d, but must be 1 to %d", ErrQuota, r.name, value, maxResourceQuota)
		default:
			return r, nil
		}
	}
	return quotaRow{}, fmt.Errorf("%w: there is no quota %q", ErrQuota, name)
}

// SetResourceQuota sets an adjustable quota for every account of the region that has none of its own. A quota below what already exists
// removes nothing, but refuses new resources.
func (s *Service) SetResourceQuota(ctx context.Context, name string, value int) error {
	if isStorageQuota(name) {
		return s.setStorageQuota(ctx, "", name, &value)
	}
	r, err := adjustable(name, value)
	if err != nil {
		return err
	}
	st, err := s.View(ctx)
	if err != nil {
		return err
	}
	q := st.Quotas()
	*r.value(&q) = value
	return s.ProposeOperator(ctx, st, &fsm.SetQuotas{Quotas: q}, OperatorEvent{Name: "SetQuota", At: s.Now(), Details: []Note{
		{"quotaName", r.name}, {"value", strconv.Itoa(value)},
	}})
}

// SetAccountQuota sets an adjustable quota for one account; with nil the region's applies again.
func (s *Service) SetAccountQuota(ctx context.Context, account, name string, value *int) error {
	if isStorageQuota(name) && account != "" {
		return s.setStorageQuota(ctx, account, name, value)
	}
	next := 1 // any that is possible
	if value != nil {
		next = *value
	}
	r, err := adjustable(name, next)
	if err != nil {
		return err
	}
	return s.changeLimits(ctx, account, "SetQuota", quotaNotes(account, r.name, value != nil, strconv.Itoa(next)), func(l *fsm.AccountLimits) error {
		if *r.own(&l.Quotas) = next; value == nil {
			*r.own(&l.Quotas) = 0
		}
		return nil
	})
}

// SetRequestRate sets a request quota for one account, which overrides the nodes' configuration; with nil the configuration applies again.
// Package api knows the names.
func (s *Service) SetRequestRate(ctx context.Context, account, name string, rate *fsm.RequestRate) error {
	shown := ""
	if rate != nil {
		shown = fmt.Sprintf("%d in %v", rate.Count, time.Duration(rate.Interval)*time.Microsecond)
		if rate.Count == 0 {
			shown = "unlimited"
		}
	}
	return s.changeLimits(ctx, account, "SetQuota", quotaNotes(account, name, rate != nil, shown), func(l *fsm.AccountLimits) error {
		l.Rates = slices.DeleteFunc(slices.Clone(l.Rates), func(r fsm.RequestRate) bool { return r.Name == name })
		if rate != nil {
			l.Rates = append(l.Rates, *rate)
			slices.SortFunc(l.Rates, func(a, b fsm.RequestRate) int { return strings.Compare(a.Name, b.Name) })
		}
		return nil
	})
}

func quotaNotes(account, name string, set bool, value string) []Note {
	if !set {
		value = "default"
	}
	return []Note{{"account", account}, {"quotaName", name}, {"value", value}}
}

// maxResourceQuota is the largest value of a quota.
const maxResourceQuota = 10_000_000
