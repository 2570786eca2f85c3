package xksproxy

import (
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/trentkms/trent/api/sigv4"
	"github.com/trentkms/trent/api/throttle"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/xks"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/request/pipeline"
	"github.com/trentkms/trent/internal/request/usage"
	"github.com/trentkms/trent/region"
)

// Bounds of a request.
const (
	// maxBody fits the longest accepted associated data and plaintext, in Base64.
	maxBody = 192 << 10
	// maxPlaintext is the longest message in bytes; callers need not send more than xks.MaxPlaintext.
	maxPlaintext = 32 << 10
	// timeout is when no caller waits for the answer any more: AWS KMS gives up after 250 ms.
	timeout            = 2 * time.Second
	defaultMaxInFlight = 640
)

// AuditLog is where records are written. *audit.Log implements it.
type AuditLog interface {
	Append(ctx context.Context, recs ...[]byte) error
}

// Config configures a Server.
type Config struct {
	Service *region.Service
	Audit   AuditLog
	Logger  *slog.Logger
	Metrics *Metrics
	Usage   *usage.Store // nil for none
	// Version is the program's.
	Version string
	// Fleet describes the HSMs of the region's nodes, at most ten, and says how many nodes there are.
	Fleet func(ctx context.Context) (nodes int, hsms []xks.EKMDetails)
	// Ready reports to load balancers whether the node serves.
	Ready func() bool
	// MaxInFlight bounds the requests that are processed at one time; more are throttled. One store
	// gets at most four fifths. 640 if 0.
	MaxInFlight int
	// Limits are shared with the node's other servers; nil for some of its own.
	Limits *pipeline.Limits
}

// Server answers the External Key Store Proxy API. It is safe for concurrent use.
type Server struct {
	cfg      Config
	keys     *sigv4.KeyCache[*fsm.ServedStore]
	pipeline *pipeline.Pipeline
	// unknown samples the log lines about requests without a valid signature, since anybody who reaches the node can cause them.
	unknown throttle.Sampler
	health  health
}

// New makes a server.
func New(cfg Config) *Server {
	if cfg.MaxInFlight == 0 {
		cfg.MaxInFlight = defaultMaxInFlight
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Metrics == nil {
		cfg.Metrics = NewMetrics()
	}
	// The proxy has slots of its own, since AWS KMS cannot wait for other clients. Send counts and logs.
	p := pipeline.New(pipeline.Config{
		Service: cfg.Service, Audit: cfg.Audit, Usage: cfg.Usage, Limits: cfg.Limits, Slots: cfg.MaxInFlight, Timeout: timeout,
	})
	return &Server{cfg: cfg, pipeline: p, keys: sigv4.NewKeyCache[*fsm.ServedStore](fsm.MaxServedStores)}
}

// Serves reports whether a request is for this API, by its path.
func Serves(r *http.Request) bool { return strings.Contains(r.URL.Path, xks.PathSuffix+"/") }

// exchange is the proxy's protocol for one request, and its operation. The order of the checks is visible to
// callers: path, signature, body, key, policy, sizes, state of the key.
type exchange struct {
	srv  *Server
	w    http.ResponseWriter
	r    *http.Request
	body []byte

	path, operation, key string // as the URL names them; path is the store's
	effects              effect.Set
	perform              func(*exchange, context.Context, *fsm.State) (any, error)
	store                *fsm.ServedStore
	in                   *request
	metadata             *xks.RequestMetadata
	row                  *fsm.ServedKey
	kms                  *fsm.Key // behind the external key id
	enabled              bool
	decidedBy            string // the statement of the store's policy
	failed               bool   // on this side
}

// row is an operation.
type row struct {
	name    string
	effects effect.Set
	perform func(*exchange, context.Context, *fsm.State) (any, error)
}

// operations are the operations on a key, by the last part of the path.
var operations = map[string]row{
	"metadata": {xks.GetKeyMetadata, effect.ReadsMetadata, (*exchange).keyMetadata},
	"encrypt":  {xks.Encrypt, effect.UsesKey, (*exchange).encrypt},
	"decrypt":  {xks.Decrypt, effect.UsesKey | effect.ReleasesPlaintext, (*exchange).decrypt},
}

var healthCheck = row{xks.GetHealthStatus, effect.ReadsMetadata, (*exchange).healthStatus}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet && r.URL.Path == "/ping" {
		if s.cfg.Ready != nil && !s.cfg.Ready() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return
	}
	s.pipeline.Serve(r.Context(), pipeline.Client{Addr: r.RemoteAddr, UserAgent: r.UserAgent()}, &exchange{srv: s, w: w, r: r})
}

