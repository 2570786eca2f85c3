package operatorcmd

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

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/backup"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm/recovery"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/region"
)

// restoring is one restore.
type restoring struct {
	config, file             string
	recoveryFile, passphrase string
	trails                   []string
	acceptRevival, replace   bool
	dryRun                   bool
	acceptUnusable           bool
	confirmation             string // of a second operator, as ACCESS-KEY-ID:CODE
	format                   format
}

// restoreReport is what a restore says.
type restoreReport struct {
	Snapshot *snapshotReport `json:"snapshot"`
	// ClusterID is the new cluster's; empty in a dry run.
	ClusterID string `json:"clusterId,omitempty"`
	NodeID    string `json:"nodeId,omitempty"`
	// NotRevived are keys and materials that were deleted since the snapshot and stay so.
	NotRevived []string `json:"notRevived"`
	// Reapply was taken away since and is back: do it again. Lost is what else happened since.
	Reapply []trailChange `json:"reapply"`
	Lost    []trailChange `json:"lost"`
	// Complete says that the audit logs have no gaps. Otherwise the three lists are only what is known.
	Complete bool `json:"complete"`
	// Federations are regions that this one was federated with since: they know it, and it does not know them.
	Federations []string `json:"federations,omitempty"`
	// Keyless says that the snapshot is from before the region had its signing key, by which others would know it.
	Keyless bool     `json:"keyless,omitempty"`
	Gaps    []string `json:"gaps,omitempty"`
	Kept    string   `json:"kept,omitempty"` // where the state that was replaced is
	// Reissued are the listeners whose certificates the region's own authority issues, which is a new one.
	Reissued []string `json:"reissued,omitempty"`
	DryRun   bool     `json:"dryRun,omitempty"`
}

