package operatorcmd

import (
	"encoding/json"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

func confirmationsCommand() *cobra.Command {
	cmd := cli.Group("confirmations", "Require a second operator for irreversible operations",
		confirmationsRequireCommand(), confirmationsListCommand(), confirmationsConfirmCommand(), confirmationsWithdrawCommand(), confirmationsRestoreCommand())
	cmd.Long = cmd.Short + ".\n\nThe rule covers destroying domain key versions,\n" +
		"registering a recovery key, forgetting a region, resetting a key policy, a restore that may bring\n" +
		"back deleted keys, and turning the rule off; with --endpoint also join tokens and federating.\n" +
		"Such a request returns an ID, and runs when another named operator confirms that ID within seven days."
	return cmd
}

func confirmationsRequireCommand() *cobra.Command {
	var off bool
	cmd := admin.Command(&cobra.Command{
		Use: "require", Short: "Turn on the two-person rule (needs two named operators)", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator confirmations require",
	}, operator.RequireConfirmations, func([]string) operator.ConfirmationRule {
		return operator.ConfirmationRule{Required: !off}
	}, nil)
	cmd.Flags().BoolVar(&off, "off", false, "turn the rule off, which also needs a second operator")
	return cmd
}

func confirmationsListCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "list", Short: "List the operations that await confirmation", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator confirmations list",
	}, operator.ListConfirmations, nil, func(out io.Writer, all []region.WaitingAct) error {
		t := cli.NewTable(out, "ID\tOPERATION\tREQUEST\tREQUESTED BY\tEXPIRES")
		for _, a := range all {
			t.Row("%s\t%s\t%s %s\t%s\t%s", a.ID, a.Action, a.Path, strings.TrimSpace(a.Request), a.RequestedBy, a.Until.Format(time.RFC3339))
		}
		return t.Flush()
	})
}

func confirmationsConfirmCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "confirm ID", Short: "Confirm another operator's request; it runs immediately", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator confirmations confirm 5f3a9c1e",
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := waitingAct(cmd.Context(), &f, args[0])
			if err != nil {
				return err
			}
			out, err := operator.ConfirmAct.Call(cmd.Context(), &f, operator.ByID{ID: id})
			if err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), out, func(w io.Writer) error { return printConfirmed(w, out) })
		},
	}
	f.Add(cmd)
	return cmd
}

// printConfirmed prints a token alone, as the commands that create one do, so that it can go into a
// file.
func printConfirmed(w io.Writer, response json.RawMessage) error {
	var made operator.Token
	if json.Unmarshal(response, &made) == nil && made.Token != "" {
		return terminal.Say(w, "%s\n", made.Token)
	}
	return terminal.Say(w, "done: %s\n", response)
}

func confirmationsWithdrawCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "withdraw ID", Short: "Withdraw a request that awaits confirmation", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator confirmations withdraw 5f3a9c1e",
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
