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
	"github.com/trentkms/trent/internal/operator"
)

func setBackTimeCommand() *cobra.Command {
	f := admin.Flags{Local: true}
	var dryRun, yes bool
	cmd := &cobra.Command{
		Use: "set-back-time", Short: "Set region time back after clocks were ahead", Args: cli.Arguments(cobra.NoArgs),
		Long: "Set region time back to what the clocks of a majority of the nodes say now. Region time never goes back by itself, so a clock\n" +
			"that was ahead when the region started stops it for that long. Check first that the clocks are right now: --dry-run shows both\n" +
			"times.\n\n" +
			"Sessions issued in the false future end. Dates set during that time stay, such as those of deletions: they come late, not\n" +
			"early, and nothing is destroyed for a day. The command is audited.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := operator.SetBackTime.Call(cmd.Context(), &f, operator.SetBackTimeRequest{DryRun: dryRun || !yes})
			if err != nil {
				return err
			}
			if !dryRun && !yes {
				return exit.Held(errors.New("region time would be set back from " + c.From.Format(time.RFC3339) + " to " + c.To.Format(time.RFC3339) +
					": if the second one is right, confirm with --yes"))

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
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show both times and do nothing")
	cmd.Flags().BoolVar(&yes, "yes", false, "confirm that the nodes' clocks are right now")
	return cmd
}
