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
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/clientcert"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/clientcmd"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/kmipenrol"
	"github.com/trentkms/trent/internal/protocol/enrolment"
)

// Command returns trent kmip.
func Command() *cobra.Command {
	cmd := cli.Group("kmip", "Enrol and manage KMIP clients, and fetch the keys of another KMIP server",
		enrolCommand(), clientcmd.List(enrolment.KMIP), renewCommand(), retireCommand(), clientcmd.Remove(enrolment.KMIP, "nas"),
		rekeyCommand(), revokeCommand(), exportCommand())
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
	pfxPasswordFile                                    string
	days                                               int

	api       *awsclient.Client
	identity  *kmipenrol.Identity // nil until it is made
	request   *x509.CertificateRequest
	authority []*x509.Certificate
	written   []string // the files of a new identity
	listener  enrolment.ListenerOutput
	dirGiven  bool
	caWarning string // about caFile
}

func (p *pinning) flags(cmd *cobra.Command, dir string) {
	f := cmd.Flags()
	f.StringVar(&p.certificate, "certificate", "", "file with the client's own certificate (default: make one)")
	f.StringVar(&p.key, "key", "", "file with that certificate's key, which only signs the proof; without it an operator must approve")
	f.StringVar(&p.pfxPasswordFile, "pfx-password-file", "", pfxPasswordUsage)
	f.StringVar(&p.requestFile, "request", "", "file with the client's certificate signing request, which is signed")
	f.StringVar(&p.dir, "dir", "", "folder for a new certificate, its key, the CA file and the client's settings (default "+dir+")")
	f.IntVar(&p.days, "days", kmipenrol.DefaultDays, "how long a new certificate is valid")
	f.StringVar(&p.server, "server", "", "address of the KMIP listener (default: that of the node which answers)")
	f.StringVar(&p.caFile, "ca-file", "", "file with the CA of the listener's certificate (default: the node's answer, or else AWS_CA_BUNDLE)")
}

// prepare finds all mistakes of the command line before anything is changed.
func (p *pinning) prepare(name, dir string) (err error) {
	if p.api, err = awsclient.FromEnvironment(); err != nil {
		return err
	}
	p.dir, p.dirGiven = cmp.Or(p.dir, dir), p.dir != ""
	if p.server != "" {
		p.server = withPort(p.server)
	}
	switch err = kmipenrol.CheckName(name); {
	case err != nil:
	case p.days < 1 || p.days > 36500:
		err = errors.New("--days is 1 to 36500")
	case p.certificate != "" && p.requestFile != "":
		err = errors.New("give --certificate or --request, not both")
	case p.certificate != "":
		err = p.readIdentity()
	case p.key != "" || p.pfxPasswordFile != "":
		err = errors.New("--key and --pfx-password-file go with --certificate")
	case p.requestFile != "":
		p.request, err = kmipenrol.ReadRequest(p.requestFile)
	}
	if err == nil && p.caFile != "" {
		err = p.readCA()
	}
	if err != nil {
		return exit.Usage(err)
	}
	return nil
}

func (p *pinning) readIdentity() error {
	password, err := readPassword(p.pfxPasswordFile)
	if err == nil {
		p.identity, err = kmipenrol.ReadProtectedIdentity(p.certificate, p.key, password)
	}
	return err
}

// checkDir refuses a folder in which a new identity would replace another.
func (p *pinning) checkDir() error {
	if p.identity != nil {
		return nil
	}
	key, certificate := filepath.Join(p.dir, kmipenrol.KeyFile), filepath.Join(p.dir, kmipenrol.CertificateFile)
	if err := cmp.Or(durable.Absent(key), durable.Absent(certificate)); err != nil {
		return exit.Usage(fmt.Errorf("%w; choose another --dir, or give those files with --certificate and --key", err))
	}
	return nil
}

// makeIdentity writes a certificate, unless one is given. It is on the disk before the node knows
// it.
func (p *pinning) makeIdentity(c *kmipenrol.Client) (err error) {
	certificate := filepath.Join(p.dir, kmipenrol.CertificateFile)
	switch {
	case p.request != nil:
		issuer := filepath.Join(p.dir, kmipenrol.IssuerFile)
		p.certificate, p.written = certificate+", issued by "+issuer, []string{certificate, issuer}
		p.identity, err = c.Sign(p.dir, p.request, p.days)
	case p.identity == nil:
		p.certificate, p.key = certificate, filepath.Join(p.dir, kmipenrol.KeyFile)
		p.written = []string{certificate, p.key}
		p.identity, err = kmipenrol.MakeIdentity(p.dir, c.Name, p.days)
	}
	return err
}

