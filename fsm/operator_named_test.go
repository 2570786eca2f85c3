package fsm

import (
	"slices"
	"testing"
)

func operatorKey(id, name string) *PutOperatorKey {
	return &PutOperatorKey{OperatorKey{AccessKey{ID: id, Account: account1, Principal: OperatorPrefix + name, Domain: 1, Secret: []byte("s"), Active: true}, "node-1"}}
}

func TestApplyOperatorKeys(t *testing.T) {
	l := newRegion(t)
	l.ok(operatorKey("AKIAO1", "ann"))
	l.refused(operatorKey("AKIAO1", "bob"), now0, Stale, "the access key id is taken")
	l.ok(operatorKey("AKIAO2", "ann"))
	l.refused(operatorKey("AKIAO3", "ann"), now0, Stale, "the access keys of named operators are at the quota")
	l.refused(&DeleteOperatorKey{"AKIAO3"}, now0, Conflict, "the access key does not exist")
	wrong := operatorKey("AKIAO4", "bob")
	wrong.Key.AccessKey.Domain = 2
	l.refused(wrong, now0, Conflict, noDomain)
	for _, principal := range []string{"root", "service/ssm", identityID(IdentityUser, 1), OperatorPrefix} {
		wrong := operatorKey("AKIAO4", "bob")
		wrong.Key.AccessKey.Principal = principal
		if _, err := Encode(l.command(wrong)); err == nil {
			t.Errorf("a key of %q is taken for a named operator's", principal)
		}
	}
	l.ok(&DeleteOperatorKey{"AKIAO2"})
	if k := l.state().OperatorKey("AKIAO1"); k == nil || k.AccessKey.Version == 0 || k.By != "node-1" || l.state().OperatorKey("AKIAO2") != nil {
		t.Errorf("left is %+v", k)
	}
}

// TestIdentitiesReachNoOperator: no command about identities makes, changes or removes a named operator, nor does their home.
func TestIdentitiesReachNoOperator(t *testing.T) {
	l := follower(t)
	l.ok(operatorKey("AKIAO1", "ann"))
	l.refused(&DeleteAccessKey{"AKIAO1"}, now0, Conflict, "the access key does not exist")
	l.refused(&SetAccessKeyStatus{"AKIAO1", false}, now0, Conflict, "the access key does not exist")
	forged := AccessKey{ID: "AKIAO2", Account: account1, Principal: OperatorPrefix + "eve", Domain: 1, Secret: []byte("s"), Active: true, Version: 53}
	l.refused(&PutAccessKey{forged}, now0, Conflict, "the user does not exist")

	same := forged
	same.ID, same.Principal = "AKIAO1", "root"
	home := everything(func(c *SyncIdentities) { c.Rows.AccessKeys = append(c.Rows.AccessKeys, same) })
	home.Replace = true
	l.ok(home)
	l.ok(then(func(c *SyncIdentities) { c.Rows.Gone = []IdentityRef{{TableAccessKeys, "", "AKIAO1"}} }))
	l.do(then(func(c *SyncIdentities) { c.Was, c.Position, c.Rows.AccessKeys = 110, 120, []AccessKey{forged} }), now0)
	keys := slices.Collect(l.state().OperatorKeys())
	if len(keys) != 1 || keys[0].AccessKey.ID != "AKIAO1" || keys[0].AccessKey.Principal != OperatorPrefix+"ann" {
		t.Errorf("a home has changed who is a named operator: %+v", keys)
	}
	l.ok(operatorKey("AKIAO3", "bob")) // here, although identities are decided elsewhere
	l.ok(&DeleteOperatorKey{"AKIAO1"})
}
