package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

// verifyKeepAlive is the time between two signs of life to a client that waits for a verification.
const verifyKeepAlive = 10 * time.Second

// openBackupKey opens the key of a file in the target with the node's HSM.
func (n *Node) openBackupKey(ctx context.Context, d *backup.DomainKey, f *backup.File) ([]byte, error) {
	binding, sealed := f.SealedKey()
	key, err := region.OpenBackupKey(ctx, n.module, d.ID, binding, sealed)
	// A damaged header can name a domain key that the region never had.
	ours := n.cluster.State().DomainKey(d.Version)
	lacks := errors.Is(err, hsm.ErrNoDomain) && ours != nil && ours.ID == d.ID
	if lacks || errors.Is(err, hsm.ErrUnavailable) || errors.Is(err, hsm.ErrClosed) {
		return nil, fmt.Errorf("%w: %w", continuous.ErrNoDomainKey, err)
	}
	return key, err
}

// VerifyBackup verifies the target now. Until the result comes, it sends line breaks, which keep
// proxies from closing the connection.
func (n backend) VerifyBackup(ctx context.Context) (operator.Stream, error) {
	if n.verifier == nil {
		return nil, errkind.NotFound.New("this node has no backup target that it can read: ask a node whose backup block has a target")
	}
	if err := n.Readable(ctx); err != nil {
		return nil, err
	}
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(n.serving, cancel)()
		result := make(chan operator.BackupVerification, 1)
		go func() { result <- n.verifyBackup(ctx) }()
		w.Header().Set("Content-Type", "application/json")
		out := http.NewResponseController(w)
		_ = out.SetReadDeadline(time.Time{})
		for {
			_ = out.SetWriteDeadline(time.Now().Add(3 * verifyKeepAlive))
			if out.Flush() != nil {
				return
			}
			select {
			case v := <-result:
				_ = json.NewEncoder(w).Encode(v)
				return
			case <-time.After(verifyKeepAlive):
				_, _ = w.Write([]byte{'\n'})
			}
		}
	}, nil
}

func (n *Node) verifyBackup(ctx context.Context) operator.BackupVerification {
	v, err := n.backups.Verify(ctx)
	if err != nil {
		return operator.BackupVerification{Error: "the node is stopping", Status: n.verifier.Status()}
	}
	out := operator.BackupVerification{Passed: v.Err == nil, Heals: v.Heals, Status: v.Status}
	if v.Err != nil {
		out.Error = v.Err.Error()
	}
	return out
}
