package node

import (
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region/federation"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/multiregion"
)

// certificateFile holds the node's certificate and its sealed key, in the data directory.
const certificateFile = "cluster.json"

// openPort opens the port for the other nodes, and gives the Raft group its transport.
func (n *Node) openPort(id string, machine *fsm.FSM, cc *cluster.Config) (err error) {
	c := n.cfg.Cluster
	n.wire, err = transport.Listen(transport.Config{
		Listen: c.Address, Advertise: c.Advertise, Logger: n.log,
		Refused:   func(peer string) error { return membership.Refused(machine.State(), peer) },
		Untimely:  n.untimely,
		Dismissed: n.dismiss, Displaced: n.displaced("cluster"), Network: n.outside.Network,
	})
	if err != nil {
		return err
	}
	creds, err := loadCertificate(context.Background(), n.cfg.DataDir, n.module, id)
	if err != nil {
		return err
	}
	if creds != nil {
		n.wire.SetCredentials(creds)
	}
	cc.Address, cc.Peers, cc.Forwarder, cc.UnfitThere = n.wire.Advertise(), n.wire, n.wire, n.wire.Unfit
	cc.Recall = n.wire.Recall
	// No read depends on the lease, and a short one makes leaders on loaded machines step down.
	cc.HeartbeatTimeout, cc.ElectionTimeout, cc.LeaseTimeout = c.Timeout, c.Timeout, c.Timeout
	cc.Transport = func(id cluster.Identity) (raft.Transport, error) {
		// A restore that was killed at its last step leaves the old cluster's certificate, with which
		// no node could join. The node issues itself a new one.
		if creds != nil && id.ClusterID != "" && creds.ClusterID != id.ClusterID {
			n.wire.SetCredentials(nil)
		}
		// The transport logs single connections; Raft itself logs which peer it cannot reach.
		return n.wire.Raft(hclog.NewNullLogger()), nil
	}
	return nil
}

// servePort begins to answer the other nodes.
func (n *Node) servePort() {
	if n.wire == nil {
		return
	}
	n.wire.Handle(transport.Handlers{
		Answer: n.cluster.Answer, Propose: n.cluster.ProposeHere, Hold: n.cluster.HoldHere, Release: n.cluster.ReleaseHere,
		Unfit: n.cluster.Unfit, Witness: n.cluster.Witness, Call: n.members.Call, Join: n.members.Join, Member: n.members.Member,
	})
}

// untimely admits nodes of the region whose certificates expired while this node was down.
func (n *Node) untimely(peer string) error {
	select {
	case <-n.opened:
	default:
		return errors.New("this node is starting")
	}
	return n.members.Member(peer)
}

// RemovedHSM says what to do with the HSM of a removed node. Nodes can share one.
const RemovedHSM = "Its HSM still holds the domain key: destroy the key there only if no other node uses that HSM, " +
	"and after a remaining node has saved a new snapshot"

// dismiss records that this node does not belong to the region, as another node of the region says: it was removed, or runs elsewhere.
func (n *Node) dismiss(reason error) {
	if errors.Is(reason, cluster.ErrCopy) {
		n.leave(exit.Held(fmt.Errorf("%w. The data directory is %s; a node moves to another machine with its directory, and must then stay stopped on the old one", reason, n.cfg.DataDir)))
		return
	}
	n.leave(exit.Held(fmt.Errorf("this node was removed from the region permanently: to rejoin, move %s aside, keep it, "+
		"and join as a new node with 'trent operator join'. %s (%w)", n.cfg.DataDir, RemovedHSM, reason)))
}

func (n *Node) leave(err error) {
	if n.removed.CompareAndSwap(nil, &err) {
		n.log.Error("this node does not belong to the region", "error", err)
		close(n.dismissed)
	}
}

// membership returns nil unless the node has been told that it was removed.
func (n *Node) membership() error {
	if p := n.removed.Load(); p != nil {
		return *p
	}
	return nil
}

