package fsm

import (
	"bytes"
	"slices"
	"testing"
)

// ownersLab has a user with the tokens a and b, a role and a provider, and what belongs to them.
type ownersLab struct {
	*lab
	user, role Identity
	provider   OIDCProvider
}

func newOwnersLab(t *testing.T, tracking bool) *ownersLab {
	l := &ownersLab{
		lab: newRegion(t), user: newUser(1).Identity, role: newIdentity(account1, IdentityRole, 1).Identity,
		provider: newProvider(account1, 1, 0).Provider,
	}
	if tracking {
		l.ok(&BeginTracking{})
	}
	for _, id := range []string{"a", "b"} {
		digest := bytes.Repeat([]byte(id), 32)
		l.user.Credentials = append(l.user.Credentials, Credential{ID: id, Kind: CredentialToken, Digest: digest, Active: true})
	}
	l.ok(&PutIdentity{Identity: l.user})
	l.ok(&PutIdentity{Identity: l.role})
	l.ok(&PutOIDCProvider{Provider: l.provider})
	l.ok(l.login("a", l.user.ID, "a", ""))
	l.ok(l.login("b", l.user.ID, "b", ""))
	l.ok(l.login("jwt", l.role.ID, l.provider.ID, l.provider.URL))
	for _, principal := range []string{l.user.ID, l.role.ID, rootPrincipal} {
		l.ok(&PutConsoleSession{ConsoleSession{account1, principal + ":x", loginLimit}})
	}
	l.ok(&LastCredentialUses{[]CredentialUse{
		{HeldID(l.user.ID, "a"), now0, "vault"}, {HeldID(l.user.ID, "b"), now0, "vault"}, {HeldID(l.user.ID, "c"), now0, "vault"},
	}})
	return l
}

func (l *ownersLab) login(hash, principal, origin, provider string) *PutLogin {
	c := newLogin(hash, origin, loginLimit)
	c.Login.Principal, c.Login.Provider = principal, provider
	return c
}

// keepTokens leaves the user its last n tokens.
func (l *ownersLab) keepTokens(n int) {
	user := *l.state().Identity(l.user.ID)
	user.Credentials = user.Credentials[len(user.Credentials)-n:]
	l.ok(&PutIdentity{user, user.Version})
}

func (l *ownersLab) deleteIdentity(id string) {
	l.ok(&DeleteIdentity{id, l.state().Identity(id).Version})
}

// owned names the logins, console sessions and last uses.
func (l *ownersLab) owned() (names []string) {
	v := &l.state().view
	for login := range from[Login](v, tableLogins, indexID, nil) {
		names = append(names, "login "+login.Hash)
	}
	for s := range v.consoleSessions(account1) {
		names = append(names, "console "+s.ID[:4])
	}
	for u := range from[CredentialUse](v, tableCredentialUses, indexID, nil) {
		names = append(names, "use "+u.ID[len(u.ID)-1:])
	}
	return names
}

func TestNothingOutlivesItsOwner(t *testing.T) {
	t.Parallel()
	all := []string{"login a", "login b", "login jwt", "console AIDA", "console AROA", "console root", "use a", "use b"}
	for _, tt := range []struct {
		name   string
		remove func(*ownersLab)
		gone   []string
	}{
		{"nothing", func(l *ownersLab) { l.keepTokens(2) }, nil},
		{"token", func(l *ownersLab) { l.keepTokens(1) }, []string{"login a", "use a"}},
		{"user", func(l *ownersLab) {
			l.keepTokens(0)
			l.deleteIdentity(l.user.ID)
		}, []string{"login a", "login b", "console AIDA", "use a", "use b"}},
		{"role", func(l *ownersLab) { l.deleteIdentity(l.role.ID) }, []string{"login jwt", "console AROA"}},
		{"provider", func(l *ownersLab) {
			l.ok(&DeleteOIDCProvider{account1, l.provider.URL, l.state().OIDCProvider(account1, l.provider.URL).Version})
		}, []string{"login jwt"}},
	} {
		want := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(tt.gone, name) })
		l := newOwnersLab(t, true)
		tt.remove(l)
		if got := l.owned(); !slices.Equal(got, want) {
			t.Errorf("removing %s leaves %q, want %q", tt.name, got, want)
		}
		checkStored(t, l.state())
		throughSnapshot(t, 0, l.lab, snapshotOf(t, l.state()))

		// A log of 0.3.0 removes nothing and has no uses of tokens. BeginTracking catches up.
		l = newOwnersLab(t, false)
		tt.remove(l)
		if got := l.owned(); !slices.Equal(got, all[:6]) {
			t.Errorf("before BeginTracking, removing %s leaves %q, want %q", tt.name, got, all[:6])
		}
		l.ok(&BeginTracking{})
		want = slices.DeleteFunc(want, func(name string) bool { return slices.Contains(all[6:], name) })
		if got := l.owned(); !slices.Equal(got, want) {
			t.Errorf("removing %s and BeginTracking leave %q, want %q", tt.name, got, want)
		}
	}
}

func TestOwnerRemovedMeanwhile(t *testing.T) {
	t.Parallel()
	l := newOwnersLab(t, true)
	l.deleteIdentity(l.role.ID)
	l.refused(l.login("late", l.role.ID, l.provider.ID, l.provider.URL), now0, Conflict, ownerGone)
	l.refused(&PutConsoleSession{ConsoleSession{account1, l.role.ID + ":y", loginLimit}}, now0, Conflict, ownerGone)
	l.refused(&BeginTracking{}, now0, Conflict, "the region tracks owners already")
}

// TestOwnersRemovedAtHome: one synchronization takes a token, and replaces the provider.
func TestOwnersRemovedAtHome(t *testing.T) {
	t.Parallel()
	l := newOwnersLab(t, true)
	l.user.Credentials, l.provider.ID = l.user.Credentials[1:], "OIDC2"
	d := newDraft(&interner{}, l.state())
	in := newIncoming([]*IdentityRows{{Identities: []Identity{l.user}, Providers: []OIDCProvider{l.provider}}})
	in.tx = &tx{view: d.view, d: d}
	in.stage()
	if err := in.flushWithOrphans(); err != nil {
		t.Fatal(err)
	}
	l.lab = restoredLab(t, d.commit())
	want := []string{"login b", "console AIDA", "console AROA", "console root", "use b"}
	if got := l.owned(); !slices.Equal(got, want) {
		t.Errorf("the synchronization leaves %q, want %q", got, want)
	}
}
