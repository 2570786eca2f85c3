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

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/internal/server/continuous"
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

// shippedFile, in the data directory, has the time of the newest snapshot that the command has taken.
const shippedFile = "snapshot-shipped"

// savedSnapshot is a good snapshot on this machine, of at least an index.
type savedSnapshot struct {
	path  string
	taken time.Time
	index uint64
}

// saveSnapshots saves a snapshot whenever the last good one is old enough or will no longer do, until ctx
// ends. It hands the newest to the command until that succeeds. A node that was away saves one at once.
func (n *Node) saveSnapshots(ctx context.Context) {
	last := n.lastSaved()
	if !last.IsZero() {
		n.saved.Store(last.Unix())
	}
	var wanted <-chan struct{}
	shipAgain := saveAgain
	wait := func(d time.Duration) bool {
		select {
		case <-time.After(d):
		case <-wanted:
		case <-ctx.Done():
		}
		return ctx.Err() == nil
	}
	var pause time.Duration
	if n.shipper != nil { // the first wait lets one snapshot serve the schedule and a new chain
		wanted, shipAgain, pause = n.shipper.Wanted(), continuous.Every, saveAgain
	}
	var unshipped savedSnapshot
	for wait(pause) {
		failed := false
		if time.Since(last) >= n.cfg.Backup.Interval || n.needsSnapshot(unshipped.index) {
			if s, err := n.saveOne(ctx); err == nil {
				unshipped, last = s, s.taken
			} else if failed = true; ctx.Err() == nil {
				n.log.Error("no snapshot was saved", "error", err, "again in", saveAgain)
			}
		}
		if pause = min(n.cfg.Backup.Interval-time.Since(last), saveAgain); failed {
			pause = saveAgain
		}
		if unshipped.path == "" {
			continue
		}
		switch err := n.shipSnapshot(ctx, unshipped); {
		case err == nil:
			unshipped = savedSnapshot{}
		case ctx.Err() == nil:
			pause = min(pause, shipAgain)
			n.log.Error("the backup command failed: the snapshot is on this machine only",
				"file", unshipped.path, "error", err, "again in", pause)
			if _, err := os.Stat(unshipped.path); errors.Is(err, fs.ErrNotExist) {
				unshipped, last = savedSnapshot{}, time.Time{} // somebody has removed it
			}
		}
	}
}

// needsSnapshot reports whether a snapshot is due before its time: the newest is of another cluster, or
// does not open with the region's present domain key and recovery keys.
func (n *Node) needsSnapshot(unshipped uint64) bool {
	if n.shipper != nil {
		return n.shipper.NeedsSnapshot(unshipped)
	}
	have, _ := n.savedSnapshots()
	st := n.cluster.State()
	if len(have) == 0 || st.Region() == nil || st.ActiveDomainKey() == nil {
		return false
	}
	newest := have[len(have)-1]
	if at, err := n.savedAt(newest); err != nil || at.After(time.Now()) {
		return false // a clock was ahead: each new snapshot would only push out an old one
	}
	from, err := os.Open(newest)
	if err != nil {
		return false
	}
	defer func() { _ = from.Close() }()
	f, err := backup.Open(from)
	if err != nil || f.Header.ClusterID != st.Region().ClusterID {
		return true
	}
	return st.Index() > f.Header.Index && !slices.Equal(openedBy(&f.Header), openedBy(region.BackupHeader(st)))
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

// lastSaved returns when the newest snapshot was taken that an earlier process saved and shipped, zero if there is none.
func (n *Node) lastSaved() (taken time.Time) {
	if n.ships() {
		text, _ := os.ReadFile(filepath.Join(n.cfg.DataDir, shippedFile))
		taken, _ = time.Parse(savedForm, string(text))
	} else if have, _ := n.savedSnapshots(); len(have) > 0 {
		taken, _ = n.savedAt(have[len(have)-1])
	}
	return taken
}

// saveOne saves a snapshot and removes surplus ones.
func (n *Node) saveOne(ctx context.Context) (s savedSnapshot, err error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()
	s.index = n.cluster.State().Index()
	if s.path, s.taken, err = n.saveSnapshotHere(ctx); err != nil {
		return s, err
	}
	n.log.Info("a snapshot was saved", "file", s.path)
	if err := n.forgetSnapshots(); err != nil {
		n.log.Warn("old snapshots were not removed", "error", err)
	}
	return s, nil
}

// shipSnapshot runs the command, if there is one. Only then does the snapshot count as a success.
func (n *Node) shipSnapshot(ctx context.Context, s savedSnapshot) error {
	if n.ships() {
		ctx, cancel := context.WithTimeout(ctx, afterTimeout)
		defer cancel()
		err := n.ship(ctx, s.path)
		if err != nil {
			n.uploadFailure.Store(&continuous.Failure{Err: err, At: n.service.Now()})
			return err
		}
		n.uploadFailure.Store(nil)
		if err := durable.WriteFile(filepath.Join(n.cfg.DataDir, shippedFile), []byte(s.taken.Format(savedForm))); err != nil {
			n.log.Warn("the next start will save a snapshot again", "error", err)
		}
	}
	n.saved.Store(s.taken.Unix())
	if n.shipper != nil {
		return n.shipper.SnapshotShipped(s.index)
	}
	return nil
}

// openShipper prepares continuous backup, if it is on, and returns what the state machine calls for it.
func (n *Node) openShipper(nodeID string) func(uint64, *raft.Log) {
	b := n.cfg.Backup
	if b == nil || !b.Continuous {
		return nil
	}
	name := n.cfg.Region + "-" + nodeID[:min(8, len(nodeID))]
	n.shipper = continuous.Open(continuous.Config{
		Dir: filepath.Join(b.Directory, name+".spool"), Limit: b.SpoolSize, Name: name, Program: Version, Ship: n.ship, Log: n.log,
	})
	gauge := func(name, help string, value func(continuous.Status) float64) {
		n.metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help},
			func() float64 { return value(n.shipper.Status()) }))
	}
	gauge("trent_backup_unshipped_age_seconds", "Age of the oldest change that this node has applied and not shipped; 0 if there is none.",
		func(s continuous.Status) float64 { return s.Unshipped.Seconds() })
	gauge("trent_backup_covered_timestamp_seconds", "Unix time up to which this node has shipped every change; 0 until it has shipped a segment.",
		func(s continuous.Status) float64 { return float64(s.Covered.Unix()) })
	gauge("trent_backup_spool_bytes", "Size of the segments waiting to be shipped.",
		func(s continuous.Status) float64 { return float64(s.Spooled) })
	n.metrics.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "trent_backup_gaps_total", Help: "Chains of segments that began with a new snapshot because entries could not be shipped.",
	}, func() float64 { return float64(n.shipper.Status().Gaps) }))
	return n.shipper.Applied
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
