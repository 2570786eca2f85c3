package fsm

import (
	"cmp"
	"iter"
)

// behindAll is behind all names: none begins with this byte.
const behindAll = "\xff"

// KeysBackwards yields an account's keys before the id beforeID ("" = all), the last first.
func (s *State) KeysBackwards(account, beforeID string) iter.Seq[*Key] {
	rows := while(backwards[Key](&s.view, tableKeys, indexID, keyName(account, cmp.Or(beforeID, behindAll))), func(k *Key) bool { return k.Account == account })
	return except(rows, func(k *Key) bool { return k.ID == beforeID })
}

// AliasesBackwards yields an account's aliases before the name beforeName ("" = all), the last first.
func (s *State) AliasesBackwards(account, beforeName string) iter.Seq[*Alias] {
	rows := while(backwards[Alias](&s.view, tableAliases, indexID, name2(nil, account, cmp.Or(beforeName, behindAll))), func(a *Alias) bool { return a.Account == account })
	return except(rows, func(a *Alias) bool { return a.Name == beforeName })
}

// except leaves rows out.
func except[T any](rows iter.Seq[*T], out func(*T) bool) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		for row := range rows {
			if !out(row) && !yield(row) {
				return
			}
		}
	}
}

// KeyDate is a date that some keys have.
type KeyDate uint8

// Dates of keys.
const (
	DateOfDeletion KeyDate = iota + 1 // a scheduled deletion's
	DateOfRotation                    // the next automatic rotation's, of keys that are enabled
	DateOfExpiry                      // the earliest of imported material's
)

// keyDates are the indexes of the dates, with what a key's place there is.
var keyDates = [...]struct {
	index string
	place func(*Key) []byte
}{
	DateOfDeletion: {indexDeletion, (*Key).byDeletion},
	DateOfRotation: {indexRotation, (*Key).byRotation},
	DateOfExpiry:   {indexExpiry, (*Key).byExpiry},
}

// DatedKeys yields the keys of all accounts that have a date, the earliest first, each with its place in this order. after is the place
// after which to go on, nil for the start.
func (s *State) DatedKeys(date KeyDate, after []byte) iter.Seq2[*Key, []byte] {
	by := keyDates[date]
	var bound []byte
	if len(after) > 0 {
		bound = append(append(bound, after...), 0)
	}
	return func(yield func(*Key, []byte) bool) {
		for k := range from[Key](&s.view, tableKeys, by.index, bound) {
			if !yield(k, by.place(k)) {
				return
			}
		}
	}
}
