// Package restore begins a new cluster of a region: from a snapshot, or from what one node has
// after the loss of quorum. A restore reads the audit logs written since the snapshot, keeps
// deleted keys deleted, and reports what else it undoes. The old state is not touched until the new
// one is complete.
package restore

import (
	"context"
	"errors"
	"fmt"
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
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/internal/terminal"
	"github.com/trentkms/trent/region"
)

// Options are the options of a restore. The flags of 'trent operator snapshot restore' explain them.
type Options struct {
	File      string
	AuditLogs []string // directories, each of one node
	// RecoveryKey is called once the data directory is known to be fit. It returns nil without a key.
	RecoveryKey  func() (*recovery.Key, error)
	Confirmation string // of a second operator, as ACCESS-KEY-ID:CODE

	AcceptRevival, AcceptUnusable, Replace, DryRun bool
}

// Report says what a restore undoes and keeps.
type Report struct {
	Snapshot *Snapshot `json:"snapshot"`
	// ClusterID is the new cluster's; empty in a dry run.
	ClusterID string `json:"clusterId,omitempty"`
	NodeID    string `json:"nodeId,omitempty"`
	// NotRevived are keys and materials that were deleted since the snapshot and stay so.
	NotRevived []string `json:"notRevived"`
	// Reapply was taken away since and is back: do it again. Lost is what else happened since.
	Reapply []Change `json:"reapply"`
	Lost    []Change `json:"lost"`
	// Complete says that the audit logs have no gaps. Otherwise the three lists are only what is known.
	Complete bool `json:"complete"`
	// Federations are regions that this one was federated with since: they know it, and it does not know them.
	Federations []string `json:"federations,omitempty"`
	// Keyless says that the snapshot is from before the region had its signing key, by which others would know it.
	Keyless bool     `json:"keyless,omitempty"`
	Gaps    []string `json:"gaps,omitempty"`
	Kept    string   `json:"kept,omitempty"` // where the state that was replaced is
	// Reissued are the listeners whose certificates the region's CA issues, which is a new one.
	Reissued []string `json:"reissued,omitempty"`
	DryRun   bool     `json:"dryRun,omitempty"`
}

// Run begins a new cluster in the configuration's data directory. If it refuses because the audit
// logs have gaps, it returns the report with the error.
func (r *Options) Run(ctx context.Context, cfg *config.File) (*Report, error) {
	exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft"))
	if err != nil {
		return nil, err
	}
	if exists && !r.Replace {
		return nil, exit.Held(fmt.Errorf("%s holds a node already; --replace puts the snapshot in its place and keeps what is there", cfg.DataDir))
	}
	key, err := r.RecoveryKey()
	if err != nil {
		return nil, err
	}
	if _, err := CheckDigest(r.File); err != nil { // before anything in it is believed
		return nil, err
	}
	h, st, err := r.read(ctx, cfg, key)
	if err != nil {
		return nil, err
	}
	report, rein, err := r.judge(ctx, cfg, h, st)
	if err != nil {
		return nil, err
	}
	if r.DryRun {
		report.DryRun = true
		return report, nil
	}
	if len(report.Gaps) > 0 && !r.AcceptRevival {
		return report, exit.Held(fmt.Errorf("keys that were deleted and rights that were revoked since the snapshot could come back: %s. Give a complete --audit-trail, or accept that with --accept-revival", strings.Join(report.Gaps, "; ")))
	}
	waits := len(report.Gaps) > 0 && st.ConfirmationsRequired()
	if waits && r.Confirmation == "" {
		return nil, exit.Held(fmt.Errorf("the region wants a second operator for what cannot be undone: have one run 'trent operator confirmations restore %s', "+
			"and give what it prints as --confirmation", report.Snapshot.Digest))
	}
	ev := region.OperatorEvent{Name: "RestoreSnapshot", Details: []region.Note{
		{Name: "snapshotIndex", Value: fmt.Sprint(h.Index)}, {Name: "snapshotTime", Value: report.Snapshot.RegionTime.Format(time.RFC3339)},
		{Name: "snapshotDigest", Value: report.Snapshot.Digest}, {Name: "oldCluster", Value: h.ClusterID},
		{Name: "acceptRevival", Value: fmt.Sprint(r.AcceptRevival)}, {Name: "notRevived", Value: fmt.Sprint(len(report.NotRevived))},
	}}
	b := &node.Birth{Config: cfg, Log: terminal.NewLoggerFrom("warn", cfg.Log), State: st, Rein: *rein, Event: ev}
	if waits {
		b.Confirmed = func(ctx context.Context, s *region.Service) (string, error) {
			return checkConfirmation(ctx, s, r.Confirmation, report.Snapshot.Digest)
		}
	}
	if err := b.Run(ctx); err != nil {
		return nil, fmt.Errorf("restore: %w (what was there before is untouched)", err)
	}
	report.ClusterID, report.NodeID, report.Kept, report.Reissued = b.Rein.ClusterID, string(b.Rein.Server.ID), b.Kept, Reissued(cfg)
	return report, nil
}

