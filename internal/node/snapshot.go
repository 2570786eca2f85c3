package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// SealedKey is the body of POST /v1/snapshot/key: a snapshot's sealed file key. The answer is the file key, which opens the state in the
// file but no key material in that state.
type SealedKey struct {
	Domain  string `json:"domain"` // domain key version inside the HSM
	Binding []byte `json:"binding"`
	Sealed  []byte `json:"sealed"`
}

func (n *Node) adminSnapshotKey(ctx context.Context, r *http.Request) (any, error) {
	var in SealedKey
	if err := decodeAdmin(r, &in); err != nil {
		return nil, err
	}
	return region.OpenBackupKey(ctx, n.module, in.Domain, in.Binding, in.Sealed)
}

func SealedKeyOf(f *backup.File) (*SealedKey, error) {
	in := &SealedKey{}
	in.Binding, in.Sealed = f.SealedKey()
	for _, d := range f.Header.DomainKeys {
		if d.Version == f.Header.SealedUnder {
			in.Domain = d.ID
			return in, nil
		}
	}
	return nil, fmt.Errorf("%w: it does not name the domain key version that it is sealed under", backup.ErrFile)
}

// SnapshotWarning says what a snapshot depends on if no recovery key opens it, and is empty otherwise. nodes is the
// number of the region's nodes, 0 if unknown.
func SnapshotWarning(h *backup.Header, nodes int) string {
	offline := func(w backup.Wrapped) bool { return strings.HasPrefix(w.Name, "recovery-") }
	if !slices.ContainsFunc(h.DomainKeys, func(d backup.DomainKey) bool { return !slices.ContainsFunc(d.Wrapped, offline) }) {
		return ""
	}
	only := "the HSMs of the region's nodes can. If they are lost"
	if nodes == 1 {
		only = "the HSM of the region's one node can. The embedded HSM is in the data directory, and a SoftHSM2 token on the node's disk too. If it is lost"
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
	f, err := backup.Open(from)
	if err != nil {
		return nil, nil, err
	}
	key, err := open(f)
	if err != nil {
		return nil, nil, err
	}
	defer clear(key)
	body, err := f.Body(key)
	if err != nil {
		return nil, nil, err
	}
	st, err := fsm.ReadSnapshot(body)
	if err != nil {
		return nil, nil, err
	}
	if _, err := io.Copy(io.Discard, body); err != nil {
		return nil, nil, err
	}
	r, h := st.Region(), &f.Header
	if r == nil || r.Name != h.Region || r.ClusterID != h.ClusterID || st.Index() != h.Index || st.DomainKey(h.SealedUnder) == nil {
		return nil, nil, fmt.Errorf("%w: the header belongs to another state", backup.ErrFile)
	}
	return h, st, nil
}
