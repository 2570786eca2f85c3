package fsm

import (
	"slices"
	"strings"
)

// Logins, console sessions and last uses belong to a user, role, credential or provider. Once a
// region tracks that, they go with their owner, whichever command removes the owner.

// LevelTracking is the feature level that introduced BeginTracking.
const LevelTracking = 15

// KindBeginTracking is the kind of BeginTracking.
const KindBeginTracking Kind = 312

// BeginTracking sets Region.TrackedSince, and removes what has outlived its owner so far. Logs
// without it replay as they always did.
type BeginTracking struct{}

// Kind implements Body.
func (BeginTracking) Kind() Kind { return KindBeginTracking }

func (*BeginTracking) check() error { return nil }

func applyBeginTracking(t *tx, _ *BeginTracking) outcome {
	if t.d.tracks() {
		return conflict("the region tracks owners already")
	}
	t.regionRow().TrackedSince = max(t.now, 1)
	t.removeOrphans("")
	return done()
}

func (d *draft) tracks() bool { return d.region != nil && d.region.TrackedSince != 0 }

// ownerGone is the detail of the refusal of a login or console session whose owner was removed
// while it was being issued.
const ownerGone = "the user, role, credential or provider does not exist"

func (i *Identity) holds(credential string) bool {
	return i != nil && slices.ContainsFunc(i.Credentials, func(c Credential) bool { return c.ID == credential })
}

func (v *view) loginOrphaned(l *Login) bool {
	who := v.identity(l.Principal)
	if l.Provider == "" {
		return !who.holds(l.Origin)
	}
	p := v.oidcProvider(l.Account, l.Provider)
	return who == nil || p == nil || p.ID != l.Origin
}

func (v *view) sessionOrphaned(s *ConsoleSession) bool {
	principal, _, named := strings.Cut(s.ID, ":")
	return named && principal != rootPrincipal && v.identity(principal) == nil
}

// removeOrphans stages the removal of the logins and console sessions without an owner: those of an
// account, or with "" of all. MaxLogins and MaxConsoleSessions bound the work for each account.
func (t *tx) removeOrphans(account string) {
	for l := range from[Login](&t.view, tableLogins, indexAccount, []byte(account)) {
		if !strings.HasPrefix(l.Account, account) {
			break
		}
		if t.loginOrphaned(l) {
			t.remove(tableLogins, l)
		}
	}
	for s := range from[ConsoleSession](&t.view, tableConsoleSessions, indexID, []byte(account)) {
		if !strings.HasPrefix(s.Account, account) {
			break
		}
		if t.sessionOrphaned(s) {
			t.remove(tableConsoleSessions, s)
		}
	}
}

// flushWithOrphans is flush, followed by the removal of what the changes leave without an owner.
func (t *tx) flushWithOrphans() error {
	owners := t.changedOwners()
	if err := t.flush(); err != nil || len(owners) == 0 {
		return err
	}
	return t.d.stage(func(next *tx) { next.cascade(owners) })
}

// changedOwners returns the identities and providers that the command replaces or removes, each
// once and as it was before.
func (t *tx) changedOwners() (owners []any) {
	if !t.d.tracks() {
		return nil
	}
	seen := map[any]bool{}
	for _, c := range t.changes {
		if c.table != tableIdentities && c.table != tableOIDCProviders {
			continue
		}
		if old, _ := t.was(c.row.(identityRow).ref()); old != nil && !seen[old] {
			seen[old] = true
			owners = append(owners, old)
		}
	}
	return owners
}

// cascade removes what belonged to those owners, or to their credentials, that the draft lacks.
func (t *tx) cascade(owners []any) {
	var accounts []string
	for _, owner := range owners {
		switch old := owner.(type) {
		case *OIDCProvider:
			if now := t.oidcProvider(old.Account, old.URL); now == nil || now.ID != old.ID {
				accounts = append(accounts, old.Account)
			}
		case *Identity:
			now := t.identity(old.ID)
			if now == nil {
				accounts = append(accounts, old.Account)
			}
			for _, c := range old.Credentials {
				if !now.holds(c.ID) {
					t.forgetUse(HeldID(old.ID, c.ID))
					accounts = append(accounts, old.Account)
				}
			}
		}
	}
	slices.Sort(accounts)
	for _, account := range slices.Compact(accounts) {
		t.removeOrphans(account)
	}
}
