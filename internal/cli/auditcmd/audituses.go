package auditcmd

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
)

func auditUsesCommand() *cobra.Command {
	var f admin.Flags
	var from, to string
	cmd := &cobra.Command{
		Use: "uses KEY", Short: "Show who used a key, how often and when", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent audit uses alias/orders",
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := operator.ListKeyUses.Call(cmd.Context(), &f, operator.AuditQuery{Key: args[0], From: from, To: to})
			if err != nil {
				return err
			}
			told := notes{to: cmd.ErrOrStderr()}
			told.resolved(args[0], out.Key)
			err = f.Print(cmd.OutOrStdout(), out, func(w io.Writer) error {
				if len(out.Uses) == 0 {
					return terminal.Say(w, "%s\n", noUse(&out, from != "" || to != ""))
				}
				t := cli.NewTable(w, "LAST\tFIRST\tEVENT\tCOUNT\tFAILED\tPRINCIPAL")
				for _, u := range out.Uses {
					t.Row("%s\t%s\t%s\t%d\t%s\t%s", u.Last.Format(time.RFC3339), u.First.Format(time.RFC3339), u.EventName, u.Count, fmt.Sprint(u.Failed), u.Principal)
				}
				return t.Flush()
			})
			if told.gaps(out.Gaps, out.Silent); out.Truncated {
				told.say("limit", fmt.Sprintf("Only the latest %d rows of each node are shown. Narrow the time with --from and --to.", operator.MaxRecords))
			}
			return errors.Join(err, told.err())
		},
	}
	f.Add(cmd)
	cmd.Flags().Var(timeText{&from}, "from", "not before this time"+timeHelp)
	cmd.Flags().Var(timeText{&to}, "to", "before this time")
	return cmd
}

// noUse says no more than the logs show.
func noUse(out *operator.KeyUses, bounded bool) string {
	switch {
	case len(out.Silent) > 0:
		return "No use on the nodes that answered."
	case bounded || out.LogBegins.IsZero():
		return "No use was recorded in that time."
	}
	return "No use since " + utc(out.LogBegins) + ", where the log begins."
}
