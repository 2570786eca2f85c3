package operator

import (
	"slices"
	"time"
)

// BackupNone is the state of a region in which no node ships backups.
const BackupNone BackupState = "none"

// BackupStates are all states. A region has the first that one of its nodes has.
var BackupStates = []BackupState{BackupFailing, BackupVerified, BackupPending, BackupUnknown, BackupUnverified, BackupNone}

// BackupSummary is what the nodes together know of the region's backup. Status, metrics, risks and
// the console all show it.
type BackupSummary struct {
	State BackupState `json:"state"`
	// RestorableUpTo and VerifiedAt are those of the node that knows of the most. They can be old, or
	// zero, in any state but BackupVerified.
	RestorableUpTo time.Time `json:"restorableUpTo,omitzero"`
	VerifiedAt     time.Time `json:"verifiedAt,omitzero"`
	// Error is the latest that stands on any node. It may quote another server.
	Error     string    `json:"error,omitempty"`
	ErrorAt   time.Time `json:"errorAt,omitzero"`
	ErrorNode string    `json:"errorNode,omitempty"`
	// Nodes are those that ship. Unchecked are those that did not answer, or run 0.3.0 or earlier.
	Nodes     []NodeBackup `json:"nodes"`
	Unchecked []string     `json:"uncheckedNodes,omitempty"`
	// RecoveryKeyRehearsal is nil until one is recorded.
	RecoveryKeyRehearsal *Rehearsal `json:"recoveryKeyRehearsal,omitempty"`
}

// NodeBackup is what a node that ships has said last.
type NodeBackup struct {
	Node string `json:"node"`
	BackupStatus
}

// SummarizeBackup combines the nodes' reports. The times of an unchecked node still count, since
// its files are still in the target, but its state is unknown.
func SummarizeBackup(nodes []NodeBackup, unchecked []string) *BackupSummary {
	s := &BackupSummary{State: BackupNone, Nodes: append([]NodeBackup{}, nodes...), Unchecked: unchecked}
	if len(unchecked) > 0 && len(nodes) == 0 {
		s.State = BackupUnknown
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		if slices.Contains(unchecked, n.Node) || !slices.Contains(BackupStates, n.State) {
			n.State = BackupUnknown
		}
		if slices.Index(BackupStates, n.State) < slices.Index(BackupStates, s.State) {
			s.State = n.State
		}
		if n.RestorableUpTo.After(s.RestorableUpTo) {
			s.RestorableUpTo, s.VerifiedAt = n.RestorableUpTo, n.VerifiedAt
		}
		if n.Error != "" && !n.ErrorAt.Before(s.ErrorAt) {
			s.Error, s.ErrorAt = n.Error, n.ErrorAt
			s.ErrorNode = n.Node
		}
	}
	return s
}

// Reason says in a few words what a state means.
func (s *BackupSummary) Reason() string {
	switch s.State {
	case BackupFailing:
		return "an upload or a verification fails"
	case BackupPending:
		return "the first verification since the node's start has not ended"
	case BackupUnverified:
		return "Trent cannot read what a backup command stores"
	case BackupNone:
		return "no node ships backups"
	case BackupUnknown:
		if len(s.Unchecked) > 0 {
			return "nodes that may ship backups do not report"
		}
		return "the nodes cannot read the target"
	default:
		return ""
	}
}
