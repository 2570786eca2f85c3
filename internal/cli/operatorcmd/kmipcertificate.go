package operatorcmd

import (
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/service/operator"
)

func kmipCertificateCommand() *cobra.Command {
	return cli.Group("kmip-certificate", "Show or replace the server certificate of the KMIP listeners",
		showKMIPCertificateCommand(), replaceKMIPCertificateCommand())
}

func showKMIPCertificateCommand() *cobra.Command {
	var asPEM bool
	cmd := admin.Command(&cobra.Command{
		Use: "show", Short: "Show the certificate's names, fingerprint and expiry", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent operator kmip-certificate show\n  trent operator kmip-certificate show --pem > server.pem",
	}, operator.GetKMIPCertificate, nil, func(w io.Writer, c *operator.KMIPCertificate) error {
		if asPEM {
			cert, _, err := clientcert.Parse([]byte(c.Certificate))
			if err != nil {
				return err
			}
			return pem.Encode(w, &pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})
		}
		return printKMIPCertificate(w, c)
	})
	cmd.Flags().BoolVar(&asPEM, "pem", false, "print the certificate itself")
	return cmd
}

// pinsBreak is said before and after a replacement.
const pinsBreak = "Clients that trust the CA need no change. One that pins the certificate, as vCenter can, " +
	"gets no keys until it trusts the new one"

func replaceKMIPCertificateCommand() *cobra.Command {
	var f admin.Flags
	var in operator.KMIPCertificateRequest
	var dryRun, yes bool
	cmd := &cobra.Command{
		Use: "replace", Short: "Give all nodes a new certificate with a new key", Args: cli.Arguments(cobra.NoArgs),
		Long: "Give all nodes a new certificate with a new key, without a restart. It has the present one's names,\n" +
			"and those of all nodes' KMIP listeners.\n\n" + strings.Replace(pinsBreak, "can, ", "can,\n", 1) + ".",
		Example: "  trent operator kmip-certificate replace --dry-run\n" +
			"  trent operator kmip-certificate replace --add-name kmip.example.internal --yes",
		RunE: func(cmd *cobra.Command, _ []string) error {
			in.DryRun = dryRun || !yes
			c, err := operator.ReplaceKMIPCertificate.Call(cmd.Context(), &f, in)
			if err != nil {
				return err
			}
			if !dryRun && !yes {
				return exit.Held(fmt.Errorf("the new certificate would name %s. %s Confirm with --yes",
					strings.Join(c.Names, ", "), strings.TrimSpace(pinsBreak+". "+terminal.InLine(c.Warning))))
			}
			return f.Print(cmd.OutOrStdout(), c, func(w io.Writer) error {
				result := "The certificate is replaced. " + pinsBreak
				if dryRun {
					result = "Nothing was done"
				}
				return errors.Join(printKMIPCertificate(w, c), terminal.Say(w, "\n%s.\n", result))
			})
		},
	}
	f.Add(cmd)
	flags := cmd.Flags()
	flags.StringSliceVar(&in.Add, "add-name", nil, "a further DNS name or IP address, such as a future node's; repeatable")
	flags.StringSliceVar(&in.Drop, "drop-name", nil, "a name to leave out, such as a removed node's; repeatable")
	flags.BoolVar(&dryRun, "dry-run", false, "show the names, without changing anything")
	flags.BoolVar(&yes, "yes", false, "confirm that clients which pin the certificate will be given the new one")
	return cmd
}

func printKMIPCertificate(w io.Writer, c *operator.KMIPCertificate) error {
	err := terminal.Say(w, "names    %s\n", strings.Join(c.Names, ", "))
	if err == nil && c.Fingerprint != "" {
		err = terminal.Say(w, "SHA-256  %s\nexpires  %s\n", c.Fingerprint, c.Expires.UTC().Format(time.RFC3339))
	}
	if err == nil && len(c.Unasked) > 0 {
		err = terminal.Say(w, "\nThese nodes did not answer, so names of theirs may be missing: %s.\n", strings.Join(c.Unasked, ", "))
	}
	if err == nil && c.Warning != "" {
		err = terminal.Say(w, "\nWARNING: %s\n", c.Warning)
	}
	return err
}
