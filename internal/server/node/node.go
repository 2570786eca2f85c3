package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/xksproxy"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/base/collector"
	"github.com/trentkms/trent/internal/base/memory"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/diskmark"
	"github.com/trentkms/trent/region/federation"
	"github.com/trentkms/trent/region/membership"
	"github.com/trentkms/trent/region/multiregion"
)

// Node is one running node: the composition root. Everything is made here and handed down.
type Node struct {
	cfg     *config.File
	log     *slog.Logger
	outside Outside
	module  hsm.Module
	hsm     *hsmWatch
	seal    sealWatch
	marks   *diskmark.Keeper // nil if the HSM keeps none
	marking sync.WaitGroup
	audit   *audit.Log
	usage   *usage.Store
	cluster *cluster.Node
	service *region.Service
	server  *api.Server
	proxy   *xksproxy.Server  // for the external key stores of others
	wire    *transport.Server // nil if the node is alone by its configuration
	members *membership.Members
	regions *federation.Regions // nil if wire is
	engine  *multiregion.Engine // nil if wire is
	// rehearsal says that cfg is Isolated. Such a node has no regions and no engine either.
	rehearsal bool
	// socketLog writes the admin socket's records into audit.
	socketLog *operator.SocketLog
	// opened is closed once every part is there. Parts that are opened early run at once and call into later ones: they wait.
	opened  chan struct{}
	metrics *prometheus.Registry
	// displacements are the connections that lost their places, by listener.
	displacements *prometheus.CounterVec
	certificates  certificates
	// addresses has the *openAddress of each listener, by name.
	addresses sync.Map
	// policyFiles has the *policyFile of each listener that can have an endpoint policy, by name.
	policyFiles sync.Map
	// vaultOnAPI says that the API's listener serves Vault's API too.
	vaultOnAPI atomic.Bool
	// listening has the *places.Listener of each listener, by name.
	listening sync.Map
	limits    *limits
	// saved is when the last good snapshot was taken that the node saved by itself, in seconds since 1970, 0 if there is none.
	saved pastTime
	// uploadFailure is set while the target has not taken the newest snapshot.
	uploadFailure atomic.Pointer[continuous.Failure]
	shipper       *continuous.Shipper  // nil without continuous backup
	target        target.Target        // nil if there is none, or only a command
	verifier      *continuous.Verifier // nil if target is
	backups       *continuous.Schedule // nil without a backup block
	pruning       pruning
	others        others
	peers         atomic.Pointer[peerRisks]
	started       time.Time
	// bringingBack is held while the node reads a backup to bring something back.
	bringingBack sync.Mutex
	// backupTurn is for a verification, or for bringing something back. It is nil if verifier is.
	backupTurn continuous.Turn
	// life ends when the node begins to close.
	life context.Context
	end  context.CancelFunc
	// starting is what the node waits for before it serves, nil from then on.
	starting atomic.Pointer[error]
	// draining is set when the node is about to close and still serves.
	draining atomic.Bool
	// leaving counts the removals of this node that wait for its clients to go elsewhere.
	leaving atomic.Int32
	// listeners are those that Run serves.
	listeners atomic.Pointer[[]*Listener]
	volumes   *volumes
	// serving ends when the listeners begin to shut down: streams that have no end by themselves end then.
	serving    context.Context
	endStreams context.CancelFunc
	// stopping is set when the node begins to close.
	stopping atomic.Bool
	// removed is why the node does not belong to the region any more, nil while it does; dismissed is closed then.
	removed   atomic.Pointer[error]
	dismissed chan struct{}
	// failed receives the first error after which the process must end.
	failed chan error
	// inject is what the chaos harness has between the parts; in other builds it does nothing.
	inject injector
}

// Open opens everything that a node is made of, in the order of the imports, and closes what it had opened if a part fails.
// With bootstrap an empty data directory becomes the first node of a new region, which init then makes.
func Open(cfg *config.File, log *slog.Logger, bootstrap bool) (_ *Node, err error) {
	return OpenWith(cfg, log, bootstrap, Outside{})
}

