package auditcmd

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/internal/terminal"
)

func auditUsesCommand() *cobra.Command {
	var f admin.Flags
	var from, to string
	cmd := &cobra.Command{
		Use: "uses KEY", Short: "Show who used a key, how often and when last, from the logs of all nodes", Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			out, err := operator.ListKeyUses.Call(cmd.Context(), &f, operator.AuditQuery{Key: args[0], From: from, To: to})
			if err != nil {
				return err
			}
			for id, why := range out.Silent {
				_ = terminal.Say(cmd.ErrOrStderr(), "node %s did not answer; uses that only it has recorded are missing: %s\n", id, why)
			}
			return f.Print(cmd.OutOrStdout(), out, func(w io.Writer) error {
				t := cli.NewTable(w, "LAST\tFIRST\tEVENT\tCOUNT\tFAILED\tPRINCIPAL")
				for _, u := range out.Uses {
					t.Row("%s\t%s\t%s\t%d\t%s\t%s", u.Last.Format(time.RFC3339), u.First.Format(time.RFC3339), u.EventName, u.Count, fmt.Sprint(u.Failed), u.Principal)
				}
				return t.Flush()
			})
		},
	}
	f.Add(cmd)
	cmd.Flags().StringVar(&from, "from", "", "not before this time (2026-01-31T12:00:00Z)")
	cmd.Flags().StringVar(&to, "to", "", "before this time")
	return cmd
}
