package operatorcmd

import (
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/operator"
	"github.com/trentkms/trent/internal/terminal"
	"github.com/trentkms/trent/region"
)

func confirmationsCommand() *cobra.Command {
	cmd := cli.Group("confirmations", "Acts that cannot be undone and wait for a second operator",
		confirmationsRequireCommand(), confirmationsListCommand(), confirmationsConfirmCommand(), confirmationsWithdrawCommand(), confirmationsRestoreCommand())
	cmd.Long = cmd.Short + ": destroying versions of the domain key,\n" +
		"registering a recovery key, forgetting a region, resetting a key policy, a restore that may revive deletions,\n" +
		"and the end of this rule. A request for one returns an id;\nit is carried out when another named operator confirms that id within seven days."
	return cmd
}

func confirmationsRequireCommand() *cobra.Command {
	var off bool
	cmd := admin.Command(&cobra.Command{
		Use: "require", Short: "Make acts that cannot be undone wait for a second operator; this needs two named operators", Args: cli.Arguments(cobra.NoArgs),
	}, operator.RequireConfirmations, func([]string) operator.ConfirmationRule {
		return operator.ConfirmationRule{Required: !off}
	}, nil)
	cmd.Flags().BoolVar(&off, "off", false, "end this rule; that too waits for a second operator")
	return cmd
}

func confirmationsListCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "list", Short: "List the acts that wait for a second operator", Args: cli.Arguments(cobra.NoArgs),
	}, operator.ListConfirmations, nil, func(out io.Writer, all []region.WaitingAct) error {
		t := cli.NewTable(out, "ID\tACT\tREQUEST\tASKED FOR BY\tUNTIL")
		for _, a := range all {
			t.Row("%s\t%s\t%s %s\t%s\t%s", a.ID, a.Action, a.Path, strings.TrimSpace(a.Request), a.RequestedBy, a.Until.Format(time.RFC3339))
		}
		return t.Flush()
	})
}

func confirmationsConfirmCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "confirm ID", Short: "Confirm an act that another operator has requested; it is carried out at once", Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := waitingAct(cmd.Context(), &f, args[0])
			if err != nil {
				return err
			}
			out, err := operator.ConfirmAct.Call(cmd.Context(), &f, operator.ByID{ID: id})
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), out, func(w io.Writer) error { return terminal.Say(w, "done: %s\n", out) })
		},
	}
	f.Add(cmd)
	return cmd
}

func confirmationsWithdrawCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "withdraw ID", Short: "Withdraw a waiting act", Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := waitingAct(cmd.Context(), &f, args[0])
			if err != nil {
				return err
			}
			return operator.WithdrawAct.Do(cmd.Context(), &f, operator.ByID{ID: id})
		},
	}
	f.Add(cmd)
	return cmd
}
