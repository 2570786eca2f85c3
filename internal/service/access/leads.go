package access

import (
	"iter"
	"slices"
	"strings"
	"sync"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
)

// rule says how the analysis follows the actions with one lead. At most one of its functions is
// set.
type rule struct {
	// onKey is for actions on the key. It reports whether the action would help a party.
	onKey func(*paths, *party) bool
	// changes is for IAM actions that change a party's rights. It yields the resources on which the
	// action would help.
	changes func(*paths, *party) iter.Seq[region.Target]
	// becomes is for actions that let the caller act as somebody else. It yields as whom.
	becomes func(*paths, *party) iter.Seq2[region.Target, actor]
}

var rules = map[effect.Lead]rule{
	effect.Nowhere:       {},
	effect.NotAnalyzed:   {},
	effect.ByRoleSession: {}, // paths.chains follows it

	effect.ByKeyPolicy:    {onKey: func(*paths, *party) bool { return true }},
	effect.ByGrant:        {onKey: (*paths).grantHelps},
	effect.ByKeyTags:      {onKey: choosing(policy.KeyResourceTag)},
	effect.ByAliases:      {onKey: choosing(policy.KeyResourceAliases)},
	effect.ByReEncryption: {onKey: (*paths).reEncryptionHelps},

	effect.ByUserPolicy:    {changes: own(fsm.IdentityUser, (*paths).couldGain)},
	effect.ByGroupPolicy:   {changes: own(fsm.IdentityGroup, (*paths).couldGain)},
	effect.ByRolePolicy:    {changes: own(fsm.IdentityRole, (*paths).couldGain)},
	effect.ByManagedPolicy: {changes: (*paths).managedPolicies},
	effect.ByMembership:    {changes: (*paths).groups},
	effect.ByUserLimit:     {changes: own(fsm.IdentityUser, (*paths).limited)},
	effect.ByGroupLimit:    {changes: own(fsm.IdentityGroup, (*paths).limited)},
	effect.ByRoleLimit:     {changes: own(fsm.IdentityRole, (*paths).limited)},
	effect.ByUserTags:      {changes: own(fsm.IdentityUser, choosing(policy.KeyPrincipalTag))},
	effect.ByUserName:      {changes: own(fsm.IdentityUser, choosing(policy.KeyUsername, policy.KeyPrincipalArn))},

	effect.ByAccessKey:         {becomes: others(fsm.IdentityUser, anyAPI, nil)},
	effect.ByAccessKeyStatus:   {becomes: others(fsm.IdentityUser, anyAPI, hasInactiveAccessKey)},
	effect.ByToken:             {becomes: others(fsm.IdentityUser, vaultOnly, nil)},
	effect.ByCertificate:       {becomes: others(fsm.IdentityUser, kmipOnly, nil)},
	effect.ByCertificateStatus: {becomes: others(fsm.IdentityUser, kmipOnly, hasInactiveCertificate)},
	effect.ByTrustPolicy:       {becomes: others(fsm.IdentityRole, anyAPI, nil)},
	effect.ByFederatedUser:     {becomes: (*paths).federatedUsers},
	effect.ByProvider:          {becomes: providers(true)},
	effect.ByNewProvider:       {becomes: providers(false)},
}

// lead is an action with its rule.
type lead struct {
	action string
	rule
}

// followedLeads returns the actions that the analysis follows, sorted.
var followedLeads = sync.OnceValue(func() (all []lead) {
	for action := range effect.Actions() {
		if r := rules[effect.LeadOf(action)]; r.onKey != nil || r.changes != nil || r.becomes != nil {
			all = append(all, lead{action, r})
		}
	}
	return all
})