// OpenWith is Open for a node that finds something else outside than the machine.
func OpenWith(cfg *config.File, log *slog.Logger, bootstrap bool, outside Outside) (*Node, error) {
	return openAt(cfg, filepath.Join(cfg.DataDir, "raft"), log, bootstrap, outside)
}

// openAt is OpenWith for a log that is in another directory for the time being.
func openAt(cfg *config.File, raftDir string, log *slog.Logger, bootstrap bool, outside Outside) (_ *Node, err error) {
	collector.Pace(memory.Process().Limit)
	rehearsal := rehearsesIn(raftDir)
	if rehearsal {
		cfg = Isolated(cfg)
	}
	n := &Node{cfg: cfg, log: log, outside: outside, metrics: newRegistry(), started: time.Now(), opened: make(chan struct{}), dismissed: make(chan struct{}), failed: make(chan error, 1)}
	n.rehearsal = rehearsal
	n.volumes = newVolumes(cfg)
	n.displacements = displacedMetric(n.metrics)
	n.limits = newLimits(cfg, n.metrics)
	n.life, n.end = context.WithCancel(context.Background())
	n.serving, n.endStreams = context.WithCancel(n.life)
	defer func() {
		if err != nil {
			if n.module == nil && outside.HSM != nil {
				_ = outside.HSM.Close()
			}
			// Nobody can sign the audit heads that wait; the next start does.
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			n.Close(ctx)
		}
	}()
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	if err := n.openTarget(); err != nil {
		return nil, err
	}
	module := outside.HSM
	if module == nil {
		if module, err = OpenHSM(cfg, bootstrap, log); err != nil {
			return nil, err // module may hold a nil pointer, which close must not see
		}
		n.seal.token, _ = module.(*soft.Module)
	}
	if err := n.inject.Start(n); err != nil {
		return nil, err
	}
	n.module = hsm.Observe(n.inject.Module(module), hsmMetrics(n.metrics))
	n.hsm = &hsmWatch{module: n.module}
	id, err := nodeID(cfg)
	if err != nil {
		return nil, err
	}
	if n.audit, err = n.openAudit(id); err != nil {
		return nil, err
	}
	n.socketLog = operator.NewSocketLog(n.audit, log)
	if n.usage, err = n.openUsage(); err != nil {
		return nil, err
	}
	machine, err := fsm.New(fsm.Options{
		Sink: n.inject.Sink(n.sink), SyncSink: n.syncSink, OnApply: n.openShipper(id), OnEvent: n.event, Fatal: n.fatal, Logger: log,
	})
	if err != nil {
		return nil, err
	}
	reached, knows := n.recorded(raftDir, id)
	cc := cluster.Config{
		Dir: raftDir, FSM: machine, Fatal: n.fatal, Logger: log, Bootstrap: bootstrap, NodeID: id, Unfit: n.unfit,
		Recorded: reached, RecordedIn: knows,
	}
	if cfg.Cluster != nil {
		if err := n.openPort(id, machine, &cc); err != nil {
			return nil, err
		}
	}
	n.inject.Cluster(&cc, machine)
	if outside.Cluster != nil {
		outside.Cluster(&cc)
	}
	if n.cluster, err = cluster.Open(cc); err != nil {
		if errors.Is(err, cluster.ErrWentBack) {
			err = exit.Held(err)
		}
		return nil, err
	}
	if err := n.checkRehearsal(raftDir); err != nil {
		return nil, err
	}
	var maxStaleness time.Duration
	if cfg.Federation != nil {
		maxStaleness = cfg.Federation.MaxStaleness
	}
	stores, err := n.openExternalStores()
	if err != nil {
		return nil, err
	}
	attestation, err := cfg.Attestation()
	if err != nil {
		return nil, err
	}
	n.service = region.New(region.Config{
		Attestation:    attestation,
		ExternalStores: stores, Clusters: Clusters(cfg, log),
		Partition: cfg.Partition, Region: cfg.Region, Cluster: n.cluster, HSM: n.module, CachedKeys: cfg.HSM.LoadedKeys, Logger: log,
		BuiltIn: api.BuiltInPolicies(cfg.Partition), MaxIdentityStaleness: maxStaleness, CustomTags: cfg.Dev,
		Record:         func(ev region.InternalEvent) []byte { return api.InternalRecord(cfg.Region, ev) },
		RecordOperator: func(ev region.OperatorEvent) []byte { return api.OperatorRecord(cfg.Region, ev) },
	})
	n.members = membership.New(n.service, n.cluster, n.wire)
	n.members.SetPlace(configuredPlace(cfg))
	if outside.Level != 0 {
		n.members.SetLevel(outside.Level)
	}
	n.openBackups()
	n.serveLeases()
	n.serveAudit()
	n.serveFacts()
	n.serveRisks()
	n.serveKMIPNames()
	n.members.ServeAtNode(membership.MethodDrain, n.drainForRemoval)
	n.servePort()
	if err := n.openRegions(); err != nil {
		return nil, err
	}
	m := api.NewMetrics()
	m.ShowAccounts(n.cluster.State)
	m.Register(n.metrics)
	registerNodeMetrics(n)
	n.server = api.NewServer(api.Config{
		Service: n.service, Audit: n.audit, Logger: log, Metrics: m,
		MaxInFlight: cfg.Limits.MaxInFlight, Timeout: cfg.Limits.Timeout, Limits: n.limits.Limits,
		Quotas: cfg.Limits.Quotas, Lessor: lessor{n.members}, Operator: &api.OperatorAPI{Handler: n.adminHandler(), TrustRoot: cfg.Dev},
		Services: n.services(), FindRecords: n.findOwn, Usage: n.usage,
		PassOn: cfg.Dev || cfg.Federation != nil && cfg.Federation.OneEndpoint,
	})
	n.proxy = n.openProxy()
	close(n.opened)
	go n.watchLimits()
	return n, nil
}

