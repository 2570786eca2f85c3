package fair

import (
	"cmp"
	"maps"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Audit shares the bytes of an audit log that has room for a capacity, so that no account makes the
// records of others leave it, or fills its volume, within a window of time. It is safe for concurrent use.
//
// In one window, allowed calls can write two thirds of the capacity before the accounts that write the
// most are slowed. The refused calls of an account can write a quarter, those of a principal a quarter
// of that.
type Audit struct {
	window time.Duration

	mu       sync.Mutex
	capacity float64 // bytes; +Inf for no limit
	all      bucket
	accounts map[string]*auditAccount
	recent   float64 // the sum over accounts
	aged     time.Time
	// strained says that all is empty, so that the usual request takes no lock to be admitted.
	strained atomic.Bool
}

type auditAccount struct {
	recent   float64 // bytes, of which each age takes a part away
	last     time.Time
	refusals tiers
	// grace is for the modest principals of an account that is slowed: its administrator must be able
	// to stop the one that floods.
	grace tiers
}

const (
	// What the refused calls of a principal may write however large the log is: bytes at once, and a second.
	refusalBurst, refusalRate = 8 << 20, 32 << 10
	// maxPrincipals bounds the principals of an account that are told apart; further ones count as one.
	maxPrincipals = 256
	// agesPerWindow is how often in a window old bytes are forgotten.
	agesPerWindow = 64
)

// NewAudit makes the shares of a log without a limit. With a window of 0 no account is ever slowed.
func NewAudit(window time.Duration) *Audit {
	return &Audit{window: window, capacity: math.Inf(1), accounts: map[string]*auditAccount{}, aged: time.Now()}
}

// SetCapacity says how many bytes the log can take before records are lost; 0 is no limit.
func (a *Audit) SetCapacity(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.capacity = float64(bytes); bytes == 0 || a.window == 0 {
		a.capacity = math.Inf(1)
	}
}

// part is a limit that gives a part of the capacity at once, and as much again in each window.
func (a *Audit) part(of float64) limit {
	return limit{a.capacity / of, a.capacity / of / a.window.Seconds()}
}

func (a *Audit) refusalLimit() limit {
	l := a.part(32)
	return limit{min(l.burst, refusalBurst), min(l.rate, refusalRate)}
}

// Proposes counts the record of a change against its principal. Every node that applies it calls Wrote.
func (a *Audit) Proposes(account, principal string, bytes int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	if own := a.account(now, account); a.slowed(now, own) {
		own.grace.spend(now, a.part(1024), principal, float64(bytes))
	}
}

// Wrote counts the record of an allowed call, or without a principal that of a change.
func (a *Audit) Wrote(account, principal string, bytes int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now, n := time.Now(), float64(bytes)
	own := a.account(now, account)
	if principal != "" && a.slowed(now, own) {
		own.grace.spend(now, a.part(1024), principal, n)
	}
	own.recent += n
	a.recent += n
	// What a lone account wrote beyond the limit is no debt that the next account would have to wait for.
	l := a.part(3)
	a.all.spend(now, l, n)
	a.all.spent = min(a.all.spent, l.burst+l.burst/64)
	a.strained.Store(!a.all.has(now, l))
}

// Admits reports whether a principal's call may go on.
func (a *Audit) Admits(account, principal string) bool {
	if !a.strained.Load() {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	own := a.account(now, account)
	if !a.slowed(now, own) {
		return true
	}
	modest, left := own.grace.has(now, a.part(1024), principal)
	return modest && left
}

// slowed reports whether the log grows too fast for others, and the account writes more than its part.
func (a *Audit) slowed(now time.Time, own *auditAccount) bool {
	n := float64(len(a.accounts))
	return n > 1 && own.recent > max(a.recent/n, a.capacity/16) && !a.all.has(now, a.part(3))
}

// Refusal reports whether a refused call gets a record, which Refused then counts, and whether its
// principal floods the log.
func (a *Audit) Refusal(account, principal string) (recorded, floods bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	modest, left := a.account(now, account).refusals.has(now, a.refusalLimit(), principal)
	return modest && left, !modest
}

// Refused counts the record of a refused call. It never slows the account's other calls.
func (a *Audit) Refused(account, principal string, bytes int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := time.Now()
	a.account(now, account).refusals.spend(now, a.refusalLimit(), principal, float64(bytes))
}

// account notes that an account is active, and forgets what lies outside the window.
func (a *Audit) account(now time.Time, name string) *auditAccount {
	if window, since := cmp.Or(a.window, time.Hour), now.Sub(a.aged); since >= window/agesPerWindow {
		kept := math.Exp(-since.Seconds() / window.Seconds())
		a.aged, a.recent = now, 0
		for name, other := range a.accounts {
			if other.recent *= kept; now.Sub(other.last) > window {
				delete(a.accounts, name)
			} else {
				a.recent += other.recent
			}
		}
	}
	own := a.accounts[name]
	if own == nil {
		own = new(auditAccount)
		a.accounts[strings.Clone(name)] = own
	}
	own.last = now
	return own
}

// limit allows burst bytes at once and rate more each second.
type limit struct{ burst, rate float64 }

// bucket is a token bucket that is full when it is zero. The last record that it allows can overdraw it.
type bucket struct {
	spent float64
	at    time.Time
}

func (b *bucket) has(now time.Time, l limit) bool {
	if math.IsInf(l.rate, 1) {
		b.spent = 0
	} else {
		b.spent = max(0, b.spent-l.rate*now.Sub(b.at).Seconds())
	}
	b.at = now
	return b.spent < l.burst
}

func (b *bucket) spend(now time.Time, l limit, n float64) {
	b.has(now, l)
	b.spent += n
}

// tiers limit each principal, and their account to four of them, so that one cannot use up the account's.
type tiers struct {
	account    bucket
	principals map[string]*bucket
}

func (t *tiers) has(now time.Time, l limit, principal string) (ofPrincipal, ofAccount bool) {
	return t.of(now, l, principal).has(now, l), t.account.has(now, limit{Factor * l.burst, Factor * l.rate})
}

func (t *tiers) spend(now time.Time, l limit, principal string, n float64) {
	t.of(now, l, principal).spend(now, l, n)
	t.account.spend(now, limit{Factor * l.burst, Factor * l.rate}, min(n, l.burst)) // one large record must not empty it
}

func (t *tiers) of(now time.Time, l limit, principal string) *bucket {
	if b := t.principals[principal]; b != nil {
		return b
	}
	if len(t.principals) >= maxPrincipals {
		maps.DeleteFunc(t.principals, func(_ string, b *bucket) bool { return b.has(now, l) && b.spent == 0 })
	}
	if len(t.principals) >= maxPrincipals {
		principal = ""
	}
	if t.principals == nil {
		t.principals = map[string]*bucket{}
	}
	if t.principals[principal] == nil {
		t.principals[principal] = new(bucket)
	}
	return t.principals[principal]
}
