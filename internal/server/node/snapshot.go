package node

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

// snapshotTimeout bounds the sending of a snapshot.
const snapshotTimeout = 30 * time.Minute

// Snapshot sends the region's state, encrypted. The data contains its own digest, so that the reader
// detects an incomplete response.
func (n backend) Snapshot(ctx context.Context) (operator.Stream, error) {
	if err := n.Readable(ctx); err != nil {
		return nil, err
	}
	// The record comes before the snapshot in the log, so that the audit log since then reaches back to it.
	limit, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := n.service.RecordEvent(limit, region.OperatorEvent{Name: "SaveSnapshot"}); err != nil {
		n.log.Warn("a snapshot was saved without an audit record", "error", err)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), snapshotTimeout)
		defer cancel()
		w.Header().Set("Content-Type", "application/octet-stream")
		if _, err := n.service.Backup(ctx, w, Version); err != nil {
			n.log.Warn("a snapshot was sent incompletely", "error", err)
			panic(http.ErrAbortHandler)
		}
	}, nil
}

func (n backend) OpenSnapshotKey(ctx context.Context, key operator.SealedKey) ([]byte, error) {
	return region.OpenBackupKey(ctx, n.module, key.Domain, key.Binding, key.Sealed)
}

func SealedKeyOf(f *backup.File) (*operator.SealedKey, error) {
	in := &operator.SealedKey{}
	in.Binding, in.Sealed = f.SealedKey()
	for _, d := range f.Header.DomainKeys {
		if d.Version == f.Header.SealedUnder {
			in.Domain = d.ID
			return in, nil
		}
	}
	return nil, fmt.Errorf("%w: it does not name the domain key version that it is sealed under", backup.ErrFile)
}

func forRecoveryKey(w backup.Wrapped) bool { return strings.HasPrefix(w.Name, "recovery-") }

// SnapshotWarning says what a snapshot depends on if no recovery key opens it, and is empty otherwise. nodes is the
// number of the region's nodes, 0 if unknown.
func SnapshotWarning(h *backup.Header, nodes int) string {
	if !slices.ContainsFunc(h.DomainKeys, func(d backup.DomainKey) bool { return !slices.ContainsFunc(d.Wrapped, forRecoveryKey) }) {
		return ""
	}
	only := "the HSMs of the region's nodes can. If they are lost"
	if nodes == 1 {
		only = "the HSM of the region's only node can. The embedded HSM is in the data directory, and a SoftHSM2 token on the node's disk too. If it is lost"
	}
	return "no recovery key opens this snapshot: only " + only + ", so is every key, wherever the snapshot is kept. " +
		"Register a recovery key ('trent operator recovery-key --help'), then save a new snapshot"
}

// ReadSnapshot reads a whole file and checks that its header matches the state.
func ReadSnapshot(path string, open func(*backup.File) ([]byte, error)) (*backup.Header, *fsm.State, error) {
	from, err := os.Open(path)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = from.Close() }()
	return continuous.ReadSnapshot(from, path, open)
}
