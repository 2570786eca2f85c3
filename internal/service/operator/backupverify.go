package operator

import (
	"context"

	"github.com/trentkms/trent/internal/base/effect"
)

// VerifyBackup answers with a BackupVerification. It is a Stream since it can take minutes. Its
// only change is the record of a snapshot that heals the target.
var VerifyBackup = row("POST /v1/backup/verify", "VerifyBackup", Policy,
	effect.Changes|effect.Transient, "operator backup verify",
	func(ctx context.Context, b *Backend, _ None) (Stream, error) { return b.Node.VerifyBackup(ctx) })

type verifyNode interface {
	VerifyBackup(ctx context.Context) (Stream, error)
}

// BackupVerification is the result of a verification of a node's backup target.
type BackupVerification struct {
	Passed bool   `json:"passed"`
	Error  string `json:"error,omitempty"`
	// Heals says that the node will ship a new snapshot, and verify again.
	Heals  bool         `json:"heals,omitempty"`
	Status BackupStatus `json:"status"`
}
