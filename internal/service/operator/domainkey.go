package operator

import (
	"context"
	"strings"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/effect"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/region/membership"
)

// The domain key, recovery keys and snapshots.
var (
	// A snapshot is sealed: the key that opens it does not come with it.
	SaveSnapshot = row("POST /v1/snapshot", "SaveSnapshot", Policy, effect.Exports, "operator snapshot save",
		func(ctx context.Context, b *Backend, _ None) (Stream, error) { return b.Node.Snapshot(ctx) })
	OpenSnapshot = row("POST /v1/snapshot/key", "OpenSnapshot", Socket,
		effect.ReleasesPlaintext, "operator snapshot verify",
		func(ctx context.Context, b *Backend, in SealedKey) ([]byte, error) {
			return b.Node.OpenSnapshotKey(ctx, in)
		})
	ListRecoveryKeys = row("GET /v1/recovery-keys", "ListRecoveryKeys", Policy,
		effect.ReadsMetadata, "operator recovery-key list",
		func(ctx context.Context, b *Backend, _ None) ([]membership.RecoveryKeyInfo, error) {
			return b.Members.RecoveryKeys(ctx)
		})
	// The request is the key's SubjectPublicKeyInfo.
	RegisterRecoveryKey = row("POST /v1/recovery-keys", "RegisterRecoveryKey", Named,
		effect.Exports|effect.ChangesRights, "operator recovery-key register",
		func(ctx context.Context, b *Backend, in []byte) (membership.RecoveryKeyInfo, error) {
			return b.Members.AddRecoveryKey(ctx, in)
		}).irreversibleIf(always)
	RemoveRecoveryKey = row("DELETE /v1/recovery-keys/{name}", "RemoveRecoveryKey", Policy,
		effect.RevokesRights|effect.Destroys, "operator recovery-key remove",
		func(ctx context.Context, b *Backend, in ByName) (None, error) {
			return None{}, b.Members.RemoveRecoveryKey(ctx, in.Name)
		})
	GetDomainKeyRotation = row("GET /v1/domain-key/rotation", "GetDomainKeyRotation", Policy,
		effect.ReadsMetadata, "operator rotate-domain-key",
		func(ctx context.Context, b *Backend, _ None) (*membership.RotationStatus, error) {
			return b.Members.Rotation(ctx)
		})
	// It can register a recovery key too.
	RotateDomainKey = row("POST /v1/domain-key/rotation", "RotateDomainKey", Policy,
		effect.Exports|effect.ChangesRights|effect.Destroys, "operator rotate-domain-key",
		func(ctx context.Context, b *Backend, in membership.RotationRequest) (membership.RotationPlan, error) {
			plan, err := b.Members.RotateDomainKey(ctx, in)
			if err == nil && len(plan.Blocked) > 0 && confirmed(ctx) { // else the request would count as done
				err = errkind.Conflict.New("the rotation cannot start: %s", strings.Join(plan.Blocked, "; "))
			}
			return plan, err
		}).escalatesIf(bringsRecoveryKey).irreversibleIf(destroysOrRegisters)
)

type snapshotsNode interface {
	Snapshot(ctx context.Context) (Stream, error)
	OpenSnapshotKey(ctx context.Context, key SealedKey) ([]byte, error)
}

// SealedKey is the body of POST /v1/snapshot/key: a snapshot's sealed file key. The answer is the file key, which opens the state in the
// file but no key material in that state.
type SealedKey struct {
	Domain  string `json:"domain"` // domain key version inside the HSM
	Binding []byte `json:"binding"`
	Sealed  []byte `json:"sealed"`
}

func bringsRecoveryKey(_ string, body []byte, _ *fsm.State) bool {
	return unreadableOr(body, func(in membership.RotationRequest) bool { return in.RecoveryKey != nil })
}

func destroysOrRegisters(in membership.RotationRequest) bool {
	return !in.DryRun && (in.DestroyOld || in.RecoveryKey != nil)
}
