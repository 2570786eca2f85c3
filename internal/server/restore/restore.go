// Package restore begins a new cluster of a region: from a snapshot and the segments after it, or
// from what one node has after the loss of quorum.
//
// A restore reads the audit logs written since the snapshot, keeps deleted keys deleted, and reports
// what else it undoes. The old state is not touched until the new one is complete.
package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/hsm/soft"
	"github.com/trentkms/trent/internal/server/continuous"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/target"
	"github.com/trentkms/trent/region"
)

// Options are the options of a restore. The flags of 'trent operator snapshot restore' explain them.
type Options struct {
	// File is a snapshot, or a backup target: then its newest snapshot and its segments are used.
	File string
	// Open opens a target; nil if all are directories.
	Open func(location string) (target.Target, error)
	// Cluster and Snapshot choose in a target, and Skip has patterns of files that are not read.
	Cluster, Snapshot string
	Skip              []string

	Segments    string    // target with segments to replay onto File
	Until       time.Time // zero: no limit
	DeletedKeys []string  // ids or ARNs of keys that return although they were deleted since
	AuditLogs   []string  // directories, each of one node
	// RecoveryKeys is called once the data directory is known to be fit.
	RecoveryKeys func() ([]*recovery.Key, error)
	Confirmation string // of a second operator, as ACCESS-KEY-ID:CODE
	// Progress, if not nil, is told each step as it begins.
	Progress func(step string)

	// Rehearsal is nil if the operator has not said whether the new cluster is one.
	Rehearsal *bool

	AcceptRevival, AcceptUnusable, Replace, DryRun, NewCA bool

	source *source
}

// Report says what a restore undoes and keeps.
type Report struct {
	Snapshot *Snapshot `json:"snapshot"`
	// Replay is set if segments were replayed. "Since" then means since the last change that was restored.
	Replay *Replay `json:"replay,omitempty"`
	// Returned are keys that were deleted since and return, because they were named.
	Returned []string `json:"returned,omitempty"`
	// BroughtBack are keys that an operator has brought back since, and how they stay.
	BroughtBack []string `json:"broughtBack,omitempty"`
	// Account is the one that the region was created with.
	Account string `json:"account,omitempty"`
	// ClusterID is the new cluster's; empty in a dry run.
	ClusterID string `json:"clusterId,omitempty"`
	NodeID    string `json:"nodeId,omitempty"`
	// NotRevived are keys and materials that were deleted since the snapshot and stay so.
	NotRevived []string `json:"notRevived"`
	// Reapply was taken away since and is back: do it again. Lost is what else happened since.
	Reapply []Change `json:"reapply"`
	Lost    []Change `json:"lost"`
	// LostMaterial are those of Lost that added key material or a secret's value: what was encrypted
	// with them cannot be read.
	LostMaterial []Change `json:"lostMaterial"`
	// Complete says that the audit logs have no gaps. Otherwise the three lists are only what is known.
	Complete bool `json:"complete"`
	// LogsEnd is the time of the last record in the audit logs. Nothing shows that they are not old copies.
	LogsEnd time.Time `json:"logsEnd,omitzero"`
	// HSMError says why a dry run has checked the backup only, and not the HSM.
	HSMError string `json:"hsmError,omitempty"`
	// Federations are regions that this one was federated with since: they know it, and it does not know them.
	Federations []string `json:"federations,omitempty"`
	// Keyless says that the snapshot is from before the region had its signing key, by which others would know it.
	Keyless bool     `json:"keyless,omitempty"`
	Gaps    []string `json:"gaps,omitempty"`
	Kept    string   `json:"kept,omitempty"` // where the state that was replaced is
	// Reissued are the listeners whose certificates the region's CA issues, which is a new one.
	Reissued []string `json:"reissued,omitempty"`
	DryRun   bool     `json:"dryRun,omitempty"`
	// Rehearsal says that the new cluster is cut off from the backup target and from other regions.
	Rehearsal bool `json:"rehearsal,omitempty"`
}

// Replay says what the segments of continuous backup add to the snapshot.
type Replay struct {
	SnapshotFile string `json:"snapshotFile"`
	Segments     int    `json:"segments"`
	Entries      int    `json:"entries"`
	// Index, RegionTime, Keys and Digest describe the state that is restored.
	Index      uint64    `json:"index"`
	RegionTime time.Time `json:"regionTime"`
	Keys       int       `json:"keys"`
	Digest     string    `json:"digest"`
	// Covered is the time before which the segments have every acknowledged change.
	Covered time.Time `json:"covered"`
	// Notes name segments that are missing or were not used, where the restore does not need them.
	Notes []string `json:"notes,omitempty"`
}

