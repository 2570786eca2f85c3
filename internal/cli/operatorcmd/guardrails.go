package operatorcmd

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/access"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
	"github.com/trentkms/trent/region/policy"
)

func guardrailCommand() *cobra.Command {
	return cli.Group("guardrail", "Manage guard rails, which limit an account as service control policies do",
		guardrailPutCommand(), guardrailListCommand(), guardrailDeleteCommand())
}

func guardrailPutCommand() *cobra.Command {
	var f admin.Flags
	cmd := &cobra.Command{
		Use: "put ACCOUNT NAME [FILE]", Short: "Create or replace an account's guard rail (FullAWSAccess needs no file)", Args: cli.Arguments(cobra.RangeArgs(2, 3)),
		Example: "  trent operator guardrail put 444455556666 no-deletion no-deletion.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			in := operator.PutGuardrailRequest{Account: args[0], Name: args[1]}
			if len(args) == 3 {
				text, err := textfile.Read(args[2])
				if err != nil {
					return exit.Usage(err)
				}
				in.Document = string(text)
			}
			if err := operator.PutGuardrail.Do(cmd.Context(), &f, in); err != nil {
				return err
			}
			if doc, err := policy.ParseStored(in.Document, policy.Guardrail); err == nil {
				for _, w := range access.Lint(nil, doc, "") {
					_ = terminal.Say(cmd.ErrOrStderr(), "Warning: %s\n", w.Message)
				}
			}
			return nil
		},
	}
	f.Add(cmd)
	return cmd
}

func guardrailListCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "list ACCOUNT", Short: "List an account's guard rails (--format json includes the documents)", Args: cli.Arguments(cobra.ExactArgs(1)),
		Example: "  trent operator guardrail list 444455556666",
	}, operator.ListGuardrails, func(args []string) operator.ByAccount {
		return operator.ByAccount{Account: args[0]}
	}, func(w io.Writer, all []region.Guardrail) error {
		t := cli.NewTable(w, "GUARD RAIL\tUPDATED")
		for _, g := range all {
			set := "-"
			if !g.UpdatedAt.IsZero() {
				set = g.UpdatedAt.Format(time.RFC3339)
			}
			t.Row("%s\t%s", g.Name, set)
		}
		return t.Flush()
	})
}

func guardrailDeleteCommand() *cobra.Command {
	return admin.Command(&cobra.Command{
		Use: "delete ACCOUNT NAME", Short: "Delete a guard rail, unless it is the account's last one", Args: cli.Arguments(cobra.ExactArgs(2)),
		Example: "  trent operator guardrail delete 444455556666 no-deletion",
	}, operator.DeleteGuardrail, func(args []string) operator.DeleteGuardrailRequest {
		return operator.DeleteGuardrailRequest{Account: args[0], Name: args[1]}
	}, nil)
}