func snapshotRestoreCommand() *cobra.Command {
	var r restoring
	cmd := &cobra.Command{
		Use: "restore FILE", Short: "Begin a new cluster of the region with the state of a snapshot", Args: arguments(cobra.ExactArgs(1)),
		Long: "Begin a new cluster of the region with the state of a snapshot, on this node. No node of the old cluster may run on; further\n" +
			"nodes join as new ones. The server must not be running.\n\n" +
			"The HSM must hold the domain key, or take it in by way of a recovery key. Give the audit logs written since the snapshot\n" +
			"(--audit-trail, once for each node's): keys and material that were deleted since are not revived, and what was revoked or\n" +
			"changed since is listed, to be done again. Without a trail that is complete the restore needs --accept-revival.\n\n" +
			"Until the new state is complete the old one is not touched; what --replace replaces is kept beside it.",
		RunE: func(cmd *cobra.Command, args []string) error {
			r.file = args[0]
			return r.run(cmd)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&r.config, "config", "", config.Usage)
	flags.StringArrayVar(&r.trails, "audit-trail", nil, "directory with the audit log of a node since the snapshot; can be given more than once")
	flags.BoolVar(&r.acceptRevival, "accept-revival", false, "restore although deleted keys and revoked rights may come back; it is audited")
	flags.StringVar(&r.confirmation, "confirmation", "", "what a second operator has made with 'trent operator confirmations restore DIGEST'")
	flags.BoolVar(&r.acceptUnusable, "accept-unusable-keys", false, "restore although the HSM cannot use every key; they stay in the state")
	flags.BoolVar(&r.replace, "replace", false, "replace the state that the data directory holds")
	flags.BoolVar(&r.dryRun, "dry-run", false, "check everything, say what would be done and do nothing")
	flags.StringVar(&r.recoveryFile, "recovery-key", "", "recovery key by which the HSM takes the domain key in")
	passphraseFlag(cmd, &r.passphrase)
	formatFlag(cmd, &r.format)
	return cmd
}

func (r *restoring) run(cmd *cobra.Command) error {
	cfg, err := config.Load(r.config)
	if err != nil {
		return exit.Usage(err)
	}
	if err := protectProcess(); err != nil {
		return err
	}
	exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft"))
	if err != nil {
		return err
	}
	if exists && !r.replace {
		return exit.Held(fmt.Errorf("%s holds a node already; --replace puts the snapshot in its place and keeps what is there", cfg.DataDir))
	}
	key, err := readRecoveryKey(r.recoveryFile, r.passphrase, cmd.InOrStdin())
	if err != nil {
		return err
	}
	if _, err := checkDigest(r.file); err != nil { // before anything in it is believed
		return err
	}
	ctx := cmd.Context()
	h, st, err := r.read(ctx, cfg, key)
	if err != nil {
		return err
	}
	report, rein, err := r.judge(ctx, cfg, h, st)
	if err != nil {
		return err
	}
	if r.dryRun {
		report.DryRun = true
		return r.print(cmd.OutOrStdout(), report)
	}
	if len(report.Gaps) > 0 && !r.acceptRevival {
		return errors.Join(r.print(cmd.ErrOrStderr(), report),
			exit.Held(fmt.Errorf("keys that were deleted and rights that were revoked since the snapshot could come back: %s. Give a complete --audit-trail, or accept that with --accept-revival", strings.Join(report.Gaps, "; "))))
	}
	waits := len(report.Gaps) > 0 && st.ConfirmationsRequired()
	if waits && r.confirmation == "" {
		return exit.Held(fmt.Errorf("the region wants a second operator for what cannot be undone: have one run 'trent operator confirmations restore %s', "+
			"and give what it prints as --confirmation", report.Snapshot.Digest))

	}
	ev := region.OperatorEvent{Name: "RestoreSnapshot", Details: []region.Note{
		{Name: "snapshotIndex", Value: fmt.Sprint(h.Index)}, {Name: "snapshotTime", Value: report.Snapshot.RegionTime.Format(time.RFC3339)},
		{Name: "snapshotDigest", Value: report.Snapshot.Digest}, {Name: "oldCluster", Value: h.ClusterID},
		{Name: "acceptRevival", Value: fmt.Sprint(r.acceptRevival)}, {Name: "notRevived", Value: fmt.Sprint(len(report.NotRevived))},
	}}
	b := &node.Birth{Config: cfg, Log: newLoggerFrom("warn", cfg.Log), State: st, Rein: *rein, Event: ev}
	if waits {
		b.Confirmed = func(ctx context.Context, s *region.Service) (string, error) {
			return checkRestoreCode(ctx, s, r.confirmation, report.Snapshot.Digest)
		}
	}
	if err := b.Run(ctx); err != nil {
		return fmt.Errorf("restore: %w (what was there before is untouched)", err)
	}
	report.ClusterID, report.NodeID, report.Kept, report.Reissued = b.Rein.ClusterID, string(b.Rein.Server.ID), b.Kept, reissued(cfg)
	return r.print(cmd.OutOrStdout(), report)
}

// read opens the snapshot, and brings the domain key into the HSM unless nothing is to be changed.
func (r *restoring) read(ctx context.Context, cfg *config.File, key *recovery.Key) (h *backup.Header, st *fsm.State, err error) {
	if !r.dryRun {
		if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
			return nil, nil, fmt.Errorf("data directory: %w", err)
		}
	}
	module, err := node.OpenHSM(cfg, !r.dryRun, newLoggerFrom("warn", cfg.Log))
	if err != nil {
		if r.dryRun && key != nil {
			return node.ReadSnapshot(r.file, func(f *backup.File) ([]byte, error) { return region.OpenBackupOffline(ctx, f, key) })
		}
		return nil, nil, err
	}
	defer func() {
		if err == nil {
			err = checkRestoredKeys(ctx, newLoggerFrom("warn", cfg.Log), module, st, r.acceptUnusable)
		}
		err = errors.Join(err, module.Close())
	}()
	return node.ReadSnapshot(r.file, func(f *backup.File) ([]byte, error) {
		if f.Header.Region != cfg.Region || f.Header.Partition != cfg.Partition {
			return nil, exit.Usage(fmt.Errorf("the snapshot is of region %s of partition %s, the configuration says %s of %s: keys would have other ARNs",
				f.Header.Region, f.Header.Partition, cfg.Region, cfg.Partition))

		}
		if key != nil && r.dryRun {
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
func (r *restoring) judge(ctx context.Context, cfg *config.File, h *backup.Header, st *fsm.State) (*restoreReport, *fsm.Reincarnation, error) {
	report := &restoreReport{Snapshot: headerReport(h), NotRevived: []string{}}
	report.Snapshot.count(st)
	t := &trail{Gaps: []string{"no audit trail was given"}}
	if len(r.trails) > 0 {
		var err error
		if t, err = readTrail(ctx, r.trails, h.Index); err != nil {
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

func (r *restoring) print(out io.Writer, report *restoreReport) error {
	if r.format == formatJSON {
		return encode(out, report)
	}
	var b strings.Builder
	// The lists can be long; what they come to stands last, where a terminal shows it.
	section := func(title string, items int, show func()) {
		if items > 0 {
			say(&b, "%s:\n", title)
			show()
			fmt.Fprintln(&b)
		}
	}
	section("Lost", len(report.Lost), func() { printChanges(&b, report.Lost) })
	section("Not revived", len(report.NotRevived), func() {
		for _, what := range report.NotRevived {
			say(&b, "  %s\n", what)
		}
	})
	section("To do again", len(report.Reapply), func() { printChanges(&b, report.Reapply) })
	say(&b, "snapshot of region %s, %s, index %d: %s, %s, %s\n", report.Snapshot.Region,
		report.Snapshot.RegionTime.Format(time.RFC3339), report.Snapshot.Index,
		count(report.Snapshot.Accounts, "account"), count(report.Snapshot.Keys, "key"), count(report.Snapshot.Grants, "grant"))
	known := func(n int, what string) string {
		switch {
		case len(report.Gaps) == 0:
			return count(n, what)
		case n == 0:
			return "an unknown number of " + what + "s"
		}
		return "an unknown number of " + what + fmt.Sprintf("s (at least %d)", n)
	}
	say(&b, "%s since then lost\n", known(len(report.Lost), "other change"))
	if len(report.Gaps) == 0 {
		say(&b, "%s since then kept: what was deleted stays deleted\n", count(len(report.NotRevived), "deletion"))
	} else {
		say(&b, "%s since then: those that no audit log shows are undone\n", known(len(report.NotRevived), "deletion"))
	}
	say(&b, "%s since then undone, such as revocations: repeat what is listed under \"To do again\"\n", known(len(report.Reapply), "change"))
	for _, g := range report.Gaps {
		say(&b, "WARNING: %s\n", g)
	}
	if slices.ContainsFunc(report.Lost, func(c trailChange) bool {
		return c.Event == "SynchronizeMultiRegionKey" || c.Event == "SynchronizeIdentities"
	}) {
		fmt.Fprintln(&b, "Once the node runs, the other regions send again what had come from them, and what they know of this region's multi-Region keys.")
	}
	if len(report.Federations) > 0 {
		say(&b, "%d federations made since, which are lost: %s\n", len(report.Federations), strings.Join(report.Federations, ", "))
		if report.Keyless {
			say(&b, "The snapshot is from before this region had its signing key. In each of them: trent operator region forget %s\n", report.Snapshot.Region)
		}
		say(&b, "Federate anew with each: there 'trent operator federate token %s', here 'trent operator federate accept'.\n", report.Snapshot.Region)
	}
	switch {
	case report.DryRun:
		fmt.Fprintln(&b, "nothing was done")
	case report.ClusterID != "":
		say(&b, "restored as cluster %s, node %s\n", report.ClusterID, report.NodeID)
		if report.Kept != "" {
			say(&b, "what was there before is in %s\n", report.Kept)
		}
		fmt.Fprintln(&b, "Start it with 'trent server', repeat what is listed, and join further nodes as new ones.")
		fmt.Fprintln(&b, newAuthority(report.Reissued))
	}
	_, err := io.WriteString(out, b.String())
	return err
}

func printChanges(b *strings.Builder, all []trailChange) {
	for _, c := range all {
		say(b, "  %s %s", c.Time.Format(time.RFC3339), c.Event)
		if c.Resource != "" {
			say(b, " %s", c.Resource)
		}
		if c.Principal != "" {
			say(b, " by %s", c.Principal)
		}
		if len(c.Request) > 0 && string(c.Request) != "null" {
			say(b, " %s", []byte(c.Request))
		}
		b.WriteByte('\n')
	}
}
