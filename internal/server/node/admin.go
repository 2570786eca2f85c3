package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"

	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/service/operator"
)

// The node's admin API: HTTP on a Unix socket that only the node's own user and root can open. trent operator is its client.

// maxSocketPath is the longest path of a Unix socket that works on all systems (104 bytes with the terminating zero on the BSDs).
const maxSocketPath = 103

// ServeAdmin opens the socket and serves it until the node ends. It replaces a socket that a crash has left behind; one that answers
// belongs to a running node.
func (n *Node) ServeAdmin() error {
	path := n.cfg.AdminSocket
	if len(path) > maxSocketPath {
		return fmt.Errorf("the path of the admin socket is longer than %d bytes; set admin_socket to a shorter one: %s", maxSocketPath, path)
	}
	if c, err := net.Dial("unix", path); err == nil {
		_ = c.Close()
		return fmt.Errorf("another process serves %s", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("admin socket: %w", err)
	}
	ln, err := net.Listen("unix", path)
	if err != nil {
		return fmt.Errorf("admin socket: %w", err)
	}
	if err := os.Chmod(path, 0o600); err != nil {
		return errors.Join(fmt.Errorf("admin socket: %w", err), ln.Close())
	}
	srv := &http.Server{
		Handler: n.socketHandler(), ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, MaxHeaderBytes: maxHeader,
		ErrorLog: slog.NewLogLogger(n.log.Handler(), slog.LevelDebug),
	}
	followRequests(srv)
	context.AfterFunc(n.life, func() { _ = srv.Close() })
	go func() {
		if err := srv.Serve(places.Listen(ln, maxAdminConnections, n.displaced("admin"))); !errors.Is(err, http.ErrServerClosed) {
			n.log.Warn("the admin socket has closed", "error", err)
		}
	}()
	return nil
}

// socketHandler takes the socket's requests through the pipeline.
func (n *Node) socketHandler() http.Handler {
	socket := &operator.AdminSocket{
		Pipeline: n.server.Pipeline(), Service: n.service, Handler: n.adminHandler(), Log: n.socketLog,
		NodeID: n.cluster.Identity().NodeID,
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := r.Context().Value(connectionKey{}).(*connection)
		socket.Serve(w, r, peerUID(c.place.Conn))
	})
}

// backend has the operations of the operator API that need the whole node.
type backend struct{ *Node }

func (n *Node) adminHandler() http.Handler {
	b := &operator.Backend{Service: n.service, Members: n.members, Regions: n.regions, Node: backend{n}, Log: n.log}
	return b.Handler()
}

func (n *Node) adminStatus(ctx context.Context) operator.Status {
	st := n.cluster.Status()
	s := operator.Status{
		Region: n.cfg.Region, NodeID: st.NodeID, ClusterID: st.ClusterID, Version: Version, State: st.State, Term: st.Term, LeaderID: st.LeaderID,
		Voter: st.Voter, Voters: st.Voters, AppliedIndex: st.AppliedIndex, LastIndex: st.LastIndex, RegionTime: st.RegionTime.UTC(),
		Health: word(cmp.Or(n.membership(), n.cluster.Healthy())), Rotation: n.members.RotationHere(),
	}
	s.Rehearsal = n.rehearsal
	n.addSites(ctx, &s)
	s.Risks, s.RisksUnchecked = n.risks()
	s.Backup = n.backupSummary()
	if d := n.cluster.State().ActiveDomainKey(); d != nil {
		s.DomainKey = d.Version
	}
	if here := n.cluster.State(); here.Home() != nil {
		age := n.service.IdentityStaleness(here).Seconds()
		s.IdentityHome, s.IdentitySeconds = here.Home().Name, &age
		if n.cfg.Federation != nil {
			s.IdentityLimit = n.cfg.Federation.MaxStaleness.Seconds()
		}
	}
	if n.wire != nil {
		if c := n.wire.Credentials(); c != nil {
			s.CertUntil = c.Leaf().NotAfter
		}
	}
	if n.regions != nil {
		limit, cancel := context.WithTimeout(ctx, healthTimeout)
		defer cancel()
		if all, err := n.regions.List(limit); err == nil { // without a quorum the rest is still worth showing
			s.Regions = all[1:]
		}
	}
	return s
}

// Status can add the digest of the state, which is the same on all nodes that have applied the same
// index. It is the digest that operator snapshot inspect shows, and needs as much memory as a snapshot.
func (n backend) Status(ctx context.Context, withDigest bool) (operator.Status, error) {
	s := n.adminStatus(ctx)
	if !withDigest {
		return s, nil
	}
	st, err := n.service.View(ctx)
	if err != nil {
		return s, fmt.Errorf("the digest needs a read round, which failed: %w", err)
	}
	s.AppliedIndex, s.Digest, s.IdentityDigest = st.Index(), fmt.Sprintf("%x", fsm.Hash(st)), fmt.Sprintf("%x", st.IdentityDigest())
	return s, nil
}
