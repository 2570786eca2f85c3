package simulate

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/hsmtest"
	"github.com/trentkms/trent/hsm/hsmtest/publishedrsa"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/testing/testutil"
	"github.com/trentkms/trent/region/membership"
)

const account = "111122223333"

// machine is a place for a node: its disk, its HSM, its clock, its address, and the process that runs on it now.
type machine struct {
	region *simRegion
	name   string
	site   string // "" for the first; a node at the second one joins as a standby
	host   host
	base   string // the parent of its data directories
	disks  int
	cfg    *config.File
	token  hsm.Module
	hsm    *hsmtest.Faulty // the node's token
	level  int             // the feature level that the node's version supports; 0: this version's
	issued time.Time       // when the node's certificate was issued; zero on a new disk

	offset  atomic.Int64 // of its clock, in nanoseconds
	slow    atomic.Int64 // added to each write of its log, in nanoseconds
	broken  atomic.Bool  // its disk fails
	slowHSM atomic.Int64 // added to calls of its HSM, in nanoseconds

	onChange atomic.Pointer[func(raft.Configuration)] // is told of each configuration before its log gets it

	door    atomic.Pointer[process] // the node that clients can reach, nil if none serves
	trouble atomic.Pointer[error]   // why the latest process was not ready at its first attempt

	mu    sync.Mutex
	node  *process
	dying *atomic.Bool  // set once the process is killed: its disk then refuses writes
	gone  chan struct{} // closed when the previous process has ended
}

// process is a node that runs, with what its clients keep between two calls.
type process struct {
	*node.Node
	handler http.Handler
	signers sync.Map // by signerOf
}

// up returns the node that runs on the machine, nil if there is none.
func (m *machine) up() *process {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.node
}

// simRegion is a region in memory.
type simRegion struct {
	t        testing.TB
	name     string
	dir      string
	target   string // of continuous backup
	machines []*machine
	root     credentials
	log      *slog.Logger
	closing  sync.WaitGroup
	features atomic.Int64 // the feature level when every node last served
	stuck    atomic.Bool  // a closed node has left goroutines behind
}

// olderLevel is the feature level that the nodes of some regions begin with.
const olderLevel = fsm.LevelKeyStores

func (r *simRegion) level() int { return int(r.features.Load()) }

// slowModule is an HSM whose calls can be delayed.
type slowModule struct {
	hsm.Module
	by *atomic.Int64
}

func (s slowModule) wait() {
	if by := s.by.Load(); by > 0 {
		time.Sleep(time.Duration(by))
	}
}

func (s slowModule) Load(ctx context.Context, m hsm.Material) (hsm.Key, error) {
	s.wait()
	return s.Module.Load(ctx, m)
}

func (s slowModule) DomainPRF(ctx context.Context, id hsm.DomainID, label string, input []byte) ([32]byte, error) {
	s.wait()
	return s.Module.DomainPRF(ctx, id, label, input)
}

func (s slowModule) Random(ctx context.Context, b []byte) error {
	s.wait()
	return s.Module.Random(ctx, b)
}

// kept is an HSM that stays open when a process closes it.
type kept struct{ hsm.Module }

func (kept) Close() error { return nil }

