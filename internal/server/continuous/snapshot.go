package continuous

import (
	"context"
	"fmt"
	"io"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
)

// ReadSnapshot reads a whole snapshot and checks that its header matches the state. open returns
// the file's key; path is for messages.
func ReadSnapshot(from io.Reader, path string, open func(*backup.File) ([]byte, error)) (*backup.Header, *fsm.State, error) {
	f, err := backup.Open(from)
	if err != nil {
		return nil, nil, err
	}
	if f.Header.Segment != nil {
		return nil, nil, fmt.Errorf("%s is a segment of continuous backup, not a snapshot; 'trent operator snapshot restore --dry-run' checks its directory", path)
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

func (c *Catalog) readSnapshot(ctx context.Context, f *File, open OpenFunc) (h *backup.Header, st *fsm.State, err error) {
	err = c.Read(ctx, f, func(from io.Reader) (err error) {
		h, st, err = ReadSnapshot(from, f.Path, open.Snapshot)
		return err
	})
	return h, st, err
}
