package node

import (
	"github.com/trentkms/trent/internal/service/operator"
)

// backupStatus is what this node knows of its target, nil if it ships nothing. It never waits.
func (n *Node) backupStatus() *operator.BackupStatus {
	if !n.ships() {
		return nil
	}
	status := &operator.BackupStatus{Target: "command", State: operator.BackupUnverified}
	if n.verifier != nil {
		*status = n.verifier.Status()
	}
	failure := n.uploadFailure.Load()
	if failure == nil && n.shipper != nil {
		failure = n.shipper.Status().Failure
	}
	if failure != nil && (status.Error == "" || failure.At.After(status.ErrorAt)) {
		status.State = operator.BackupFailing
		status.Error, status.ErrorAt = failure.Err.Error(), failure.At.UTC()
	}
	return status
}
