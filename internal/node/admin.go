package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/places"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/federation"
	"github.com/trentkms/trent/region/membership"
)

// The node's admin API: HTTP on a Unix socket that only the node's own user and root can open. trent operator is its client.

// adminTimeout bounds one request.
const adminTimeout = 60 * time.Second

// maxSocketPath is the longest path of a Unix socket that works on all systems (104 bytes with the terminating zero on the BSDs).
const maxSocketPath = 103

// JoinTokenWish is the body of POST /v1/join-tokens.
type JoinTokenWish struct {
	Life string `json:"life,omitempty"` // a duration such as 30m
}

// JoinTokenGiven is the answer to it. The token is shown once.
type JoinTokenGiven struct {
	Token     string    `json:"token"`
	ExpiresAt time.Time `json:"expiresAt"`
}

// Status is the answer of GET /v1/status.
type Status struct {
	Region       string `json:"region"`
	NodeID       string `json:"nodeId"`
	ClusterID    string `json:"clusterId"`
	Version      string `json:"version"`
	State        string `json:"state"`
	Term         uint64 `json:"term"`
	LeaderID     string `json:"leaderId"`
	Voter        bool   `json:"voter"`
	Voters       int    `json:"voters"`
	AppliedIndex uint64 `json:"appliedIndex"`
	Digest       string `json:"digest,omitempty"` // of the state at appliedIndex, if requested
	// IdentityDigest is the digest of the identities alone, returned with Digest. Regions that follow one home have the same one when they are
	// in step.
	IdentityDigest string    `json:"identityDigest,omitempty"`
	LastIndex      uint64    `json:"lastIndex"`
	RegionTime     time.Time `json:"regionTime"`
	CertUntil      time.Time `json:"certificateUntil,omitzero"`
	Health         string    `json:"health"`
	// IdentityHome is the region in which identities are decided, if that is another one. IdentitySeconds is how old they may be here.
	IdentityHome    string   `json:"identityHome,omitempty"`
	IdentitySeconds *float64 `json:"identityStalenessSeconds,omitempty"`
	// IdentityLimit is identity_max_staleness in seconds, 0 if there is none. When the identities are older, requests that they sign are
	// refused.
	IdentityLimit float64 `json:"identityMaxStalenessSeconds,omitempty"`
	// Regions are the other regions that this node knows, with state and contact.
	Regions []federation.RegionInfo `json:"regions,omitempty"`
	// DomainKey is the active version of the domain key, Rotation its latest rotation.
	DomainKey uint32                     `json:"domainKey,omitempty"`
	Rotation  *membership.RotationStatus `json:"rotation,omitempty"`
}

// AdminError is the body of every failure.
type AdminError struct {
	Error string `json:"error"`
}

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
		Handler: n.adminHandler(), ReadHeaderTimeout: headerTimeout, ReadTimeout: readTimeout, MaxHeaderBytes: maxHeader,
		ErrorLog: slog.NewLogLogger(n.log.Handler(), slog.LevelDebug),
		BaseContext: func(net.Listener) context.Context {
			return region.WithAsker(context.Background(), region.Asker{By: "admin socket of node " + n.cluster.Status().NodeID})
		},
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

func (n *Node) adminHandler() adminMux {
	mux := adminMux{http.NewServeMux(), n}
	mux.handle(acts.GetStatus, n.admin(n.adminStatusWith))
	mux.handle(acts.ListMembers, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return n.members.List(ctx) }))
	mux.handle(acts.ListNodes, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return n.allFacts(ctx), nil }))
	mux.handle(acts.RemoveMember, n.admin(func(ctx context.Context, r *http.Request) (any, error) {
		if r.FormValue("dry-run") != "" {
			return struct{}{}, n.members.MayRemove(ctx, r.PathValue("id"))
		}
		return struct{}{}, n.members.Remove(ctx, r.PathValue("id"))
	}))
	mux.handle(acts.CreateJoinToken, n.admin(n.adminToken))
	mux.handle(acts.StepDown, n.admin(func(ctx context.Context, _ *http.Request) (any, error) { return struct{}{}, n.members.StepDown(ctx) }))
	mux.handle(acts.SaveSnapshot, n.adminSnapshot)
	n.routeRegions(mux)
	n.handleDomainKeys(mux)
	n.routeAccounts(mux)
	n.routeGuardrails(mux)
	n.routeServices(mux)
	n.routeOperators(mux)
	n.routeConfirmations(mux)
	n.routeServedStores(mux)
	n.routeAudit(mux)
	n.routeQuotas(mux)
	n.routeTime(mux)
	n.routeClients(mux)
	return mux
}

// admin runs one request and logs it: changes at a higher level than reads.
func (n *Node) admin(f func(context.Context, *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), adminTimeout)
		defer cancel()
		out, err := f(ctx, r)
		n.noteAdmin(r, out, err)
		w.Header().Set("Content-Type", "application/json")
		if err != nil {
			w.WriteHeader(adminStatusCode(err))
			out = AdminError{err.Error()}
		}
		_ = json.NewEncoder(w).Encode(out)
	}
}

