package regiontest

import (
	"context"
	"crypto"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/shape"
)

// Node is a whole node below the API: HSM, log, port, service, membership.
type Node struct {
	Id      string
	Dir     string
	Module  hsm.Module
	Wire    *transport.Server
	opened  chan struct{} // closed once node is there: the port asks for it from the start
	Node    *cluster.Node
	Service *region.Service
	Members *membership.Members
	Saved   *membership.NodeFile
}

// Lab is a region of several nodes in one process.
type Lab struct {
	T      *testing.T
	Region string
	Nodes  []*Node
	// Record renders the records of what operators do; nil writes none.
	Record func(region.OperatorEvent) []byte
}

func New(t *testing.T) *Lab { return NewRegion(t, "us-east-1", "cluster-1") }

func NewRegion(t *testing.T, name, clusterID string) *Lab {
	return NewRegionWith(t, name, cluster.Config{ClusterID: clusterID})
}

// NewRegionWith is NewRegion with more to say of its first node.
func NewRegionWith(t *testing.T, name string, cc cluster.Config) *Lab {
	return NewRegionOn(t, name, cc, (&Lab{T: t}).Token("n1"))
}

// NewRegionOn is NewRegionWith for a first node with a given HSM.
func NewRegionOn(t *testing.T, name string, cc cluster.Config, module hsm.Module) *Lab {
	testutil.NotQuick(t)
	l := &Lab{T: t, Region: name}
	clusterID := cc.ClusterID
	first := l.Prepare("n1", module)
	cc.Bootstrap = true
	l.Open(first, cc, nil)
	l.Until("the first node leads", func() bool { _, ok := first.Node.Leading(); return ok })
	secret := shape.NewSecret([]byte("a secret access key of forty characters."))
	if err := first.Service.Initialize(l.Ctx(), region.InitConfig{ClusterID: clusterID, Account: "111122223333", AccessKeyID: "AKIAROOT", Secret: secret}); err != nil {
		t.Fatal(err)
	}
	l.Keep(first)
	l.Until("the first node has a certificate", func() bool { return first.Wire.Credentials() != nil })
	return l
}

func (l *Lab) Ctx() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	l.T.Cleanup(cancel)
	return ctx
}

func (l *Lab) Until(what string, ok func() bool) {
	l.T.Helper()
	ctx := l.Ctx()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			l.T.Fatalf("not in two minutes: %s", what)
		}
	}
}

// Token is an embedded HSM of a node's own, an *hsmtest.Faulty.
func (l *Lab) Token(name string) hsm.Module {
	l.T.Helper()
	m, err := soft.Open(soft.Options{GenerateRSA: publishedrsa.Generate, InMemory: true, Label: name})
	if err != nil {
		l.T.Fatal(err)
	}
	l.T.Cleanup(func() { m.Close() })
	return hsmtest.NewFaulty(m)
}

// Prepare opens a node's port.
func (l *Lab) Prepare(id string, module hsm.Module) *Node {
	l.T.Helper()
	return l.PrepareAt("127.0.0.1:0", id, module)
}

func (l *Lab) PrepareAt(address, id string, module hsm.Module) *Node {
	l.T.Helper()
	n := &Node{Id: id, Dir: l.T.TempDir(), Module: module, opened: make(chan struct{})}
	var err error
	if n.Wire, err = transport.Listen(transport.Config{Listen: address, Refused: func(peer string) error {
		select {
		case <-n.opened:
			return membership.Refused(n.Node.State(), peer)
		default:
			return nil
		}
	}, Untimely: func(peer string) error {
		select {
		case <-n.opened:
			if n.Node.Belongs(peer) {
				return nil
			}
		default:
		}
		return cluster.ErrNoSuchMember
	}}); err != nil {
		l.T.Fatal(err)
	}
	l.T.Cleanup(func() { n.Wire.Close() })
	l.Nodes = append(l.Nodes, n)
	return n
}