// Run begins a new cluster in the configuration's data directory. If it refuses because the audit
// logs have gaps, it returns the report with the error.
func (r *Options) Run(ctx context.Context, cfg *config.File) (*Report, error) {
	exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft"))
	if err != nil {
		return nil, err
	}
	if exists && !r.Replace {
		return nil, exit.Held(fmt.Errorf("%s already holds a node; --replace restores the snapshot there and keeps a copy of the old state", cfg.DataDir))
	}
	if exists && r.Rehearses() && !r.DryRun && !node.Rehearses(cfg) {
		return nil, exit.Held(fmt.Errorf("%s holds a node that is no rehearsal: rehearse on another machine", cfg.DataDir))
	}
	if exists && r.Rehearsal == nil && !r.DryRun && node.Rehearses(cfg) {
		return nil, exit.Held(fmt.Errorf("%s holds a rehearsal: give --rehearsal again, "+
			"or --rehearsal=false to run the region here", cfg.DataDir))
	}
	keys, err := r.RecoveryKeys()
	if err != nil {
		return nil, err
	}
	if _, err := r.Find(ctx, cfg.Region); err != nil {
		return nil, err
	}
	report, from, err := r.read(ctx, cfg, keys)
	if err != nil {
		return nil, err
	}
	if r.Rehearses() && !r.DryRun {
		if err := node.CheckOwnAddress(cfg, from.Latest); err != nil {
			return nil, exit.Usage(err)
		}
	}
	r.step("Reading the audit logs")
	rein, err := r.judge(ctx, report, from)
	if err != nil {
		return nil, err
	}
	if r.DryRun {
		report.DryRun = true
		return report, nil
	}
	if len(report.Gaps) > 0 && !r.AcceptRevival {
		return report, exit.Held(fmt.Errorf("keys deleted and permissions revoked since the snapshot could come back: %s. Pass every node's complete log with --audit-log, or accept the risk with --accept-restoring-deleted-keys", strings.Join(report.Gaps, "; ")))
	}
	// Stopping before the rule was turned on does not get around it.
	waits := len(report.Gaps)+len(report.Returned) > 0 && (from.State.ConfirmationsRequired() || from.Latest.ConfirmationsRequired())
	digest := r.confirmed(report)
	if waits && r.Confirmation == "" {
		return nil, exit.Held(fmt.Errorf("this restore needs a second operator's confirmation: have one run 'trent operator confirmations restore %s', "+
			"and pass the code it prints as --confirmation", digest))
	}
	ev := region.OperatorEvent{Name: "RestoreSnapshot", Details: []region.Note{
		{Name: "snapshotIndex", Value: fmt.Sprint(report.Snapshot.Index)}, {Name: "snapshotTime", Value: report.Snapshot.RegionTime.Format(time.RFC3339)},
		{Name: "snapshotDigest", Value: report.Snapshot.Digest}, {Name: "oldCluster", Value: report.Snapshot.ClusterID},
		{Name: "acceptRevival", Value: fmt.Sprint(r.AcceptRevival)}, {Name: "notRevived", Value: fmt.Sprint(len(report.NotRevived))},
		{Name: "newCA", Value: fmt.Sprint(r.NewCA)}, {Name: "rehearsal", Value: fmt.Sprint(r.Rehearses())},
	}}
	if p := report.Replay; p != nil {
		ev.Details = append(ev.Details, region.Note{Name: "replayedIndex", Value: fmt.Sprint(p.Index)},
			region.Note{Name: "replayedDigest", Value: p.Digest}, region.Note{Name: "covered", Value: p.Covered.Format(time.RFC3339)})
	}
	if !r.Until.IsZero() {
		ev.Details = append(ev.Details, region.Note{Name: "until", Value: r.Until.UTC().Format(time.RFC3339Nano)})
	}
	if len(report.Returned) > 0 {
		ev.Details = append(ev.Details, region.Note{Name: "deletedKeysRestored", Value: strings.Join(report.Returned, ",")})
	}
	b := &node.Birth{Config: cfg, Log: node.NewLoggerFrom("warn", cfg.Log), State: from.State, Rein: *rein, Event: ev}
	b.Rehearsal = r.Rehearses()
	if waits {
		b.Confirmed = func(ctx context.Context, s *region.Service) (string, error) {
			if id, _, _ := strings.Cut(strings.TrimSpace(r.Confirmation), ":"); from.State.OperatorKey(id) != nil && from.Latest.OperatorKey(id) == nil {
				return "", exit.Usage(errors.New("--confirmation is from an operator who was removed later"))
			}
			return checkConfirmation(ctx, s, r.Confirmation, digest)
		}
	}
	r.step("Writing the new state")
	if err := b.Run(ctx); err != nil {
		return nil, fmt.Errorf("restore: %w (the previous state is untouched)", err)
	}
	report.ClusterID, report.NodeID, report.Kept, report.Reissued = b.Rein.ClusterID, string(b.Rein.Server.ID), b.Kept, Reissued(cfg, from.State, r.NewCA)
	return report, nil
}

