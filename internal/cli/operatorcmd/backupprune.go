package operatorcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/retention"
	"github.com/trentkms/trent/internal/service/operator"
)

// pruneFlags are those of both commands that delete in a target.
type pruneFlags struct {
	node   admin.Flags
	s3     targetFlags
	dryRun bool
}

func (f *pruneFlags) add(cmd *cobra.Command) {
	f.node.Add(cmd)
	f.s3.add(cmd)
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would be deleted, without deleting anything")
}

// open opens the target in args, or else that of this machine's configuration, whose retention it
// then returns.
func (f *pruneFlags) open(args []string) (p retention.Pruner, configured time.Duration, err error) {
	p.Node = askedNode{&f.node}
	if len(args) > 0 {
		p.Target, err = f.s3.open(args[0])
		return p, 0, err
	}
	if f.s3 != (targetFlags{}) {
		return p, 0, exit.Usage(errors.New("the flags --backup-s3-… need TARGET, such as s3://bucket/prefix"))
	}
	cfg, err := config.Load(f.node.Config)
	if err != nil {
		return p, 0, exit.Usage(fmt.Errorf("%w; or name the target", err))
	}
	if cfg.Backup == nil || cfg.Backup.Target == "" {
		return p, 0, exit.Usage(errors.New("the configuration has no backup target: name one"))
	}
	p.Target, err = node.OpenTarget(cfg.Backup)
	return p, cfg.Backup.Retention, err
}

// askedNode is a running node behind the operator API.
type askedNode struct{ *admin.Flags }

// clocksDiffer is how far region time may be from this machine's clock.
const clocksDiffer = time.Hour

// PruneBasis does not take the node's word for the time: a captured node could make all files old.
func (n askedNode) PruneBasis(ctx context.Context, snapshot string) (operator.PruneBasis, error) {
	b, err := operator.GetPruneBasis.Call(ctx, n.Flags, operator.PruneBasisRequest{Snapshot: snapshot})
	if err != nil {
		return b, fmt.Errorf("nothing is deleted unless a running node has verified the backup: %w", err)
	}
	if time.Since(b.Now).Abs() > clocksDiffer {
		return b, exit.Held(fmt.Errorf("region time is %s, but this machine has %s: nothing is deleted until they agree",
			b.Now.Format(time.RFC3339), time.Now().UTC().Format(time.RFC3339)))
	}
	return b, nil
}

func (n askedNode) RecordPrune(ctx context.Context, p operator.Pruned) error {
	return operator.RecordPrune.Do(ctx, n.Flags, p)
}

// retentionFlag takes whole days, so that 45m or 45h cannot be typed for 45d.
type retentionFlag time.Duration

func (r *retentionFlag) Set(text string) error {
	digits, inDays := strings.CutSuffix(text, "d")
	days, err := strconv.ParseUint(digits, 10, 16)
	if !inDays || err != nil || days == 0 {
		return errors.New("it is a number of days, such as 45d")
	}
	*r = retentionFlag(time.Duration(days) * 24 * time.Hour)
	return nil
}

func (*retentionFlag) String() string { return "" }
func (*retentionFlag) Type() string   { return "days" }

func backupPruneCommand() *cobra.Command {
	var f pruneFlags
	var period retentionFlag
	cmd := &cobra.Command{
		Use: "prune [TARGET]", Short: "Delete the generations that the retention period does not need",
		Args: cli.Arguments(cobra.MaximumNArgs(1)),
		Long: "Delete the snapshots and segments that no restore within the retention period needs. TARGET is\n" +
			"s3://bucket/prefix or a directory; without it, the command uses this machine's configuration.\n\n" +
			"The command deletes with its own credentials, so the nodes need none that may delete. It asks a\n" +
			"running node that ships to the target, and deletes nothing unless that node has verified the backup.\n" +
			"Other clusters' files and old versions of objects stay.",
		Example: "  trent operator backup prune --dry-run\n" +
			"  trent operator backup prune s3://example-backup/eu-central-1 --retention 45d \\\n" +
			"    --backup-s3-credentials-file pruner --endpoint https://n1.example.com:8443",
		RunE: func(cmd *cobra.Command, args []string) error {
			pruner, configured, err := f.open(args)
			if err != nil {
				return err
			}
			keep := cmp.Or(time.Duration(period), configured)
			if keep == 0 {
				return exit.Usage(errors.New("give --retention, such as 45d"))
			}
			plan, err := pruner.Expired(cmd.Context(), keep)
			if err != nil {
				return err
			}
			return f.finish(cmd, pruner, plan)
		},
	}
	f.add(cmd)
	cmd.Flags().Var(&period, "retention", "how far back the target stays restorable, such as 45d (default: the configuration's)")
	return cmd
}

