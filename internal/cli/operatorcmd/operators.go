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

func operatorsCommand() *cobra.Command {
	cmd := cli.Group("operators", "Manage named operators: cluster administrators with credentials outside IAM", operatorsAddCommand(), operatorsListCommand(), operatorsRemoveCommand())
	cmd.Long = cmd.Short + ".\n\nNamed operators can\n" +
		"do remotely what no IAM policy can allow: register recovery keys, create join tokens, accounts and\n" +
		"services, and federate regions. They use the operator API (--endpoint). They can be added and\n" +
		"removed only on a node, over its admin socket."
	return cmd
}

func operatorsAddCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "add NAME", Short: "Add a named operator, or a second access key for rotation; the secret is shown once",
		Args:    cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator operators add ann",
	}, operator.AddOperator, func(args []string) operator.NameRequest { return operator.NameRequest{Name: args[0]} }, func(w io.Writer, o *region.NamedOperator) error {
		k := o.AccessKeys[0]
		_, err := fmt.Fprintf(w, "%s is a named operator. The credentials are shown once; they are for 'trent operator … --endpoint URL':\n\n"+
			"  AWS_ACCESS_KEY_ID=%s\n  AWS_SECRET_ACCESS_KEY=%s\n", o.Name, k.AccessKeyID, k.SecretAccessKey)
		return err
	})
}

func operatorsListCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "list", Short: "List the named operators with their access keys", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator operators list",
	}, operator.ListOperators, nil, func(out io.Writer, all []region.NamedOperator) error {
		t := cli.NewTable(out, "OPERATOR\tACCESS KEY\tCREATED\tADDED BY")
		for _, o := range all {
			for _, k := range o.AccessKeys {
				t.Row("%s\t%s\t%s\t%s", o.Name, k.AccessKeyID, k.CreatedAt.Format(time.RFC3339), k.NamedBy)
			}
		}
		return t.Flush()
	})
}

func operatorsRemoveCommand() *cobra.Command {
	var id string
	cmd := admin.Command(&cobra.Command{
		Use: "remove NAME", Short: "Remove a named operator or one of their access keys, effective immediately", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator operators remove ann",
	}, operator.RemoveOperator, func(args []string) operator.ByAccessKey {
		return operator.ByAccessKey{Name: args[0], AccessKeyID: id}
	}, nil)
	cmd.Flags().StringVar(&id, "access-key-id", "", "remove only this access key")
	return cmd
}
