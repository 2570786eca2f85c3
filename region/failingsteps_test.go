package region

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/region/fault"
	"github.com/trentkms/trent/region/shape"
)

func (l *stillLab) rootSession() *Session {
	return &Session{Kind: PrincipalRoot, Account: labAccount, Principal: RootPrincipal, Parent: rootKey, Issued: l.now, Expires: l.now.Add(time.Hour)}
}

// TestBeforeInitialization: a region without a domain key says so, whatever it is asked.
func TestBeforeInitialization(t *testing.T) {
	made, _, ctx := newStillLab(t)
	l, k := newBlankLab(t, "us-east-1"), made.key()
	s, st := l.service, l.State()
	for want, errs := range map[any][]error{
		"is not initialized": {
			only(s.CreateAccount(ctx, labAccount)), only(s.Backup(ctx, io.Discard, "")), s.PutRootAccessKey(ctx, labAccount, rootKey, aSecret()), s.Unlock(ctx),
			s.RecordEvent(ctx, OperatorEvent{}), only(s.AddOperator(ctx, "ann")), only(s.EnsureRegionKeys(ctx)), only(s.RegisterService(ctx, "ssm")),
		},
		"has no domain key": {
			only(s.NewMaterial(ctx, st, k)), only(s.newGrantToken(ctx, st, testGrant)), third(s.sealStoreSecret(ctx, st, nil, nil)), s.plantMaterials(ctx, st, k, nil),
			s.ServedHealth(ctx), only(s.ServeStore(ctx, "a", "")), s.putServed(ctx, st, nil, 0, ""),
			only(s.GetParametersForImport(ctx, l.call(k), &GetParametersForImportInput{WrappingAlgorithm: shape.WrappingAlgorithmOAEPSHA256, WrappingKeySpec: shape.WrappingKeySpecRSA2048})),
		},
		errNoDomainKey: {third(s.HandOutSecrets(ctx, st, nil, nil)), only(s.OpenAnswer(ctx, made.State(), nil, nil, nil)), third(s.messageKey(ctx, st, hsm.TransportKey{}))},
		hsm.ErrNoDomain: {
			only(s.LoadMaterial(ctx, st, k, current(k))), only(s.sessionKeyPRF(st, "", &fsm.SessionKey{})(ctx, "", nil)),
			only(s.storeSecret(ctx, st, &fsm.KeyStore{External: &fsm.ExternalStore{}})), only(s.ServedSecret(ctx, st, &fsm.ServedStore{Credentials: make([]fsm.ServedCredential, 1)}, "")),
		},
		"no audit key":                    {third(s.SignAudit(ctx, nil))},
		"no key pairs":                    {only(s.SignStatements(ctx, st, nil))},
		"does not have":                   {only(s.AccessSecret(ctx, st, made.State().AccessKey(rootKey)))},
		hsm.ErrIntegrity:                  {only(s.rewrapped(ctx, st, nil, &fsm.RewrapItem{}))},
		fault.InvalidImportTokenException: {only(s.unwrapImport(ctx, made.call(), k, &importToken{Domain: 2}, nil))},
		nil:                               {s.RunDue(ctx), s.KeepSessionKeys(ctx, made.State())},
	} {
		for _, err := range errs {
			l.is(err, want)
		}
	}
	l.same(s.OperatorAccount(st), "", s.TakesShared(st), false, l.State().Index(), st.Index())

	l.everyStep(l.begin)
	l.everyStep(func() error { return s.Unlock(ctx) })
	for want, cfg := range map[string]Config{
		"not eu-west-1 of aws": {Partition: "aws", Region: "eu-west-1"}, "not us-east-1 of aws-cn": {Partition: "aws-cn", Region: "us-east-1"},
		"does not hold": {Partition: "aws", Region: "us-east-1", HSM: newFaultyHSM(t)}, "is not the region's": made.service.cfg,
	} {
		cfg.Cluster = l
		l.is(New(cfg).Unlock(ctx), want)
	}
}

