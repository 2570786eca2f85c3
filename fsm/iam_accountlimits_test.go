package fsm

import "testing"

func TestAccountLimits(t *testing.T) {
	l := newRegion(t)
	limits := func(version uint64, change func(*AccountLimits)) *PutAccountLimits {
		a := AccountLimits{Account: account1}
		change(&a)
		return &PutAccountLimits{a, version}
	}
	guarded := func(a *AccountLimits) { a.Guardrails = []Guardrail{{"deny", "{}", now0}} }
	l.refused(limits(0, func(*AccountLimits) {}), now0, Conflict, "nothing is set for the account")
	l.refused(limits(7, guarded), now0, Stale, "what is set for the account has changed")
	unknown := limits(0, guarded)
	unknown.Limits.Account = "777788889999"
	l.refused(unknown, now0, Conflict, "the account does not exist")

	doc := Read{Doc: DocAccountLimits, Account: account1}
	if l.state().Version(doc) != 0 {
		t.Error("what is not there has a version")
	}
	decided := l.command(&PutAccount{Account{ID: account2, CreatedAt: now0}})
	decided.Reads = []Read{doc}
	l.ok(limits(0, guarded))
	version := l.state().Version(doc)
	if version == 0 || l.state().AccountLimits(account1).Guardrail("deny") == nil || l.state().AccountLimits(account1).Guardrail("other") != nil {
		t.Errorf("set is %+v", l.state().AccountLimits(account1))
	}
	if r := l.fsm.Apply(l.entry(decided)).(Result); r.Code != Stale {
		t.Errorf("a change that was decided before the guard rail took effect: %+v", r)
	}

	l.ok(limits(version, func(a *AccountLimits) {
		a.Quotas = AccountQuotas{Keys: 1, AliasesPerKey: 1}
		a.Rates = []RequestRate{{"CreateKey request rate", 0, 0}}
	}))
	if q := l.state().QuotasOf(account1); q.KeysPerAccount != 1 || q.AliasesPerKey != 1 || q.GrantsPerKey != DefaultQuotas().GrantsPerKey {
		t.Errorf("quotas of the account are %+v", q)
	}
	if l.state().QuotasOf(account2) != l.state().Quotas() {
		t.Error("another account has them too")
	}
	l.ok(newKey(account1, 1))
	l.refused(newKey(account1, 2), now0, Stale, "the account's keys are at the quota")
	l.ok(&CreateAlias{account1, "alias/a", keyID(1)})
	l.refused(&CreateAlias{account1, "alias/b", keyID(1)}, now0, Stale, "the key's aliases are at the quota")
	throughSnapshot(t, 0, l, snapshotOf(t, l.state()))

	l.ok(limits(l.state().Version(doc), func(*AccountLimits) {}))
	if l.state().AccountLimits(account1) != nil {
		t.Error("an empty row stays")
	}
	l.ok(newKey(account1, 2))
}

func TestCredentialUses(t *testing.T) {
	l := newRegion(t)
	l.ok(newIdentity(account1, IdentityUser, 0))
	l.ok(newIdentity(account1, IdentityRole, 0))
	user, role := userKey(0, "AKIAU1"), identityID(IdentityRole, 0)
	l.ok(user)
	l.ok(&LastCredentialUses{[]CredentialUse{{"AKIAGONE", 5, "kms"}, {"AKIAU1", 7, "iam"}, {role, 6, "kms"}}})
	l.ok(&LastCredentialUses{[]CredentialUse{{"AKIAU1", 6, "sts"}}})
	l.ok(&LastCredentialUses{[]CredentialUse{{"AKIAU1", 7, "sts"}}}) // of two at the same time the first stays
	if u := l.state().CredentialUse("AKIAU1"); u == nil || u.At != 7 || u.Service != "iam" {
		t.Errorf("the last use is %+v", u)
	}
	if l.state().CredentialUse("AKIAGONE") != nil || l.state().CredentialUse(role) == nil {
		t.Error("a use of what is not there stays, or that of a role does not")
	}
	throughSnapshot(t, 0, l, snapshotOf(t, l.state()))
	l.ok(&DeleteAccessKey{"AKIAU1"})
	l.ok(&DeleteIdentity{role, l.state().Identity(role).Version})
	if l.state().CredentialUse("AKIAU1") != nil || l.state().CredentialUse(role) != nil {
		t.Error("uses outlive their credentials")
	}
}
