package node

import (
	"context"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/internal/server/continuous"
)

// The node saves, ships and verifies backups by itself, as configured in the block backup. Package
// continuous decides when; this file connects it to the node.

// uploadTimeout bounds the upload of a snapshot.
const uploadTimeout = 30 * time.Minute

// shippedFile, in the data directory, has the time of the last snapshot that the node has shipped.
// It does not show that today's target has that snapshot.
const shippedFile = "snapshot-shipped"

// pastTime is a time in seconds since 1970 that is forgotten once the clock is set back before it.
type pastTime struct{ seconds atomic.Int64 }

func (t *pastTime) Store(seconds int64) { t.seconds.Store(seconds) }

func (t *pastTime) Load() int64 {
	if at := t.seconds.Load(); continuous.InFuture(time.Unix(at, 0)) {
		t.seconds.CompareAndSwap(at, 0)
	}
	return t.seconds.Load()
}

// openShipper prepares continuous backup, if it is on, and returns what the state machine calls for it.
func (n *Node) openShipper(nodeID string) func(uint64, *raft.Log) {
	b := n.cfg.Backup
	if b == nil || !b.Continuous {
		return nil
	}
	name := n.cfg.Region + "-" + nodeID[:min(8, len(nodeID))]
	n.shipper = continuous.Open(continuous.Config{
		Dir: filepath.Join(b.Directory, name+".spool"), Limit: b.SpoolSize, Name: name, Program: Version, Ship: n.upload, Log: n.log,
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

// openBackups prepares the schedule of snapshots, and the verifier if there is a target to read.
func (n *Node) openBackups() {
	b := n.cfg.Backup
	if b == nil {
		return
	}
	if n.target != nil {
		n.pruning.due = make(chan struct{}, 1)
		n.backupTurn = continuous.NewTurn()
		n.verifier = continuous.NewVerifier(continuous.VerifierConfig{
			Target: n.target, Region: n.service, Local: n.cluster.State, Open: n.openBackupKey, Shipper: n.shipper,
		})
	}
	n.backups = continuous.NewSchedule(continuous.ScheduleConfig{
		Every: b.Interval, VerifyEvery: b.VerifyEvery, Save: n.saveOne, Ship: n.shipSnapshot, Outdated: n.outdated,
		Shipper: n.shipper, Verifier: n.verifier, Turn: n.backupTurn, Verified: n.afterVerification, Log: n.log,
	})
}

// startBackups starts the shipper and the schedule.
func (n *Node) startBackups() {
	if n.backups == nil {
		return
	}
	last := n.lastSaved()
	if !last.Taken.IsZero() {
		n.saved.Store(last.Taken.Unix())
	}
	if n.ships() && n.target == nil { // the command may lead to another place than before the start
		last = continuous.Saved{}
	}
	if n.shipper != nil {
		n.shipper.Start(n.life, n.service, n.cluster.State)
	}
	if n.target != nil {
		go n.followVerifications(n.life)
	}
	n.backups.Start(n.life, last)
}

// closeBackups waits for the schedule, and ships the last changes if that is quick.
func (n *Node) closeBackups(ctx context.Context) {
	if n.shipper != nil {
		n.logClose("continuous backup", n.shipper.Close(ctx))
	}
	if n.backups != nil {
		n.logClose("scheduled snapshots", n.backups.Wait(ctx))
	}
}

// lastSaved returns the last snapshot that an earlier process saved and shipped. It is zero if
// there is none, and has no header if this machine can no longer read the file.
func (n *Node) lastSaved() (last continuous.Saved) {
	if n.ships() {
		text, _ := os.ReadFile(filepath.Join(n.cfg.DataDir, shippedFile))
		last.Taken, _ = time.Parse(savedForm, string(text))
	} else if have, _ := n.savedSnapshots(); len(have) > 0 {
		last.Taken, _ = n.savedAt(have[len(have)-1])
	}
	if continuous.InFuture(last.Taken) {
		return continuous.Saved{}
	}
	last.Path = n.snapshotName(last.Taken.Format(savedForm))
	last.Header, _ = snapshotHeader(last.Path)
	return last
}

// shipSnapshot uploads a snapshot, if the node ships any. Only then does it count as a success.
func (n *Node) shipSnapshot(ctx context.Context, s continuous.Saved) error {
	if n.ships() {
		ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
		defer cancel()
		if err := n.upload(ctx, s.Path); err != nil {
			n.uploadFailure.Store(&continuous.Failure{Err: err, At: n.service.Now()})
			return err
		}
		n.uploadFailure.Store(nil)
		if err := durable.WriteFile(filepath.Join(n.cfg.DataDir, shippedFile), []byte(s.Taken.Format(savedForm))); err != nil {
			n.log.Warn("the next start will save a snapshot again", "error", err)
		}
	}
	n.saved.Store(s.Taken.Unix())
	return nil
}

// upload ships a snapshot or a segment, and reads it back if there is a target to read.
func (n *Node) upload(ctx context.Context, path string) error {
	if n.verifier == nil {
		return n.ship(ctx, path)
	}
	return n.verifier.Upload(ctx, path, n.ship)
}