// read opens the snapshot, and brings the domain key into the HSM unless nothing is to be changed.
func (r *Options) read(ctx context.Context, cfg *config.File, key *recovery.Key) (h *backup.Header, st *fsm.State, err error) {
	if !r.DryRun {
		if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
			return nil, nil, fmt.Errorf("data directory: %w", err)
		}
	}
	module, err := node.OpenHSM(cfg, !r.DryRun, terminal.NewLoggerFrom("warn", cfg.Log))
	if err != nil {
		if r.DryRun && key != nil {
			return node.ReadSnapshot(r.File, func(f *backup.File) ([]byte, error) { return region.OpenBackupOffline(ctx, f, key) })
		}
		return nil, nil, err
	}
	defer func() {
		if err == nil {
			err = checkKeys(ctx, terminal.NewLoggerFrom("warn", cfg.Log), module, st, r.AcceptUnusable)
		}
		err = errors.Join(err, module.Close())
	}()
	return node.ReadSnapshot(r.File, func(f *backup.File) ([]byte, error) {
		if f.Header.Region != cfg.Region || f.Header.Partition != cfg.Partition {
			return nil, exit.Usage(fmt.Errorf("the snapshot is of region %s of partition %s, the configuration says %s of %s: keys would have other ARNs",
				f.Header.Region, f.Header.Partition, cfg.Region, cfg.Partition))

		}
		if key != nil && r.DryRun {
			return region.OpenBackupOffline(ctx, f, key)
		}
		if err := region.TakeDomains(ctx, module, &f.Header, key); err != nil {
			return nil, err
		}
		in, err := node.SealedKeyOf(f)
		if err != nil {
			return nil, err
		}
		return region.OpenBackupKey(ctx, module, in.Domain, in.Binding, in.Sealed)
	})
}

// judge decides what does not come back.
func (r *Options) judge(ctx context.Context, cfg *config.File, h *backup.Header, st *fsm.State) (*Report, *fsm.Reincarnation, error) {
	report := &Report{Snapshot: headerReport(h), NotRevived: []string{}}
	report.Snapshot.count(st)
	t := &history{Gaps: []string{"no audit trail was given"}}
	if len(r.AuditLogs) > 0 {
		var err error
		if t, err = readHistory(ctx, r.AuditLogs, h.Index); err != nil {
			return nil, nil, fmt.Errorf("audit trail: %w", err)
		}
	}
	report.Reapply, report.Lost, report.Gaps = t.Revoked, t.Lost, t.Gaps
	report.Complete = len(t.Gaps) == 0
	report.Federations = t.lostFederations(st)
	report.Keyless = st.RegionKeys() == nil
	rein := &fsm.Reincarnation{}
	for _, ref := range t.Keys {
		if st.Key(ref.Account, ref.ID) != nil {
			rein.Keys = append(rein.Keys, ref)
			report.NotRevived = append(report.NotRevived, "key "+ref.ID+" of account "+ref.Account)
		}
	}
	for _, m := range t.Materials {
		if k := st.Key(m.Key.Account, m.Key.ID); k != nil && slices.ContainsFunc(k.Materials, func(o fsm.Material) bool { return o.Present() && string(o.ID) == string(m.ID) }) {
			rein.Materials = append(rein.Materials, m)
			report.NotRevived = append(report.NotRevived, fmt.Sprintf("material %x of key %s of account %s", m.ID, m.Key.ID, m.Key.Account))
		}
	}
	return report, rein, nil
}