// newRegion starts a region of several nodes.
func newRegion(t testing.TB, n *network, number, nodes int, name, dir string, older bool) *simRegion {
	r := &simRegion{t: t, name: name, dir: dir, log: slog.New(slog.DiscardHandler)}
	if os.Getenv("TRENT_SIMULATE_LOG") != "" {
		r.log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	r.target = testutil.Must(os.MkdirTemp(dir, "target-"))(t)
	for i := range nodes {
		r.machines = append(r.machines, r.machine(n, number, i))
	}
	first := r.machines[0]
	if err := first.start(true); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	id, secret := node.NewCredentials()
	r.root = credentials{id: id, secret: string(secret)}
	if err := first.up().Initialize(ctx, account, id, secret); err != nil {
		t.Fatal(err)
	}
	first.serve(ctx)
	for _, m := range r.machines[1:] {
		r.join(ctx, m)
	}
	r.awaitVotes()
	if older { // a single node uses this version's level and admits no older node
		for _, m := range r.machines {
			m.level = olderLevel
			m.stop()
			m.begin(ctx)
		}
		r.until("the nodes have announced another version", func() bool { return first.up().Cluster().State().FeatureLevel() == olderLevel })
	}
	r.features.Store(int64(first.up().Cluster().State().FeatureLevel()))
	return r
}

func (r *simRegion) awaitVotes() {
	r.until("every node has its vote", func() bool {
		voters := r.at(firstSite)
		for _, m := range voters {
			if st := m.up().Cluster().Status(); !st.Voter || st.Voters < len(voters) {
				return false
			}
		}
		return true
	})
}

func (r *simRegion) machine(n *network, number, i int) *machine {
	ip := netip.AddrFrom4([4]byte{10, byte(number), 0, byte(i + 1)})
	m := &machine{region: r, name: fmt.Sprintf("%s/%d", r.name, i+1), host: host{n, ip}}
	m.base = filepath.Join(r.dir, r.name, fmt.Sprint(i+1))
	m.replaceDisk()
	token, err := soft.Open(soft.Options{InMemory: true, Label: m.name, GenerateRSA: publishedrsa.Generate})
	if err != nil {
		r.t.Fatal(err)
	}
	m.token = token
	m.hsm = hsmtest.NewFaulty(slowModule{token, &m.slowHSM})
	return m
}

// replaceDisk gives the machine an empty data directory; the previous audit log stays where it is.
func (m *machine) replaceDisk() {
	m.disks++
	m.issued = time.Time{}
	dir := fmt.Sprint(m.base, "-", m.disks)
	m.cfg = &config.File{
		Region: m.region.name, Account: account, DataDir: dir, HSM: config.HSM{Kind: "embedded", PINFile: "pin"},
		Site:      m.site,
		Listeners: []config.Listener{{Name: "api", Address: netip.AddrPortFrom(m.host.ip, 443).String(), PlainHTTP: true}},
		Audit:     &config.Audit{SegmentSize: 1 << 20},
		Cluster:   &config.Cluster{Address: netip.AddrPortFrom(m.host.ip, 7700).String(), Timeout: time.Second},
	}
	if strings.HasSuffix(m.name, "/1") || strings.HasSuffix(m.name, "/2") {
		m.cfg.Backup = &config.Backup{Every: "24h", Directory: "snapshots", Keep: 2, Continuous: true, Command: []string{"ship"}}
	}
	if err := m.cfg.Complete(dir); err != nil {
		m.region.t.Fatal(err)
	}
}

// outside returns what the machine provides to its node.
func (m *machine) outside(dying *atomic.Bool) node.Outside {
	return node.Outside{HSM: kept{m.hsm}, Network: m.host, Level: m.level, Ship: m.ship(dying), Cluster: func(c *cluster.Config) {
		c.Clock = func() time.Time { return time.Now().Add(time.Duration(m.offset.Load())) }
		c.WrapStorage = func(s cluster.Storage) cluster.Storage { return &disk{s, m, dying} }
		c.MinFree, c.Ballast, c.SnapshotThreshold, c.SnapshotInterval = -1, -1, 200, 10*time.Second
		c.CommitTimeout = 50 * time.Millisecond // an idle region sends a tenth as much
	}}
}

// start runs a process on the machine, or says why it ended at once.
func (m *machine) start(bootstrap bool) error {
	m.mu.Lock()
	gone := m.gone
	m.mu.Unlock()
	if gone != nil {
		<-gone
	}
	dying := new(atomic.Bool)
	n, err := node.OpenWith(m.cfg, m.region.log.With("node", m.name), bootstrap, m.outside(dying))
	if err != nil {
		return fmt.Errorf("%s does not start: %w", m.name, err)
	}
	m.mu.Lock()
	m.node, m.dying = &process{Node: n, handler: n.Server().Handler()}, dying
	m.mu.Unlock()
	n.KeepMembership()
	return nil
}

// begin starts a process that serves at once.
func (m *machine) begin(ctx context.Context) {
	if err := m.start(false); err != nil {
		m.region.t.Fatal(err)
	}
	m.serve(ctx)
}

// serve lets clients in once the node is ready, as trent server does.
func (m *machine) serve(ctx context.Context) {
	n := m.up()
	if err := n.Ready(ctx); err != nil {
		m.region.t.Fatalf("%s is not ready: %v", m.name, err)
	}
	n.Work()
	m.door.Store(n)
}

// boot starts a process on the machine, again while it fails, as a service manager does: its HSM may be away, or the last process still be
// closing its files. It serves as soon as it can.
func (m *machine) boot() {
	for began := time.Now(); ; time.Sleep(time.Second) {
		err := m.start(false)
		if err == nil {
			break
		}
		if time.Since(began) > tooLong {
			m.region.t.Fatal(err)
		}
	}
	n := m.up()
	m.region.closing.Go(func() {
		for m.up() == n {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			err := n.Ready(ctx)
			cancel()
			if err == nil {
				n.Work()
				if m.up() == n {
					m.door.Store(n)
				}
				return
			}
			m.trouble.Store(&err)
			time.Sleep(time.Second)
		}
	})
}

// hear waits until no call waits for an answer of the Raft library, which drops the open ones when a node closes. A process that ends takes
// such calls with it; here they would wait for ever.
func hear(n *process) {
	for range 6000 {
		if n.Cluster().Waiting() == 0 {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// left notes whether a node that has been closed still waits for the library, for ever.
func (r *simRegion) left(n *process) {
	if n.Cluster().Waiting() > 0 {
		r.stuck.Store(true)
	}
}

func (r *simRegion) join(ctx context.Context, m *machine) {
	if err := r.admit(ctx, m, m.site == secondSite); err != nil {
		r.t.Fatalf("%s joins: %v", m.name, err)
	}
	m.begin(ctx)
}

// admit is trent operator join.
func (r *simRegion) admit(ctx context.Context, m *machine, standby bool) error {
	via := r.machines[0].up()
	r.until("the first node has a certificate", func() bool { return via.Port().Credentials() != nil })
	text, _, err := via.Members().NewToken(ctx, 0)
	if err != nil {
		r.t.Fatal(err)
	}
	token, err := transport.ParseJoinToken(text)
	if err != nil {
		r.t.Fatal(err)
	}
	if err := os.MkdirAll(m.cfg.DataDir, 0o700); err != nil {
		r.t.Fatal(err)
	}
	return node.JoinWith(ctx, m.cfg, m.outside(new(atomic.Bool)), membership.Joining{Token: token, Via: via.Port().Advertise(), Standby: standby})
}

// kill ends the process as SIGKILL does: it sends and writes nothing any more.
func (m *machine) kill() {
	m.mu.Lock()
	n, dying := m.node, m.dying
	m.node = nil
	if n != nil {
		m.gone = make(chan struct{})
	}
	gone := m.gone
	m.mu.Unlock()
	if n == nil {
		return
	}
	m.door.Store(nil)
	dying.Store(true)
	m.host.off(m.host.ip)
	m.region.closing.Go(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel() // a dead process signs no audit heads
		hear(n)
		n.Close(ctx)
		m.region.left(n)
		close(gone)
	})
}

// stop ends the process as SIGTERM does.
func (m *machine) stop() {
	m.mu.Lock()
	n := m.node
	m.node = nil
	m.mu.Unlock()
	m.door.Store(nil)
	if n != nil {
		m.slow.Store(0) // Close gives leadership away, and the library answers that only once the log has answered
		hear(n)
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		n.Close(ctx)
		m.region.left(n)
	}
}

// until waits until ok returns true.
func (r *simRegion) until(what string, ok func() bool) {
	r.t.Helper()
	for range 60_000 {
		if ok() {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	r.t.Fatalf("region %s: not within ten minutes: %s", r.name, what)
}

var errKilled = errors.New("the process was killed")

// disk is a machine's log store. It can be slow or fail, and refuses writes of a process that was killed.
type disk struct {
	cluster.Storage
	m     *machine
	dying *atomic.Bool
}

func (d *disk) pass() error {
	const step = 10 * time.Millisecond
	for began := time.Now(); time.Since(began) < time.Duration(d.m.slow.Load()) && (d.dying == nil || !d.dying.Load()); {
		time.Sleep(step)
	}
	if d.dying != nil && d.dying.Load() {
		return errKilled
	}
	if d.m.broken.Load() {
		return syscall.EIO
	}
	return nil
}

func (d *disk) StoreLogs(logs []*raft.Log) error {
	if err := d.pass(); err != nil {
		return err
	}
	for _, l := range logs {
		if tell := d.m.onChange.Load(); tell != nil && l.Type == raft.LogConfiguration {
			(*tell)(raft.DecodeConfiguration(l.Data))
		}
	}
	return d.Storage.StoreLogs(logs)
}

func (d *disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

func (d *disk) Set(key, val []byte) error {
	if err := d.pass(); err != nil {
		return err
	}
	return d.Storage.Set(key, val)
}

func (d *disk) SetUint64(key []byte, val uint64) error {
	if err := d.pass(); err != nil {
		return err
	}
	return d.Storage.SetUint64(key, val)
}
