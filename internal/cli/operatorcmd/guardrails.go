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
			all, err := operator.ListGuardrails.Call(cmd.Context(), &f, operator.ByAccount{Account: in.Account})
			if err != nil {
				all = nil // the guard rail is in force, and is judged alone
			}
			for _, warning := range guardrailWarnings(in.Document, all) {
				_ = terminal.Say(cmd.ErrOrStderr(), "Warning: %s\n", warning)
			}
			return nil
		},
	}
	f.Add(cmd)
	return cmd
}

// guardrailWarnings returns the warnings about a document that was put. Whether secrets are open
// depends on all guard rails of the account, and a new Allow can open a gap in an old one.
func guardrailWarnings(document string, all []region.Guardrail) (warnings []string) {
	if doc, err := policy.ParseStored(document, policy.Guardrail); err == nil {
		for _, w := range access.Lint(nil, doc, "") {
			if w.Code != "SecretsOpen" || all == nil {
				warnings = append(warnings, w.Message)
			}
		}
	}
	var docs []*policy.Policy
	var names []string
	for _, g := range all {
		if doc, err := policy.ParseStored(g.Document, policy.Guardrail); err == nil {
			docs, names = append(docs, doc), append(names, g.Name)
		}
	}
	for i, flaws := range policy.OpenSecrets(nil, docs...) {
		for _, flaw := range flaws {
			warnings = append(warnings, "guard rail "+names[i]+": "+flaw.Message)
		}
	}
	return warnings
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
