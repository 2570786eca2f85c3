package membership_test

import (
	"bytes"
	"context"
	"crypto/ecdh"
	"crypto/x509"
	"errors"
	"testing"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/envelope"
	"github.com/trentkms/trent/region/membership"
)

// onlySHA1 is an HSM that wraps by no better mechanism.
type onlySHA1 struct{ hsm.Module }

func (m onlySHA1) Capabilities() hsm.Capabilities {
	caps := m.Module.Capabilities()
	caps.Transport = []hsm.WrapMechanism{hsm.WrapOAEPSHA1}
	return caps
}

func (m onlySHA1) ExportDomain(ctx context.Context, id hsm.DomainID, to hsm.TransportKey) ([]byte, error) {
	if to.Mechanism != hsm.WrapOAEPSHA1 {
		return nil, hsm.ErrUnsupported
	}
	to.Mechanism = hsm.WrapOAEPSHA256
	return m.Module.ExportDomain(ctx, id, to)
}

// noTransport is an HSM like onlySHA1 whose operator has not allowed SHA-1.
type noTransport struct{ onlySHA1 }

func (noTransport) Capabilities() hsm.Capabilities {
	return hsm.Capabilities{Transport: []hsm.WrapMechanism{}}
}

// TestObstaclesToRotation: a modest HSM, a node without a transport key, and a rotation that has to wait and says why.
func TestObstaclesToRotation(t *testing.T) {
	s, ctx := newStepper(t), t.Context()
	n := s.Nodes[0]
	with := func(module hsm.Module) *membership.Members {
		return membership.New(region.New(region.Config{Partition: "aws", Region: s.Region, Cluster: s, HSM: module}), n.Node, n.Wire)
	}
	sharing, modest := with(shared{n.Module}), with(onlySHA1{n.Module})
	s.must(testutil.ErrOf(membership.KeepPlace(sharing, ctx)))
	s.refuses("allow_oaep_sha1_transport", testutil.ErrOf(with(noTransport{onlySHA1{n.Module}}).AddRecoveryKey(ctx, s.publicKey())))
	s.needs(func() error { return testutil.ErrOf(modest.AddRecoveryKey(ctx, s.publicKey())) }, "ExportDomain")
	info, err := modest.AddRecoveryKey(ctx, s.publicKey())
	s.must(err)
	s.is("true", s.State().RecoveryKey(info.Name).Mechanism == uint8(hsm.WrapOAEPSHA1))
	s.must(testutil.ErrOf(modest.RotateDomainKey(ctx, membership.RotationRequest{DestroyOld: true, RecoveryKey: s.publicKey()})))
	plan, err := s.m.RotateDomainKey(ctx, membership.RotationRequest{})
	s.is("[a rotation to version 2 is under way (spreading)] false <nil>", plan.Blocked, plan.Started, err)

	// Nothing is wrapped for a node that shares a partition, and it misses nothing unless its token is on another one.
	settled, err := membership.KeepPlace(sharing, ctx)
	s.is("true <nil>", settled, err)
	fresh := hsm.DomainID(s.State().DomainKey(2).ID)
	s.refuses(hsm.ErrNoDomain.Error(), membership.FetchDomain(sharing, ctx, fresh))
	s.refuses("no copy of it wrapped for this node", with(without{n.Module, fresh}).ImportDomains(ctx))

	tk, err := n.Module.Transport(ctx)
	s.must(err)
	row := fsm.Node{ID: "n1", Address: n.Wire.Advertise(), Transport: tk.SPKI, Mechanism: uint8(tk.Mechanism), FeatureLevel: fsm.MaxLevel()}
	s.must(n.Service.ProposeSetup(ctx, &fsm.PutNode{Node: row}))
	s.module.Inject(hsmtest.Fault{Method: "ExportDomain", Err: errPlanted})
	term, end := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { s.m.Rotate(term); close(done) }()
	s.Until("the rotation waits", func() bool { return s.m.RotationHere().Waiting != "" })
	s.is("wrap domain key version 2 for node n1: "+errPlanted.Error(), s.m.RotationHere().Waiting)
	end()
	<-done
	s.module.Heal()
	s.must(membership.RotationStep(s.m, ctx))
	s.must(membership.RotationStep(s.m, ctx))
	s.refuses("not ready yet", membership.RotationStep(sharing, ctx)) // it cannot save its key yet
}

// without is an HSM that lacks one version of the domain key.
type without struct {
	hsm.Module
	id hsm.DomainID
}

func (w without) HasDomain(_ context.Context, id hsm.DomainID) (bool, error) { return id != w.id, nil }

// TestNodeSaysWhatItLacks: a read round, a member, a certificate, or a key that can sign.
func TestNodeSaysWhatItLacks(t *testing.T) {
	s, ctx := newStepper(t), t.Context()
	n, domain := s.Nodes[0], s.m.ActiveDomain()
	s.turn = 1
	s.is("true", errors.Is(testutil.ErrOf(s.m.SetBackTime(ctx, true)), errPlanted))
	s.refuses(cluster.ErrNoSuchMember.Error(), s.m.Member("n2"))
	s.refuses(cluster.ErrNoSuchMember.Error(), testutil.ErrOf(s.m.AskNode(ctx, "n2", "members", nil)))
	s.needs(func() error { return testutil.ErrOf(s.m.ListenerCertificate(ctx, []string{"localhost"})) }, "DomainPRF")
	s.needs(func() error { return testutil.ErrOf(membership.IssueCertificate(s.m, ctx, "n2", nil)) }, "DomainPRF")
	over, end := context.WithCancel(ctx)
	end()
	s.refuses(context.Canceled.Error(), membership.New(n.Service, n.Node, s.Prepare("n2", nil).Wire).AwaitCertificate(over))
	s.m.SetLevel(fsm.MaxLevel() + 1)
	s.must(testutil.ErrOf(membership.KeepPlace(s.m, ctx)))
	s.is("1", s.State().Node("n1").FeatureLevel-fsm.MaxLevel())

	key, err := ecdh.X25519().NewPrivateKey(bytes.Repeat([]byte{1}, 32))
	s.must(err)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	s.must(err)
	for want, content := range map[string][]byte{"cannot sign": der, "the node's key: ": {1}} {
		sealed, err := envelope.SealSecret(ctx, region.ModulePRF(n.Module, domain), []byte("node-key\x00n1"), content)
		s.must(err)
		s.refuses(want, testutil.ErrOf(membership.OpenNode(ctx, n.Module, "n1", &membership.NodeFile{Domain: domain, Key: sealed})))
	}
	s.refuses("x509", testutil.ErrOf(membership.SealNode(ctx, n.Module, domain, n.Wire.Credentials(), nil)))
}
