// Package inject puts failpoints between the parts of a node, and gives it a clock that can be set
// wrong. Only a build with the tag chaos contains it. Such a build must never hold real keys:
// whoever can open its socket can make it lie.
package inject

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region"
)

// settingsEnv names the file with the node's settings. Without it no fault is injected.
const settingsEnv = "TRENT_CHAOS"

// settings are read at start.
type settings struct {
	// Socket is the Unix socket on which failpoints are armed.
	Socket string `json:"socket"`
	// SnapshotEntries and SnapshotInterval make snapshots frequent.
	SnapshotEntries  uint64 `json:"snapshotEntries"`
	SnapshotInterval string `json:"snapshotInterval"`
	// MinFree and Ballast, in bytes, are for small volumes.
	MinFree int64 `json:"minFree"`
	Ballast int64 `json:"ballast"`
	// ClockOffset is added to the node's clock.
	ClockOffset string `json:"clockOffset"`
	// NoVote keeps the node from ever asking for its vote.
	NoVote bool `json:"noVote"`
	// Tap is a file to which the node writes its messages to other regions. With Lies the node instead learns from that file how to lie to
	// them.
	Tap  string `json:"tap"`
	Lies bool   `json:"lies"`
	// Failpoints are armed from the start.
	Failpoints []failpoint `json:"failpoints"`
}

// Node is what an Injector needs of its node. Cluster and Service are set once Opened is closed.
type Node struct {
	Region  string
	Context context.Context // ends with the node
	Log     *slog.Logger
	Opened  <-chan struct{}
	Cluster func() *cluster.Node
	Service func() *region.Service
}

// sinkFunc takes the audit record of a committed change.
type sinkFunc = func(index uint64, record []byte) error

// Injector wraps the parts of one node. Without settings it returns them unchanged.
type Injector struct {
	settings settings
	active   bool
	points   failpoints
	offset   atomic.Int64 // of the clock, nanoseconds
	interval time.Duration
	node     Node
}

// Attach reads the settings and opens the socket on which failpoints are armed.
func (d *Injector) Attach(n Node) error {
	d.node = n
	path := os.Getenv(settingsEnv)
	if path == "" {
		return nil
	}
	b, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(b, &d.settings)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", settingsEnv, err)
	}
	d.active = true
	for _, p := range d.settings.Failpoints {
		if err := d.points.arm(p); err != nil {
			return err
		}
	}
	if s := d.settings.SnapshotInterval; s != "" {
		if d.interval, err = time.ParseDuration(s); err != nil {
			return err
		}
	}
	if s := d.settings.ClockOffset; s != "" {
		o, err := time.ParseDuration(s)
		if err != nil {
			return err
		}
		d.offset.Store(int64(o))
	}
	return d.listen(n.Context, n.Log)
}

// listen serves the chaos socket.
func (d *Injector) listen(life context.Context, log *slog.Logger) error {
	if d.settings.Socket == "" {
		return nil
	}
	if err := os.Remove(d.settings.Socket); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	ln, err := net.Listen("unix", d.settings.Socket)
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /failpoints", d.armHTTP)
	mux.HandleFunc("DELETE /failpoints", func(_ http.ResponseWriter, r *http.Request) { d.points.disarm(r.URL.Query().Get("point")) })
	mux.HandleFunc("POST /clock", d.clockHTTP)
	mux.HandleFunc("GET /state", d.stateHTTP)
	srv := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	context.AfterFunc(life, func() { _ = srv.Close() })
	go func() {
		if err := srv.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			log.Warn("the chaos socket has closed", "error", err)
		}
	}()
	return nil
}

func (d *Injector) armHTTP(w http.ResponseWriter, r *http.Request) {
	var p failpoint
	err := json.NewDecoder(r.Body).Decode(&p)
	if err == nil {
		err = d.points.arm(p)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
	}
}