// noListener stands for the address of a listener that is off.
const noListener = "none: this node has no KMIP listener. Add one, or name another node's with --server"

// report writes the settings beside a new key, and prints what to enter in the client.
func (p *pinning) report(out io.Writer, c *kmipenrol.Client, id string, active bool) error {
	cert := p.identity.Certificate
	ca, err := p.writeSettings(p.identity)
	if err != nil {
		return err
	}
	err = terminal.Say(out, "user         %s\nkeyring      %s\ncertificate  %s, valid until %s\nSHA-256      %s\n\nEnter these in the client:\n\n"+
		"  server       %s\n  CA           %s\n  certificate  %s\n  private key  %s\n",
		c.ARN, cmp.Or(c.Keyring, "none in this region"), id, cert.NotAfter.UTC().Format(time.DateOnly), clientcert.Fingerprint(cert.Raw),
		cmp.Or(p.server, noListener), ca, p.certificate, cmp.Or(p.key, "its own"))
	if err == nil {
		err = warn(out, p.identity.Warning, p.caWarning, p.listenerWarning())
	}
	if err == nil && !active {
		err = terminal.Say(out, "\nThe certificate works once an operator has compared its SHA-256 with the client's, and run:\n\n"+
			"  trent operator approve-certificate %s %s\n", c.ARN, id)
	}
	return err
}

// ownKeys warns a client of another region against taking this one for a second address of the same
// server.
const ownKeys = "\nThe client is enrolled in another region too. Each region has its own keyring, and none of the other's keys.\n"

func (p *pinning) enrol(ctx context.Context, out io.Writer, name, keyring string) error {
	c, err := kmipenrol.Named(ctx, p.api, name)
	if err != nil {
		return err
	}
	if err := p.findServer(ctx); err != nil {
		return err
	}
	further := c.Enrolled && c.Keyring == ""
	if further && p.identity == nil && p.request == nil {
		have, err := c.Certificates(ctx)
		if err != nil {
			return err
		}
		if i := slices.IndexFunc(have, kmipenrol.Pinned.Works); i >= 0 {
			return p.addRegion(ctx, out, c, keyring, have[i])
		}
	}
	if err := p.checkDir(); err != nil {
		return err
	}
	if err := p.makeIdentity(c); err != nil {
		return err
	}
	made, err := c.Enrol(ctx, keyring, p.identity)
	switch {
	case awsclient.IsRefusal(err):
		for _, file := range p.written {
			_ = os.Remove(file) // a file that stays is reported by the next attempt
		}
		return err
	case err != nil && p.written != nil:
		return fmt.Errorf("%w; the client may be enrolled: keep %s, and repeat the command with --certificate, "+
			"and with --key if the key is there", err, p.dir)
	case err != nil:
		return err
	}
	if err := p.report(out, c, made.CertificateID, made.Active); err != nil || !further {
		return err
	}
	return terminal.Say(out, ownKeys)
}

// addRegion gives a client of another region a keyring here. Its certificate works in all regions.
func (p *pinning) addRegion(ctx context.Context, out io.Writer, c *kmipenrol.Client, keyring string, have kmipenrol.Pinned) error {
	cert, _, err := clientcert.Parse([]byte(have.Body))
	if err != nil {
		return err
	}
	if _, err := c.Enrol(ctx, keyring, nil); err != nil {
		return err
	}
	ca, err := p.writeSettings(&kmipenrol.Identity{Certificate: cert})
	if err != nil {
		return err
	}
	err = terminal.Say(out, "user         %s\nkeyring      %s\n\nEnter these in the client:\n\n"+
		"  server       %s\n  CA           %s\n  certificate  its present one\n"+ownKeys,
		c.ARN, c.Keyring, cmp.Or(p.server, noListener), ca)
	return errors.Join(err, warn(out, p.caWarning, p.listenerWarning()))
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
			return p.enrol(cmd.Context(), cmd.OutOrStdout(), args[0], keyring)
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
			if err := p.checkDir(); err != nil {
				return err
			}
			c, err := kmipenrol.Find(cmd.Context(), p.api, args[0])
			if err != nil {
				return err
			}
			if err := p.findServer(cmd.Context()); err != nil {
				return err
			}
			old, err := c.MakeRoom(cmd.Context())
			if err != nil {
				return err
			}
			if err := p.makeIdentity(c); err != nil {
				return err
			}
			pinned, err := c.Pin(cmd.Context(), p.identity)
			if err != nil {
				return err
			}
			if err := p.report(cmd.OutOrStdout(), c, pinned.ID, pinned.Works()); err != nil || len(old) == 0 {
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
