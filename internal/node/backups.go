package node

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/region"
)

// The node saves snapshots by itself, as configured in the block backup.

const (
	// savedForm is the format of the time in a snapshot's name. With it, names sort in the order of the snapshots.
	savedForm = "20060102T150405Z"
	anyTime   = "????????T??????Z"
	// saveAgain is the pause after a failure. afterTimeout bounds the command that copies a snapshot elsewhere.
	saveAgain    = time.Minute
	afterTimeout = 30 * time.Minute
)

// saveSnapshots saves a snapshot whenever the last good one is old enough, until ctx ends. A node that was away saves one at once.
func (n *Node) saveSnapshots(ctx context.Context) {
	b := n.cfg.Backup
	if have, err := n.savedSnapshots(); err == nil && len(have) > 0 {
		if taken, err := n.savedAt(have[len(have)-1]); err == nil {
			n.saved.Store(taken.Unix())
		}
	}
	for {
		wait := time.Until(time.Unix(n.saved.Load(), 0).Add(b.Interval))
		select {
		case <-time.After(max(wait, 0)):
		case <-ctx.Done():
			return
		}
		if err := n.saveOne(ctx); err != nil && ctx.Err() == nil {
			n.log.Error("no snapshot was saved", "error", err, "again in", saveAgain)
			select {
			case <-time.After(saveAgain):
			case <-ctx.Done():
				return
			}
		}
	}
}

// saveOne saves a snapshot, removes surplus ones, and runs the command. Later failures do not cause another snapshot.
func (n *Node) saveOne(ctx context.Context) error {
	limit, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	path, taken, err := n.saveSnapshotHere(limit)
	if err != nil {
		return err
	}
	n.saved.Store(taken.Unix())
	n.log.Info("a snapshot was saved", "file", path)
	if err := n.forgetSnapshots(); err != nil {
		n.log.Warn("old snapshots were not removed", "error", err)
	}
	if command := n.cfg.Backup.Command; len(command) > 0 {
		limit, cancel := context.WithTimeout(ctx, afterTimeout)
		defer cancel()
		if out, err := exec.CommandContext(limit, command[0], append(slices.Clone(command[1:]), path)...).CombinedOutput(); err != nil {
			n.log.Error("the command after a snapshot failed: the snapshot is on this machine only", "file", path, "command", command[0], "error", err, "output", lastOf(out))
		}
	}
	return nil
}

// lastOf returns the end of a command's output.
func lastOf(out []byte) string { return string(out[max(0, len(out)-1000):]) }

// saveSnapshotHere writes a snapshot and reads it again as a restore would. The file gets its final name only when it is good.
func (n *Node) saveSnapshotHere(ctx context.Context) (path string, taken time.Time, err error) {
	if err := os.MkdirAll(n.cfg.Backup.Directory, 0o700); err != nil {
		return "", taken, err
	}
	if err := n.service.RecordEvent(ctx, region.OperatorEvent{Name: "SaveSnapshot"}); err != nil {
		return "", taken, fmt.Errorf("record it in the audit log: %w", err)
	}
	taken = time.Now().UTC()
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

// savedSnapshots returns the snapshots that this node saved by itself, oldest first.
func (n *Node) savedSnapshots() ([]string, error) {
	all, err := filepath.Glob(n.snapshotName(anyTime))
	slices.Sort(all)
	return all, err
}

// savedAt returns when a snapshot of savedSnapshots was taken.
func (n *Node) savedAt(path string) (time.Time, error) {
	name := filepath.Base(path)
	return time.Parse(savedForm, name[max(0, len(name)-len(savedForm)-len(".snapshot")):len(name)-len(".snapshot")])
}

// forgetSnapshots removes this node's oldest own snapshots beyond the number to keep.
func (n *Node) forgetSnapshots() error {
	all, err := n.savedSnapshots()
	for _, path := range all[:max(0, len(all)-n.cfg.Backup.Keep)] {
		err = cmp.Or(err, os.Remove(path))
	}
	return err
}