// TestFailuresReachOperators: no step of an operator's act, or of the region's own work, fails unnoticed.
func TestFailuresReachOperators(t *testing.T) {
	l, s, ctx := newStillLab(t)
	head := fsm.AuditHead{NodeID: "a", Chain: []byte{1}, Sig: []byte{1}, KeyID: "k", At: 1}
	l.everyStep(func() error { return only(s.CreateAccount(ctx, "444455556666")) })
	l.everyStep(func() error { return s.PutRootAccessKey(ctx, labAccount, "AKIA2", aSecret()) })
	l.everyStep(func() error { return only(s.RegisterService(ctx, strings.Repeat("s", maxServiceName))) })
	l.everyStep(func() error { return only(s.RecoverRoot(ctx, labAccount, rootKey, aSecret(), true)) })
	l.everyStep(func() error { return s.DeleteService(ctx, strings.Repeat("s", maxServiceName), "") })
	l.everyStep(func() error { return only(s.AddOperator(ctx, "ann")) })
	l.everyStep(func() error { return s.RemoveOperator(ctx, "ann", "") })
	l.everyStep(func() error { return only(s.OperatorSession(ctx, "")) })
	l.everyStep(func() error { return third(s.SignAudit(ctx, make([]byte, 32))) })
	l.everyStep(func() error { return s.PutAuditHead(ctx, head) })
	l.everyStep(func() error { return only(s.Backup(ctx, io.Discard, "1")) })
	l.everyStep(func() error { return s.ServedHealth(ctx) })
	l.everyStep(func() error {
		return only(s.ServeStore(ctx, "a", "/"+strings.Repeat("p", maxServedPath-12)+"/kms/xks/v1"))
	})
	l.everyStep(func() error { return only(s.ServeKey(ctx, "a", ServedKeyWish{ID: "k"})) })
	l.everyStep(func() error { return s.StopServingKey(ctx, "a", "k") })
	l.everyStep(func() error {
		return s.MakeManagedKey(ctx, &ManagedKeyError{Account: labAccount, Alias: "alias/aws/s3", Service: "s3"})
	})
	seed := SeedKey{ID: "11111111-2222-3333-4444-555555555555", Spec: "SYMMETRIC_DEFAULT", Usage: "ENCRYPT_DECRYPT", Origin: "AWS_KMS", NextRotation: l.now.Add(time.Hour)}
	l.everyStep(func() error {
		return only(s.PlantSeed(ctx, &Seed{labAccount, []SeedKey{seed}, []SeedAlias{{"alias/a", seed.ID}}}))
	})
	k := l.row(seed.ID)
	l.everyStep(func() error { return s.plantMaterials(ctx, l.State(), new(*k), [][]byte{make([]byte, 32)}) })
	l.everyStep(func() error { return only(s.ServedEncrypt(ctx, l.State(), k, nil, []byte("a"), true)) })
	l.everyStep(func() error {
		return only(s.GenerateDataKeyPair(ctx, l.call(k), &GenerateDataKeyPairInput{KeyPairSpec: "ECC_NIST_P256"}))
	})
	token := sure(s.newGrantToken(ctx, l.State(), testGrant))
	l.everyStep(func() error { return only(s.OpenGrantTokens(ctx, l.State(), []string{token})) })
	cred := sure(s.OperatorSession(ctx, ""))
	l.everyStep(func() error { return third(s.OpenSession(ctx, l.State(), cred.AccessKeyID, cred.SessionToken)) })
	l.everyStep(func() error {
		l.now = l.now.Add(usageAgain)
		s.used(altered(l.call(), func(c *Call) { c.Operation, c.EventID, c.RequestID = "Encrypt", "e", "r" }), k)
		s.NoteCaller(&Caller{Kind: PrincipalRoot, AccessKeyID: rootKey}, "kms", l.now)
		return errors.Join(s.reportUsage(ctx), s.reportCredentials(ctx))
	})

	l.everyStep(func() error {
		return errors.Join(
			only(s.Accounts(ctx)), only(s.Operators(ctx)), only(s.Services(ctx)), only(s.ServedStores(ctx)), only(s.WaitingActs(ctx)), only(s.QuotaUses(ctx)),
			s.SetResourceQuota(ctx, "KMS keys", 99), s.RequireConfirmations(ctx, false),
		)
	})
	l.put(&fsm.ScheduleDeletion{Key: keyRef(k), DeletionAt: l.now.Add(7 * day).UnixMilli(), WindowDays: 7})
	l.everyStep(func() error { return only(s.CancelKeyDeletion(ctx, l.call(k), nil)) })
	l.everyStep(func() error { return only(s.EnableKey(ctx, l.call(k), nil)) })
	store := l.proxyStore("a", fsm.StoreDisconnected)
	l.everyStep(func() error { return only(s.DeleteCustomKeyStore(ctx, l.call(), &KeyStoreInput{store.ID})) })

	// One thing of each kind is due, to the millisecond.
	ending, imported := l.key(), l.key(external)
	p := l.parameters(imported.ID)
	in := &ImportKeyMaterialInput{ImportToken: p.ImportToken, EncryptedKeyMaterial: wrap(t, p, make([]byte, 32)), ValidTo: shape.Some(l.now.Add(tickEvery).UTC())}
	l.everyStep(func() error { return only(s.ImportKeyMaterial(ctx, l.call(imported), in)) })
	imported, l.failing = l.row(imported.ID), l.calls+1
	l.is(only(s.DeleteImportedKeyMaterial(ctx, l.call(imported), &DeleteImportedKeyMaterialInput{})), errStep)
	e := rotationEntry(imported, current(imported), 0)
	l.same(e.ValidTo, in.ValidTo, e.ExpirationModel.Value, shape.ExpirationModelKeyMaterialExpires, State(imported, in.ValidTo.Value), shape.KeyStatePendingImport)
	l.everyStep(func() error { return only(l.grant(ending)) })
	l.put(&fsm.ScheduleDeletion{Key: keyRef(ending), DeletionAt: l.now.Add(tickEvery).UnixMilli(), WindowDays: 7})
	l.now = l.now.Add(tickEvery)
	l.everyStep(func() error { return errors.Join(s.RunDue(ctx), s.RunDue(ctx)) })
	l.same(l.row(ending.ID) == nil, true, current(l.row(imported.ID)).Present(), false, current(l.row(k.ID)).AddedAt, l.now.UnixMilli())
	l.now = l.now.Add(tickEvery)
	l.runDue()
	l.same(l.State().Now(), l.now.UnixMilli())

	for code, want := range map[fsm.Code]any{fsm.Conflict: nil, fsm.Stale: "refused the audit head"} {
		l.result = &fsm.Result{Code: code}
		l.is(s.PutAuditHead(ctx, head), want)
	}
	// An act that another operator overtakes starts again; one that is refused does not.
	for code, want := range map[fsm.Code]any{fsm.Stale: nil, fsm.Conflict: "the state refused it: code"} {
		l.result = &fsm.Result{Code: code}
		l.is(s.SetAccountQuota(ctx, labAccount, "KMS keys", new(9)), want)
		l.result = &fsm.Result{Code: code}
		l.is(s.SetServedPolicy(ctx, "a", ""), want)
	}
}