// Rehearses reports whether the new cluster is a rehearsal.
func (r *Options) Rehearses() bool { return r.Rehearsal != nil && *r.Rehearsal }

func (r *Options) step(name string) {
	if r.Progress != nil {
		r.Progress(name)
	}
}

// read opens the snapshot and replays the segments. It brings the domain key into the HSM unless nothing is to be changed.
func (r *Options) read(ctx context.Context, cfg *config.File, keys []*recovery.Key) (_ *Report, from *continuous.Replayed, err error) {
	if !r.DryRun {
		if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
			return nil, nil, fmt.Errorf("data directory: %w", err)
		}
	}
	log := node.NewLoggerFrom("warn", cfg.Log)
	o := &opener{keys: keys, offline: map[string]*recovery.Domain{}}
	defer o.wipe()
	untried := ""
	switch module, openErr := node.OpenHSM(cfg, !r.DryRun, log); {
	case openErr == nil:
		o.module = module
		defer func() { err = errors.Join(err, module.Close()) }()
	case errors.Is(openErr, soft.ErrNoToken) && len(keys) == 0:
		return nil, nil, fmt.Errorf("%s has no HSM of the region: give the recovery key (--recovery-key or --share)", cfg.DataDir)
	case errors.Is(openErr, soft.ErrNoToken): // the restore would create it
		if err := node.CheckHSM(ctx, cfg, log); err != nil {
			untried = err.Error()
		}
	case r.DryRun && len(keys) > 0:
		untried = openErr.Error()
	case r.DryRun && errors.Is(openErr, soft.ErrLocked):
		return nil, nil, errors.New("the running node has the embedded HSM open: give the dry run the recovery key (--recovery-key or --share)")
	default:
		return nil, nil, openErr
	}
	open := func(d *backup.DomainKey, f *backup.File) ([]byte, error) { return o.open(ctx, d, f) }
	r.step("Decrypting the snapshot")
	openSnapshot := func(f *backup.File) ([]byte, error) {
		h := &f.Header
		if h.Region != cfg.Region || h.Partition != cfg.Partition {
			return nil, exit.Usage(fmt.Errorf("the snapshot is from region %s of partition %s, but the configuration says %s of %s: keys would have other ARNs",
				h.Region, h.Partition, cfg.Region, cfg.Partition))
		}
		if region.IsRehearsal(h.ClusterID) && r.Rehearsal == nil {
			return nil, exit.Held(errors.New("the snapshot is of a rehearsal: give --rehearsal, " +
				"or --rehearsal=false to make it the region"))
		}
		i := slices.IndexFunc(h.DomainKeys, func(d backup.DomainKey) bool { return d.Version == h.SealedUnder })
		if i < 0 {
			return nil, fmt.Errorf("%w: it does not name the domain key version that it is sealed under", backup.ErrFile)
		}
		return open(&h.DomainKeys[i], f)
	}
	var (
		h  *backup.Header
		st *fsm.State
	)
	err = r.readSnapshot(ctx, func(from io.Reader) (err error) {
		h, st, err = continuous.ReadSnapshot(from, r.snapshotPath(), openSnapshot)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	report := &Report{Snapshot: headerReport(h), NotRevived: []string{}, HSMError: untried, Rehearsal: r.Rehearses()}
	report.Snapshot.count(st)
	from = &continuous.Replayed{State: st, Latest: st, DomainKeys: h.DomainKeys}
	if catalog := r.source.catalog; catalog != nil {
		r.step("Replaying the continuous backup")
		from, err = continuous.Replay(ctx, catalog, h, st, r.Until, open)
		if err != nil {
			return nil, nil, err
		}
		var restored Snapshot
		restored.count(from.State)
		report.Replay = &Replay{
			SnapshotFile: r.snapshotPath(), Segments: from.Segments, Entries: from.Entries, Covered: from.Covered.UTC(),
			Notes: slices.Concat(r.source.skipped, from.Notes),
			Index: from.State.Index(), RegionTime: region.Millis(from.State.Now()).UTC(), Keys: restored.Keys, Digest: restored.Digest,
		}
	}
	if o.module == nil {
		return report, from, nil
	}
	r.step("Checking the keys with the HSM")
	if !r.DryRun || len(keys) == 0 {
		if err := o.take(ctx, from.DomainKeys); err != nil {
			return nil, nil, err
		}
	}
	return report, from, checkKeys(ctx, log, o.module, from.State, r.AcceptUnusable)
}

// judge decides what does not come back, and completes the report.
func (r *Options) judge(ctx context.Context, report *Report, from *continuous.Replayed) (*fsm.Reincarnation, error) {
	st := from.State
	for a := range st.Accounts("") {
		if a.CreatedAt == st.Region().CreatedAt && report.Account == "" {
			report.Account = a.ID
		}
	}
	t, err := readHistory(ctx, r.AuditLogs, from.Latest.Index(), from.Later...)
	if err != nil {
		return nil, fmt.Errorf("audit log: %w", err)
	}
	if len(t.Gaps) == 0 && t.Newest < from.LastRecord {
		t.Gaps = append(t.Gaps, "the audit logs end before the segments do")
	}
	if len(t.Gaps) > 0 && report.Replay != nil {
		t.Gaps = slices.Insert(t.Gaps, 0, "changes are unknown after "+report.Replay.Covered.Format(time.RFC3339))
	}
	t.forgetKept(st)
	report.Reapply, report.Lost, report.Gaps = t.Revoked, t.Lost, t.Gaps
	report.LostMaterial = t.LostMaterial
	report.Complete, report.LogsEnd = len(t.Gaps) == 0, t.End
	report.Federations = t.lostFederations(st)
	report.Keyless = st.RegionKeys() == nil
	t.Keys = slices.DeleteFunc(t.Keys, func(ref fsm.KeyRef) bool { return st.Key(ref.Account, ref.ID) == nil })
	t.Materials = slices.DeleteFunc(t.Materials, func(m fsm.MaterialRef) bool {
		k := st.Key(m.Key.Account, m.Key.ID)
		return k == nil || !slices.ContainsFunc(k.Materials, func(o fsm.Material) bool { return o.Present() && string(o.ID) == string(m.ID) })
	})
	if report.Returned, err = t.spare(st, r.DeletedKeys); err != nil {
		return nil, exit.Usage(err)
	}
	report.BroughtBack = t.describeKept(st)
	for _, ref := range t.Keys {
		report.NotRevived = append(report.NotRevived, "key "+ref.ID+" of account "+ref.Account)
	}
	for _, m := range t.Materials {
		report.NotRevived = append(report.NotRevived, fmt.Sprintf("material %x of key %s of account %s", m.ID, m.Key.ID, m.Key.Account))
	}
	return &fsm.Reincarnation{Keys: t.Keys, BroughtBack: t.BroughtBack, Materials: t.Materials, Above: from.Highest, NewCA: r.NewCA}, nil
}

// spare takes the named keys and their material off the lists of what stays deleted. It returns their ids, sorted.
func (t *history) spare(st *fsm.State, names []string) (ids []string, err error) {
	for _, name := range names {
		if ref, ok := keyOfARN(name); ok {
			name = ref.ID
		}
		ids = append(ids, name)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	for _, id := range ids {
		var k *fsm.Key
		named := func(ref fsm.KeyRef) bool {
			if ref.ID == id {
				k = st.Key(ref.Account, ref.ID)
			}
			return ref.ID == id
		}
		t.Keys = slices.DeleteFunc(t.Keys, named)
		t.BroughtBack = slices.DeleteFunc(t.BroughtBack, named)
		t.Materials = slices.DeleteFunc(t.Materials, func(m fsm.MaterialRef) bool { return named(m.Key) })
		switch {
		case k == nil:
			return nil, fmt.Errorf("--restore-deleted-key %s: not a key of the restored state that was deleted since; --dry-run lists those", id)
		case k.Ending():
			return nil, fmt.Errorf("--restore-deleted-key %s: its deletion is scheduled in the restored state, so it would be deleted again; "+
				"go back to before its ScheduleKeyDeletion", id)
		}
	}
	return ids, nil
}