// pathsAssumptions say what the search for indirect access leaves out. An action without a rule is
// among that, so the report stays true when a table gains a row.
var pathsAssumptions = sync.OnceValue(func() []string {
	var ofAccount, ofOperators []string
	for action, effects := range effect.Actions() {
		declared := effect.LeadOf(action)
		_, followed := rules[declared]
		gives := effects.Has(effect.IssuesCredential | effect.GrantsRights)
		switch {
		case strings.HasPrefix(action, operator.ActionPrefix):
			if gives || effects.Has(effect.Exports|effect.ReleasesPlaintext) {
				ofOperators = append(ofOperators, action)
			}
		case declared == effect.NotAnalyzed, !followed && (gives || declared != ""):
			ofAccount = append(ofAccount, action)
		}
	}
	return []string{
		"Indirect access does not cover several changes in a row, an alias that is pointed to another key, roles of other accounts, " +
			"or these actions: " + strings.Join(ofAccount, ", ") + ".",
		"Operators, and whoever has a node's admin socket, are not listed. They can give access or copy keys by " +
			strings.Join(ofOperators, ", ") + ".",
	}
})

// grantHelps knows that nobody grants an action on secrets without having it.
func (f *paths) grantHelps(p *party) bool {
	return len(f.onSecrets) < len(f.actions) || f.hasAccess(p, f.doc, f.actions...)
}

// reEncryptionHelps is true if the question is about decrypting, and does not show re-encrypting
// itself.
func (f *paths) reEncryptionHelps(*party) bool {
	return slices.Contains(f.actions, "kms:Decrypt") &&
		!slices.ContainsFunc(f.actions, func(a string) bool { return effect.LeadOf(a) == effect.ByReEncryption })
}

// gains reports whether a party would get more of an action if its question were changed.
func (f *paths) gains(p *party, action string, suppose supposition) bool {
	best := f.onKeyIf(p, action, f.doc, suppose)
	if best.Answer == policy.No {
		return false
	}
	now := f.onKey(p, action, f.doc)
	return !best.Within(&now)
}

// couldGain reports whether other IAM policies could give a party an action that it lacks.
func (f *paths) couldGain(p *party) bool {
	return f.concerns(p) && slices.ContainsFunc(f.actions, func(action string) bool {
		return f.gains(p, action, func(q *question) func(*policy.Key) bool {
			q.Identity, q.Boundary = everything(), nil
			return q.open
		})
	})
}

// concerns reports whether the key's policy or grants name a party or its account.
func (f *paths) concerns(p *party) bool {
	return f.public || f.named[p.subject.Principal.IdentityID] || slices.ContainsFunc(p.names, func(n string) bool { return f.named[n] })
}

// limited is couldGain for parties whose policies would allow something if a limit were removed.
func (f *paths) limited(p *party) bool {
	return slices.ContainsFunc(f.actions, func(action string) bool { return f.possible(p, action) }) && f.couldGain(p)
}

// choosing reports whether a party would gain by choosing the values of some condition keys.
func choosing(keys ...policy.KeyID) func(*paths, *party) bool {
	return func(f *paths, p *party) bool {
		return slices.ContainsFunc(f.actions, func(action string) bool {
			return f.possible(p, action) && f.gains(p, action, func(q *question) func(*policy.Key) bool {
				return func(k *policy.Key) bool { return slices.Contains(keys, k.ID) || q.open(k) }
			})
		})
	}
}

// selves yields a party, if it is a user or role, and with withRoles the roles that it can assume.
func (f *paths) selves(p *party, withRoles bool) iter.Seq[*party] {
	return func(yield func(*party) bool) {
		if p.call.Caller.Standing == nil || !yield(p) || !withRoles {
			return
		}
		for r := range f.assumable(p, nil) {
			if !yield(f.member(r.Identity)) {
				return
			}
		}
	}
}

// own yields the party's user, groups or roles, as far as a change of them helps.
func own(of fsm.IdentityType, helps func(*paths, *party) bool) func(*paths, *party) iter.Seq[region.Target] {
	return func(f *paths, p *party) iter.Seq[region.Target] {
		return func(yield func(region.Target) bool) {
			for self := range f.selves(p, of == fsm.IdentityRole) {
				d := self.call.Caller.Standing
				all := slices.DeleteFunc(append([]*fsm.Identity{d.Identity}, d.Groups...), func(i *fsm.Identity) bool { return i.Type != of })
				if len(all) == 0 || !helps(f, self) {
					continue
				}
				for _, i := range all {
					if !yield(f.identityTarget(i)) {
						return
					}
				}
			}
		}
	}
}