func (l *stillLab) grant(k *fsm.Key) (*CreateGrantOutput, error) {
	in := &CreateGrantInput{KeyID: k.ID, GranteePrincipal: shape.Some("arn:aws:iam::" + labAccount + ":root"), Operations: []GrantOperation{"Encrypt"}}
	c := l.call(k)
	c.Targets[0].Grant, c.Decisions = in.grant(), make([]Decision, 1)
	return l.service.CreateGrant(l.t.Context(), c, in)
}

// TestOvertakenByRotation: a request that was decided before the old domain key was destroyed finds its secrets under the new one.
func TestOvertakenByRotation(t *testing.T) {
	l, s, ctx := newStillLab(t)
	k, store := l.key(), l.proxyStore("a", fsm.StoreConnected)
	operator := sure(s.AddOperator(ctx, "ann")).AccessKeys[0].AccessKeyID
	served := sure(s.ServeStore(ctx, "a", "")).Credential.AccessKeyID
	changed := sure(s.ServeStore(ctx, "b", "")).Credential.AccessKeyID
	other := l.proxyStore("b", fsm.StoreConnected)
	l.is(s.KeepSessionKeys(ctx, sure(s.EnsureRegionKeys(ctx))), nil)
	l.is(s.PutRootAccessKey(ctx, labAccount, "AKIA2", aSecret()), nil)
	old, to := l.State(), l.rotate()
	l.everyStep(func() error { return s.BlockServedStore(ctx, "b", true) })
	l.everyStep(func() error { return only(s.DisconnectCustomKeyStore(ctx, l.call(), &KeyStoreInput{other.ID})) })
	l.is(s.PutRootAccessKey(ctx, labAccount, "AKIA2", aSecret()), nil)
	l.is(s.RewrapAll(ended(), to), context.Canceled)
	l.hsm.Inject(hsmtest.Fault{Err: hsm.ErrIntegrity})
	l.is(s.RewrapAll(ctx, to), "9 left")
	l.hsm.Heal()
	l.everyStep(func() error { return s.RewrapAll(ctx, to) })
	l.is(l.hsm.DestroyDomain(ctx, hsm.DomainID(old.ActiveDomainKey().ID)), nil)
	l.is(s.withKey(ctx, old, k, current(k), func(hsm.Key) error { return nil }), nil)
	l.is(only(s.AccessSecret(ctx, old, old.AccessKey(rootKey))), nil)
	l.is(only(s.AccessSecret(ctx, old, &old.OperatorKey(operator).AccessKey)), nil)
	l.is(only(s.ServedSecret(ctx, old, old.ServedStore("a"), served)), nil)
	l.is(only(s.storeSecret(ctx, old, store)), nil)
	l.is(only(s.sessionKeyPRF(old, s.Region(), &old.OwnSessionKeys()[0])(ctx, "a", nil)), nil)

	// What has changed or gone meanwhile is not replaced by something else.
	l.is(only(s.AccessSecret(ctx, old, old.AccessKey("AKIA2"))), hsm.ErrNoDomain)
	l.is(only(s.AccessSecret(ctx, old, altered(old.AccessKey(rootKey), func(k *fsm.AccessKey) { k.ID = "gone" }))), hsm.ErrNoDomain)
	l.is(only(s.ServedSecret(ctx, old, old.ServedStore("b"), changed)), hsm.ErrNoDomain)
	l.is(only(s.storeSecret(ctx, old, other)), hsm.ErrNoDomain)
	l.is(only(s.sessionKeyPRF(old, "eu-west-1", &old.OwnSessionKeys()[0])(ctx, "a", nil)), hsm.ErrNoDomain)
	l.is(only(s.LoadMaterial(ctx, old, k, altered(current(k), func(m *fsm.Material) { m.ID = []byte("gone") }))), hsm.ErrNoDomain)
	st := l.State()
	l.is(only(s.ServedSecret(ctx, st, st.ServedStore("b"), changed)), nil)
	l.is(only(s.ServedSecret(ctx, st, st.ServedStore("b"), served)), ErrNoServed)
	l.is(only(s.AccessSecret(ctx, st, altered(st.AccessKey(rootKey), func(k *fsm.AccessKey) { k.ID = "moved" }))), "is damaged")
	l.is(only(s.storeSecret(ctx, st, altered(l.store(store.ID), func(r *fsm.KeyStore) { r.ID = "moved" }))), "is damaged")
}