// nodeID is the node's id, drawn at the first start. It is durable before anything is named by it. A new node does not continue the audit log
// of an earlier one: the chain names its node.
func nodeID(cfg *config.File) (string, error) {
	path := filepath.Join(cfg.DataDir, "node-id")
	b, err := os.ReadFile(path)
	if err == nil {
		return strings.TrimSpace(string(b)), nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("node id: %w", err)
	}
	id := cluster.NewID()
	if known, err := cluster.ReadIdentity(filepath.Join(cfg.DataDir, "raft")); err == nil {
		id = known.NodeID // the file was lost; the log knows who this is
	} else if end, err := audit.End(cfg.Audit.Dir); err == nil && end != (audit.Position{}) {
		return "", exit.Held(fmt.Errorf("%s holds the audit log of an earlier node, and %s holds no node: move the log to your archive, so that the new node can start its own",
			cfg.Audit.Dir, cfg.DataDir))
	}
	return id, durable.WriteFile(path, []byte(id+"\n"))
}

// sink writes the records of a committed change, one a line. Some of the region's own changes have none.
func (n *Node) sink(index uint64, record []byte) error {
	if len(record) == 0 {
		return nil
	}
	records := bytes.Split(record, []byte{'\n'})
	select {
	case <-n.opened:
		if account := audit.Recipient(records[0]); account != "" {
			n.limits.audit.Wrote(account, "", len(record))
		}
	default: // a replay writes nothing again
	}
	return n.audit.AppendCommitted(index, records...)
}

// syncSink makes the records durable before a snapshot lets raft forget the changes.
func (n *Node) syncSink(uint64) error { return n.audit.Sync(context.Background()) }

// event drops from the HSM and from memory what a change has taken away. While the node opens nothing has been loaded yet.
func (n *Node) event(ev fsm.Event) {
	select {
	case <-n.opened:
		n.service.Forget(ev)
		n.server.Forget(ev)
		if ev.Kind == fsm.EventIdentities && n.engine != nil {
			n.engine.Changed() // regions that follow learn of it at once
		}
	default:
	}
}

// fatal ends the process: only a new start reads from the disk what is really there.
func (n *Node) fatal(err error) {
	n.log.Error("the node must stop", "error", err)
	n.fail(err)
}

