package operator

import "time"

// BackupState says how much a node knows of its backup target.
type BackupState string

const (
	// BackupVerified says that the last verification passed, and nothing has failed since.
	BackupVerified BackupState = "verified"
	// BackupFailing says that an upload or the last verification failed.
	BackupFailing BackupState = "failing"
	// BackupUnverified is for a command, whose target Trent cannot read.
	BackupUnverified BackupState = "unverified"
	// BackupUnknown is for a target that the node may write but not read.
	BackupUnknown BackupState = "unknown"
	// BackupPending says that no verification has ended since the node started.
	BackupPending BackupState = "pending"
)

// BackupStatus is what one node knows of its backup target. Times are region time.
type BackupStatus struct {
	// Target is the target's URL or directory, or "command".
	Target string      `json:"target"`
	State  BackupState `json:"state"`
	// RestorableUpTo is the time before which the target has every acknowledged change. It is zero if
	// the node does not know of any, as after a verification that found nothing to restore.
	RestorableUpTo time.Time `json:"restorableUpTo,omitzero"`
	// VerifiedAt is when a verification last passed, and Snapshot the file that it began with.
	VerifiedAt time.Time `json:"verifiedAt,omitzero"`
	Snapshot   string    `json:"snapshot,omitempty"`
	// Error is the last failure of an upload or a verification that still stands.
	Error   string    `json:"error,omitempty"`
	ErrorAt time.Time `json:"errorAt,omitzero"`
	// Destroyed are the files that nothing opens any more, because their domain key is destroyed.
	Destroyed []DestroyedFiles `json:"destroyed,omitempty"`
	// Notes say what the last verification left out, and what it found that a restore of the newest
	// state does not need.
	Notes []string `json:"notes,omitempty"`
}

// DestroyedFiles are the files of a backup under one destroyed version of the domain key.
type DestroyedFiles struct {
	DomainKeyVersion uint32   `json:"domainKeyVersion"`
	Snapshots        []string `json:"snapshots"`
	// Segments counts the segments that follow those snapshots.
	Segments int `json:"segments"`
}
