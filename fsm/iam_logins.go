package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
)

// LevelLogins is the feature level that introduced logins and CreateAliasedKey.
const LevelLogins = 14

// Kinds of commands about logins.
const (
	KindPutLogin    Kind = 280
	KindRenewLogin  Kind = 281
	KindDeleteLogin Kind = 282
)

// Bounds of logins.
const (
	MaxLogins = 10_000 // of an account
	// MaxLoginsOfHolder is for one credential, or one subject in one role. Many clients never log out,
	// so the next login ends the one that would expire first.
	MaxLoginsOfHolder = 1000
	// MaxLoginClaims bounds [Login.ClaimsSize].
	MaxLoginClaims = 2048
)

// LoginsFull is the detail of the refusal at MaxLogins.
const LoginsFull = "the account has too many logins"

// Login is a short-lived token that can be renewed and revoked. It holds in this region only.
type Login struct {
	// Hash is the token's SHA-256 in hexadecimal. ID is no secret.
	Hash    string `cbor:"1,keyasint"`
	ID      string `cbor:"2,keyasint"`
	Account string `cbor:"3,keyasint"`
	// Principal is the unique id of a user or role, Origin that of the user's credential or of the provider.
	// The login ends with either.
	Principal string `cbor:"4,keyasint"`
	Origin    string `cbor:"5,keyasint"`
	Issued    int64  `cbor:"6,keyasint"`
	// Renewals move Expires, up to Limit.
	Expires int64 `cbor:"7,keyasint"`
	Limit   int64 `cbor:"8,keyasint"`

	// Provider is the URL of the provider whose token began a role's session. The rest is of that session.
	Provider       string `cbor:"9,keyasint,omitempty"`
	Name           string `cbor:"10,keyasint,omitempty"`
	Subject        string `cbor:"11,keyasint,omitempty"`
	Audience       string `cbor:"12,keyasint,omitempty"`
	SourceIdentity string `cbor:"13,keyasint,omitempty"`
	Tags           []Tag  `cbor:"14,keyasint,omitempty"`

	// Version is the index of the login. Renewals leave it, so that they disturb no change under way.
	Version uint64 `cbor:"30,keyasint"`
}

// PutLogin adds a login, and removes some of the account's expired ones.
type PutLogin struct {
	Login Login `cbor:"1,keyasint"`
}

// RenewLogin moves the end of a login that has not ended.
type RenewLogin struct {
	Hash    string `cbor:"1,keyasint"`
	Expires int64  `cbor:"2,keyasint"`
}

// DeleteLogin revokes a login, if it is there.
type DeleteLogin struct {
	Hash string `cbor:"1,keyasint"`
}

// Kind implements Body.
func (PutLogin) Kind() Kind    { return KindPutLogin }
func (RenewLogin) Kind() Kind  { return KindRenewLogin }
func (DeleteLogin) Kind() Kind { return KindDeleteLogin }

const (
	tableLogins = "logins"
	loginHash   = 64
	// loginsSwept is how many expired logins a new one removes at most.
	loginsSwept = 16
)

func (l *Login) primary() []byte   { return name1(nil, l.Hash) }
func (l *Login) byAccount() []byte { return l.byExpiry(l.ofAccount()) }
func (l *Login) byHolder() []byte  { return l.byExpiry(l.ofHolder()) }
func (l *Login) ofAccount() []byte { return name2(nil, l.Account, "") }

// ofHolder is a hash, since a subject can be long and hold any byte.
func (l *Login) ofHolder() []byte {
	sum := sha256.Sum256(name3(l.ofAccount(), l.Principal, l.Origin, l.Subject))
	return sum[:]
}

func (l *Login) byExpiry(prefix []byte) []byte {
	return name1(binary.BigEndian.AppendUint64(prefix, uint64(l.Expires)), l.Hash) //nolint:gosec // checkTime refuses a negative time
}

