package api

import (
	"context"
	"strconv"
	"strings"

	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/fault"
)

// throttledText is what throttled clients are told.
const throttledText = "You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls."

// Throttle implements pipeline.Metered.
func (k *kmsCall) Throttle(ctx context.Context, r *pipeline.Request, stage pipeline.Stage) error {
	if !k.metered(&r.Call) {
		return nil
	}
	if stage == pipeline.TargetQuotas {
		return k.charge(ctx, r)
	}
	if row := RowOf(r.Name); row != nil && row.ownQuota() != "" {
		return k.count(ctx, r, throttle.Key{Scope: r.Call.Caller.Account, Quota: row.ownQuota()})
	}
	return nil
}

// Charge counts a request of another protocol against its account's quota of symmetric operations.
func (s *Server) Charge(ctx context.Context, r *pipeline.Request) error {
	k := kmsCall{srv: s}
	if !k.metered(&r.Call) {
		return nil
	}
	return k.count(ctx, r, throttle.Key{Scope: r.Call.Caller.Account, Quota: quotaSymmetric})
}

// metered reports whether there can be a quota that the request counts against: by the configuration, or set for the caller's account or that of
// the key that it is about.
func (k *kmsCall) metered(c *region.Call) bool {
	switch {
	case k.srv.meter == nil:
		return false
	case k.srv.quotas != nil || hasRates(c.State, c.Caller.Account):
		return true
	default:
		return len(c.Targets) > 0 && c.Targets[0].Account != c.Caller.Account && hasRates(c.State, c.Targets[0].Account)
	}
}

func hasRates(st *fsm.State, account string) bool {
	l := st.AccountLimits(account)
	return l != nil && len(l.Rates) > 0
}

// charge counts the call against the quotas of the keys that it uses.
func (k *kmsCall) charge(ctx context.Context, r *pipeline.Request) error {
	c := &r.Call
	switch k.op.Quota {
	case QuotaOfPair:
		return k.count(ctx, r, throttle.Key{Scope: c.Caller.Account, Quota: pairQuota(c.Targets[0].Conditions.DataKeyPairSpec)})
	case QuotaOfChanges:
		return k.count(ctx, r, throttle.Key{Scope: c.Targets[0].ARN, Quota: quotaHotKey})
	case QuotaOfKeys:
		return k.chargeKeys(ctx, r)
	case QuotaOfSymmetric:
		if in, ok := k.in.(*region.GenerateRandomInput); ok && in.CustomKeyStoreID.Set { // random bytes of a store count against the store's quota
			store := &fsm.Key{Account: c.Caller.Account}
			if c.State.KeyStore(store.Account, in.CustomKeyStoreID.Value) != nil { // ids that a caller invents count together
				store.Store = in.CustomKeyStoreID.Value
			}
			return k.count(ctx, r, throttle.Key{Scope: k.srv.service.KeyStoreARN(store), Quota: quotaStore})
		}
	}
	return nil
}

// chargeKeys counts the call against the shared quotas of its keys: of ReEncrypt's two each once.
func (k *kmsCall) chargeKeys(ctx context.Context, r *pipeline.Request) error {
	c := &r.Call
	var counted [2]string
	for i := range c.Targets {
		t := &c.Targets[i]
		if t.Key == nil || i >= len(counted) {
			continue
		}
		if t.Key.Store != "" && (i == 0 || c.Targets[0].Key == nil || c.Targets[0].Key.Store != t.Key.Store) {
			if err := k.count(ctx, r, throttle.Key{Scope: k.srv.service.KeyStoreARN(t.Key), Quota: quotaStore}); err != nil {
				return err
			}
		}
		name := sharedQuota(t.Key.Spec)
		if i > 0 && counted[0] == name {
			continue
		}
		counted[i] = name
		if err := k.count(ctx, r, throttle.Key{Scope: c.Caller.Account, Quota: name}); err != nil {
			return err
		}
	}
	return nil
}

// count takes one request of a quota, or refuses it.
func (k *kmsCall) count(ctx context.Context, r *pipeline.Request, key throttle.Key) error {
	limit := k.srv.quotas.LimitIn(r.Call.State, key)
	if limit.Count == 0 {
		return nil
	}
	account := accountOfScope(key.Scope)
	if k.srv.meter.Allow(ctx, key, limit) {
		k.srv.metrics.counted(account, key.Quota, limit, true)
		return nil
	}
	if err := ctx.Err(); err != nil {
		return fault.Timeout(err)
	}
	k.srv.metrics.counted(account, key.Quota, limit, false)
	if _, store, _ := strings.Cut(key.Scope, "/"); key.Quota == quotaStore && store != "" {
		k.srv.metrics.overStore(store, k.op.Name)
		if row := r.Call.State.KeyStore(account, store); k.srv.usage != nil && row != nil && row.External != nil {
			k.srv.usage.Sample(r.Start, account, usage.SeriesOf(usage.StoreThrottle, store, k.op.Name, "SYMMETRIC_DEFAULT"), 1)
		}
	}
	return k.srv.throttle(r, throttledText)
}

// throttle refuses a request for a quota. Of an account's refusals of an operation, one a second is recorded.
func (s *Server) throttle(r *pipeline.Request, text string) error {
	if r.OutlivesQuota {
		return fault.New(fault.ThrottlingException, "%s", text)
	}
	told, left := s.throttled.Tell(r.Start, throttle.Key{Scope: r.Call.Caller.Account, Quota: r.Label})
	if !told {
		r.OmitRecord()
	} else if left > 0 {
		r.Call.Note("throttledCallsLeftOut", strconv.Itoa(left))
	}
	return fault.New(fault.ThrottlingException, "%s", text)
}
