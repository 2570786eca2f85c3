package main

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/node"
)

func auditUsesCommand() *cobra.Command {
	var f adminFlags
	var from, to string
	cmd := &cobra.Command{
		Use: "uses KEY", Short: "Show who used a key, how often and when last, from the logs of all nodes", Args: arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			var out node.KeyUses
			if err := f.call(cmd.Context(), acts.ListKeyUses.Pattern+auditQuery(&audit.Filter{Key: args[0]}, from, to), nil, &out); err != nil {
				return err
			}
			for id, why := range out.Silent {
				_ = say(cmd.ErrOrStderr(), "node %s did not answer; uses that only it has recorded are missing: %s\n", id, why)
			}
			return f.print(cmd.OutOrStdout(), out, func(w io.Writer) error {
				t := newTable(w, "LAST\tFIRST\tEVENT\tCOUNT\tFAILED\tPRINCIPAL")
				for _, u := range out.Uses {
					t.row("%s\t%s\t%s\t%d\t%s\t%s", u.Last.Format(time.RFC3339), u.First.Format(time.RFC3339), u.EventName, u.Count, fmt.Sprint(u.Failed), u.Principal)
				}
				return t.Flush()
			})
		},
	}
	f.add(cmd)
	cmd.Flags().StringVar(&from, "from", "", "not before this time (2026-01-31T12:00:00Z)")
	cmd.Flags().StringVar(&to, "to", "", "before this time")
	return cmd
}