// countLogins counts the keys of an index that begin with prefix, without visiting them.
func (v *view) countLogins(index string, prefix []byte) int {
	tree := v.tables.indexes[schema().place(tableLogins, index)]
	rank := func(bound string) int {
		low, high := 0, tree.Len()
		for low < high {
			middle := (low + high) / 2
			if key, _, _ := tree.GetAt(middle); key < bound {
				low = middle + 1
			} else {
				high = middle
			}
		}
		return low
	}
	return rank(string(prefix)+"\xff") - rank(string(prefix)) // no time begins with 0xff
}

// ClaimsSize is the size of what the provider's token has brought.
func (l *Login) ClaimsSize() int {
	return len(l.Name) + len(l.Subject) + len(l.Audience) + len(l.SourceIdentity) + tagsSize(l.Tags)
}

func (v *view) login(hash string) *Login { return first[Login](v, tableLogins, hash) }

// Login returns a login that has not been revoked, or nil. It may have expired.
func (s *State) Login(hash string) *Login { return s.login(hash) }

func (c *PutLogin) check() error {
	l := &c.Login
	if l.Expires > l.Limit {
		return errors.New("a login that expires after its limit")
	}
	return errors.Join(checkName("hash", l.Hash, loginHash), checkName("login id", l.ID, maxID), checkAccount(l.Account),
		checkName("principal", l.Principal, maxID), checkName("origin", l.Origin, maxID),
		checkTime("Issued", l.Issued), checkTime("Expires", l.Expires), checkTime("Limit", l.Limit),
		checkLength("length of the provider", len(l.Provider), maxProviderURL),
		checkLength("size of the claims", l.ClaimsSize(), MaxLoginClaims))
}

func (c *RenewLogin) check() error {
	return errors.Join(checkName("hash", c.Hash, loginHash), checkTime("Expires", c.Expires))
}

func (c *DeleteLogin) check() error { return checkName("hash", c.Hash, loginHash) }

func applyPutLogin(t *tx, c *PutLogin) outcome {
	l := c.Login
	switch {
	case t.account(l.Account) == nil:
		return conflict("no such account")
	case t.login(l.Hash) != nil:
		return conflict("the token is taken")
	case t.d.tracks() && t.loginOrphaned(&l):
		return conflict(ownerGone)
	}
	var ended []*Login
	account, holder := l.ofAccount(), l.ofHolder()
	for old := range from[Login](&t.view, tableLogins, indexAccount, account) {
		if old.Account != l.Account || old.Expires > t.now || len(ended) == loginsSwept {
			break
		}
		ended = append(ended, old)
	}
	if t.countLogins(indexPrincipal, holder) >= MaxLoginsOfHolder {
		for soonest := range from[Login](&t.view, tableLogins, indexPrincipal, holder) {
			if !slices.Contains(ended, soonest) {
				ended = append(ended, soonest)
			}
			break
		}
	}
	if len(ended) == 0 && t.countLogins(indexAccount, account) >= MaxLogins {
		return conflict(LoginsFull)
	}
	for _, old := range ended {
		t.remove(tableLogins, old)
	}
	l.Account, l.Hash, l.Version = t.d.interner.string(l.Account), strings.Clone(l.Hash), t.index
	t.put(tableLogins, &l)
	return done()
}

func applyRenewLogin(t *tx, c *RenewLogin) outcome {
	old := t.login(c.Hash)
	if old == nil || old.Expires <= t.now {
		return conflict("the login has ended")
	}
	l := *old
	l.Expires = min(c.Expires, l.Limit)
	t.put(tableLogins, &l)
	return done()
}

func applyDeleteLogin(t *tx, c *DeleteLogin) outcome {
	if l := t.login(c.Hash); l != nil {
		t.remove(tableLogins, l)
	}
	return done()
}

// endLogins removes the logins that were issued after a time.
func (t *tx) endLogins(after int64) {
	for l := range from[Login](&t.view, tableLogins, indexID, nil) {
		if l.Issued > after {
			t.remove(tableLogins, l)
		}
	}
}
