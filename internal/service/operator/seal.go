package operator

import (
	"context"

	"github.com/trentkms/trent/internal/base/effect"
)

// ChangeSeal takes no request: the node reads its own configuration file again.
var ChangeSeal = row("POST /v1/seal", "ChangeSeal", Socket, effect.Changes, "operator seal change",
	func(ctx context.Context, b *Backend, _ None) (*SealChanged, error) { return b.Node.ChangeSeal(ctx) })

type sealNode interface {
	ChangeSeal(ctx context.Context) (*SealChanged, error)
}

// SealChanged is the response of ChangeSeal.
type SealChanged struct {
	// Config is the file whose PIN or seal opens the token now.
	Config     string `json:"config"`
	Protection string `json:"protection"`
	// Audited is false for a stopped node, and for one without a quorum.
	Audited bool `json:"audited"`
	// NoRecoveryKey warns of a sealed node in a region that is known to have no recovery key.
	NoRecoveryKey bool `json:"noRecoveryKey,omitempty"`
}