// Read implements pipeline.Protocol.
func (x *exchange) Read(r *pipeline.Request) error {
	path := strings.TrimLeft(x.r.URL.Path, "/") // callers without a prefix may send two
	at := strings.LastIndex(path, xks.PathSuffix[1:]+"/")
	if at < 0 || !x.split(path[at+len(xks.PathSuffix):]) {
		return refuse(xks.InvalidURIPathException, "There is no operation at this path.")
	}
	if x.r.Method != http.MethodPost {
		return errMethod
	}
	x.path = "/" + path[:at+len(xks.PathSuffix)-1]
	return r.ReadBody(x.r.Body, maxBody)
}

// split reads what follows the path of a store: health, or keys/<id>/<operation>.
func (x *exchange) split(rest string) bool {
	if rest == "health" {
		x.choose(healthCheck)
		return true
	}
	rest, ok := strings.CutPrefix(rest, "keys/")
	id, last, both := strings.Cut(rest, "/")
	x.key = id
	x.choose(operations[last])
	return ok && both && x.operation != "" && id != ""
}

func (x *exchange) choose(op row) {
	x.operation = op.name
	x.effects = op.effects
	x.perform = op.perform
}

// Decode implements pipeline.Protocol. The body is parsed only for a caller who is known.
func (x *exchange) Decode(_ context.Context, r *pipeline.Request) (pipeline.Operation, error) {
	r.Name = x.operation
	return x, nil
}

// Resolve implements pipeline.Operation.
func (x *exchange) Resolve(_ context.Context, r *pipeline.Request) (err error) {
	if x.store.Blocked {
		return refuse(xks.InvalidStateException, "The key store is blocked by its operator.")
	}
	x.Wipe(nil) // of an earlier attempt
	x.body = r.Body
	if x.in, err = x.parse(); err != nil || x.operation == xks.GetHealthStatus {
		return err
	}
	x.row = r.Call.State.ServedKey(x.store.Name, x.key)
	if x.kms, x.enabled = x.srv.cfg.Service.ServedKey(r.Call.State, x.row); x.kms == nil {
		return refuse(xks.KeyNotFoundException, "The key store has no such key.")
	}
	return nil
}

// Authorize implements pipeline.Guarded: the store's policy decides, not those of an account.
func (x *exchange) Authorize(r *pipeline.Request) error {
	if x.operation == xks.GetHealthStatus {
		return nil
	}
	rules, err := x.srv.cfg.Service.ServedPolicy(x.store)
	if err != nil || rules == nil {
		return err
	}
	var allowed bool
	if allowed, x.decidedBy = rules.Decide(r.Call.Caller.AccessKeyID, x.operation, x.key, x.metadata); !allowed {
		return refuse(xks.AccessDeniedException, "The policy of the key store does not allow the request.")
	}
	return nil
}

// Perform implements pipeline.Operation.
func (x *exchange) Perform(ctx context.Context, r *pipeline.Request) (any, error) {
	in := x.in
	if x.kms != nil && (len(in.AAD) > maxAAD || max(len(in.Plaintext), len(in.Ciphertext.Ciphertext)) > maxPlaintext) {
		return nil, refuse(xks.UnsupportedOperationException, "A parameter is larger than this proxy takes.")
	}
	out, err := x.perform(x, ctx, r.Call.State)
	return out, late(ctx, err)
}

