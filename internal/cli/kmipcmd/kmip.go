// Package kmipcmd has the commands of trent kmip, which enrol clients and fetch the objects of another server.
package kmipcmd

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/kmipenrol"
)

// Command returns trent kmip.
func Command() *cobra.Command {
	cmd := cli.Group("kmip", "Enrol KMIP clients, renew their certificates, and fetch the keys of another KMIP server",
		enrolCommand(), renewCommand(), retireCommand(), exportCommand())
	cmd.Long = cmd.Short + ".\nThe commands read the environment of the AWS CLI. 'trent secret' manages the keys of a client."
	return cmd
}

// withPort adds KMIP's port to an address that has none.
func withPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), "5696")
}

// pinning is what enrol and renew share: a certificate is made or taken, pinned and described.
type pinning struct {
	certificate, key, requestFile, dir, server, caFile string
	days                                               int

	api       *awsclient.Client
	identity  *kmipenrol.Identity // nil until it is made
	request   *x509.CertificateRequest
	authority []byte
}

func (p *pinning) flags(cmd *cobra.Command, dir string) {
	f := cmd.Flags()
	f.StringVar(&p.certificate, "certificate", "", "file with the client's own certificate (default: make one)")
	f.StringVar(&p.key, "key", "", "file with that certificate's key, which only signs the proof; without it an operator must approve")
	f.StringVar(&p.requestFile, "request", "", "file with the client's certificate signing request, which is signed")
	f.StringVar(&p.dir, "dir", "", "folder for a new certificate, its key and the client's settings (default "+dir+")")
	f.IntVar(&p.days, "days", kmipenrol.DefaultDays, "how long a new certificate is valid")
	f.StringVar(&p.server, "server", "", "address of the KMIP listener (default: the host of the API, port 5696)")
	f.StringVar(&p.caFile, "ca-file", "", "file with the CA of the listener's certificate (default: AWS_CA_BUNDLE)")
}

// prepare finds all mistakes of the command line before anything is changed.
func (p *pinning) prepare(name, dir string) (err error) {
	if p.api, err = awsclient.FromEnvironment(); err != nil {
		return err
	}
	p.dir, p.caFile = cmp.Or(p.dir, dir), cmp.Or(p.caFile, os.Getenv("AWS_CA_BUNDLE"))
	if at, err := url.Parse(p.api.Endpoint()); err == nil {
		p.server = withPort(cmp.Or(p.server, at.Hostname()))
	}
	switch err = kmipenrol.CheckName(name); {
	case err != nil:
	case p.days < 1 || p.days > 36500:
		err = errors.New("--days is 1 to 36500")
	case p.certificate != "" && p.requestFile != "":
		err = errors.New("give --certificate or --request, not both")
	case p.certificate != "":
		p.identity, err = kmipenrol.ReadIdentity(p.certificate, p.key)
	case p.key != "":
		err = errors.New("--key goes with --certificate")
	default:
		if err = cmp.Or(durable.Absent(filepath.Join(p.dir, kmipenrol.KeyFile)), durable.Absent(filepath.Join(p.dir, kmipenrol.CertificateFile))); err != nil {
			err = fmt.Errorf("%w; choose another --dir, or give those files with --certificate and --key", err)
		} else if p.requestFile != "" {
			p.request, err = kmipenrol.ReadRequest(p.requestFile)
		}
	}
	if err == nil && p.caFile != "" {
		p.authority, err = textfile.Read(p.caFile)
	}
	if err != nil {
		return exit.Usage(err)
	}
	return nil
}

