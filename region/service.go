package region

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/internal/base/fair"
	"github.com/trentkms/trent/region/arn"
	"github.com/trentkms/trent/region/attest"
	"github.com/trentkms/trent/region/fault"
)

// Cluster is what a Service asks of the region's Raft group; *cluster.Node is it.
type Cluster interface {
	// View returns the state after one linearizable read round.
	View(ctx context.Context) (*fsm.State, error)
	// State returns this node's own state, which may be behind.
	State() *fsm.State
	// Propose commits one command and returns its result once it is applied here.
	Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error)
	// Now is region time.
	Now() time.Time
	// ProposeOn is Propose of a command about some keys, which waits while others hold them.
	ProposeOn(ctx context.Context, gate cluster.Gate, cmd fsm.Command) (fsm.Result, error)
	// Hold keeps other commands about the keys waiting for a write that was refused twice.
	Hold(ctx context.Context, keys ...string) (gate cluster.Gate, release func(), err error)
}

// Config is what a Service is made of.
type Config struct {
	Partition string // aws
	Region    string // us-east-1
	Cluster   Cluster
	HSM       hsm.Module
	// CachedKeys bounds the keys loaded in the HSM at one time, 10,000 if 0.
	CachedKeys int
	Logger     *slog.Logger
	// Usage remembers the last use of keys; New makes one if nil.
	Usage *Usage
	// ExternalStores calls the proxies of external key stores.
	ExternalStores *xks.Client
	// Clusters are the HSM clusters that custom key stores can be in, by id.
	Clusters map[string]*HSMCluster
	// BuiltIn are the managed policies that every account can attach, ordered by ARN.
	BuiltIn []BuiltInPolicy
	// Record renders the audit record of an internal event (key deleted, material expired).
	Record func(InternalEvent) []byte
	// RecordOperator renders the audit record of something that an operator did; nil writes none.
	RecordOperator func(OperatorEvent) []byte
	// Attestation are the authorities whose attestation documents are believed; without any, attested calls are refused.
	Attestation *attest.Roots
	// CustomTags lets tags choose the id and the material of new keys, as in LocalStack: for tests.
	CustomTags bool
	// MaxIdentityStaleness is how long a region goes on with identities that it could not compare with their home's; 0 means for ever.
	MaxIdentityStaleness time.Duration
}

// Use is one successful cryptographic operation on a key.
type Use struct {
	Account, KeyID     string
	Operation          string
	At                 time.Time
	EventID, RequestID string
}

// Service performs the operations of a region. It is safe for concurrent use.
type Service struct {
	cfg     Config
	builtIn map[string]*BuiltInPolicy // cfg.BuiltIn by ARN
	late    *lateDomains              // cfg.HSM
	names   arn.Scope
	keys    *hsm.Cache
	changes *fair.Log
	asking  sync.Map // region -> *fair.Queue
	// others is the connection with other regions, nil if there is none.
	others      OtherRegions
	replicaWait time.Duration    // replicaTimeout; less where a test replicates to a stopped region
	homeWatch   notify.Broadcast // identities were taken over
	proxies     proxies
	logins      logins
	holding     sync.Mutex // see HoldAct
	// storesChanged wakes the leader's work on key stores.
	storesChanged notify.Signal
	// purposeKeys are keys that belong to a version of the domain key, tokenKeys those of single session tokens.
	purposeKeys, tokenKeys derivedKeys
	unmarked               unmarkedTokens
	credentials            lastUses[string, credentialUse] // access keys and roles
	held                   lastUses[string, credentialUse] // tokens and certificates
	log                    *slog.Logger
}

