package restore

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/node"
)

// Snapshot describes a snapshot file. The counts are set if the file could be decrypted.
type Snapshot struct {
	Region      string      `json:"region"`
	ClusterID   string      `json:"clusterId"`
	Index       uint64      `json:"index"`
	RegionTime  time.Time   `json:"regionTime"`
	CreatedAt   time.Time   `json:"createdAt"`
	Program     string      `json:"program"`
	SealedUnder uint32      `json:"sealedUnder"`
	DomainKeys  []DomainKey `json:"domainKeys"`
	Decrypted   bool        `json:"decrypted"`
	Digest      string      `json:"digest,omitempty"`
	Accounts    int         `json:"accounts,omitempty"`
	Keys        int         `json:"keys,omitempty"`
	Grants      int         `json:"grants,omitempty"`
	Nodes       []string    `json:"nodes,omitempty"`

	header *backup.Header
}

// Warning says why the snapshot may not open after a loss, or is empty.
func (r *Snapshot) Warning() string { return node.SnapshotWarning(r.header, len(r.Nodes)) }

// DomainKey is a domain key version that the snapshot needs, and for whom the snapshot contains it wrapped.
type DomainKey struct {
	Version    uint32   `json:"version"`
	ID         string   `json:"id"`
	WrappedFor []string `json:"wrappedFor"`
}

func headerReport(h *backup.Header) *Snapshot {
	r := &Snapshot{
		Region: h.Region, ClusterID: h.ClusterID, Index: h.Index, RegionTime: time.UnixMilli(h.RegionTime).UTC(), CreatedAt: time.UnixMilli(h.CreatedAt).UTC(),
		Program: h.Program, SealedUnder: h.SealedUnder, header: h,
	}
	for _, d := range h.DomainKeys {
		row := DomainKey{Version: d.Version, ID: d.ID, WrappedFor: []string{}}
		for _, w := range d.Wrapped {
			row.WrappedFor = append(row.WrappedFor, w.Name)
		}
		r.DomainKeys = append(r.DomainKeys, row)
	}
	return r
}

func (r *Snapshot) count(st *fsm.State) {
	r.Decrypted, r.Digest = true, fmt.Sprintf("%x", fsm.Hash(st))
	for a := range st.Accounts("") {
		r.Accounts++
		for k := range st.Keys(a.ID, "") {
			r.Keys++
			r.Grants += int(k.GrantCount)
		}
	}
	_, cfg := st.Config()
	for _, s := range cfg.Servers {
		r.Nodes = append(r.Nodes, string(s.ID))
	}
}

// Inspect reads, decrypts and checks a whole snapshot. open returns the file's key.
func Inspect(path string, open func(*backup.File) ([]byte, error)) (*Snapshot, error) {
	if err := refuseDirectory(path); err != nil {
		return nil, err
	}
	h, st, err := node.ReadSnapshot(path, open)
	if err != nil {
		return nil, err
	}
	r := headerReport(h)
	r.count(st)
	return r, nil
}

// CheckDigest reads a snapshot without decrypting it. That detects damage, but not forgery.
func CheckDigest(path string) (*Snapshot, error) {
	if err := refuseDirectory(path); err != nil {
		return nil, err
	}
	from, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = from.Close() }()
	return checkDigest(from)
}

func checkDigest(from io.Reader) (*Snapshot, error) {
	f, err := backup.Open(from)
	if err == nil {
		err = f.Check()
	}
	if err != nil {
		return nil, err
	}
	return headerReport(&f.Header), nil
}

// refuseDirectory keeps a copy of the backup target from being reported as a damaged snapshot.
func refuseDirectory(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory: name a snapshot in it, or check all of it with 'trent operator snapshot restore --dry-run'", path)
	}
	return nil
}