func (p *pinning) pin(ctx context.Context, c *kmipenrol.Client, out io.Writer) (err error) {
	switch {
	case p.request != nil:
		if p.identity, err = c.Sign(p.dir, p.request, p.days); err != nil {
			return err
		}
		p.certificate = filepath.Join(p.dir, kmipenrol.CertificateFile) + ", issued by " + filepath.Join(p.dir, kmipenrol.IssuerFile)
	case p.identity == nil:
		if p.identity, err = kmipenrol.MakeIdentity(p.dir, c.Name, p.days); err != nil {
			return err
		}
		if err := kmipenrol.WriteSettings(p.dir, p.server, p.authority); err != nil {
			return err
		}
		p.certificate, p.key = filepath.Join(p.dir, kmipenrol.CertificateFile), filepath.Join(p.dir, kmipenrol.KeyFile)
		if p.authority != nil {
			p.caFile = filepath.Join(p.dir, kmipenrol.AuthorityFile)
		}
	}
	pinned, err := c.Pin(ctx, p.identity)
	if err != nil {
		return err
	}
	cert := p.identity.Certificate
	err = terminal.Say(out, "user         %s\nkeyring      %s\ncertificate  %s, valid until %s\nSHA-256      %s\n\nEnter these in the client:\n\n"+
		"  server       %s\n  CA           %s\n  certificate  %s\n  private key  %s\n",
		c.ARN, c.Keyring, pinned.ID, cert.NotAfter.UTC().Format(time.DateOnly), clientcert.Fingerprint(cert.Raw),
		p.server, cmp.Or(p.caFile, "that of the listener's certificate"), p.certificate, cmp.Or(p.key, "its own"))
	if err == nil && !pinned.Works() {
		err = terminal.Say(out, "\nThe certificate works once an operator has compared its SHA-256 with the client's, and run:\n\n"+
			"  trent operator approve-certificate %s %s\n", c.ARN, pinned.ID)
	}
	return err
}

func enrolCommand() *cobra.Command {
	var p pinning
	var keyring string
	cmd := &cobra.Command{
		Use: "enrol NAME", Aliases: []string{"enroll"}, Short: "Make a client's user, keyring and certificate, and print its settings",
		Example: "  trent kmip enrol nas\n  trent kmip enrol vcenter --request vcenter.csr", Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := p.prepare(args[0], "kmip-"+args[0]); err != nil {
				return err
			}
			c, err := kmipenrol.Enrol(cmd.Context(), p.api, args[0], keyring)
			if err != nil {
				return err
			}
			return p.pin(cmd.Context(), c, cmd.OutOrStdout())
		},
	}
	p.flags(cmd, "kmip-NAME")
	cmd.Flags().StringVar(&keyring, "keyring", "", "key whose secrets the client gets (default: a new one, alias/kmip/NAME)")
	return cmd
}

func renewCommand() *cobra.Command {
	var p pinning
	cmd := &cobra.Command{
		Use: "renew NAME", Short: "Give a client a second certificate; its present one goes on working",
		Example: "  trent kmip renew nas", Args: cli.Arguments(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := p.prepare(args[0], "kmip-"+args[0]+"-"+time.Now().Format(time.DateOnly)); err != nil {
				return err
			}
			c, err := kmipenrol.Find(cmd.Context(), p.api, args[0])
			if err != nil {
				return err
			}
			old, err := c.MakeRoom(cmd.Context())
			if err != nil {
				return err
			}
			if err := p.pin(cmd.Context(), c, cmd.OutOrStdout()); err != nil || len(old) == 0 {
				return err
			}
			return terminal.Say(cmd.OutOrStdout(), "\nOnce the client uses the new certificate, end the old one:\n\n  trent kmip retire %s %s\n", c.Name, old[0].ID)
		},
	}
	p.flags(cmd, "kmip-NAME-DATE")
	return cmd
}

func retireCommand() *cobra.Command {
	return &cobra.Command{
		Use: "retire NAME CERTIFICATE-ID", Short: "Deactivate the certificate that a client had before its renewal",
		Example: "  trent kmip retire nas TA7SMP42TDN5Z26OBPJE7EXAMPLE2345", Args: cli.Arguments(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, args []string) error {
			api, err := awsclient.FromEnvironment()
			if err != nil {
				return err
			}
			c, err := kmipenrol.Find(cmd.Context(), api, args[0])
			if err != nil {
				return err
			}
			if err := c.Retire(cmd.Context(), args[1]); err != nil {
				return err
			}
			return terminal.Say(cmd.OutOrStdout(), "The certificate is inactive. 'aws iam update-signing-certificate' can activate it again.\n")
		},
	}
}
