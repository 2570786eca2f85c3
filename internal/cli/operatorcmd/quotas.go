package operatorcmd

import (
	"fmt"
	"io"
	"math"
	"net/url"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/node"
)

func quotasCommand() *cobra.Command {
	var (
		f       admin.Flags
		account string
	)
	cmd := &cobra.Command{
		Use: "quotas", Short: "List the quotas of the region's accounts", Args: cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			request := acts.ListQuotas.Pattern
			if account != "" {
				request += "?account=" + url.QueryEscape(account)
			}
			var all node.ShownQuotas
			if err := f.Call(cmd.Context(), request, nil, &all); err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), all, func(out io.Writer) error {
				t := cli.NewTable(out, "QUOTA\tVALUE\tADJUSTABLE")
				for _, q := range all.Quotas {
					t.Row("%s\t%v\t%t", q.QuotaName, q.Value, q.Adjustable)
				}
				return t.Flush()
			})
		},
	}
	f.Add(cmd)
	cmd.Flags().StringVar(&account, "account", "", "show the quotas of this account, including its own")
	cmd.AddCommand(quotaSetCommand())
	return cmd
}

func quotaSetCommand() *cobra.Command {
	var (
		f    admin.Flags
		wish node.QuotaWish
	)
	cmd := &cobra.Command{
		Use: "set NAME VALUE", Short: "Set a resource quota for every account, or with --account any quota for one", Args: cli.Arguments(cobra.ExactArgs(2)),
		Long: "Set a resource quota for every account, or with --account any quota for one. The value \"default\" removes the account's own\n" +
			"quota. Request quotas are in requests per second, and 0 means no limit. Those of all accounts are set in the nodes'\n" +
			"configuration.",
		RunE: func(cmd *cobra.Command, args []string) error {
			wish.Name = args[0]
			if args[1] != "default" || wish.Account == "" {
				value, err := strconv.ParseFloat(args[1], 64)
				if err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
					return exit.Usage(fmt.Errorf("%q is not a number", args[1]))
				}
				wish.Value = &value
			}
			return f.Call(cmd.Context(), acts.SetQuota.Pattern, wish, &struct{}{})
		},
	}
	f.Add(cmd)
	cmd.Flags().StringVar(&wish.Account, "account", "", "the account that the quota is for")
	return cmd
}
