package fsm

import (
	"errors"
	"iter"
	"slices"
	"strings"
)

// LevelConsoleSessions is the feature level that introduced console sessions.
const LevelConsoleSessions = 14

// Kinds of commands about console sessions.
const (
	KindPutConsoleSession    Kind = 248
	KindDeleteConsoleSession Kind = 249
)

// MaxConsoleSessions is how many console sessions an account can have at one time.
const MaxConsoleSessions = 1000

// consoleShare bounds a principal's sessions to that many times those that are free. One principal gets four
// fifths of the account's, so that the others can still sign in.
const consoleShare = 4

// ConsoleSession says that a console session has not been revoked. Listing the live sessions, not the
// revoked ones, means that a full table can refuse a sign-in but never a sign-out.
type ConsoleSession struct {
	Account string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"` // the principal's ID, a colon and a random text
	Expires int64  `cbor:"3,keyasint"`
}

// PutConsoleSession adds a session, and removes the account's expired ones.
type PutConsoleSession struct {
	Session ConsoleSession `cbor:"1,keyasint"`
}

// DeleteConsoleSession revokes a session, if it is there.
type DeleteConsoleSession struct {
	Account string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"`
}

// Kind implements Body.
func (PutConsoleSession) Kind() Kind    { return KindPutConsoleSession }
func (DeleteConsoleSession) Kind() Kind { return KindDeleteConsoleSession }

const tableConsoleSessions = "console-sessions"

func (s *ConsoleSession) primary() []byte { return name2(nil, s.Account, s.ID) }

func (v *view) consoleSession(account, id string) *ConsoleSession {
	return first[ConsoleSession](v, tableConsoleSessions, pair(account, id))
}

func (v *view) consoleSessions(account string) iter.Seq[*ConsoleSession] {
	return while(from[ConsoleSession](v, tableConsoleSessions, indexID, name2(nil, account, "")),
		func(s *ConsoleSession) bool { return s.Account == account })
}

// ConsoleSession returns a session that has not been revoked, or nil. It may have expired.
func (s *State) ConsoleSession(account, id string) *ConsoleSession {
	return s.consoleSession(account, id)
}

func (c *PutConsoleSession) check() error {
	s := &c.Session
	return errors.Join(checkAccount(s.Account), checkName("session", s.ID, maxID), checkTime("Expires", s.Expires))
}

func (c *DeleteConsoleSession) check() error {
	return errors.Join(checkAccount(c.Account), checkName("session", c.ID, maxID))
}

func applyPutConsoleSession(t *tx, c *PutConsoleSession) outcome {
	s := c.Session
	all := slices.Collect(t.consoleSessions(s.Account))
	expired := slices.DeleteFunc(slices.Clone(all), func(old *ConsoleSession) bool { return old.Expires > t.now })
	free, own := MaxConsoleSessions-len(all)+len(expired), 0
	if principal, _, named := strings.Cut(s.ID, ":"); named {
		for _, other := range all {
			if other.Expires > t.now && strings.HasPrefix(other.ID, s.ID[:len(principal)+1]) {
				own++
			}
		}
	}
	switch {
	case t.account(s.Account) == nil:
		return conflict("no such account")
	case t.d.tracks() && t.sessionOrphaned(&s):
		return conflict(ownerGone)
	case free <= 0:
		return conflict("the account has too many console sessions")
	case own >= consoleShare*free:
		return conflict("the principal has too many console sessions")
	}
	for _, old := range expired {
		t.remove(tableConsoleSessions, old)
	}
	s.Account, s.ID = t.d.interner.string(s.Account), strings.Clone(s.ID)
	t.put(tableConsoleSessions, &s)
	return done()
}

func applyDeleteConsoleSession(t *tx, c *DeleteConsoleSession) outcome {
	if s := t.consoleSession(c.Account, c.ID); s != nil {
		t.remove(tableConsoleSessions, s)
	}
	return done()
}
