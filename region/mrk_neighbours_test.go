package region

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/region/link"
	"github.com/trentkms/trent/region/multiregion"
)

// neighbour is another region that answers what the test says.
type neighbour struct {
	reply                 string
	err                   error
	incarnation, position uint64
	changes               int
	identities            []*fsm.SyncIdentities
}

func (n *neighbour) Ask(context.Context, string, []byte) ([]byte, error) {
	return []byte(n.reply), n.err
}
func (n *neighbour) PassOn(context.Context, string, []byte) ([]byte, error) { return nil, n.err }
func (n *neighbour) Changed()                                               { n.changes++ }
func (n *neighbour) Decide(context.Context, string, []byte) ([]byte, uint64, uint64, error) {
	return []byte(n.reply), n.incarnation, n.position, n.err
}
func (n *neighbour) Identities(context.Context, string, bool) ([]*fsm.SyncIdentities, error) {
	return n.identities, n.err
}

const abroad = "eu-west-1"

// federated makes a second region, and lets the two know each other.
func (l *stillLab) federated() *stillLab {
	far := newBlankLab(l.t.(*testing.T), abroad)
	l.is(far.begin(), nil)
	for from, to := range map[*stillLab]*stillLab{l: far, far: l} {
		st := sure(from.service.EnsureRegionKeys(l.t.Context()))
		r, keys := st.Region(), st.RegionKeys()
		to.put(&fsm.PutOtherRegion{Region: fsm.OtherRegion{
			Name: r.Name, ClusterID: r.ClusterID, Incarnation: r.Incarnation(), CA: []byte("pinned"), Transport: keys.Transport.Public,
			Mechanism: keys.Mechanism, Signing: keys.Signing.Public, State: fsm.RegionFederated, CreatedAt: 1,
		}})
	}
	return far
}

// TestTransfersFailAsAWhole: neither side of a transfer between regions goes on after one of its steps has failed.
func TestTransfersFailAsAWhole(t *testing.T) {
	l, s, ctx := newStillLab(t)
	bare := l.State()
	for code, want := range map[fsm.Code]any{fsm.Stale: nil, fsm.Conflict: "refused the region's keys"} {
		l.result = &fsm.Result{Code: code}
		l.is(only(s.EnsureRegionKeys(ctx)), want)
	}
	l.everyStep(func() error { return only(s.EnsureRegionKeys(ctx)) })
	far := l.federated()
	l.everyStep(func() error { return s.KeepSessionKeys(ctx, l.State()) })
	k, nonce := l.key(multi), []byte("nonce")
	l.put(&fsm.AddReplica{Key: keyRef(k), Region: abroad, New: fsm.NewReplica{Policy: k.Policy}})
	st, there, f := l.State(), far.State(), far.service
	to, from := st.OtherRegion(abroad), there.OtherRegion(s.Region())

	var bundle *multiregion.Bundle
	wanted := []multiregion.Wanted{{Account: labAccount, ID: k.ID, Material: current(k).ID}, {Account: labAccount, ID: k.ID}, {Account: labAccount, ID: "none"}}
	l.everyStep(func() (err error) { bundle, err = s.HandOut(ctx, st, to, nonce, wanted, true); return err })
	l.same(len(bundle.Items), 1)
	far.everyStep(func() error { return only(f.TakeIn(ctx, there, from, nonce, bundle)) })
	l.is(only(f.TakeIn(ctx, bare, from, nonce, bundle)), errNoDomainKey)

	var sessions *multiregion.SessionBundle
	l.everyStep(func() (err error) { sessions, err = s.HandOutSessionKeys(ctx, st, to, nonce); return err })
	far.everyStep(func() error { return only(f.TakeInSessionKeys(ctx, there, from, nonce, sessions)) })
	l.is(only(f.TakeInSessionKeys(ctx, bare, from, nonce, sessions)), errNoDomainKey)
	l.everyStep(func() error { return third(s.SealSession(ctx, st, l.rootSession())) })

	var wrapped []byte
	var secrets [][]byte
	keys := []fsm.AccessKey{*st.AccessKey(rootKey)}
	l.everyStep(func() (err error) { wrapped, secrets, err = s.HandOutSecrets(ctx, st, to, keys); return err })
	far.everyStep(func() error { return f.TakeInSecrets(ctx, there, wrapped, secrets, keys) })
	l.is(f.TakeInSecrets(ctx, there, wrapped, nil, keys), "not one secret for each")
	l.is(third(s.HandOutSecrets(ctx, st, to, []fsm.AccessKey{{ID: "none"}})), "is not there")
	l.everyStep(func() error { return third(s.SealAnswer(ctx, st, abroad, nonce, nonce)) })
	l.is(third(s.SealAnswer(ctx, st, "eu-west-2", nonce, nonce)), "not federated")

	q := &Question{Operation: "UpdatePrimaryRegion", Account: labAccount, KeyID: k.ID, RequestID: "r"}
	for term, want := range map[uint64]uint64{0: l.row(k.ID).Set.Version.Term + 1, 7: 7} {
		l.everyStep(func() error {
			q.Term, l.result = term, &fsm.Result{Code: fsm.OK}
			return s.Consent(ctx, l.call(), abroad, true, q, &Verdict{})
		})
		l.same(l.last.Body.(*fsm.PutConsent).Consent.Term, want)
	}
	l.result = &fsm.Result{Code: fsm.Stale}
	l.same(Outdated(s.Consent(ctx, l.call(), abroad, true, q, &Verdict{})), true)

	for i, age := range []time.Duration{sessionKeyLife - time.Millisecond, sessionKeyLife} {
		l.now = labTime.Add(age)
		l.is(s.KeepSessionKeys(ctx, l.State()), nil)
		l.same(len(l.State().OwnSessionKeys()), i+1)
	}
}

