package operatorcmd

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/federation"
)

func regionTokenCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Manage the tokens that other regions use to federate with this one"}
	list := admin.Command(&cobra.Command{
		Use: "list", Short: "List valid tokens", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator region token list",
	}, operator.ListFederationTokens, nil, printRegionTokens)
	cmd.AddCommand(regionTokenCreateCommand(), list, withdrawTokenCommand())
	return cmd
}

func withdrawTokenCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "withdraw ID", SuggestFor: []string{"revoke", "delete"}, Short: "Withdraw a token, so that it can no longer be used", Args: cli.Arguments(cobra.ExactArgs(1)),
		Long: "Withdraw a token, so that it can no longer be used. 'trent operator region token list' shows the\n" +
			"IDs. A region that has already joined stays federated; 'trent operator region remove' ends that.",
		Example: "  trent operator region token withdraw 5f3a9c1e7b4d8a60",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := operator.WithdrawFederationToken.Do(cmd.Context(), &f, byName(args)); err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), tokenWithdrawn{args[0]}, func(w io.Writer) error {
				_, err := fmt.Fprintf(w, "Token %s is withdrawn.\n", args[0])
				return err
			})
		},
	}
	f.Add(cmd)
	return cmd
}

// tokenWithdrawn is the output of withdraw with --format json.
type tokenWithdrawn struct {
	ID string `json:"id"`
}

func printRegionTokens(out io.Writer, all []federation.TokenInfo) error {
	t := cli.NewTable(out, "ID\tREGION\tCREATED\tEXPIRES\tUSED")
	for _, k := range all {
		used := "no"
		if k.Used {
			used = "yes"
		}
		t.Row("%s\t%s\t%s\t%s\t%s", k.ID, k.Region, k.CreatedAt.Format(time.RFC3339), k.ExpiresAt.Format(time.RFC3339), used)
	}
	return t.Flush()
}
