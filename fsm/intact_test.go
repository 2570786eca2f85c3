package fsm

import (
	"fmt"
	"testing"
)

// A follower takes no identities whose references would be broken afterwards.
func TestSynchronizedReferencesStayIntact(t *testing.T) {
	group, foreignGroup := newIdentity(account1, IdentityGroup, 1).Identity, newIdentity(account2, IdentityGroup, 2).Identity
	ann := user(1, "ann", 60, group.ID)
	ann.Attached, ann.Boundary = []string{policyID(1)}, policyID(2)
	policy := func(account string, n int, name string) ManagedPolicy {
		p := newPolicy(account, n).Policy
		p.Name, p.Version = name, 61
		return p
	}
	key := func(account, principal string) []AccessKey {
		return []AccessKey{{ID: "AKIA1", Account: account, Principal: principal, Domain: 1, Secret: []byte("s"), Version: 62}}
	}
	changed := func(i Identity, change func(*Identity)) IdentityRows {
		change(&i)
		return IdentityRows{Identities: []Identity{i}}
	}
	policies := func(p ...ManagedPolicy) IdentityRows { return IdentityRows{Policies: p} }
	gone := func(refs ...IdentityRef) IdentityRows { return IdentityRows{Gone: refs} }
	attached, boundary := IdentityRef{TablePolicies, "", policyID(1)}, IdentityRef{TablePolicies, "", policyID(2)}
	l := follower(t)
	l.ok(everything(func(c *SyncIdentities) {
		c.Rows.Identities = []Identity{group, foreignGroup, ann}
		c.Rows.Policies = []ManagedPolicy{policy(account1, 1, "a"), policy(account1, 2, "b"), policy(account2, 3, "c")}
		c.Rows.AccessKeys = append(c.Rows.AccessKeys, key(account1, ann.ID)...)
	}))
	for detail, all := range map[string][]IdentityRows{
		"a group that is gone has users":      {gone(group.ref())},
		"a user that is gone has access keys": {gone(ann.ref())},
		"a policy that is gone is in use":     {gone(attached), gone(boundary)},
		"the unique id is another policy's":   {policies(policy(account2, 1, "a"))},
		"the name of a policy is taken":       {policies(policy(account1, 4, "a"))},
		"two rows have one name":              {policies(policy(account1, 4, "d"), policy(account1, 5, "d"))},
		"the account does not exist":          {policies(policy("777788889999", 4, "d")), {AccessKeys: key("777788889999", "root")}},
		"the user does not exist":             {{AccessKeys: key(account2, ann.ID)}, {AccessKeys: key(account1, group.ID)}},
		"the unique id is another identity's": {changed(group, func(i *Identity) { i.Account = account2 }), changed(group, func(i *Identity) { i.Type = IdentityUser })},
		"a group of the user does not exist":  {{Identities: []Identity{user(2, "bo", 101, foreignGroup.ID)}}, {Identities: []Identity{user(2, "bo", 101, ann.ID)}}},

		"a managed policy of the identity does not exist": {changed(ann, func(i *Identity) { i.Boundary = policyID(3) })},
	} {
		for _, rows := range all {
			l.refused(then(func(c *SyncIdentities) { c.Rows = rows }), now0, Conflict, detail)
		}
	}
	l.ok(then(func(c *SyncIdentities) {
		c.Rows = gone(group.ref(), ann.ref(), ann.ref(), attached, boundary, IdentityRef{TableAccessKeys, "", "AKIA1"})
		c.Rows.Policies = []ManagedPolicy{policy(account1, 4, "a")}
	}))
	checkInvariants(t, l.state())
}

// What was wrapped anew from a secret that has changed since must not replace it.
func TestOutdatedRewrapsReplaceNothing(t *testing.T) {
	l := newRotated(t)
	l.ok(newClusterStore(account1, 1))
	l.ok(operatorKey("AKIAO1", "ann"))
	l.ok(&PutServedStore{Store: ServedStore{Name: "a", Path: "/a", Credentials: []ServedCredential{{"AK1", 1, []byte("s"), now0}}}})
	l.ok(&PutRegionKeys{Keys: RegionKeys{Domain: 1, Transport: RegionPair{[]byte{1}, []byte{1}, 0}, Signing: RegionPair{[]byte{2}, []byte{1}, 0}}})
	l.ok(&PutSessionKey{SessionKey{ID: make([]byte, 16), Incarnation: uint64(now0), Domain: 1, Blob: []byte{1}, CreatedAt: now0}})
	l.ok(&BeginRotation{DomainKey: version(2, "node-1", "node-2")})
	l.ok(&AdvanceRotation{2, RotationRewrapping})
	all := rewrapAll(l.state(), 2)
	for n, item := range all.Items {
		apply := func(i RewrapItem, done int) {
			t.Helper()
			l.ok(&Rewrap{To: 2, Items: []RewrapItem{i}})
			eq(t, fmt.Sprint("done and left at kind ", i.Kind), []int{int(l.state().rotation().Done), len(rewrapAll(l.state(), 2).Items)}, []int{done, len(all.Items) - done})
		}
		if i := item; i.Was != 0 {
			i.Was += 100
			apply(i, n)
		}
		if i := item; i.ID != "" || i.Kind == RewrapSessionKey {
			i.ID += "x"
			apply(i, n)
		}
		if i := item; i.Material != nil {
			i.Material = append([]byte{i.Material[0] ^ 0x20}, i.Material[1:]...)
			apply(i, n)
		}
		for first := range l.state().UnderOlder(2, KeyRef{}) { // a reader may stop at every kind
			eq(t, "next kind", first.Kind, item.Kind)
			break
		}
		apply(item, n+1)
		apply(item, n+1)
	}
}

func TestPendingActsEndWithTheirLife(t *testing.T) {
	l := newRegion(t)
	l.ok(operatorKey("AKIA1", "bo"))
	l.ok(operatorKey("AKIA2", "cy"))
	put := func(id string, at int64) {
		l.walk(at)
		eq(t, id, l.do(&PutPendingAct{ActRequest{ID: id, Method: "POST", Path: "/v1/recovery-keys", Action: "RegisterRecoveryKey", RequestedBy: "ann"}}, at).Code, OK)
	}
	end, confirm := now0+1+PendingActLife, &ConfirmPendingAct{ID: "first", AccessKeyID: "AKIA1", By: "bo"}
	put("first", now0+1)
	put("second", end)
	l.ok(confirm)
	l.ok(confirm)
	l.refused(&ConfirmPendingAct{ID: "first", AccessKeyID: "AKIA2", By: "cy"}, end, Conflict, "another operator has confirmed the act")
	l.refused(confirm, end+1, Conflict, "no such act waits")
	put("third", end+1)
	eq(t, "the first act", l.state().pendingAct("first"), nil)
}