// openRegions joins the pool of all regions' nodes.
func (n *Node) openRegions() error {
	if n.wire == nil || n.rehearsal {
		return nil
	}
	var c federation.Config
	if f := n.cfg.Federation; f != nil {
		c = federation.Config{Advertise: f.Advertise, OwnAddress: f.Advertise != "", Seeds: f.Seeds}
	}
	n.regions = federation.New(n.service, n.cluster, n.members, n.wire, c)
	tookOver, carried := syncMetrics(n.metrics)
	n.engine = multiregion.New(multiregion.Config{
		Cluster: n.cluster, Link: n.inject.Link(n.regions.Link()), Materials: n.service, Statements: n.service, Sessions: n.service, Logger: n.log,
		Ask: func(ctx context.Context, from string, question []byte) ([]byte, error) {
			return n.server.AnswerRegion(ctx, from, question)
		},
		PassOn: func(ctx context.Context, from string, request []byte) ([]byte, error) {
			return n.server.ServePassed(ctx, from, request)
		},
		Synchronized: api.SynchronizedRecord(n.cfg.Partition, n.cluster.Now),
		TookOver:     tookOver, Carried: carried,
		Identities: n.service,
		Decide: func(ctx context.Context, from string, request []byte) ([]byte, error) {
			return n.server.DecideForwarded(ctx, from, request)
		},
		IdentitiesSynchronized: api.SynchronizedIdentitiesRecord(n.cfg.Region, n.cluster.Now),
	})
	n.service.Federate(n.engine)
	n.regions.SetLag(n.lags)
	if f := n.cfg.Federation; f != nil && f.Listen != "" {
		if _, err := n.wire.ListenAlso(f.Listen, n.displaced("federation")); err != nil {
			return fmt.Errorf("federation: %w", err)
		}
	}
	return nil
}

// maxPending bounds how many keys with pending changes are counted.
const maxPending = 100_000

// lags returns the lag of the synchronization with each other region, as the leader knows it.
func (n *Node) lags() map[string]federation.Lag {
	st := n.cluster.State()
	all := map[string]federation.Lag{}
	for _, s := range n.engine.Status() {
		if s.State != fsm.RegionFederated {
			continue
		}
		all[s.Region] = federation.Lag{Behind: s.Behind, Delay: s.Delay, Missing: s.Missing, Untaken: s.Untaken, UntakenAge: s.UntakenAge}
	}
	counted := 0
	for k := range st.Unsettled(fsm.KeyRef{}) {
		if counted++; counted > maxPending {
			break
		}
		for _, m := range k.Set.Members {
			if lag, ok := all[m.Region]; ok {
				lag.Pending++
				all[m.Region] = lag
			}
		}
	}
	return all
}

// KeepMembership maintains the node's membership in its region for as long as it lives.
func (n *Node) KeepMembership() {
	if n.wire != nil {
		go n.members.Keep(n.life, n.saveCertificate)
		go n.members.Seek(n.life, n.cfg.Cluster.Seeds, n.dismiss)
	}
}

func (n *Node) saveCertificate(ctx context.Context, c *transport.Credentials, key crypto.Signer) error {
	domain := n.members.ActiveDomain()
	if domain == "" {
		return errors.New("the region is not initialized")
	}
	return saveCertificate(ctx, n.cfg.DataDir, n.module, domain, c, key)
}

func saveCertificate(ctx context.Context, dataDir string, module hsm.Module, domain string, c *transport.Credentials, key crypto.Signer) error {
	f, err := membership.SealNode(ctx, module, domain, c, key)
	if err != nil {
		return err
	}
	b, err := json.Marshal(f)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dataDir, certificateFile), b)
}

// loadCertificate reads what saveCertificate wrote, nil if the node has no certificate yet.
func loadCertificate(ctx context.Context, dataDir string, module hsm.Module, id string) (*transport.Credentials, error) {
	path := filepath.Join(dataDir, certificateFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var f membership.NodeFile
	if err == nil {
		err = json.Unmarshal(b, &f)
	}
	var c *transport.Credentials
	if err == nil {
		c, err = membership.OpenNode(ctx, module, id, &f)
	}
	if err != nil {
		return nil, fmt.Errorf("the node's certificate in %s: %w", path, err)
	}
	return c, nil
}
