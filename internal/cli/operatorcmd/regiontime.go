package operatorcmd

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
)

func setBackTimeCommand() *cobra.Command {
	f := admin.Flags{Local: true}
	var dryRun, yes bool
	cmd := &cobra.Command{
		Use: "set-back-time", Short: "Move region time back after the clocks ran ahead", Args: cli.Arguments(cobra.NoArgs),
		Long: "Move region time back to the time of a majority of the nodes' clocks. Region time never goes back by\n" +
			"itself, so if a clock was ahead when the region started, it stands still until real time catches up.\n" +
			"First check that the clocks are correct now: --dry-run shows both times.\n\n" +
			"Sessions issued with a future time end. Dates set in that period, such as deletion dates, are kept:\n" +
			"they fall due late, never early, and nothing is destroyed for a day. The command is recorded in the\n" +
			"audit log.",
		Example: "  trent operator set-back-time --dry-run\n" +
			"  trent operator set-back-time --yes",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := operator.SetBackTime.Call(cmd.Context(), &f, operator.SetBackTimeRequest{DryRun: dryRun || !yes})
			if err != nil {
				return err
			}
			if !dryRun && !yes {
				return exit.Held(errors.New("region time would be set back from " + c.From.Format(time.RFC3339) + " to " + c.To.Format(time.RFC3339) +
					": if the second time is correct, confirm with --yes"))

			}
			return f.Print(cmd.OutOrStdout(), c, func(w io.Writer) error {
				what := "Region time is set back"
				if dryRun {
					what = "Region time would be set back"
				}
				_, err := fmt.Fprintf(w, "%s from %s to %s.\n", what, c.From.Format(time.RFC3339), c.To.Format(time.RFC3339))
				return err
			})
		},
	}
	f.Add(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show both times, without changing anything")
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the nodes' clocks are correct now")
	return cmd
}
