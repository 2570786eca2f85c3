// Package usage counts a node's calls by outcome, so that charts and metrics need not read the audit
// log. It keeps, in one file outside Raft:
//   - by the minute for a day: each account, and its 100 busiest keys;
//   - by the day for 90 days: each account and each used key, with its main callers and last use;
//   - in both ways: the samples of each [Series] of an account's external key stores.
//
// An account counts all its calls, a key only cryptographic operations. Counting a call touches
// memory alone; the file is written once a minute. What is missing, after a crash or because the
// file reached its bound, is a gap in every [Report] that it concerns.
package usage

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// Outcome is how a call ended. Its value is a position in the file.
type Outcome uint8

// The outcomes.
const (
	Succeeded Outcome = iota
	Denied            // by policies
	Throttled
	Rejected // any other fault of the request, such as a disabled key
	Failed   // a fault of the service
	outcomes
)

// Counts are calls by outcome.
type Counts [outcomes]uint64

func (c *Counts) add(more Counts) {
	for i, n := range more {
		c[i] += n
	}
}

// Total is the number of all calls.
func (c Counts) Total() (total uint64) {
	for _, n := range c {
		total += n
	}
	return total
}

// Call is a call that has ended.
type Call struct {
	At        time.Time
	Account   string // for which it counts
	Operation string
	// Caller is the user or role. Session is who exactly it was, and may be the same.
	Caller, Session string
	Outcome         Outcome
	Error           string // the error's code
}

// Last is the latest call of some kind.
type Last struct {
	_                        struct{} `cbor:",toarray"`
	Unix                     int64    // 0 if there was none
	Operation, Caller, Error string
}

func (l *Last) update(other Last) {
	if other.Unix >= l.Unix {
		*l = other
	}
}

// Tally are the calls of an operation, a caller or a key.
type Tally struct {
	_      struct{} `cbor:",toarray"`
	Name   string
	Counts Counts
	// Inherited are the calls of those whose place it has taken.
	Inherited uint64
}

func (t *Tally) weight() uint64 { return t.Counts.Total() + t.Inherited }

// Bounds of the lists in a row. A key keeps more than its ten main callers, so that those are not
// displaced by the many who call once.
const (
	maxOperations = 1000 // more than there are
	keyCallers    = 16
	maxRanked     = 100 // keys and callers of an account
)

// tallies is a bounded list that keeps the frequent names, by the Space-Saving algorithm (Metwally,
// Agrawal and El Abbadi, 2005): a new name takes the place of the lightest one, and inherits its
// weight. Counts are never too high, and are exact while nothing is inherited.
type tallies []Tally

func (list *tallies) add(t Tally, limit int) {
	for i := range *list {
		if have := &(*list)[i]; have.Name == t.Name {
			have.Counts.add(t.Counts)
			have.Inherited += t.Inherited
			return
		}
	}
	if len(*list) < limit {
		*list = append(*list, t)
		return
	}
	lightest, least := 0, ^uint64(0)
	for i := range *list {
		if w := (*list)[i].weight(); w < least {
			lightest, least = i, w
		}
	}
	t.Inherited += least
	(*list)[lightest] = t
}

func (list *tallies) merge(other tallies, limit int) {
	for _, t := range other {
		list.add(t, limit)
	}
}

func (list tallies) sum() (sum Counts) {
	for i := range list {
		sum.add(list[i].Counts)
	}
	return sum
}

// busiest returns the names with the most calls, in that order.
func busiest(counts map[string]Counts, limit int) tallies {
	list := make(tallies, 0, len(counts))
	for name, c := range counts {
		list = append(list, Tally{Name: name, Counts: c})
	}
	slices.SortFunc(list, func(a, b Tally) int {
		if order := cmp.Compare(b.Counts.Total(), a.Counts.Total()); order != 0 {
			return order
		}
		return strings.Compare(a.Name, b.Name)
	})
	return list[:min(len(list), limit)]
}

// row are the calls of an account or a key in some period.
type row struct {
	Operations tallies `cbor:"1,keyasint,omitempty"`
	Callers    tallies `cbor:"2,keyasint,omitempty"`
	// Keys are the busiest of an account's day; MoreKeys says that others were used too.
	Keys        tallies `cbor:"3,keyasint,omitempty"`
	MoreKeys    bool    `cbor:"4,keyasint,omitempty"`
	LastUse     Last    `cbor:"5,keyasint,omitzero"`
	LastFailure Last    `cbor:"6,keyasint,omitzero"`
	// Prefix is what the callers' names have in common. Only the file has it, and has the names without it.
	Prefix string `cbor:"7,keyasint,omitempty"`
}

func (r *row) count(c *Call, callers int) {
	one := Tally{Name: c.Operation}
	one.Counts[c.Outcome] = 1
	r.Operations.add(one, maxOperations)
	one.Name = c.Caller
	r.Callers.add(one, callers)
	last := &r.LastUse
	if c.Outcome != Succeeded {
		last = &r.LastFailure
	}
	last.update(Last{Unix: c.At.Unix(), Operation: c.Operation, Caller: c.Session, Error: c.Error})
}

func (r *row) merge(other *row, callers int) {
	r.Operations.merge(other.Operations, maxOperations)
	r.Callers.merge(other.Callers, callers)
	r.LastUse.update(other.LastUse)
	r.LastFailure.update(other.LastFailure)
}

// minuteRow are the calls of an account in one minute, or in a part of it.
type minuteRow struct {
	Operations tallies            `cbor:"1,keyasint,omitempty"`
	Keys       map[string]tallies `cbor:"2,keyasint,omitempty"` // the operations on each
	MoreKeys   bool               `cbor:"3,keyasint,omitempty"`
}
