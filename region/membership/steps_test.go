package membership_test

import (
	"bytes"
	"context"
	"crypto"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/regiontest"
	"github.com/trentkms/trent/region/shape"
)

var errPlanted = errors.New("a planted failure")

// stepper is a leader that does nothing by itself. It is its service's cluster, so that it can fail one read round or proposal.
type stepper struct {
	region.Cluster
	*regiontest.Lab
	m      *membership.Members
	module *hsmtest.Faulty
	turn   int // 1 for the next call
	now    time.Time
	saving error
}

func (s *stepper) Now() time.Time { return s.now }

func (s *stepper) View(ctx context.Context) (*fsm.State, error) {
	if s.turn--; s.turn == 0 {
		return nil, errPlanted
	}
	return s.Cluster.View(ctx)
}

func (s *stepper) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	if s.turn--; s.turn == 0 {
		return fsm.Result{}, errPlanted
	}
	return s.Cluster.Propose(ctx, cmd)
}

// newStepper also holds what a node says before its region is made, and that it uses no certificate that it could not save.
func newStepper(t *testing.T) *stepper {
	t.Parallel()
	l, ctx := &regiontest.Lab{T: t, Region: "us-east-1"}, t.Context()
	n := l.Prepare("n1", l.Token("n1"))
	l.Open(n, cluster.Config{ClusterID: "cluster-1", Bootstrap: true}, nil)
	l.Until("the node leads", func() bool { _, ok := n.Node.Leading(); return ok })
	s := &stepper{Cluster: n.Node, Lab: l, module: n.Module.(*hsmtest.Faulty), now: n.Node.Now(), saving: errPlanted}
	s.m = membership.New(region.New(region.Config{Partition: "aws", Region: l.Region, Cluster: s, HSM: n.Module}), n.Node, n.Wire)
	s.refuses("not initialized", testutil.ErrOf(s.m.EnsureAuthority(ctx)))
	s.refuses("not initialized", testutil.ErrOf(s.m.RotateDomainKey(ctx, membership.RotationRequest{})))
	s.refuses("not initialized", testutil.ErrOf(s.m.SetBackTime(ctx, true)))
	s.must(n.Service.Initialize(ctx, region.InitConfig{ClusterID: "cluster-1", Account: "111122223333", AccessKeyID: "AKIAROOT", Secret: shape.NewSecret(bytes.Repeat([]byte("s"), 40))}))
	s.needs(func() error { return testutil.ErrOf(s.m.EnsureAuthority(ctx)) }, "DomainPRF", "Random")
	membership.SaveWith(s.m, func(context.Context, *transport.Credentials, crypto.Signer) error { return s.saving })
	s.refuses("save the certificate", membership.KeepCertificate(s.m, ctx))
	s.is("true false", n.Wire.Credentials() == nil, membership.Lost(s.m))
	s.saving = nil
	s.sweep(func() error { return membership.KeepCertificate(s.m, ctx) })
	place := func() error { return testutil.ErrOf(membership.KeepPlace(s.m, ctx)) }
	s.needs(place, "Transport")
	s.sweep(place)
	return s
}

func (s *stepper) must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

// is compares values as they are printed.
func (s *stepper) is(want string, got ...any) {
	s.T.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(got...)); text != want {
		s.T.Errorf("%s, want %s", text, want)
	}
}

func (s *stepper) refuses(want string, err error) {
	s.T.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		s.T.Errorf("%v, want %q", err, want)
	}
}

// sweep fails each call of the cluster in turn, until do gets through.
func (s *stepper) sweep(do func() error) {
	s.T.Helper()
	for n := 1; ; n++ {
		s.turn = n
		err := do()
		if s.turn > 0 {
			s.turn = 0
			s.must(err)
			return
		}
		if !errors.Is(err, errPlanted) {
			s.T.Fatalf("call %d fails: %v", n, err)
		}
	}
}

// needs fails the next call of each of these methods of the HSM.
func (s *stepper) needs(do func() error, methods ...string) {
	s.T.Helper()
	for _, method := range methods {
		s.module.Inject(hsmtest.Fault{Method: method, Times: 1, Err: errPlanted})
		if err := do(); !errors.Is(err, errPlanted) {
			s.T.Fatalf("%s fails: %v", method, err)
		}
		s.module.Heal()
	}
}

