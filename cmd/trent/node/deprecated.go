// Package node forwards to the server, which has moved to an internal package.
//
// Deprecated: run the program trent and use its APIs. This package keeps the names of release 0.2.0
// and gets no new ones.
package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

// The constants of release 0.2.0.
const (
	AuditHeadFile = node.AuditHeadFile
	AuditKeyFile  = node.AuditKeyFile
	StartTimeout  = node.StartTimeout
	WorkerCommand = node.WorkerCommand
)

// Version and Commit are those of the program. Builds set them in internal/server/node.
var Version, Commit = node.Version, node.Commit

// The types of release 0.2.0.
type (
	AdminError        = operator.AdminError
	AllFacts          = operator.AllFacts
	Birth             = node.Birth
	ClientCredentials = operator.ClientCredentials
	ClientSettings    = operator.ClientSettings
	ConfirmationRule  = operator.ConfirmationRule
	DebugPart         = operator.DebugPart
	DiskFacts         = operator.DiskFacts
	Facts             = operator.Facts
	FoundRecords      = operator.FoundRecords
	HSMFacts          = operator.HSMFacts
	KeyUses           = operator.KeyUses
	Listener          = node.Listener
	Node              = node.Node
	Outside           = node.Outside
	SealedKey         = operator.SealedKey
	ShownQuota        = operator.ShownQuota
	ShownQuotas       = operator.ShownQuotas
	SnapshotFacts     = operator.SnapshotFacts
	Status            = operator.Status
	StoreFacts        = operator.StoreFacts
)

// AuditVerifier forwards to the server.
func AuditVerifier(path, logDir string) (audit.VerifyFunc, error) {
	return node.AuditVerifier(path, logDir)
}

// Clusters forwards to the server.
func Clusters(cfg *config.File, log *slog.Logger) map[string]*region.HSMCluster {
	return node.Clusters(cfg, log)
}

// CommittedHeads forwards to the server.
func CommittedHeads(path, logDir string) ([]audit.Head, error) {
	return node.CommittedHeads(path, logDir)
}

// CryptoModule forwards to the server.
func CryptoModule() string { return node.CryptoModule() }

// FIPSMode forwards to the server.
func FIPSMode() string { return node.FIPSMode() }

// Join forwards to the server.
func Join(ctx context.Context, cfg *config.File, outside Outside, token transport.JoinToken, via string, mixed bool) error {
	return node.Join(ctx, cfg, outside, token, via, mixed)
}

// LoadStopped forwards to the server.
func LoadStopped(cfg *config.File, look bool) (*fsm.State, cluster.Stopped, error) {
	return node.LoadStopped(cfg, look)
}

// MakePINFile forwards to the server.
func MakePINFile(path string) error { return node.MakePINFile(path) }

// NewCredentials forwards to the server.
func NewCredentials() (id string, secret []byte) { return node.NewCredentials() }

// NewEndpoint forwards to the server.
func NewEndpoint(ctx context.Context, l *config.Listener, log *slog.Logger) (*api.Endpoint, error) {
	return node.NewEndpoint(ctx, l, log)
}

// Open forwards to the server.
func Open(cfg *config.File, log *slog.Logger, bootstrap bool) (*Node, error) {
	return node.Open(cfg, log, bootstrap)
}

// OpenHSM forwards to the server.
func OpenHSM(cfg *config.File, create bool, log *slog.Logger) (hsm.Module, error) {
	return node.OpenHSM(cfg, create, log)
}

// OpenWith forwards to the server.
func OpenWith(cfg *config.File, log *slog.Logger, bootstrap bool, outside Outside) (*Node, error) {
	return node.OpenWith(cfg, log, bootstrap, outside)
}

// ReadPIN forwards to the server.
func ReadPIN(c config.HSM) ([]byte, error) { return node.ReadPIN(c) }

// ReadSnapshot forwards to the server.
func ReadSnapshot(path string, open func(*backup.File) ([]byte, error)) (*backup.Header, *fsm.State, error) {
	return node.ReadSnapshot(path, open)
}

// Revision forwards to the server.
func Revision() string { return node.Revision() }

// SealedKeyOf forwards to the server.
func SealedKeyOf(f *backup.File) (*SealedKey, error) { return node.SealedKeyOf(f) }

// AccountWish is the body of POST /v1/accounts.
type AccountWish struct {
	ID string `json:"id"`
}

// CredentialsWish is the body of that request. Without an account it means the operator's.
type CredentialsWish struct {
	Account string `json:"account,omitempty"`
}

// GuardrailWish is the body of PUT /v1/guardrails/{account}.
type GuardrailWish struct {
	Name     string `json:"name"`
	Document string `json:"document,omitempty"`
}

// JoinTokenGiven is the answer to it. The token is shown once.
type JoinTokenGiven struct {
	Token     string    `json:"token"`
	ExpiresAt time.Time `json:"expiresAt"`
}

// JoinTokenWish is the body of POST /v1/join-tokens.
type JoinTokenWish struct {
	Life string `json:"life,omitempty"` // a duration such as 30m
}

// OperatorWish is the body of POST /v1/operators.
type OperatorWish struct {
	Name string `json:"name"`
}

// QuotaWish is the body of PUT /v1/quotas. Without an Account it applies to all accounts that have no such quota of their own. Without a
// Value the account gets the region's quota again.
type QuotaWish struct {
	Name    string   `json:"name"`
	Value   *float64 `json:"value"`
	Account string   `json:"account,omitempty"`
}

// RegionAcceptWish is the body of POST /v1/regions/accept.
type RegionAcceptWish struct {
	Token  string `json:"token"`
	DryRun bool   `json:"dryRun,omitempty"`
}

// RegionForgetWish is the body of POST /v1/regions/{name}/forget.
type RegionForgetWish struct {
	DryRun bool `json:"dryRun,omitempty"`
	Force  bool `json:"force,omitempty"`
}

// RegionHomeWish is the body of POST /v1/regions/{name}/home.
type RegionHomeWish struct {
	DryRun  bool `json:"dryRun,omitempty"`
	Replace bool `json:"replace,omitempty"`
}

// RegionRenewWish is the body of POST /v1/region/incarnation.
type RegionRenewWish struct {
	AtLeast uint64 `json:"atLeast,omitempty"`
}

// RegionTokenWish is the body of POST /v1/regions/tokens; the answer is a JoinTokenGiven.
type RegionTokenWish struct {
	Region string `json:"region"`
	Life   string `json:"life,omitempty"` // a duration such as 30m
}

// RootGiven is the answer to it. The secret is shown once.
type RootGiven struct {
	Account         string   `json:"account"`
	AccessKeyID     string   `json:"accessKeyId"`
	SecretAccessKey string   `json:"secretAccessKey"`
	Deleted         []string `json:"deleted,omitempty"`
}

// RootWish is the body of POST /v1/root-credentials.
type RootWish struct {
	Account   string `json:"account,omitempty"`   // the configuration's if empty
	RevokeOld bool   `json:"revokeOld,omitempty"` // delete the root user's other access keys
}

// ServedPolicyWish is the body of PUT /v1/served-stores/{name}/policy.
type ServedPolicyWish struct {
	Policy string `json:"policy"`
}

// ServedStoreWish is the body of POST /v1/served-stores.
type ServedStoreWish struct {
	Name string `json:"name"`
	Path string `json:"path,omitempty"`
}

// ServiceWish is the body of POST /v1/services.
type ServiceWish struct {
	Name string `json:"name"`
}

// TimeWish is the body of a request for acts.SetBackTime.
type TimeWish struct {
	DryRun bool `json:"dryRun,omitempty"`
}