func adminStatusCode(err error) int {
	if code := max(accountStatusCode(err), guardrailStatusCode(err), serviceStatusCode(err), operatorStatusCode(err), quotaStatusCode(err), confirmationStatusCode(err), servedStatusCode(err)); code != 0 {
		return code
	}
	switch {
	case errors.Is(err, errBody):
		return http.StatusBadRequest
	case errors.Is(err, cluster.ErrNoSuchMember), errors.Is(err, region.ErrUnknownRegion):
		return http.StatusNotFound
	case errors.Is(err, cluster.ErrQuorum), errors.Is(err, cluster.ErrRemoved), errors.Is(err, cluster.ErrMember),
		errors.Is(err, region.ErrVanish), errors.Is(err, membership.ErrTimeRight), errors.Is(err, federation.ErrHeld):
		return http.StatusConflict
	}
	return http.StatusServiceUnavailable
}

// dryRun is an answer that says whether anything was changed.
type dryRun interface{ OnlyTold() bool }

// noteAdmin logs a request. A dry run, which changes nothing, is marked as one.
func (n *Node) noteAdmin(r *http.Request, out any, err error) {
	level, path := slog.LevelWarn, r.URL.Path
	if d, ok := out.(dryRun); err == nil && (ok && d.OnlyTold() || r.URL.Query().Get("dry-run") != "") {
		level, path = slog.LevelInfo, path+" (dry run)"
	}
	if r.Method == http.MethodGet {
		level = slog.LevelInfo
	}
	n.log.Log(r.Context(), level, "operator request", "method", r.Method, "path", path, "outcome", word(err))
}

func (n *Node) adminStatus(ctx context.Context) Status {
	st := n.cluster.Status()
	s := Status{
		Region: n.cfg.Region, NodeID: st.NodeID, ClusterID: st.ClusterID, Version: Version, State: st.State, Term: st.Term, LeaderID: st.LeaderID,
		Voter: st.Voter, Voters: st.Voters, AppliedIndex: st.AppliedIndex, LastIndex: st.LastIndex, RegionTime: st.RegionTime.UTC(),
		Health: word(cmp.Or(n.membership(), n.cluster.Healthy())), Rotation: n.members.RotationHere(),
	}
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
		limit, cancel := context.WithTimeout(ctx, healthTimeout)
		defer cancel()
		if all, err := n.regions.List(limit); err == nil { // without a quorum the rest is still worth showing
			s.Regions = all[1:]
		}
	}
	return s
}

// adminStatusWith adds the digest of the state if the request has ?digest=1: nodes that have applied the same index have the same digest.
// It is the digest that operator snapshot inspect shows, and needs as much memory as a snapshot. The digest of the identities compares
// regions that share them.
func (n *Node) adminStatusWith(ctx context.Context, r *http.Request) (any, error) {
	s := n.adminStatus(ctx)
	if r.FormValue("digest") == "" {
		return s, nil
	}
	st, err := n.service.View(ctx)
	if err != nil {
		return nil, fmt.Errorf("the digest needs a read round, which failed: %w", err)
	}
	s.AppliedIndex, s.Digest, s.IdentityDigest = st.Index(), fmt.Sprintf("%x", fsm.Hash(st)), fmt.Sprintf("%x", st.IdentityDigest())
	return s, nil
}

func (n *Node) adminToken(ctx context.Context, r *http.Request) (any, error) {
	var wish JoinTokenWish
	if err := json.NewDecoder(io.LimitReader(r.Body, 4096)).Decode(&wish); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("the request: %w", err)
	}
	life, err := tokenLife(wish.Life)
	if err != nil {
		return nil, err
	}
	token, expires, err := n.members.NewToken(ctx, life)
	return JoinTokenGiven{token, expires}, err
}

// tokenLife parses how long a token is valid. It returns 0, which means the default, if the text is empty.
func tokenLife(text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	life, err := time.ParseDuration(text)
	if err != nil || life <= 0 {
		return 0, fmt.Errorf("%q is not a duration such as 30m", text)
	}
	return life, nil
}

// snapshotTimeout bounds the sending of a snapshot.
const snapshotTimeout = 30 * time.Minute

// adminSnapshot sends the region's state, encrypted. The data contains its own digest, so that the reader detects an incomplete answer.
func (n *Node) adminSnapshot(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), snapshotTimeout)
	defer cancel()
	err := n.sendSnapshot(ctx, w)
	n.noteAdmin(r, nil, err)
	if err != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		_ = json.NewEncoder(w).Encode(AdminError{err.Error()})
	}
}

// sendSnapshot either returns an error before it has sent anything, or cuts the connection.
func (n *Node) sendSnapshot(ctx context.Context, w http.ResponseWriter) error {
	if err := n.Readable(ctx); err != nil {
		return err
	}
	// The record comes before the snapshot in the log, so that the audit trail since then reaches back to it.
	limit, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := n.service.RecordEvent(limit, region.OperatorEvent{Name: "SaveSnapshot"}); err != nil {
		n.log.Warn("a snapshot was saved without an audit record", "error", err)
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	if _, err := n.service.Backup(ctx, w, Version); err != nil {
		n.log.Warn("a snapshot was sent only in part", "error", err)
		panic(http.ErrAbortHandler)
	}
	return nil
}