func ended() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// TestDomainKeysOfSnapshots: an HSM takes the domain key from a snapshot only if it is wrapped for it, and the operator learns what is missing.
func TestDomainKeysOfSnapshots(t *testing.T) {
	l, s, ctx := newStillLab(t)
	var file bytes.Buffer
	h, spare := sure(s.Backup(ctx, &file, "1")), newBlankLab(t, "us-east-1")
	l.same(h.CreatedAt, l.now.UnixMilli(), h.Program, "1")
	d := &h.DomainKeys[0]
	bound, sealed := sure(backup.Open(&file)).SealedKey()
	l.is(only(OpenBackupKey(ctx, nil, "", bound, sealed)), hsm.DomainID("").Check().Error())
	l.is(only(OpenBackupKey(ctx, l.hsm, d.ID, bound[1:], sealed)), "the header was changed")
	l.is(only(OpenBackupKey(ctx, spare.hsm, d.ID, bound, sealed)), "use an HSM that holds it")
	l.is(TakeDomains(ctx, spare.hsm, h, nil), "give the recovery key")
	spare.hsm.Inject(hsmtest.Fault{Method: "Transport", Times: 1, Err: hsm.ErrUnsupported})
	l.is(TakeDomains(ctx, spare.hsm, h, nil), "has no transport key")
	to := sure(spare.hsm.Transport(ctx))
	sum := sha256.Sum256(to.SPKI)
	d.Wrapped = []backup.Wrapped{{Public: []byte("another")}, {Public: sum[:], Blob: sure(l.hsm.ExportDomain(ctx, hsm.DomainID(d.ID), to))}}
	spare.everyStep(func() error { return TakeDomains(ctx, spare.hsm, h, nil) })
	l.is(only(OpenBackupKey(ctx, spare.hsm, d.ID, bound, sealed)), nil)
	d.Probe = make([]byte, 32)
	l.is(TakeDomains(ctx, spare.hsm, h, nil), "is not the snapshot's")
}