func (d *Injector) clockHTTP(w http.ResponseWriter, r *http.Request) {
	o, err := time.ParseDuration(r.URL.Query().Get("offset"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	d.offset.Store(int64(o))
}

// stateHTTP returns the node's position. The harness compares the digests of states at the same index, and counts hits.
func (d *Injector) stateHTTP(w http.ResponseWriter, r *http.Request) {
	out := struct {
		Index, Term uint64
		Leader      bool
		LeaderID    string
		Hash        string `json:",omitempty"`
		RegionTime  time.Time
		Hits        map[string]int
	}{Hits: d.points.counts()}
	select {
	case <-d.node.Opened:
		st, c := d.node.Cluster().State(), d.node.Cluster().Status()
		out.Index, out.Term, out.LeaderID, out.RegionTime = st.Index(), c.Term, c.LeaderID, d.node.Cluster().Now()
		_, out.Leader = d.node.Cluster().Leading()
		if r.URL.Query().Has("hash") {
			h := fsm.Hash(st)
			out.Hash = hex.EncodeToString(h[:])
		}
	default:
	}
	_ = json.NewEncoder(w).Encode(out)
}

// Votes reports whether the node may ask for its vote.
func (d *Injector) Votes() bool { return !d.settings.NoVote }

func (d *Injector) now() time.Time { return time.Now().Add(time.Duration(d.offset.Load())) }

// Module adds failpoints to the HSM.
func (d *Injector) Module(m hsm.Module) hsm.Module {
	if !d.active {
		return m
	}
	return &faultyModule{Module: m, points: &d.points}
}

// Sink adds a failpoint before the audit records of changes.
func (d *Injector) Sink(f sinkFunc) sinkFunc {
	if !d.active {
		return f
	}
	return func(index uint64, record []byte) error {
		if err := d.points.pass(context.Background(), "audit.sink"); err != nil {
			return err
		}
		return f(index, record)
	}
}

// Cluster adds the clock, and failpoints in the state machine, the transport and the storage.
func (d *Injector) Cluster(cc *cluster.Config, machine *fsm.FSM) {
	if !d.active {
		return
	}
	cc.Clock = d.now
	cc.FSM = &faultyMachine{machine, &d.points}
	if open := cc.Transport; open != nil {
		cc.Transport = func(id cluster.Identity) (raft.Transport, error) {
			t, err := open(id)
			if err != nil {
				return nil, err
			}
			return &repeatingTransport{t, &d.points}, nil
		}
	}
	cc.WrapStorage = func(s cluster.Storage) cluster.Storage {
		return &faultyStorage{s, &d.points}
	}
	if d.settings.SnapshotEntries > 0 {
		cc.SnapshotThreshold = d.settings.SnapshotEntries
	}
	if d.interval > 0 {
		cc.SnapshotInterval = d.interval
	}
	if d.settings.MinFree != 0 {
		cc.MinFree = d.settings.MinFree
	}
	if d.settings.Ballast != 0 {
		cc.Ballast = d.settings.Ballast
	}
}

// Handler adds failpoints before a request and before its answer.
func (d *Injector) Handler(h http.Handler) http.Handler {
	if !d.active {
		return h
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if d.points.pass(r.Context(), "request") != nil {
			panic(http.ErrAbortHandler)
		}
		h.ServeHTTP(&lateWriter{ResponseWriter: w, r: r, points: &d.points}, r)
	})
}

// lateWriter passes the point before the first byte of an answer.
type lateWriter struct {
	http.ResponseWriter
	r      *http.Request
	points *failpoints
	passed bool
}

func (w *lateWriter) pass() {
	if !w.passed {
		w.passed = true
		if w.points.pass(w.r.Context(), "answer") != nil {
			panic(http.ErrAbortHandler) // the answer is lost, the effect stays
		}
	}
}

func (w *lateWriter) WriteHeader(code int) { w.pass(); w.ResponseWriter.WriteHeader(code) }

func (w *lateWriter) Write(b []byte) (int, error) { w.pass(); return w.ResponseWriter.Write(b) }

// Restore implements raft.FSM.
func (m *faultyMachine) Restore(r io.ReadCloser) error {
	if err := m.points.pass(context.Background(), "snapshot.restore"); err != nil {
		return err
	}
	return m.FSM.Restore(r)
}

// faultyMachine is the state machine with failpoints.
type faultyMachine struct {
	*fsm.FSM
	points *failpoints
}

// ApplyBatch implements raft.BatchingFSM.
func (m *faultyMachine) ApplyBatch(entries []*raft.Log) []any {
	_ = m.points.pass(context.Background(), "apply.before")
	out := m.FSM.ApplyBatch(entries)
	_ = m.points.pass(context.Background(), "apply.after")
	return out
}

// Snapshot implements raft.FSM.
func (m *faultyMachine) Snapshot() (raft.FSMSnapshot, error) {
	if err := m.points.pass(context.Background(), "snapshot.persist"); err != nil {
		return nil, err
	}
	return m.FSM.Snapshot()
}
