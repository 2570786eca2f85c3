package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/base/errkind"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/retention"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

const (
	// deleteAgain is the pause after the target has refused a deletion. Nodes often may not delete.
	deleteAgain = 24 * time.Hour
	// unrecordedJump is how far region time may be ahead of the last change, which is hourly at least.
	// Beyond that it has jumped, and the hold only begins with the next change.
	unrecordedJump = 24 * time.Hour
	// versioningTimeout bounds the question whether the target keeps old versions.
	versioningTimeout = time.Minute
)

// pruning is what a node remembers between two prunes of its target.
type pruning struct {
	// due receives after each verification.
	due chan struct{}
	// refused is when the target last refused a deletion. It belongs to maintainTarget.
	refused time.Time
	// unversioned is the finding of the risk, nil until the target was asked.
	unversioned atomic.Pointer[string]
}

// followVerifications maintains the target after each verification, until ctx ends. It runs beside
// the schedule of snapshots, which a first prune of many files would hold up.
func (n *Node) followVerifications(ctx context.Context) {
	for {
		select {
		case <-n.pruning.due:
			n.maintainTarget(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (n *Node) maintainTarget(ctx context.Context) {
	n.checkVersioning(ctx)
	n.prune(ctx)
}

// afterVerification is called after each verification of the target, passed or not.
func (n *Node) afterVerification(context.Context, *continuous.Verification) {
	select {
	case n.pruning.due <- struct{}{}:
	default:
	}
}

func (n *Node) checkVersioning(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, versioningTimeout)
	defer cancel()
	var finding string
	switch on, err := n.target.Versioning(ctx); {
	case err != nil:
		finding = fmt.Sprintf("It is unknown whether the backup target keeps old versions: %v.", err)
	case !on:
		finding = fmt.Sprintf("%s keeps no old versions: a captured node can overwrite the backups.", n.target.Locate(""))
	}
	n.pruning.unversioned.Store(&finding)
}

func (n *Node) backupNotVersioned() string {
	if finding := n.pruning.unversioned.Load(); finding != nil {
		return *finding
	}
	return "" // backup_not_verified is listed meanwhile
}

func (n *Node) prune(ctx context.Context) {
	period, refused := n.cfg.Backup.Retention, n.pruning.refused
	if period == 0 || !refused.IsZero() && time.Since(refused) < deleteAgain {
		return
	}
	pruner := retention.Pruner{Target: n.target, Node: backend{n}}
	plan, err := pruner.Expired(ctx, period)
	if err != nil {
		if ctx.Err() == nil {
			n.log.Info("the backup target is not pruned", "because", err)
		}
		return
	}
	done, err := pruner.Delete(ctx, plan)
	if done.Snapshots+done.Segments > 0 {
		n.pruning.refused = time.Time{}
		n.log.Info("old generations were deleted from the backup target", "snapshots", done.Snapshots,
			"segments", done.Segments, "oldest kept", done.Base, "notes", strings.Join(plan.Notes, "; "))
	}
	switch {
	case errors.Is(err, fs.ErrPermission):
		if refused.IsZero() {
			n.log.Info("this node may not delete old backups; run 'trent operator backup prune' on a machine that may",
				"answer", err)
		}
		n.pruning.refused = time.Now()
	case err != nil && ctx.Err() == nil:
		n.log.Warn("pruning the backup target failed, and goes on after the next verification", "error", err)
	}
}

// PruneBasis implements retention.Node.
func (n backend) PruneBasis(ctx context.Context, snapshot string) (b operator.PruneBasis, err error) {
	report := n.backupReport()
	if n.target == nil || report == nil {
		return b, errkind.Conflict.New("this node has no backup target, so it has verified nothing: ask a node that has one")
	}
	if report.State != operator.BackupVerified {
		return b, errkind.Conflict.New("nothing is pruned while this node's backup is %s: see 'trent operator status'", report.State)
	}
	st, err := n.service.View(ctx)
	if err != nil {
		return b, err
	}
	now := n.service.Now()
	if err := timeDoubted(st, now, n.cluster.TimeAhead()); err != nil {
		return b, err
	}
	b = operator.PruneBasis{Region: st.Region().Name, Cluster: st.Region().ClusterID, Now: now.UTC(), Verified: report.Snapshot}
	if snapshot == "" {
		return b, nil
	}
	_, digest, err := retention.ReadWhole(ctx, n.target, snapshot, func(f *backup.File) error { return n.authenticate(ctx, st, f) })
	switch {
	case errors.Is(err, continuous.ErrTarget), errors.Is(err, continuous.ErrNoDomainKey):
		return b, err
	case err != nil:
		b.Damage = err.Error()
	default:
		b.Digest = digest
	}
	return b, nil
}

// timeDoubted says why region time cannot tell the age of a backup at the moment.
func timeDoubted(st *fsm.State, now time.Time, ahead time.Duration) error {
	hold := region.Millis(st.Region().HoldUntil)
	switch {
	case ahead > cluster.MaxClockOff:
		return errkind.Conflict.New("nothing is pruned: %v", cluster.ErrTimeAhead)
	case now.Sub(region.Millis(st.Now())) > unrecordedJump:
		return errkind.Conflict.New("region time has jumped, so nothing is pruned for a day")
	case now.Before(hold):
		return errkind.Conflict.New("region time has jumped, so nothing is pruned until %s", hold.UTC().Format(time.RFC3339))
	}
	return nil
}

// authenticate reads a snapshot to its end, without building its state. Under a destroyed version
// of the domain key, only its digest can be checked.
func (n *Node) authenticate(ctx context.Context, st *fsm.State, f *backup.File) error {
	d := st.DomainKey(f.Header.SealedUnder)
	if d == nil && f.Header.SealedUnder < st.ActiveDomainKey().Version {
		return f.Check()
	}
	if d == nil {
		return fmt.Errorf("the region has no domain key version %d", f.Header.SealedUnder)
	}
	key, err := n.openBackupKey(ctx, &backup.DomainKey{Version: d.Version, ID: d.ID}, f)
	if err != nil {
		return err
	}
	defer clear(key)
	body, err := f.Body(key)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, body)
	return err
}

// RecordPrune implements retention.Node.
func (n backend) RecordPrune(ctx context.Context, p operator.Pruned) error {
	return n.service.RecordEvent(ctx, region.OperatorEvent{Name: "PruneBackup", Details: []region.Note{
		{Name: "target", Value: p.Target}, {Name: "cluster", Value: p.Cluster}, {Name: "oldestKept", Value: p.Base},
		{Name: "snapshots", Value: strconv.Itoa(p.Snapshots)}, {Name: "segments", Value: strconv.Itoa(p.Segments)},
	}})
}
