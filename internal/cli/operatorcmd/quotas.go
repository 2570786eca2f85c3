package operatorcmd

import (
	"fmt"
	"io"
	"math"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
)

func quotasCommand() *cobra.Command {
	var account string
	cmd := admin.Command(&cobra.Command{
		Use: "quotas", Short: "List the quotas of the region's accounts", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator quotas --account 444455556666",
	}, operator.ListQuotas, func([]string) operator.ListQuotasRequest {
		return operator.ListQuotasRequest{Account: account}
	}, func(out io.Writer, all operator.ShownQuotas) error {
		t := cli.NewTable(out, "QUOTA\tVALUE\tADJUSTABLE")
		for _, q := range all.Quotas {
			t.Row("%s\t%v\t%t", q.QuotaName, q.Value, q.Adjustable)
		}
		return t.Flush()
	})
	cmd.Flags().StringVar(&account, "account", "", "show the quotas that apply to this account")
	cmd.AddCommand(quotaSetCommand())
	return cmd
}

func quotaSetCommand() *cobra.Command {
	var (
		f  admin.Flags
		in operator.SetQuotaRequest
	)
	cmd := &cobra.Command{
		Use: "set NAME VALUE", Short: "Set a quota for all accounts or for one", Args: cli.Arguments(cobra.ExactArgs(2)),
		Long: "Set a resource quota for all accounts or, with --account, any quota for one account. The value\n" +
			"\"default\" removes the account's override.\n\n" +
			"Request quotas are in requests per second; 0 means no limit. Their defaults are set in the nodes'\n" +
			"configuration.",
		Example: `  trent operator quotas set "Stored MiB per account" 256 --account 444455556666`,
		RunE: func(cmd *cobra.Command, args []string) error {
			in.Name = args[0]
			if args[1] != "default" || in.Account == "" {
				value, err := strconv.ParseFloat(args[1], 64)
				if err != nil || math.IsNaN(value) || math.IsInf(value, 0) {
					return exit.Usage(fmt.Errorf("%q is not a number", args[1]))
				}
				in.Value = &value
			}
			return operator.SetQuota.Do(cmd.Context(), &f, in)
		},
	}
	f.Add(cmd)
	cmd.Flags().StringVar(&in.Account, "account", "", "set the quota for this account only")
	return cmd
}
