// Package effect says what operations do. Every row of every table declares a Set, and whatever
// treats a kind of operation specially asks the Set and keeps no list of names.
//
// Code that has the row reads the row. Code that has only an action or an audit record asks
// OfAction or OfEvent, whose tables are generated from the rows.
package effect

import "strings"

// Set is the effects of an operation that succeeds. The zero value means "not classified".
type Set uint16

// The effects.
const (
	// ReadsMetadata is for operations that do nothing else. It stands alone.
	ReadsMetadata Set = 1 << iota
	// UsesKey does cryptography in the HSM or with a secret's value.
	UsesKey
	// ReleasesPlaintext answers with plaintext, a data key, a shared secret or a secret's value.
	ReleasesPlaintext
	// Exports hands out wrapped key material or encrypted state.
	Exports
	// ReturnsCredential answers with a new credential.
	ReturnsCredential
	// AcceptsCredential registers a credential that the caller has made, such as a certificate.
	AcceptsCredential
	// GrantsRights may let somebody do more.
	GrantsRights
	// RevokesRights may let somebody do less.
	RevokesRights
	// Destroys deletes something for good, or schedules that.
	Destroys
	// Rescues calls off a destruction.
	Rescues
	// AddsMaterial stores key material or a secret's value. What clients encrypt with it cannot be
	// read in a region that has lost the change.
	AddsMaterial
	// Changes is any other change of the state.
	Changes
	// Transient stands beside other effects that a restore need not report: they end by themselves,
	// happen again, or are a step of another event.
	Transient
)

// Pairs of effects that most readers do not tell apart.
const (
	IssuesCredential = ReturnsCredential | AcceptsCredential
	ChangesRights    = GrantsRights | RevokesRights
)

// names are those of the constants, by bit.
var names = [...]string{
	"ReadsMetadata", "UsesKey", "ReleasesPlaintext", "Exports", "ReturnsCredential", "AcceptsCredential",
	"GrantsRights", "RevokesRights", "Destroys", "Rescues", "AddsMaterial", "Changes", "Transient",
}

// Has reports whether s has any of some effects.
func (s Set) Has(some Set) bool { return s&some != 0 }

// May is Has for a precaution: an operation that is not classified may do anything.
func (s Set) May(some Set) bool { return s == 0 || s.Has(some) }

// ReadOnly reports whether the operation is known to leave the state as it is.
func (s Set) ReadOnly() bool {
	return !s.May(AcceptsCredential | ChangesRights | Destroys | Rescues | AddsMaterial | Changes)
}

// String returns the set as a Go expression.
func (s Set) String() string {
	var has []string
	for bit, name := range names {
		if s.Has(1 << bit) {
			has = append(has, name)
		}
	}
	if has == nil {
		return "0"
	}
	return strings.Join(has, " | ")
}
