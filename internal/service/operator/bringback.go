package operator

import (
	"context"
	"time"

	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/service/bringback"
)

// BringBack undoes a tenant's deletion. Even a dry run shows another account's key policy.
var BringBack = row("POST /v1/backup/bring-back", "BringBack", Named,
	effect.GrantsRights|effect.Rescues|effect.AddsMaterial, "operator backup bring-back",
	func(ctx context.Context, b *Backend, in BringBackRequest) (*bringback.Report, error) {
		until, err := parseTime("until", in.Source.Until)
		if err != nil {
			return nil, err
		}
		return b.Node.BringBack(ctx, in, until)
	}).irreversibleIf(func(in BringBackRequest) bool { return !in.DryRun }).takingLong()

type bringBackNode interface {
	BringBack(ctx context.Context, in BringBackRequest, until time.Time) (*bringback.Report, error)
}

// BringBackRequest is the request of BringBack.
type BringBackRequest struct {
	Key     string            `json:"key"` // an ARN, or a key ID of any account
	Secrets bringback.Secrets `json:"secrets,omitzero"`
	Source  BackupSource      `json:"source,omitzero"`
	DryRun  bool              `json:"dryRun,omitempty"`
}

// BackupSource narrows the search for an earlier state. The zero value is all of the node's target.
type BackupSource struct {
	// Until leaves out the changes from that time on, in RFC 3339.
	Until   string `json:"until,omitempty"`
	Cluster string `json:"cluster,omitempty"`
	// Path is a snapshot or a directory on the node. Only the admin socket can name one.
	Path string `json:"path,omitempty"`
}
