package node

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/service/operator"
)

// Every node says the same of the region's backup, from its own report and the last ones of the
// others. Status, risks and metrics all read backupSummary.

const (
	// methodNodeBackup is the call by which a node reports on its target. The answer is null if the
	// node ships nothing.
	methodNodeBackup = "node-backup"
	// unshippedFails is the age from which an unshipped change is a failure, even without an error.
	unshippedFails = 5 * time.Minute
	// verifySlack is the time that a verification may take beyond its interval.
	verifySlack = 10 * time.Minute
	// snapshotSlack allows for an upload, and for a snapshot's last change, which can be an hour old.
	snapshotSlack = 2 * time.Hour
)

// backupReport is backupStatus, except that work which has silently stopped counts as failing.
func (n *Node) backupReport() *operator.BackupStatus {
	own := n.backupStatus()
	if own == nil || own.State == operator.BackupFailing {
		return own
	}
	var unshipped time.Duration
	if n.shipper != nil {
		unshipped = n.shipper.Status().Unshipped
	}
	return overdue(*own, n.service.Now(), unshipped, n.cfg.Backup)
}

func overdue(s operator.BackupStatus, now time.Time, unshipped time.Duration, b *config.Backup) *operator.BackupStatus {
	switch {
	case unshipped >= unshippedFails:
		s.Error = fmt.Sprintf("a change has not been shipped for %v; the node's log says why", unshipped.Round(time.Second))
	case s.State == operator.BackupVerified && now.Sub(s.VerifiedAt).Abs() > 2*b.VerifyEvery+verifySlack:
		s.Error = "no verification has ended since " + s.VerifiedAt.UTC().Format(time.RFC3339)
	case s.State == operator.BackupVerified && s.VerifiedAt.Sub(s.RestorableUpTo) > 2*b.Interval+snapshotSlack:
		// Without segments, an old snapshot passes verification for ever.
		s.Error = "no new snapshot has reached the target; the node's log says why"
	default:
		return &s
	}
	s.State, s.ErrorAt = operator.BackupFailing, now.UTC()
	return &s
}

func (n *Node) serveBackupReport() {
	n.members.ServeAtNode(methodNodeBackup, func(context.Context, string, []byte) ([]byte, error) {
		return json.Marshal(n.backupReport())
	})
}

// peerBackup is another node's last report, which is kept while that node is silent.
type peerBackup struct {
	report   *operator.BackupStatus
	answered bool   // in the last round
	era      uint32 // in which the report was asked for
}

func (n *Node) askBackups(ctx context.Context, others map[string]struct{}) map[string]peerBackup {
	era := n.cluster.State().Era()
	answers, _ := askNodes[*operator.BackupStatus](ctx, n, factsTimeout, methodNodeBackup, others)
	before := n.peerRisks().backups
	all := map[string]peerBackup{}
	for id := range others {
		if report, answered := answers[id]; answered {
			all[id] = peerBackup{report: report, answered: true, era: era}
		} else {
			all[id] = peerBackup{report: before[id].report, era: before[id].era}
		}
	}
	return all
}

// backupSummary never waits for other nodes or the target.
func (n *Node) backupSummary() *operator.BackupSummary {
	self, peers := n.cluster.Identity().NodeID, n.peerRisks().backups
	st := n.cluster.State()
	ids := append(slices.Clone(n.members.Nodes()), self)
	slices.Sort(ids)
	var reports []operator.NodeBackup
	var unchecked []string
	for _, id := range slices.Compact(ids) {
		peer := peers[id]
		switch {
		case id == self:
			peer = peerBackup{report: n.backupReport(), answered: true}
		case peer.era != st.Era(): // region time was set back, so the report's times may lie ahead
			peer = peerBackup{}
		}
		if !peer.answered {
			unchecked = append(unchecked, id)
		}
		if peer.report != nil {
			reports = append(reports, operator.NodeBackup{Node: id, BackupStatus: *peer.report})
		}
	}
	s := operator.SummarizeBackup(reports, unchecked)
	s.RecoveryKeyRehearsal = operator.LastRehearsal(st)
	return s
}

func (n *Node) backupFailing() string {
	s := n.backupSummary()
	if s.State != operator.BackupFailing {
		return ""
	}
	return fmt.Sprintf("An upload or a verification of the backup fails on node %s.", s.ErrorNode)
}

func (n *Node) backupNotVerified() string {
	s := n.backupSummary()
	// These two have risks of their own.
	if s.State == operator.BackupVerified || s.State == operator.BackupFailing || s.State == operator.BackupNone {
		return ""
	}
	return "Nothing shows that the backup can be restored: " + s.Reason() + "."
}

// backupCollector has every series on every node, so that no alert depends on a node that is down.
type backupCollector struct{ *Node }

var (
	backupStateMetric = prometheus.NewDesc("trent_backup_state",
		"1 for the state of the region's backup, 0 for the others.", []string{"state"}, nil)
	restorableMetric = prometheus.NewDesc("trent_backup_restorable_timestamp_seconds",
		"Unix time up to which the region can be restored from its target; 0 if unknown.", nil, nil)
	verifiedMetric = prometheus.NewDesc("trent_backup_verified_timestamp_seconds",
		"Unix time at which the region's backup last passed verification; 0 if unknown.", nil, nil)
	backupErrorMetric = prometheus.NewDesc("trent_backup_error_timestamp_seconds",
		"Unix time of the last failure of the backup that still stands; 0 if there is none.", nil, nil)
	rehearsedMetric = prometheus.NewDesc("trent_recovery_key_rehearsed_timestamp_seconds",
		"Unix time at which a person last opened a backup with a registered recovery key; 0 if never.", nil, nil)
)

// Describe implements prometheus.Collector.
func (backupCollector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{backupStateMetric, restorableMetric, verifiedMetric, backupErrorMetric, rehearsedMetric} {
		to <- d
	}
}

// Collect implements prometheus.Collector.
func (n backupCollector) Collect(to chan<- prometheus.Metric) {
	s := n.backupSummary()
	for _, state := range operator.BackupStates {
		to <- prometheus.MustNewConstMetric(backupStateMetric, prometheus.GaugeValue, bit(state == s.State), string(state))
	}
	timestamp := func(d *prometheus.Desc, at time.Time) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(max(at.Unix(), 0)))
	}
	timestamp(restorableMetric, s.RestorableUpTo)
	timestamp(verifiedMetric, s.VerifiedAt)
	timestamp(backupErrorMetric, s.ErrorAt)
	var rehearsed time.Time
	if r := s.RecoveryKeyRehearsal; r != nil {
		rehearsed = r.At
	}
	timestamp(rehearsedMetric, rehearsed)
}