func (s *stepper) call(peer, method string, in any) error {
	b, err := json.Marshal(in)
	s.must(err)
	return testutil.ErrOf(s.m.Call(s.T.Context(), peer, method, b))
}

func (s *stepper) publicKey() []byte {
	key, err := publishedrsa.Generate(3072)
	s.must(err)
	spki, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	s.must(err)
	return spki
}

// TestRotationStepByStep: no phase ends while one of its steps fails, and each can be repeated.
func TestRotationStepByStep(t *testing.T) {
	s, ctx := newStepper(t), t.Context()
	m, old, next := s.m, s.publicKey(), s.publicKey()
	var plan membership.RotationPlan
	rotate := func(in membership.RotationRequest) (err error) { plan, err = m.RotateDomainKey(ctx, in); return err }
	step := func() error { return membership.RotationStep(m, ctx) }
	s.refuses("not a public key", testutil.ErrOf(m.AddRecoveryKey(ctx, []byte{1})))
	s.refuses("not a public key", rotate(membership.RotationRequest{RecoveryKey: []byte{1}}))
	s.refuses("no domain key version is to be destroyed", s.call("n1", "destroy-domain-keys", nil))
	s.module.Inject(hsmtest.Fault{Method: "ExportDomain", Err: hsm.ErrUnsupported})
	// No advice: this HSM has the mechanism, and refuses for another reason.
	s.is("wrap domain key version 1 for the recovery key: "+hsm.ErrUnsupported.Error(), testutil.ErrOf(m.AddRecoveryKey(ctx, old)))
	s.module.Heal()
	s.sweep(func() error { return testutil.ErrOf(m.AddRecoveryKey(ctx, old)) })
	s.must(rotate(membership.RotationRequest{RecoveryKey: old}))
	s.is("[n1] [1] false [recovery key "+plan.RecoveryKeys[0]+" is registered already]", plan.Nodes, plan.Older, plan.Started, plan.Blocked)
	s.module.Inject(hsmtest.Fault{Method: "ExportDomain", Skip: 1, Times: 1})
	s.refuses("version for recovery-", rotate(membership.RotationRequest{}))
	s.module.Heal()

	// A node that was admitted and never came is listed, and holds up the destruction until it is removed.
	digest := transport.SecretDigest([]byte("token"))
	s.must(s.Nodes[0].Service.ProposeSetup(ctx, &fsm.PutJoinToken{Token: fsm.JoinToken{Digest: digest, CreatedAt: s.now.UnixMilli(), ExpiresAt: s.now.Add(time.Hour).UnixMilli()}}))
	s.must(s.Nodes[0].Service.ProposeSetup(ctx, &fsm.AdmitNode{Digest: digest, Key: digest, Node: fsm.Node{ID: "n2", Address: s.Prepare("n2", nil).Wire.Advertise(), FeatureLevel: fsm.MaxLevel()}}))
	all, err := m.List(ctx)
	s.must(err)
	s.is("2 false n2 true", len(all), all[0].Pending, all[1].ID, all[1].Pending)
	s.sweep(func() error { return rotate(membership.RotationRequest{DestroyOld: true, RecoveryKey: next}) })
	s.refuses("under way", testutil.ErrOf(m.AddRecoveryKey(ctx, s.publicKey())))
	s.must(testutil.ErrOf(m.AddRecoveryKey(ctx, old))) // it is known
	s.refuses("no domain key version is to be destroyed", s.call("n1", "destroy-domain-keys", nil))
	fresh := hsm.DomainID(s.State().DomainKey(2).ID)
	s.must(s.module.DestroyDomain(ctx, fresh))
	s.needs(func() error { return membership.FetchDomain(m, ctx, fresh) }, "ImportDomain")
	s.refuses(hsm.ErrNoDomain.Error(), membership.FetchDomain(m, ctx, "unknown"))
	s.needs(step, "HasDomain", "ImportDomain", "DomainPRF")
	s.sweep(step)
	s.must(step())
	s.is("destroying [n1 n2] true", m.RotationHere().Phase, m.RotationHere().Pending, m.RotationHere().FinishedAt.IsZero())
	s.saving = errPlanted
	s.refuses("seal the node's key", step())
	s.saving = nil
	s.needs(step, "DestroyDomain", "Transport", "ReplaceTransport", "ExportDomain", "Random")
	s.sweep(func() error { return s.call("n1", "destroy-domain-keys", nil) })
	s.refuses("n2 was admitted but never joined", step())
	s.must(s.call("n1", "destroy-domain-keys", nil))
	s.is("[n2] 2", m.RotationHere().Pending, s.module.Calls("ReplaceTransport")) // one of them failed
	for range 2 {
		s.sweep(func() error { return m.MayRemove(ctx, "n2") })
		s.sweep(func() error { return m.Remove(ctx, "n2") })
	}
	s.refuses(cluster.ErrRemoved.Error(), membership.Refused(s.State(), "n2"))
	s.refuses("0 of the 0 voters", m.Remove(ctx, "n1"))
	s.sweep(step)
	s.is("done false", m.RotationHere().Phase, m.RotationHere().FinishedAt.IsZero())

	// The new version is wrapped for the new transport key, and for the new recovery key alone.
	s.must(s.module.DestroyDomain(ctx, fresh))
	s.sweep(func() error { return m.ImportDomains(ctx) })
	var keys []membership.RecoveryKeyInfo
	s.sweep(func() (err error) { keys, err = m.RecoveryKeys(ctx); return err })
	s.is("1 [2]", len(keys), keys[0].Versions)
	s.sweep(func() error { return m.RemoveRecoveryKey(ctx, keys[0].Name) })
}

