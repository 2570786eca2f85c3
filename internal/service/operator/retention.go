package operator

import (
	"context"
	"time"

	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/base/errkind"
)

// What a prune needs of a node. Neither deletes anything: the command does that, with its own
// credentials for the target.
var (
	GetPruneBasis = row("GET /v1/backup/prune-basis", "GetPruneBasis", Policy, effect.ReadsMetadata,
		"operator backup prune",
		func(ctx context.Context, b *Backend, in PruneBasisRequest) (PruneBasis, error) {
			return b.Node.PruneBasis(ctx, in.Snapshot)
		})
	RecordPrune = row("POST /v1/backup/prunes", "RecordPrune", Policy, effect.Changes|effect.Transient,
		"operator backup prune",
		func(ctx context.Context, b *Backend, in Pruned) (None, error) {
			if max(len(in.Target), len(in.Cluster), len(in.Base)) > maxPrunedName {
				return None{}, errkind.Invalid.New("a name is longer than %d bytes", maxPrunedName)
			}
			return None{}, b.Node.RecordPrune(ctx, in)
		})
)

// maxPrunedName is the longest key of an object in S3.
const maxPrunedName = 1024

type retentionNode interface {
	PruneBasis(ctx context.Context, snapshot string) (PruneBasis, error)
	RecordPrune(ctx context.Context, p Pruned) error
}

// PruneBasisRequest can name a snapshot in the node's target, for the node to check.
type PruneBasisRequest struct {
	Snapshot string `json:"-" query:"snapshot"`
}

// PruneBasis is what a prune goes by. A node gives it only while its backup is verified and region
// time is not on hold.
type PruneBasis struct {
	Region  string    `json:"region"`
	Cluster string    `json:"cluster"`
	Now     time.Time `json:"now"`
	// Verified is the snapshot of the newest verified generation.
	Verified string `json:"verified"`
	// Digest is the SHA-256 of the snapshot in the request, unless Damage says what is wrong with it.
	Digest []byte `json:"digest,omitempty"`
	Damage string `json:"damage,omitempty"`
}

// Pruned is what a prune has deleted.
type Pruned struct {
	Target  string `json:"target"`
	Cluster string `json:"cluster"`
	// Base is the oldest snapshot that stays, empty if the whole cluster was to go.
	Base      string `json:"base,omitempty"`
	Snapshots int    `json:"snapshots"`
	Segments  int    `json:"segments"`
}