// New makes the service of a region.
func New(cfg Config) *Service {
	if cfg.CachedKeys == 0 {
		cfg.CachedKeys = 10_000
	}
	if cfg.Usage == nil {
		cfg.Usage = NewUsage()
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	late := &lateDomains{Module: cfg.HSM}
	cfg.HSM = late
	builtIn := make(map[string]*BuiltInPolicy, len(cfg.BuiltIn))
	for i := range cfg.BuiltIn {
		builtIn[cfg.BuiltIn[i].ARN] = &cfg.BuiltIn[i]
	}
	return &Service{
		cfg: cfg, builtIn: builtIn,
		late:  late,
		names: arn.Scope{Partition: cfg.Partition, Region: cfg.Region},
		keys:  hsm.NewCache(cfg.CachedKeys),
		log:   cfg.Logger,

		changes:       fair.NewLog(),
		replicaWait:   replicaTimeout,
		storesChanged: notify.NewSignal(),

		purposeKeys: derivedKeys{most: maxPurposeKeys}, tokenKeys: derivedKeys{most: maxTokenKeys}, unmarked: newUnmarkedTokens(),
		credentials: newLastUses[string, credentialUse](), held: newLastUses[string, credentialUse](),
	}
}

// Logger is where the service and what is built on it log.
func (s *Service) Logger() *slog.Logger { return s.log }

// Region is the region's name.
func (s *Service) Region() string { return s.cfg.Region }

// HSM is the node's module. Once FetchDomains was called, the module imports domain key versions that it lacks.
func (s *Service) HSM() hsm.Module { return s.cfg.HSM }

// State is this node's own state, which may be behind.
func (s *Service) State() *fsm.State { return s.cfg.Cluster.State() }

// BuiltIn are the managed policies that every account can attach, ordered by ARN.
func (s *Service) BuiltIn() []BuiltInPolicy { return s.cfg.BuiltIn }

// Partition is the partition of the region's ARNs.
func (s *Service) Partition() string { return s.cfg.Partition }

// Now is region time.
func (s *Service) Now() time.Time { return s.cfg.Cluster.Now() }

// View returns the state that one request is decided on: it holds every change acknowledged before the call.
func (s *Service) View(ctx context.Context) (*fsm.State, error) {
	st, err := s.cfg.Cluster.View(ctx)
	if err != nil {
		return nil, fault.Unavailable(fmt.Errorf("read round: %w", err))
	}
	return st, nil
}

// Hold keeps other changes of a key or alias waiting, on every node, so that a call that was refused twice is decided and
// proposed undisturbed. Its Call has the gate.
func (s *Service) Hold(ctx context.Context, name string) (gate cluster.Gate, release func(), err error) {
	return s.cfg.Cluster.Hold(ctx, name)
}

// HoldFor is Hold for the first target of a call. An account's holds of what is not its own first wait for
// each other, so that the owner, who may want to revoke its rights, waits for one of them at most.
func (s *Service) HoldFor(ctx context.Context, c *Call) (gate cluster.Gate, release func(), err error) {
	t := &c.Targets[0]
	if c.Caller == nil || t.Account == c.Caller.Account {
		return s.Hold(ctx, t.ARN)
	}
	own := c.Caller.Account + " " + t.ARN // keys are taken in their order, and digits come before "arn:"
	if t.Account == "" {                  // "*" is the same for all accounts
		return s.Hold(ctx, own)
	}
	return s.cfg.Cluster.Hold(ctx, own, t.ARN)
}

// Forget drops from the HSM what a change has removed: a deleted key's material, and material that was deleted, has expired or was wrapped
// again. A load in flight cannot bring it back. Forget must be called for every event of the state machine.
func (s *Service) Forget(ev fsm.Event) {
	if ev.Kind == fsm.EventIdentities || ev.Kind == fsm.EventRestored {
		s.homeWatch.Wake()
	}
	if ev.Kind == fsm.EventKeyStore {
		s.dropProxy(ev.ID)
		s.followCluster(ev.Account, ev.ID)
	}
	if ev.Kind == fsm.EventRestored {
		s.closeLogins(false)
		s.dropProxies()
		s.storesChanged.Wake()
		s.keys.Purge()
		return
	}
	if len(ev.MaterialID) > 0 {
		s.keys.Drop(cacheID(ev.ID, ev.MaterialID), ev.Index)
	}
}

// CachedKeys is the number of keys that are loaded in the HSM.
func (s *Service) CachedKeys() int { return s.keys.Stats().Entries }

// WaitingChanges is about how many changes wait for their account's turn at the log.
func (s *Service) WaitingChanges() int { return s.changes.Waiting() }

// Close drops all keys from the HSM. The cluster and the module are their owner's to close.
func (s *Service) Close() {
	s.keys.Purge()
	s.closeLogins(true)
	s.dropProxies()
}

// KeyARN returns the ARN of a key of this region.
func (s *Service) KeyARN(k *fsm.Key) string { return s.names.Key(k.Account, k.ID) }

// AliasARN returns the ARN of an alias of this region; name has the prefix alias/.
func (s *Service) AliasARN(account, name string) string {
	return s.names.Alias(account, name)
}

// RetryError says that a change conflicted with another one and has to be decided again. The next View has the other change.
type RetryError struct {
	Index  uint64
	Detail string
}

// Error names the condition that no longer held.
func (e *RetryError) Error() string {
	return fmt.Sprintf("the change conflicted with another at index %d (%s)", e.Index, e.Detail)
}

// Propose commits the call's change, with the record of its success and out as its answer. It returns a *RetryError if
// what the call was decided on has changed since.
func (s *Service) Propose(ctx context.Context, c *Call, body fsm.Body, out any) (fsm.Result, error) {
	gate := c.Gate
	if len(gate.Keys) == 0 && c.Targets[0].Account != "" {
		gate.Keys = []string{c.Targets[0].ARN}
	}
	cmd := fsm.Command{
		ID: c.CommandID, Attempt: c.Attempt, Signature: c.Signature,
		Time: c.Millis(), Reads: c.reads(), Body: body, Audit: c.Edge.Record(c, out),
	}
	if len(c.Gate.Keys) == 0 { // whoever holds a key must not wait behind those who wait for it
		entry, _ := fsm.Encode(cmd) // ProposeOn reports the error
		turn, err := s.changes.Enter(ctx, c.Caller.Account, len(entry))
		if err != nil {
			return fsm.Result{}, fault.Unavailable(fmt.Errorf("waiting for a turn at the log: %w", err))
		}
		defer turn.Done()
	}
	res, err := s.cfg.Cluster.ProposeOn(ctx, gate, cmd)
	if err != nil {
		// The outcome is unknown, so the edge writes no record: apply writes one if the change takes effect.
		c.proposed = errors.Is(err, cluster.ErrUnknown)
		return res, proposeFault(err)
	}
	switch res.Code {
	case fsm.OK:
		c.proposed, c.repeat = true, res.Repeat
		return res, nil
	case fsm.Stale, fsm.Conflict:
		return res, &RetryError{Index: res.Index, Detail: res.Detail}
	case fsm.Full:
		return res, storageFault(c.State, cmp.Or(c.Targets[0].Account, c.Caller.Account), res)
	default:
		return res, fault.Unavailable(fmt.Errorf("the state refused the change: code %d, %s", res.Code, res.Detail))
	}
}

// proposeFault returns the client's error for an error of Propose. All are safe to retry, even an unknown outcome, because the retry
// carries the same command id.
func proposeFault(err error) error {
	if errors.Is(err, cluster.ErrUnknown) {
		return fault.Timeout(fmt.Errorf("outcome of the change unknown: %w", err))
	}
	return fault.Unavailable(fmt.Errorf("propose: %w", err))
}
