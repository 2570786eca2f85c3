// Package node forwards to the server, which has moved to an internal package.
//
// Deprecated: run the program trent and use its APIs. This package keeps the names of release 0.2.0
// and gets no new ones.
package node

import (
	"context"
	"log/slog"

	"github.com/trentkms/trent/api"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/region"
)

// The constants of release 0.2.0.
const (
	AuditHeadFile = node.AuditHeadFile
	AuditKeyFile  = node.AuditKeyFile
	StartTimeout  = node.StartTimeout
	WorkerCommand = node.WorkerCommand
)

// Version and Commit are those of the program. Builds set them in internal/node.
var Version, Commit = node.Version, node.Commit

// The types of release 0.2.0.
type (
	AccountWish       = node.AccountWish
	AdminError        = node.AdminError
	AllFacts          = node.AllFacts
	Birth             = node.Birth
	ClientCredentials = node.ClientCredentials
	ClientSettings    = node.ClientSettings
	ConfirmationRule  = node.ConfirmationRule
	CredentialsWish   = node.CredentialsWish
	DebugPart         = node.DebugPart
	DiskFacts         = node.DiskFacts
	Facts             = node.Facts
	FoundRecords      = node.FoundRecords
	GuardrailWish     = node.GuardrailWish
	HSMFacts          = node.HSMFacts
	JoinTokenGiven    = node.JoinTokenGiven
	JoinTokenWish     = node.JoinTokenWish
	KeyUses           = node.KeyUses
	Listener          = node.Listener
	Node              = node.Node
	OperatorWish      = node.OperatorWish
	Outside           = node.Outside
	QuotaWish         = node.QuotaWish
	RegionAcceptWish  = node.RegionAcceptWish
	RegionForgetWish  = node.RegionForgetWish
	RegionHomeWish    = node.RegionHomeWish
	RegionRenewWish   = node.RegionRenewWish
	RegionTokenWish   = node.RegionTokenWish
	RootGiven         = node.RootGiven
	RootWish          = node.RootWish
	SealedKey         = node.SealedKey
	ServedPolicyWish  = node.ServedPolicyWish
	ServedStoreWish   = node.ServedStoreWish
	ServiceWish       = node.ServiceWish
	ShownQuota        = node.ShownQuota
	ShownQuotas       = node.ShownQuotas
	SnapshotFacts     = node.SnapshotFacts
	Status            = node.Status
	StoreFacts        = node.StoreFacts
	TimeWish          = node.TimeWish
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
