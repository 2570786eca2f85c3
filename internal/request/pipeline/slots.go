package pipeline

import (
	"hash/maphash"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/trentkms/trent/internal/base/fair"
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

func newSlots(limit int64) *slots {
	a := &slots{max: limit}
	a.accounts.Store(&map[string]*atomic.Int64{})
	return a
}

// enter takes a slot for a request of an account. The returned counter is for leave; it is nil if there is no slot.
func (a *slots) enter(account string) *atomic.Int64 {
	own := a.of(account)
	free := a.max - (a.total.Add(1) - 1)
	if n := own.Add(1) - 1; free <= 0 || n >= fair.Factor*free {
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

// waiting bounds the requests that wait to be authenticated, by the rule of slots. Networks take the place of
// accounts; there are too many to list, so those with the same hash count as one.
type waiting struct {
	max      int64
	seed     maphash.Seed
	total    atomic.Int64
	networks [1024]atomic.Int64
}

// newWaiting lets one network, such as that of a load balancer, have n requests waiting.
func newWaiting(n int64) *waiting { return &waiting{max: n + n/fair.Factor, seed: maphash.MakeSeed()} }

// arrive counts a request as one that waits to be authenticated, unless too many do.
func (r *Request) arrive() error {
	if r.local != nil {
		return nil
	}
	w := r.p.waiting
	r.waits = &w.networks[maphash.String(w.seed, r.Client.network())%uint64(len(w.networks))]
	if free := w.max - (w.total.Add(1) - 1); r.waits.Add(1)-1 >= fair.Factor*free {
		r.leave()
		return r.shed("authentication", ErrBusy)
	}
	return nil
}

// admit takes a slot for an authenticated request, at its first attempt.
func (r *Request) admit() error {
	if r.slot != nil || r.local != nil {
		return nil
	}
	r.leave()
	if r.slot = r.p.slots.enter(r.Tenant); r.slot == nil {
		r.p.cfg.Metrics.crowded.WithLabelValues(r.Tenant).Inc()
		return r.shed("slots", ErrCrowded)
	}
	if r.slot.Load() > slotsWhenShort && r.p.limits.memoryShort() {
		return r.shed("memory", ErrCrowded)
	}
	return r.admitToAuditLog()
}

// leave gives back what arrive or admit has taken.
func (r *Request) leave() {
	if r.waits != nil {
		r.waits.Add(-1)
		r.p.waiting.total.Add(-1)
		r.waits = nil
	}
	if r.slot != nil {
		r.p.slots.leave(r.slot)
		r.slot = nil
	}
}