// TestAnswersOfOtherRegions: what clients and operators are told when another region is needed and fails, refuses, or talks nonsense.
func TestAnswersOfOtherRegions(t *testing.T) {
	l, s, ctx := newStillLab(t)
	far, k, n := l.federated(), l.key(multi), &neighbour{}
	replicate := func() error {
		return only(s.ReplicateKey(ctx, l.call(k), &ReplicateKeyInput{KeyID: k.ID, ReplicaRegion: abroad}))
	}
	for _, want := range []any{"not part of a federation", errStep} {
		for _, err := range []error{replicate(), only(s.PassOn(ctx, abroad, nil)), only(s.DecideAtHome(ctx, abroad, nil)), only(s.AdoptHome(ctx, abroad, false, true))} {
			l.is(err, want)
		}
		s.others, s.replicaWait, n.err = n, 0, errStep
	}
	n.err = &link.Refusal{}
	l.is(replicate(), "cannot do this now")
	l.is(only(s.DecideAtHome(ctx, abroad, nil)), "the identity home is unavailable")
	for reply, want := range map[string]string{"?": "invalid character", `{"fault":"New"}`: "unknown error New"} {
		n.reply, n.err = reply, nil
		l.is(replicate(), want)
	}

	// Each change of a multi-Region key is announced, and none of another key.
	announced := func(err error, want int) {
		t.Helper()
		l.same(err, nil, n.changes, want)
		n.changes = 0
	}
	imported := l.key(multi, external)
	announced(l.importMaterial(imported.ID, l.parameters(imported.ID), make([]byte, 32), 0), 1)
	announced(only(s.DeleteImportedKeyMaterial(ctx, l.call(l.row(imported.ID)), &DeleteImportedKeyMaterialInput{})), 1)
	announced(only(s.RotateKeyOnDemand(ctx, l.call(l.key()), nil)), 0)
	announced(only(s.RotateKeyOnDemand(ctx, l.call(k), nil)), 1)
	n.reply = `{"policy":"{}"}`
	l.failing = l.calls + 1
	l.is(replicate(), errStep)
	announced(replicate(), 1)

	l.everyStep(func() error {
		return errors.Join(s.ShareIdentities(ctx, abroad, true), s.ShareIdentities(ctx, abroad, false))
	})
	l.is(s.ShareIdentities(ctx, s.Region(), true), "is this region")
	l.is(only(s.AdoptHome(ctx, "eu-west-2", false, true)), ErrUnknownRegion)
	l.is(only(s.AdoptHome(ctx, s.Region(), false, true)), "already its own identity home")
	n.incarnation = far.State().Region().Incarnation()
	part := fsm.SyncIdentities{Home: abroad, Incarnation: n.incarnation, Position: 5, Full: true, Operator: labAccount, CurrentAt: l.now.UnixMilli(), Parts: 2}
	last := part
	part.Rows.Accounts, last.Part = []fsm.Account{{ID: labAccount, CreatedAt: 1}}, 1
	n.identities = []*fsm.SyncIdentities{&part, &last}
	l.same(sure(s.AdoptHome(ctx, abroad, true, false)), &HomeChange{
		abroad, 1, []Vanishing{
			{"root access key", rootKey, "the root user of account " + labAccount},
			{"role", s.IAMARN(labAccount, "role/aws-service-role/"+multiRegionService+"/"+ownRoles[multiRegionService]), ""},
		}, map[string]int{"root access key": 1, "role": 1}, true,
	}, s.IdentityStaleness(l.State()), time.Duration(0))
	l.is(s.awaitHome(ctx, abroad, 1, 1), "another home")
	l.everyStep(func() error { return only(s.AdoptHome(ctx, abroad, false, true)) })
	l.is(only(s.AdoptHome(ctx, abroad, true, true)), "already")
	l.is(s.awaitHome(ctx, "eu-west-2", 1, 1), "another home")
	l.is(s.ShareIdentities(ctx, abroad, true), "make the change there")
	l.is(s.PutRootAccessKey(ctx, labAccount, rootKey, aSecret()), "make the change there")
	l.same(sure(s.AdoptHome(ctx, s.Region(), true, false)).OnlyTold(), true, (*HomeChange)(nil).OnlyTold(), false)
	n.position = 6
	l.is(only(s.DecideAtHome(ended(), abroad, nil)), "not yet synced here")
	l.is(s.awaitHome(ended(), abroad, n.incarnation+1, 1), "not yet synced here")
	for reply, want := range map[string]any{"?": "the answer of region", `{"error":"no"}`: abroad + ": no", `{"error":"` + ErrNoService.Error() + `"}`: ErrNoService, "{}": nil} {
		n.reply, n.position = reply, 5
		l.is(s.DeleteService(ctx, "ssm", ""), want)
	}
	n.reply = "{}"
	l.everyStep(func() error { return s.DeleteService(ctx, "ssm", "") })
	l.is(only(s.CreateAccount(ctx, "444455556666")), hsm.ErrInvalidInput)
	n.err = errStep
	l.is(s.DeleteService(ctx, "ssm", ""), errStep)
	l.now = l.now.Add(time.Hour)
	for limit, want := range map[time.Duration]any{0: nil, time.Hour: nil, time.Hour - 1: "longer than its operator allows"} {
		s.cfg.MaxIdentityStaleness = limit
		l.is(s.FreshIdentities(l.State()), want)
	}

	// Both regions check an act.
	const id = "ACTAAAAAAAAAAAAAAAAA"
	perform := func(act IdentityAct) ([]byte, error) { return far.service.PerformAct(ctx, s.Region(), id, &act) }
	for _, name := range []string{strings.Repeat("s", maxServiceName+1), "S", "ssm.here"} {
		l.is(only(s.RegisterService(ctx, strings.Replace(name, "here", s.Region(), 1))), ErrServiceName)
		l.same(string(sure(perform(IdentityAct{Name: "CreateService", Service: strings.Replace(name, "here", abroad, 1)}))), asJSON(actAnswer{Error: ErrServiceName.Error()}))
	}
	l.is(only(s.CreateAccount(ctx, "1")), ErrAccountID)
	l.same(string(sure(perform(IdentityAct{Name: "CreateAccount", Account: "1"}))), asJSON(actAnswer{Error: ErrAccountID.Error()}))
	for _, a := range []Asker{{}, {By: "\n"}, {By: "ä"}, {By: strings.Repeat("a", maxAsker+1)}, {By: "a", AccessKeyID: "a"}, {By: "a", RequestID: "a"}} {
		l.is(only(perform(IdentityAct{Asker: &a})), "unreadable")
	}
	l.is(only(perform(IdentityAct{Asker: &Asker{By: strings.Repeat(" ", maxAsker)}})), "does not support this operation")
	l.is(only(s.PerformAct(ctx, abroad, id, &IdentityAct{})), "not the home")
	far.failing = far.calls + 1
	l.is(only(perform(IdentityAct{})), "cannot read its state")
	far.hsm.Inject(hsmtest.Fault{Method: "Export"})
	a := Asker{"ann", rootKey, "11111111-2222-3333-4444-555555555555"}
	l.is(only(perform(IdentityAct{Name: "CreateService", Service: "ssm", Asker: &a})), "cannot be encrypted now")
	l.same(far.acts[0].Details[2:], []Note{{"receivedInRegion", s.Region()}, {"requestedBy", "ann"}, {"requestedByAccessKeyId", rootKey}, {"receivedRequestId", a.RequestID}})
}
