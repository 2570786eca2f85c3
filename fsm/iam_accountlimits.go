package fsm

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
)

// LevelAccountLimits is the feature level that introduced what operators set for one account, and the last use of credentials.
const LevelAccountLimits = 11

// KindPutAccountLimits is the kind of PutAccountLimits.
const KindPutAccountLimits Kind = 190

// AccountLimits are the limits that an operator has set for one account. They belong to this region, whichever region is the home of its
// identities. An account without limits has no row.
type AccountLimits struct {
	Account string `cbor:"1,keyasint"`
	// Guardrails cap every principal of the account, sorted by name. None is no cap.
	Guardrails []Guardrail `cbor:"2,keyasint,omitempty"`
	// Quotas are the account's own resource quotas. Those that are 0 are the region's.
	Quotas AccountQuotas `cbor:"3,keyasint"`
	// Rates are the account's own request quotas, sorted by name.
	Rates []RequestRate `cbor:"4,keyasint,omitempty"`
	// Version is the index of the last change of the row.
	Version uint64 `cbor:"30,keyasint"`
}

// Guardrail is a policy that caps an account: what AWS calls a service control policy.
type Guardrail struct {
	Name      string `cbor:"1,keyasint"`
	Document  string `cbor:"2,keyasint"`
	UpdatedAt int64  `cbor:"3,keyasint"`
}

// AccountQuotas are those of the quotas of a region that one account can have for itself.
type AccountQuotas struct {
	Keys          int `cbor:"1,keyasint,omitempty"`
	AliasesPerKey int `cbor:"2,keyasint,omitempty"`
	GrantsPerKey  int `cbor:"3,keyasint,omitempty"`
}

// RequestRate is a request quota: Count requests in an interval, or no limit if Count is 0.
type RequestRate struct {
	Name  string `cbor:"1,keyasint"`
	Count int    `cbor:"2,keyasint,omitempty"`
	// Interval is in microseconds.
	Interval int64 `cbor:"3,keyasint,omitempty"`
}

// MaxGuardrails is how many guard rails an account has at most, MaxGuardrailBytes how long one may be with its white space.
const (
	MaxGuardrails     = 10
	MaxGuardrailBytes = 32 << 10
)

// PutAccountLimits replaces the limits of an account whose row's version was Was (0 = it had none). An empty row is removed.
type PutAccountLimits struct {
	Limits AccountLimits `cbor:"1,keyasint"`
	Was    uint64        `cbor:"2,keyasint,omitempty"`
}

// Kind implements Body.
func (PutAccountLimits) Kind() Kind { return KindPutAccountLimits }

const tableAccountLimits = "account-limits"

func (l *AccountLimits) primary() []byte { return name1(nil, l.Account) }

func (l *AccountLimits) empty() bool {
	return len(l.Guardrails) == 0 && l.Quotas == AccountQuotas{} && len(l.Rates) == 0
}

func (v *view) accountLimits(account string) *AccountLimits {
	return first[AccountLimits](v, tableAccountLimits, account)
}

// limited remembers whether anything is set for any account of a state: every request asks, and mostly nothing is.
type limited struct{ known, any atomic.Bool }

// AccountLimits returns what an operator has set for an account, nil if nothing is.
func (s *State) AccountLimits(account string) *AccountLimits {
	if !s.limited.known.Load() {
		for range s.AllAccountLimits() {
			s.limited.any.Store(true)
			break
		}
		s.limited.known.Store(true)
	}
	if !s.limited.any.Load() {
		return nil
	}
	return s.accountLimits(account)
}

// AllAccountLimits yields what operators have set, ordered by account.
func (s *State) AllAccountLimits() iter.Seq[*AccountLimits] {
	return from[AccountLimits](&s.view, tableAccountLimits, indexID, nil)
}

// QuotasOf returns the resource quotas of an account: the region's, with the account's own in their place.
func (s *State) QuotasOf(account string) Quotas { return s.quotas.with(s.AccountLimits(account)) }

func (t *tx) quotasOf(account string) Quotas { return t.d.quotas.with(t.accountLimits(account)) }

func (q Quotas) with(l *AccountLimits) Quotas {
	if l != nil {
		q.KeysPerAccount = cmp.Or(l.Quotas.Keys, q.KeysPerAccount)
		q.AliasesPerKey = cmp.Or(l.Quotas.AliasesPerKey, q.AliasesPerKey)
		q.GrantsPerKey = cmp.Or(l.Quotas.GrantsPerKey, q.GrantsPerKey)
	}
	return q
}

func (c *PutAccountLimits) check() error {
	l, q := &c.Limits, &c.Limits.Quotas
	for i := range l.Guardrails {
		g := &l.Guardrails[i]
		if g.Document == "" || len(g.Document) > MaxGuardrailBytes || i > 0 && l.Guardrails[i-1].Name >= g.Name {
			return errors.New("guard rails out of order, or an empty or too long one")
		}
		if err := errors.Join(checkName("name of a guard rail", g.Name, maxIdentityName), checkTime("UpdatedAt", g.UpdatedAt)); err != nil {
			return err
		}
	}
	for i := range l.Rates {
		r := &l.Rates[i]
		if r.Name == "" || len(r.Name) > maxIdentityName || i > 0 && l.Rates[i-1].Name >= r.Name {
			return errors.New("request quotas out of order, or without a name")
		}
		if r.Count < 0 || r.Interval < 0 || (r.Count == 0) != (r.Interval == 0) {
			return errors.New("a request quota that is neither a rate nor no limit")
		}
	}
	return errors.Join(
		checkAccount(l.Account), checkLength("number of guard rails", len(l.Guardrails), MaxGuardrails),
		checkLength("number of request quotas", len(l.Rates), maxTags), checkLength("quota of keys", q.Keys, maxQuota),
		checkLength("quota of aliases", q.AliasesPerKey, maxQuota), checkLength("quota of grants", q.GrantsPerKey, maxQuota),
	)
}

func applyPutAccountLimits(t *tx, c *PutAccountLimits) outcome {
	l, old, was := c.Limits, t.accountLimits(c.Limits.Account), uint64(0)
	if old != nil {
		was = old.Version
	}
	switch {
	case was != c.Was:
		return stale("what is set for the account has changed")
	case t.account(l.Account) == nil && !l.empty():
		return conflict("the account does not exist")
	case old == nil && l.empty():
		return conflict("nothing is set for the account")
	case l.empty():
		t.remove(tableAccountLimits, old)
		return done()
	}
	l.Version = t.index
	t.put(tableAccountLimits, &l)
	return done()
}

// Guardrail returns a guard rail by its name, nil if there is none.
func (l *AccountLimits) Guardrail(name string) *Guardrail {
	if l == nil {
		return nil
	}
	i, found := slices.BinarySearchFunc(l.Guardrails, name, func(g Guardrail, name string) int { return strings.Compare(g.Name, name) })
	if !found {
		return nil
	}
	return &l.Guardrails[i]
}

// Rate returns the account's own request quota of a name, nil if it has none.
func (l *AccountLimits) Rate(name string) *RequestRate {
	if l == nil {
		return nil
	}
	i, found := slices.BinarySearchFunc(l.Rates, name, func(r RequestRate, name string) int { return strings.Compare(r.Name, name) })
	if !found {
		return nil
	}
	return &l.Rates[i]
}