// managedPolicies yields the customer managed policies of the party and its roles.
func (f *paths) managedPolicies(p *party) iter.Seq[region.Target] {
	return func(yield func(region.Target) bool) {
		for self := range f.selves(p, true) {
			d := self.call.Caller.Standing
			all := slices.Clone(d.Policies)
			if d.Boundary != nil {
				all = append(all, *d.Boundary)
			}
			all = slices.DeleteFunc(all, func(doc region.StandingPolicy) bool { return doc.Row == nil })
			if len(all) == 0 || !f.couldGain(self) {
				continue
			}
			for _, doc := range all {
				if !yield(region.Target{Policy: doc.Row, Account: f.account, ARN: doc.Name}) {
					return
				}
			}
		}
	}
}

// groups yields the groups that a user might join.
func (f *paths) groups(p *party) iter.Seq[region.Target] {
	return func(yield func(region.Target) bool) {
		if p.Type != User || !f.couldGain(p) {
			return
		}
		for i := range f.call.State.Identities(f.account, fsm.IdentityGroup, "") {
			if !yield(f.identityTarget(i)) {
				return
			}
		}
	}
}

// others yields the users or roles except the party's own; with only, those for which it is true.
func others(of fsm.IdentityType, by reach, only func(*fsm.State, *fsm.Identity) bool) func(*paths, *party) iter.Seq2[region.Target, actor] {
	return func(f *paths, p *party) iter.Seq2[region.Target, actor] {
		return func(yield func(region.Target, actor) bool) {
			if by == kmipOnly && len(f.onSecrets) == 0 {
				return
			}
			for i := range f.call.State.Identities(f.account, of, "") {
				if !f.call.Work.Spend(costLookup) {
					return
				}
				if i.ID == p.subject.Principal.IdentityID || only != nil && !only(f.call.State, i) {
					continue
				}
				if !yield(f.identityTarget(i), actor{id: i.ID, reach: by}) {
					return
				}
			}
		}
	}
}

func hasInactiveAccessKey(st *fsm.State, user *fsm.Identity) bool {
	for k := range st.AccessKeysOf(user.Account, user.ID) {
		if !k.Active {
			return true
		}
	}
	return false
}

// hasInactiveCertificate leaves out those without proof, which only an operator can activate.
func hasInactiveCertificate(_ *fsm.State, user *fsm.Identity) bool {
	return slices.ContainsFunc(user.Credentials, func(c fsm.Credential) bool {
		return c.Kind == fsm.CredentialCertificate && !c.Active && !c.Unproven
	})
}

// federatedUsers yields those of the account that a policy or grant names. Only users get their
// tokens.
func (f *paths) federatedUsers(p *party) iter.Seq2[region.Target, actor] {
	return func(yield func(region.Target, actor) bool) {
		for _, name := range f.federated {
			if p.Type != User || !yield(region.Target{Account: f.account, ARN: name}, actor{guest: name}) {
				return
			}
		}
	}
}

// providers yields the account's identity providers that trust policies name: those that are
// registered, or those that are not.
func providers(registered bool) func(*paths, *party) iter.Seq2[region.Target, actor] {
	return func(f *paths, _ *party) iter.Seq2[region.Target, actor] {
		return func(yield func(region.Target, actor) bool) {
			for _, issuer := range f.issuers {
				t := region.Target{Account: f.account, ARN: f.IAMARN(f.account, region.ProviderPrefix+issuer)}
				t.Provider = f.call.State.OIDCProvider(f.account, issuer)
				if (t.Provider != nil) == registered && !yield(t, actor{guest: t.ARN}) {
					return
				}
			}
		}
	}
}