func backupRemoveClusterCommand() *cobra.Command {
	var f pruneFlags
	var yes bool
	cmd := &cobra.Command{
		Use: "remove-cluster ID [TARGET]", Short: "Delete the files of another cluster from a target",
		Args: cli.Arguments(cobra.RangeArgs(1, 2)),
		Long: "Delete all snapshots and segments of another cluster of this region, such as the one from before a\n" +
			"restore. Whatever that cluster had and the running one lacks is lost with them.\n\n" +
			"The command needs a running node whose own backup in the target is verified. It refuses a cluster\n" +
			"that shares no domain key with the running one, and one that is newer or ran beside it, until that\n" +
			"has been silent for seven days. TARGET is as for 'trent operator backup prune'.",
		Example: "  trent operator backup remove-cluster 5c0b61ae-0d0c-4e0f-9a55-6f3d0c1e7b42 --dry-run",
		RunE: func(cmd *cobra.Command, args []string) error {
			pruner, _, err := f.open(args[1:])
			if err != nil {
				return err
			}
			plan, err := pruner.Cluster(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if !yes && !f.dryRun {
				return exit.Held(fmt.Errorf("%s would be deleted. %s Confirm with --yes", amountOf(plan), lostWith(plan)))
			}
			return f.finish(cmd, pruner, plan)
		},
	}
	f.add(cmd)
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that nothing of that cluster is needed any more")
	return cmd
}

func amountOf(p *retention.Plan) string {
	return cli.Count(len(p.Snapshots), "snapshot") + " and " + cli.Count(len(p.Segments), "segment")
}

// lostWith says what the end of a whole cluster's files costs.
func lostWith(p *retention.Plan) string {
	return fmt.Sprintf("Without them, nothing restores the region as cluster %s had it, from %s to %s. Keys, rotations and "+
		"secrets that only that cluster had are lost, such as those from after the time that the region was restored to.",
		p.Cluster, p.From.Format(time.RFC3339), p.To.Format(time.RFC3339))
}

// pruneReport is the output of both commands.
type pruneReport struct {
	*retention.Plan
	DryRun bool `json:"dryRun"`
}

func (f *pruneFlags) finish(cmd *cobra.Command, pruner retention.Pruner, plan *retention.Plan) error {
	if !f.dryRun {
		if done, err := pruner.Delete(cmd.Context(), plan); err != nil {
			return fmt.Errorf("%d of %d files were deleted, and the command can be run again: %w",
				done.Snapshots+done.Segments, plan.Files(), err)
		}
	}
	report := pruneReport{plan, f.dryRun}
	return f.node.Print(cmd.OutOrStdout(), report, report.print)
}

func (r pruneReport) print(w io.Writer) (err error) {
	say := func(format string, values ...any) { err = cmp.Or(err, terminal.Say(w, format, values...)) }
	verb := "Deleted"
	if r.DryRun {
		verb = "Would delete"
	}
	if r.Files() == 0 {
		say("Nothing to delete.\n")
	} else {
		say("%s %s (%d bytes).\n", verb, amountOf(r.Plan), r.Bytes)
	}
	for _, name := range r.Snapshots {
		say("  %s\n", name)
	}
	switch {
	case r.Base != "":
		say("The backup reaches back to %s.\n", r.Base)
	case r.Files() > 0:
		say("%s\n", lostWith(r.Plan))
	}
	for _, note := range r.Notes {
		say("Note: %s.\n", note)
	}
	return err
}
