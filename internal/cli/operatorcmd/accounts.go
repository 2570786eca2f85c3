package operatorcmd

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

func accountCommand() *cobra.Command {
	return cli.Group("account", "Manage accounts, each with its own keys, identities and quotas", accountCreateCommand(), accountListCommand())
}

func accountCreateCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "create ID", Short: "Create an account and print its root credentials once", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator account create 444455556666",
	}, operator.CreateAccount, func(args []string) operator.AccountRequest {
		return operator.AccountRequest{ID: args[0]}
	}, func(w io.Writer, a *region.NewAccount) error {
		_, err := fmt.Fprintf(w, "Account %s was created. The credentials of its root user are shown once:\n\n  AWS_ACCESS_KEY_ID=%s\n  AWS_SECRET_ACCESS_KEY=%s\n",
			a.ID, a.AccessKeyID, a.SecretAccessKey)
		return err
	})
}

func accountListCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "list", Short: "List accounts and their number of customer managed keys", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator account list",
	}, operator.ListAccounts, nil, func(out io.Writer, all []region.AccountInfo) error {
		t := cli.NewTable(out, "ACCOUNT\tKEYS\tCREATED\tOPERATOR")
		for _, a := range all {
			t.Row("%s\t%d\t%s\t%t", a.ID, a.Keys, a.CreatedAt.Format(time.RFC3339), a.Operator)
		}
		return t.Flush()
	})
}
