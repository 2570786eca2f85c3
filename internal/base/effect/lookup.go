package effect

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"
)

// Event is a kind of audit record.
type Event struct{ Source, Name string }

// row is a line of a generated table. In a map literal, gofmt would move all values for one long
// key.
type row[Key comparable] struct {
	key     Key
	effects Set
}

func index[Key comparable](rows []row[Key]) map[Key]Set {
	all := make(map[Key]Set, len(rows))
	for _, r := range rows {
		all[r.key] = r.effects
	}
	return all
}

// OfEvent returns the effects of an audit record's event, whichever release wrote the record. They
// are 0 for an event that this release does not know.
func OfEvent(source, name string) Set {
	e := Event{source, name}
	return calls[e] | ownEvents[e]
}

// Events returns all known events, by source and name. The slice is the caller's.
func Events() []Event {
	all := slices.AppendSeq(slices.Collect(maps.Keys(calls)), maps.Keys(ownEvents))
	slices.SortFunc(all, func(a, b Event) int {
		return cmp.Or(strings.Compare(a.Source, b.Source), strings.Compare(a.Name, b.Name))
	})
	return slices.Compact(all)
}

// OfAction returns the effects of the operations that an action allows, 0 if no row has the action.
// An action without a service is one of KMS.
func OfAction(action string) Set {
	if !strings.Contains(action, ":") {
		var room [64]byte // every request asks, and a long concatenation would allocate
		return actions[string(append(append(room[:0], "kms:"...), action...))]
	}
	return actions[action]
}

// Actions returns the actions of all rows, by name.
func Actions() iter.Seq2[string, Set] {
	return func(yield func(string, Set) bool) {
		for _, action := range slices.Sorted(maps.Keys(actions)) {
			if !yield(action, actions[action]) {
				return
			}
		}
	}
}
