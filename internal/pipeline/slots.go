package pipeline

import (
	"cmp"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/trentkms/trent/region/fault"
)

// slots bounds the authenticated requests worked on at one time, in all and for each account, so that a tenant that floods the
// node leaves room for the others, quotas or not. An account may have four times as many requests in flight as slots are free: a
// single busy account gets four fifths of the slots, n of them 4/(4n+1) each, and there is always room for one more account.
// It is safe for concurrent use and takes no lock once an account is known.
type slots struct {
	max      int64
	total    atomic.Int64
	accounts atomic.Pointer[map[string]*atomic.Int64]
	growing  sync.Mutex
}

// fairShare is how many requests an account may have in flight for each slot that is free.
const fairShare = 4

func newSlots(limit int64) *slots {
	a := &slots{max: limit}
	a.accounts.Store(&map[string]*atomic.Int64{})
	return a
}

// enter takes a slot for a request of an account. The returned counter is for leave; it is nil if there is no slot.
func (a *slots) enter(account string) *atomic.Int64 {
	own := a.of(account)
	free := a.max - (a.total.Add(1) - 1)
	if n := own.Add(1) - 1; free <= 0 || n >= fairShare*free {
		a.leave(own)
		return nil
	}
	return own
}

func (a *slots) leave(own *atomic.Int64) {
	own.Add(-1)
	a.total.Add(-1)
}

// of returns an account's counter. Only accounts of the region get here, so there are not many.
func (a *slots) of(account string) *atomic.Int64 {
	if c := (*a.accounts.Load())[account]; c != nil {
		return c
	}
	a.growing.Lock()
	defer a.growing.Unlock()
	known := *a.accounts.Load()
	if c := known[account]; c != nil {
		return c
	}
	next := maps.Clone(known)
	c := new(atomic.Int64)
	next[account] = c
	a.accounts.Store(&next)
	return c
}

// arrive counts a request as one that waits to be authenticated, unless too many do.
func (r *Request) arrive() error {
	if r.waits = true; r.p.waiting.Add(1) > r.p.slots.max {
		return fault.Unavailable(ErrBusy)
	}
	return nil
}

// admit takes a slot for an authenticated request, at its first attempt.
func (r *Request) admit() error {
	if r.slot != nil {
		return nil
	}
	tenant := cmp.Or(r.Tenant, r.Call.Caller.Account)
	if r.Call.Caller.Web != nil {
		tenant = "" // bearers of providers' tokens have one share together
	}
	r.leave()
	if r.slot = r.p.slots.enter(tenant); r.slot == nil {
		r.OmitRecord() // a flood must not fill the audit log; the metrics count it
		r.p.cfg.Metrics.crowded.WithLabelValues(tenant).Inc()
		return fault.Unavailable(ErrCrowded)
	}
	return nil
}

// leave gives back what arrive or admit has taken.
func (r *Request) leave() {
	if r.waits {
		r.p.waiting.Add(-1)
		r.waits = false
	}
	if r.slot != nil {
		r.p.slots.leave(r.slot)
		r.slot = nil
	}
}
