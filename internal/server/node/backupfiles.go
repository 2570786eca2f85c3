package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/region"
)

// The snapshots that the node keeps in the directory of its backup block.

const (
	// savedForm is the format of the time in a snapshot's name.
	savedForm = "20060102T150405Z"
	anyTime   = "????????T??????Z"
)

// outdated reports whether a snapshot is of another cluster, or does not open with the region's
// present domain key and recovery keys.
func (n *Node) outdated(h *backup.Header) bool {
	st := n.cluster.State()
	if st.Region() == nil || st.ActiveDomainKey() == nil {
		return false
	}
	if h.ClusterID != st.Region().ClusterID {
		return true
	}
	return st.Index() > h.Index && !slices.Equal(openedBy(h), openedBy(region.BackupHeader(st)))
}

func snapshotHeader(path string) (*backup.Header, error) {
	from, err := os.Open(path) //nolint:gosec // the node's own
	if err != nil {
		return nil, err
	}
	defer func() { _ = from.Close() }()
	f, err := backup.Open(from)
	if err != nil {
		return nil, err
	}
	return &f.Header, nil
}

// openedBy names the oldest domain key version that a snapshot needs, and the recovery keys that give it.
func openedBy(h *backup.Header) (names []string) {
	for _, d := range h.DomainKeys[:min(1, len(h.DomainKeys))] {
		names = append(names, d.ID)
		for _, w := range d.Wrapped {
			if forRecoveryKey(w) {
				names = append(names, w.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// saveOne saves a snapshot and removes surplus ones.
func (n *Node) saveOne(ctx context.Context) (s continuous.Saved, err error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	s.Path, s.Taken, err = n.saveSnapshotHere(ctx)
	if err != nil {
		return s, err
	}
	s.Header, err = snapshotHeader(s.Path)
	if err != nil {
		return s, err
	}
	n.log.Info("a snapshot was saved", "file", s.Path)
	if err := n.forgetSnapshots(s.Path); err != nil {
		n.log.Warn("old snapshots were not removed", "error", err)
	}
	return s, nil
}

// saveSnapshotHere writes a snapshot and reads it again as a restore would. The file gets its final name only when it is good.
func (n *Node) saveSnapshotHere(ctx context.Context) (path string, taken time.Time, err error) {
	if err := os.MkdirAll(n.cfg.Backup.Directory, 0o700); err != nil {
		return "", taken, err
	}
	if err := n.service.RecordEvent(ctx, region.OperatorEvent{Name: "SaveSnapshot"}); err != nil {
		return "", taken, fmt.Errorf("record it in the audit log: %w", err)
	}
	taken = time.Now().UTC()
	// Two snapshots within a second must not replace each other in the target.
	for errors.Is(durable.Absent(n.snapshotName(taken.Format(savedForm))), fs.ErrExist) {
		taken = taken.Add(time.Second)
	}
	path = n.snapshotName(taken.Format(savedForm))
	left, _ := filepath.Glob(durable.Unfinished(n.snapshotName(anyTime))) // by a process that was killed
	for _, part := range left {
		_ = os.Remove(part)
	}
	return path, taken, durable.Replace(path, func(to *os.File) error {
		h, err := n.service.Backup(ctx, to, Version)
		if err != nil {
			return err
		}
		if _, _, err = ReadSnapshot(to.Name(), func(f *backup.File) ([]byte, error) {
			in, err := SealedKeyOf(f)
			if err != nil {
				return nil, err
			}
			return region.OpenBackupKey(ctx, n.module, in.Domain, in.Binding, in.Sealed)
		}); err != nil {
			return fmt.Errorf("the snapshot was written but cannot be verified: %w", err)
		}
		_, members := n.cluster.State().Config()
		if warning := SnapshotWarning(h, len(members.Servers)); warning != "" {
			n.log.Warn(warning, "file", path)
		}
		return nil
	})
}

// snapshotName returns the path of a snapshot taken at a time. Several nodes can save into one directory.
func (n *Node) snapshotName(taken string) string {
	id := n.cluster.Identity().NodeID
	return filepath.Join(n.cfg.Backup.Directory, fmt.Sprintf("%s-%s-%s.snapshot", n.cfg.Region, id[:min(8, len(id))], taken))
}

// savedSnapshots returns the snapshots that this node saved by itself, oldest first. Those named
// while the clock was ahead count as the oldest, or they would outlast all others.
func (n *Node) savedSnapshots() ([]string, error) {
	all, err := filepath.Glob(n.snapshotName(anyTime))
	slices.Sort(all)
	future := slices.IndexFunc(all, func(path string) bool {
		at, _ := n.savedAt(path)
		return continuous.InFuture(at)
	})
	if future >= 0 {
		all = slices.Concat(all[future:], all[:future])
	}
	return all, err
}

// savedAt returns when a snapshot of savedSnapshots was taken.
func (n *Node) savedAt(path string) (time.Time, error) {
	name := filepath.Base(path)
	return time.Parse(savedForm, name[max(0, len(name)-len(savedForm)-len(".snapshot")):len(name)-len(".snapshot")])
}

// forgetSnapshots removes this node's oldest own snapshots beyond the number to keep, and never the
// one that it has just saved.
func (n *Node) forgetSnapshots(newest string) error {
	all, err := n.savedSnapshots()
	older := slices.DeleteFunc(all, func(path string) bool { return path == newest })
	for _, path := range older[:max(0, len(older)-max(0, n.cfg.Backup.Keep-1))] {
		err = cmp.Or(err, os.Remove(path))
	}
	return err
}