// TestAdmissionStepByStep: what the leader refuses of a node that joins, and what the node refuses of the answer.
func TestAdmissionStepByStep(t *testing.T) {
	s, ctx := newStepper(t), t.Context()
	s.sweep(func() error { return testutil.ErrOf(s.m.ListenerCertificate(ctx, []string{"localhost"})) })
	var text string
	create := func() (err error) { text, _, err = s.m.NewToken(ctx, time.Hour); return err }
	s.needs(create, "Random")
	s.sweep(create)
	token, err := transport.ParseJoinToken(text)
	s.must(err)
	key, err := transport.NewKey()
	s.must(err)
	in := membership.JoinRequest{Secret: token.Secret(), NodeID: "n2", Address: s.Prepare("n2", nil).Wire.Advertise(), Region: s.Region, HSM: "another", AllowMixed: true}
	join := func() error { return s.call("n1", "join", in) }
	s.refuses(testutil.ErrOf(transport.RequestKey(nil)).Error(), join())
	in.Request, err = transport.NewRequest(key)
	s.must(err)
	s.refuses("older version", join())
	in.FeatureLevel, s.now = fsm.MaxLevel(), s.now.Add(time.Hour)
	s.refuses(fsm.RefusedToken, join())
	s.now = s.now.Add(-time.Hour)
	s.needs(join, "Random")
	s.sweep(join)
	said := membership.Announcement{Address: s.Prepare("n2", nil).Wire.Advertise(), FeatureLevel: fsm.MaxLevel()}
	s.sweep(func() error { return s.call("n2", "announce", said) })
	_, cfg := s.State().Config()
	s.is(said.Address+" "+said.Address+" Nonvoter", s.State().Node("n2").Address, cfg.Servers[1].Address, cfg.Servers[1].Suffrage)
	s.refuses(testutil.ErrOf(transport.RequestKey(nil)).Error(), s.call("n2", "renew", nil))

	c, err := membership.IssueCertificate(s.m, ctx, "n2", in.Request)
	s.must(err)
	take := func(token transport.JoinToken, node, clusterID string, cert []byte) error {
		a := membership.JoinAnswer{ClusterID: clusterID}
		a.Cert, a.Authorities = cert, c.Authorities
		return testutil.ErrOf(membership.Take(&membership.Joining{Token: token, NodeID: node, Key: key}, ctx, &a))
	}
	s.refuses("x509", take(token, "n2", "cluster-1", nil))
	s.refuses("not for this node", take(transport.JoinToken{}, "n2", "cluster-1", c.Cert))
	s.refuses("not for this node", take(token, "n3", "cluster-1", c.Cert))
	s.refuses("not for this node", take(token, "n2", "cluster-2", c.Cert))
	s.refuses("no active domain key", take(token, "n2", "cluster-1", c.Cert))
	s.refuses("version 9, which the region does not have", testutil.ErrOf(membership.OpenAuthority(s.m, ctx, s.State(), &fsm.Authority{Domain: 9})))
}