// Open opens the rest of a node.
func (l *Lab) Open(n *Node, cc cluster.Config, creds *transport.Credentials) {
	l.T.Helper()
	machine, err := fsm.New(fsm.Options{Fatal: func(err error) { l.T.Errorf("%s: %v", n.Id, err) }})
	if err != nil {
		l.T.Fatal(err)
	}
	if creds != nil {
		n.Wire.SetCredentials(creds)
	}
	cc.Dir, cc.FSM, cc.NodeID, cc.Address, cc.Peers, cc.Forwarder = n.Dir, machine, n.Id, n.Wire.Advertise(), n.Wire, n.Wire
	cc.Recall = n.Wire.Recall
	cc.Fatal = func(err error) { l.T.Errorf("%s: %v", n.Id, err) }
	cc.Ballast, cc.MinFree, cc.PingInterval = -1, -1, 200*time.Millisecond
	if cc.HeartbeatTimeout == 0 {
		cc.HeartbeatTimeout = 500 * time.Millisecond
	}
	cc.ElectionTimeout, cc.LeaseTimeout = cc.HeartbeatTimeout, cc.HeartbeatTimeout
	cc.Transport = func(cluster.Identity) (raft.Transport, error) { return n.Wire.Raft(hclog.NewNullLogger()), nil }
	if n.Node, err = cluster.Open(cc); err != nil {
		l.T.Fatal(err)
	}
	s := region.New(region.Config{Partition: "aws", Region: l.Region, Cluster: n.Node, HSM: n.Module, Record: func(region.InternalEvent) []byte { return nil },
		RecordOperator: func(ev region.OperatorEvent) []byte {
			if l.Record == nil {
				return nil
			}
			return l.Record(ev)
		}})
	n.Service, n.Members = s, membership.New(s, n.Node, n.Wire)
	n.Wire.Handle(transport.Handlers{Answer: n.Node.Answer, Propose: n.Node.ProposeHere, Hold: n.Node.HoldHere, Release: n.Node.ReleaseHere, Witness: n.Node.Witness, Call: n.Members.Call, Join: n.Members.Join, Member: n.Members.Member})
	close(n.opened)
	l.T.Cleanup(func() { n.Node.Close() })
}

// Keep runs the node's upkeep and announces that it serves.
func (l *Lab) Keep(n *Node) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.Members.Keep(ctx, func(ctx context.Context, c *transport.Credentials, key crypto.Signer) (err error) {
			n.Saved, err = membership.SealNode(ctx, n.Module, n.Members.ActiveDomain(), c, key)
			return err
		})
	}()
	l.T.Cleanup(func() { cancel(); <-done })
	n.Members.Ready()
}

func (l *Lab) newToken(via *Node) transport.JoinToken {
	l.T.Helper()
	text, _, err := via.Members.NewToken(l.Ctx(), time.Hour)
	if err != nil {
		l.T.Fatal(err)
	}
	token, err := transport.ParseJoinToken(text)
	if err != nil {
		l.T.Fatal(err)
	}
	return token
}

func (l *Lab) Joining(n *Node, via *Node) membership.Joining {
	key, err := transport.NewKey()
	if err != nil {
		l.T.Fatal(err)
	}
	return membership.Joining{Token: l.newToken(via), Via: via.Wire.Advertise(), NodeID: n.Id, Address: n.Wire.Advertise(), Region: "us-east-1", HSM: n.Module, Key: key}
}

// Join adds a node by way of another and waits for its vote.
func (l *Lab) Join(id string, via *Node, module hsm.Module) *Node {
	l.T.Helper()
	n := l.Prepare(id, module)
	return l.JoinWith(n, l.Joining(n, via))
}

// JoinWith is Join for a prepared node.
func (l *Lab) JoinWith(n *Node, j membership.Joining) *Node {
	l.T.Helper()
	joined, err := membership.JoinRegion(l.Ctx(), j)
	if err != nil {
		l.T.Fatal(err)
	}
	l.Open(n, cluster.Config{ClusterID: joined.ClusterID}, joined.Credentials)
	l.Until("the node reads", func() bool { _, err := n.Node.View(l.Ctx()); return err == nil })
	if err := n.Members.ImportDomains(l.Ctx()); err != nil {
		l.T.Fatal(err)
	}
	if err := n.Service.Unlock(l.Ctx()); err != nil {
		l.T.Fatal(err)
	}
	l.Keep(n)
	l.Until("the node has its vote", func() bool { return n.Node.Status().Voter })
	return n
}
