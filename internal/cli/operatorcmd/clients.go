package operatorcmd

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/client/clientenv"
	"github.com/trentkms/trent/internal/service/operator"
)

func envCommand() *cobra.Command {
	var f admin.Flags
	var credentials bool
	var host, ca, account string
	cmd := &cobra.Command{
		Use: "env", Short: "Print the shell environment for a client of the region", Args: cli.Arguments(cobra.NoArgs),
		Long: "Print the shell environment for a client of the region: endpoints, region and CA certificate. It\n" +
			"works in any POSIX shell, on this machine or another.\n\n" +
			"On a node, --credentials adds root credentials that are valid for one hour. They are recorded in the\n" +
			"audit log and not stored. They work for KMS and STS; as in AWS, IAM requires the root user's access\n" +
			"key.",
		Example: `  eval "$(trent operator env --credentials)"` + "\n  aws kms create-key",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if credentials && f.Remote() != "" {
				return exit.Usage(errors.New("--credentials works only over the admin socket: omit --endpoint and unset " + admin.EndpointEnv))
			}
			s, err := operator.GetClientSettings.Call(cmd.Context(), &f, operator.None{})
			if err != nil {
				return err
			}
			if err := adjustSettings(s, host, ca); err != nil {
				return exit.Usage(err)
			}
			var c *operator.ClientCredentials
			if credentials {
				if c, err = operator.CreateClientCredentials.Call(cmd.Context(), &f, operator.CredentialsRequest{Account: account}); err != nil {
					return err
				}
			}
			return f.Print(cmd.OutOrStdout(), struct {
				operator.ClientSettings
				Credentials *operator.ClientCredentials `json:"credentials,omitempty"`
			}{*s, c}, func(w io.Writer) error {
				_, err := io.WriteString(w, settingsLines(s, c))
				return err
			})
		},
	}
	f.Add(cmd)
	cmd.Flags().BoolVar(&credentials, "credentials", false, "add root credentials that are valid for one hour")
	cmd.Flags().StringVar(&account, "account", "", "account of the credentials (default: the region's first)")
	cmd.Flags().StringVar(&host, "host", "", "host or host:port that clients connect to, such as the load balancer")
	cmd.Flags().StringVar(&ca, "ca", "", "PEM file with the CA certificates that clients must trust")
	return cmd
}

// adjustSettings sets what the node cannot know.
func adjustSettings(s *operator.ClientSettings, host, ca string) error {
	if host != "" {
		scheme, rest, _ := strings.Cut(s.Endpoint, "://")
		_, port, err := net.SplitHostPort(rest)
		if err != nil {
			return err
		}
		if name, given, err := net.SplitHostPort(host); err == nil {
			host, port = name, given
		}
		if !config.HostName(host) && net.ParseIP(host) == nil {
			return fmt.Errorf("--host %s is neither a DNS name nor an IP address, with or without a port", host)
		}
		s.Endpoint = scheme + "://" + net.JoinHostPort(host, port)
	}
	if ca == "" {
		return nil
	}
	text, err := textfile.Read(ca)
	if err != nil {
		return err
	}
	if !x509.NewCertPool().AppendCertsFromPEM(text) {
		return fmt.Errorf("%s contains no PEM certificate", ca)
	}
	s.CA, s.Issuer = string(text), ""
	return nil
}

// settingsLines renders the settings for a shell. Certificates go into a file in the user's home, since SDKs want a path.
func settingsLines(s *operator.ClientSettings, c *operator.ClientCredentials) string {
	var b strings.Builder
	_, rest, _ := strings.Cut(s.Endpoint, "://")
	host, _, _ := net.SplitHostPort(rest)
	e := clientenv.Env{Endpoint: s.Endpoint, Region: s.Region, Host: host}
	if c != nil {
		e.KeyID, e.Secret, e.Token = c.AccessKeyID, []byte(c.SecretAccessKey), c.SessionToken
		fmt.Fprintf(&b, "# The credentials expire at %s.\n", c.Expiration.Format(time.RFC3339))
	}
	if s.Issuer != "" {
		fmt.Fprintf(&b, "# Clients must trust %s, which issued the endpoint's certificate: give its own certificate with --ca.\n", terminal.InLine(s.Issuer))
	}
	if s.CA != "" {
		file := `"$HOME/.trent/` + s.Region + `-ca.pem"`
		fmt.Fprintf(&b, "mkdir -p \"$HOME/.trent\"\nprintf '%%s\\n' %s >%s\nexport AWS_CA_BUNDLE=%s\nexport NODE_EXTRA_CA_CERTS=%s\n", clientenv.ShellQuote(strings.TrimSpace(s.CA)), file, file, file)
	}
	return b.String() + e.Lines()
}
