package operatorcmd

import (
	"cmp"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region"
)

func resetKeyPolicyCommand() *cobra.Command {
	var dryRun bool
	cmd := admin.Command(&cobra.Command{
		Use: "reset-key-policy KEY-ARN", Short: "Reset a key to the default policy, if its account is locked out",
		Long: "Reset a key to the default policy, which delegates to the IAM policies of its account. Principals\n" +
			"that only the current policy allows lose access. Grants are kept.\n\n" +
			"It requires the admin socket or a named operator, and falls under the two-person rule. The account's\n" +
			"audit log records the reset and the previous policy.",
		Example: "  trent operator reset-key-policy arn:aws:kms:eu-central-1:444455556666:key/1234abcd-12ab-34cd-56ef-1234567890ab --dry-run",
		Args:    cli.Arguments(cobra.ExactArgs(1)),
	}, operator.ResetKeyPolicy, func(args []string) operator.ResetKeyPolicyRequest {
		return operator.ResetKeyPolicyRequest{Key: args[0], DryRun: dryRun}
	}, func(w io.Writer, r *region.PolicyReset) error {
		text := "%s has the default policy again. Its policy was:\n\n"
		if r.DryRun {
			text = "%s would get the default policy. Nothing was done. Its policy is:\n\n"
		}
		err := terminal.Say(w, text, r.KeyARN)
		for line := range strings.Lines(r.Previous) {
			err = cmp.Or(err, terminal.Say(w, "%s\n", strings.TrimRight(strings.ReplaceAll(line, "\t", "  "), "\r\n")))
		}
		return err
	})
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the current policy without changing it")
	return cmd
}
