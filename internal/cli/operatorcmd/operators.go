package operatorcmd

import (
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/api/acts"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/region"
)

func operatorsCommand() *cobra.Command {
	cmd := cli.Group("operators", "Named operators, who may do remotely what no policy can allow", operatorsAddCommand(), operatorsListCommand(), operatorsRemoveCommand())
	cmd.Long = cmd.Short + ": register\n" +
		"recovery keys, make join tokens, accounts and services, federate with other regions. A named operator is not an IAM user\n" +
		"but has separate credentials for the operator API (--endpoint). Only these commands, on a node's own machine, add and\n" +
		"remove named operators."
	return cmd
}

func operatorsAddCommand() *cobra.Command {
	f := admin.Flags{Local: true}
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Add a named operator, or give one a second access key for a changeover; the secret is shown once",
		Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			var o region.NamedOperator
			if err := f.Call(cmd.Context(), acts.AddOperator.Pattern, node.OperatorWish{Name: args[0]}, &o); err != nil {
				return err
			}
			return f.Print(cmd.OutOrStdout(), o, func(w io.Writer) error {
				k := o.AccessKeys[0]
				_, err := fmt.Fprintf(w, "%s is a named operator. The credentials are shown once; they are for 'trent operator … --endpoint URL':\n\n"+
					"  AWS_ACCESS_KEY_ID=%s\n  AWS_SECRET_ACCESS_KEY=%s\n", o.Name, k.AccessKeyID, k.SecretAccessKey)
				return err
			})
		},
	}
	f.Add(cmd)
	return cmd
}

func operatorsListCommand() *cobra.Command {
	return admin.Showing(&cobra.Command{
		Use: "list", Short: "List the named operators with their access keys", Args: cli.Arguments(cobra.NoArgs),
	}, acts.ListOperators, func(out io.Writer, all []region.NamedOperator) error {
		t := cli.NewTable(out, "OPERATOR\tACCESS KEY\tCREATED\tNAMED BY")
		for _, o := range all {
			for _, k := range o.AccessKeys {
				t.Row("%s\t%s\t%s\t%s", o.Name, k.AccessKeyID, k.CreatedAt.Format(time.RFC3339), k.NamedBy)
			}
		}
		return t.Flush()
	})
}

func operatorsRemoveCommand() *cobra.Command {
	f := admin.Flags{Local: true}
	var id string
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove a named operator, or one of their access keys, with immediate effect", Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			request := acts.RemoveOperator.For(args[0])
			if id != "" {
				request += "?access-key-id=" + url.QueryEscape(id)
			}
			return f.Call(cmd.Context(), request, nil, &struct{}{})
		},
	}
	f.Add(cmd)
	cmd.Flags().StringVar(&id, "access-key-id", "", "remove only this access key")
	return cmd
}