func (x *exchange) keyMetadata(context.Context, *fsm.State) (any, error) {
	m := &xks.KeyMetadata{KeySpec: xks.AES256, KeyUsage: region.ServedUse(x.row), KeyStatus: xks.Disabled}
	if x.enabled {
		m.KeyStatus = xks.Enabled
	}
	return m, nil
}

var errDisabled = refuse(xks.InvalidStateException, "The key is not enabled.")

func (x *exchange) encrypt(ctx context.Context, st *fsm.State) (any, error) {
	checked := x.in.IntegrityBy != ""
	switch {
	case !x.enabled:
		return nil, errDisabled
	case x.row.NoEncrypt || checked && x.row.NoDecrypt: // the integrity value promises that the ciphertext opens
		return nil, refuse(xks.InvalidKeyUsageException, "The key may not be used for this.")
	}
	return x.srv.cfg.Service.ServedEncrypt(ctx, st, x.kms, x.in.AAD, x.in.Plaintext, checked)
}

func (x *exchange) decrypt(ctx context.Context, st *fsm.State) (any, error) {
	switch {
	case !x.enabled:
		return nil, errDisabled
	case x.row.NoDecrypt:
		return nil, refuse(xks.InvalidKeyUsageException, "The key may not be used to decrypt.")
	}
	plaintext, err := x.srv.cfg.Service.ServedDecrypt(ctx, st, x.kms, x.in.AAD, &x.in.Ciphertext)
	return &xks.DecryptResponse{Plaintext: plaintext}, err
}

// Wipe implements pipeline.Operation.
func (x *exchange) Wipe(out any) {
	if x.in != nil {
		clear(x.in.Plaintext)
	}
	if d, ok := out.(*xks.DecryptResponse); ok {
		clear(d.Plaintext)
	}
	x.in, x.body = nil, nil
}

// Authenticate implements pipeline.Protocol. Each store has a share of the slots.
func (x *exchange) Authenticate(ctx context.Context, r *pipeline.Request) (*region.Caller, error) {
	if x.store = r.Call.State.ServedStoreAt(x.path); x.store == nil {
		return nil, refuse(xks.InvalidURIPathException, "There is no key store at this path.")
	}
	id, err := x.signer(ctx, r.Call.State, r.Body)
	if err != nil {
		return nil, late(ctx, err)
	}
	r.Tenant = x.store.Name
	return &region.Caller{Kind: region.PrincipalService, AccessKeyID: id}, nil
}

// signer is the credential of the store with which the request is signed.
func (x *exchange) signer(ctx context.Context, st *fsm.State, body []byte) (accessKeyID string, err error) {
	s := x.srv
	failed := refuse(xks.AuthenticationFailedException, "The signature is not valid.")
	sig, err := sigv4.Parse(x.r)
	if err != nil || sig.Presigned {
		return "", failed
	}
	scope := sig.Scope()
	sum := sha256.Sum256(body)
	if err := sig.Check(s.cfg.Service.Now(), scope.Region, xks.Service); err != nil { // callers use the name of their own region
		return "", failed
	}
	var unknown error
	key, err := s.keys.Get(scope, x.store, func() ([]byte, error) {
		secret, err := s.cfg.Service.ServedSecret(ctx, st, x.store, sig.AccessKeyID)
		if errors.Is(err, region.ErrNoServed) {
			unknown = err
		}
		return secret, err
	})
	switch {
	case unknown != nil || errors.Is(err, region.ErrNoServed):
		_ = sig.VerifyUnknown(sum)
		return "", failed
	case err != nil:
		return "", err
	}
	if err := sig.Verify(key, sum); err != nil {
		return "", failed
	}
	return sig.AccessKeyID, nil
}
