package api_test

import (
	"testing"

	"github.com/trentkms/trent/fsm"
)

const (
	anySecrets    = `"Action":"secrets:*"`
	cannotDestroy = "AccessDeniedException.*secrets:DestroySecret"
)

// olderRing makes a keyring as 0.3.0 did.
func (l *grantLab) olderRing() ring {
	l.t.Helper()
	r := l.newRing(anySecrets)
	secret := fsm.Secret{Account: owner, KeyID: r.ref().ID, ID: "a", Type: "SecretData", State: fsm.SecretActive}
	if err := l.service.ProposeSetup(l.t.Context(), &fsm.PutSecrets{Changes: []fsm.SecretChange{{Secret: secret}}}); err != nil {
		l.t.Fatal(err)
	}
	return r
}

func TestDeletingAKeyring(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	root, ann := l.root(owner), l.newUser(owner, "ann", statement("Allow", "kms:*", "*"))
	first := func(r ring) ring {
		r.call(root, "CreateSecret", secretA+`,"Value":"b25l"`, succeeds)
		return r
	}

	r := first(l.newRing(anySecrets))
	r.call(ann, "ScheduleKeyDeletion", "", cannotDestroy)
	r.call(ann, "GetKeyLastUsage", "", `"KeyringGuarded":true`)
	r.call(root, "ScheduleKeyDeletion", "", succeeds)
	r.call(ann, "CancelKeyDeletion", "", succeeds)

	// The right to destroy some secrets is not enough.
	some := anySecrets + `,"Condition":{"StringLike":{"kms:EncryptionContext:SecretId":"*"}}`
	first(l.newRing(some)).call(root, "ScheduleKeyDeletion", "", cannotDestroy)

	overtaken := l.newRing(anySecrets)
	l.mu.Lock()
	l.before = func() { first(overtaken) }
	l.mu.Unlock()
	overtaken.call(ann, "ScheduleKeyDeletion", "", cannotDestroy)

	older := l.olderRing()
	older.call(root, "CreateSecret", `"NumberOfBytes":32`, succeeds)
	older.call(ann, "GetKeyLastUsage", "", `"KeyringGuarded":false`)
	older.call(ann, "ScheduleKeyDeletion", "", succeeds)
	older.call(ann, "GuardKeyring", "", "KMSInvalidStateException")
	older.call(ann, "CancelKeyDeletion", "", succeeds)
	bob := l.newUser(owner, "bob", statement("Allow", "secrets:*", "*"))
	older.call(bob, "GuardKeyring", "", "AccessDeniedException.*kms:PutKeyPolicy")
	older.call(ann, "GuardKeyring", "", succeeds)
	older.call(ann, "ScheduleKeyDeletion", "", cannotDestroy)
}

func TestAliasOfAKeyring(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	root, ann := l.root(owner), l.newUser(owner, "ann", statement("Allow", "kms:*", "*"))
	guarded, older := l.newRing(anySecrets), l.olderRing()
	guarded.call(root, "CreateSecret", `"NumberOfBytes":32`, succeeds)
	own := l.newRing(anySecrets)
	for _, step := range []struct {
		who              *login
		operation, alias string
		to               ring
		want             string
	}{
		{ann, "CreateAlias", "kv/db", guarded, succeeds},
		{ann, "UpdateAlias", "kv/db", guarded, succeeds},
		{ann, "UpdateAlias", "kv/db", own, cannotDestroy},
		{ann, "DeleteAlias", "kv/db", own, cannotDestroy},
		{root, "UpdateAlias", "kv/db", older, succeeds},
		{ann, "DeleteAlias", "kv/db", own, succeeds},
		{ann, "CreateAlias", "db", guarded, succeeds},
		{ann, "DeleteAlias", "db", own, cannotDestroy},
	} {
		members := `"AliasName":"alias/` + step.alias + `","TargetKeyId":"` + step.to.ref().ID + `"`
		step.to.call(step.who, step.operation, members, step.want)
	}
}

func TestAttributesThatRestrictASecret(t *testing.T) {
	t.Parallel()
	l := newGrantLab(t)
	r, root := l.newRing(anySecrets), l.root(owner)
	create := func(name, value string) string {
		id := `"SecretId":"` + name + value + `"`
		attribute := `{"Name":"` + name + `","Type":"Boolean","Value":"` + value + `"}`
		r.call(root, "CreateSecret", id+`,"Value":"b25l","Attributes":[`+attribute+`]`, succeeds)
		return id
	}
	const refused, released = "AccessDeniedException.*sensitive or not extractable", `"Value":"b25l"`
	r.call(root, "GetSecretValue", create("Sensitive", "true"), refused)
	r.call(root, "GetSecretValue", create("Sensitive", "false"), released)
	r.call(root, "GetSecretValue", create("Extractable", "false"), refused)
	r.call(root, "GetSecretValue", create("Extractable", "true"), released)

	put := create("cas_required", "true") + `,"Value":"dHdv"`
	r.call(root, "PutSecretValue", put, "ConflictException.*cas_required")
	r.call(root, "PutSecretValue", put+`,"CheckAndSet":1`, succeeds)
	r.call(root, "PutSecretValue", put+`,"VersionNumber":3`, succeeds)
}