// fail has whoever waits for the node's end know why it ends; the first cause counts.
func (n *Node) fail(err error) {
	select {
	case n.failed <- err:
	default:
	}
}

// Ready waits until the node leads or follows and can read, and its HSM holds the region's domain key.
func (n *Node) Ready(ctx context.Context) error {
	if err := n.Readable(ctx); err != nil {
		return err
	}
	if err := n.members.ImportDomains(ctx); err != nil {
		return err
	}
	if err := n.service.Unlock(ctx); err != nil {
		return err
	}
	n.service.LogIn()
	if n.inject.Votes() {
		n.members.Ready()
	}
	st := n.cluster.State()
	n.checkAuditEnd(st)
	return errors.Join(n.writeAuditKey(st), n.writeAuditHead(st))
}

// Readable waits until a read round succeeds.
func (n *Node) Readable(ctx context.Context) error {
	for {
		_, err := n.cluster.View(ctx)
		if err == nil {
			return nil
		}
		select {
		case err := <-n.failed:
			n.fail(err) // also for who waits after this
			return err  // what the disk holds cannot be applied: waiting changes nothing
		case <-n.dismissed:
			return n.membership()
		case <-n.life.Done():
			return errStopping
		case <-ctx.Done():
			return fmt.Errorf("the node did not become readable: %w", errors.Join(ctx.Err(), err))
		case <-time.After(5 * time.Millisecond):
		}
	}
}

// Work starts what the node does without being asked.
func (n *Node) Work() {
	n.cluster.WhileLeader("schedule", func(ctx context.Context, _ uint64) { n.service.Schedule(ctx) })
	n.cluster.WhileLeader("key stores", func(ctx context.Context, _ uint64) { n.service.TendKeyStores(ctx) })
	n.cluster.WhileLeader("domain key", func(ctx context.Context, _ uint64) { n.members.Rotate(ctx) })
	n.cluster.WhileLeader("sites", func(ctx context.Context, _ uint64) { n.members.KeepSites(ctx) })
	go n.service.ReportUsage(n.life)
	if n.regions != nil {
		n.regions.Link().Handle(n.engine)
		n.cluster.WhileLeader("federation", func(ctx context.Context, _ uint64) { n.regions.Speak(ctx) })
		n.cluster.WhileLeader("multi-Region keys", func(ctx context.Context, _ uint64) { n.engine.Run(ctx) })
		go n.regions.Follow(n.life)
	}
	if n.wire != nil {
		go n.hsm.run(n.life)
		go n.followRisks(n.life)
	}
	go n.volumes.watch(n.life, n.log)
	go n.certificates.follow(n.life, n.log)
	n.mark()
	n.watchSeal()
	n.sendEvents()
	n.startBackups()
	n.upcoming()
}

// Close ends the node, last opened first. It can be called on a node that is half open.
func (n *Node) Close(ctx context.Context) {
	if _, ok := ctx.Deadline(); !ok { // the audit log waits for its last signature, which a failing HSM never makes
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, 30*time.Second)
		defer cancel()
	}
	n.stopping.Store(true)
	n.end()
	n.closeBackups(ctx)
	if n.regions != nil {
		n.regions.Close()
	}
	if n.service != nil {
		n.service.Close()
	}
	if n.cluster != nil {
		n.logClose("cluster", n.cluster.Close())
	}
	if n.wire != nil {
		n.logClose("cluster port", n.wire.Close())
	}
	if n.usage != nil {
		n.logClose("usage counts", n.usage.Close())
	}
	if n.audit != nil {
		n.limits.Flush()
		n.logClose("counts of calls on the admin socket", n.socketLog.Close())
		n.logClose("audit log", n.audit.Close(ctx))
	}
	n.marking.Wait()
	if n.module != nil {
		n.logClose("HSM", n.module.Close())
	}
}

func (n *Node) logClose(what string, err error) {
	if err != nil {
		n.log.Warn("did not close cleanly", "part", what, "error", err)
	}
}

// sinkFunc takes the audit record of a committed change.
type sinkFunc = func(index uint64, record []byte) error
