package operatorcmd

import (
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
	"github.com/trentkms/trent/region/iam"
)

func approveCertificateCommand() *cobra.Command {
	var dryRun bool
	cmd := admin.Command(&cobra.Command{
		Use: "approve-certificate USER-ARN CERTIFICATE-ID", Short: "Approve a user's client certificate and activate it",
		Long: "Approve a user's client certificate and activate it. Use this for appliances that cannot export\n" +
			"their private key.\n\n" +
			"First compare the fingerprint with the appliance's, and check with its owner: the appliance will\n" +
			"store its keys in that user's account.",
		Example: "  trent operator approve-certificate arn:aws:iam::111122223333:user/vcenter TA7SMP42TDN5Z26OBPJE7EXAMPLE2345 --dry-run",
		Args:    cli.Arguments(cobra.ExactArgs(2)),
	}, operator.ApproveCertificate, func(args []string) operator.ApproveCertificateRequest {
		return operator.ApproveCertificateRequest{User: args[0], CertificateID: args[1], DryRun: dryRun}
	}, func(w io.Writer, a *iam.Approval) error {
		result := "The certificate is approved and active."
		if a.DryRun {
			result = "Nothing was done."
		}
		return terminal.Say(w, "user     %s\nsubject  %s\nSHA-256  %s\nexpires  %s\n\n%s\n",
			a.User, a.Subject, a.Fingerprint, a.Expires.UTC().Format(time.RFC3339), result)
	})
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show the certificate without approving it")
	return cmd
}
