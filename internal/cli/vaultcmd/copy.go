package vaultcmd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
	"github.com/trentkms/trent/internal/client/kvcopy"
	"github.com/trentkms/trent/internal/protocol/vault"
)

func copyCommand() *cobra.Command {
	cmd := command("copy FROM-MOUNT TO-MOUNT", 2, "Copy a KV mount from a running Vault, with its version numbers", "trent vault copy mariadb db",
		func(ctx context.Context, to *awsclient.Client, args []string, out io.Writer) (err error) {
			c := kvcopy.Copy{
				Address: os.Getenv("VAULT_ADDR"), Token: os.Getenv("VAULT_TOKEN"), Namespace: os.Getenv("VAULT_NAMESPACE"),
				Mount: strings.Trim(args[0], "/"), To: to, Keyring: vault.KeyringAlias(strings.Trim(args[1], "/")), Report: out,
			}
			switch {
			case c.Address == "" || c.Token == "":
				return exit.Usage(errors.New("set VAULT_ADDR and VAULT_TOKEN to those of the Vault to copy from"))
			case c.Keyring == "":
				return exit.Usage(fmt.Errorf("%q cannot be the name of a KV mount", args[1]))
			}
			if c.HTTP, err = vaultClient(os.Getenv("VAULT_CACERT")); err != nil {
				return exit.Usage(fmt.Errorf("VAULT_CACERT: %w", err))
			}
			if err := c.Run(ctx); err != nil {
				return fmt.Errorf("stopped after %s; the copy can be repeated: %w", cli.Count(c.Copied, "version"), err)
			}
			if err := terminal.Say(out, "%s copied, %d there already.\n", cli.Count(c.Copied, "version"), c.There); err != nil || c.Refused == 0 {
				return err
			}
			return fmt.Errorf("%s not copied in full", cli.Count(c.Refused, "secret"))
		})
	cmd.Long = cmd.Short + ".\nVAULT_ADDR, VAULT_TOKEN, VAULT_CACERT and VAULT_NAMESPACE name that Vault. Nothing is overwritten, and\n" +
		"a repetition adds the versions that are new."
	return cmd
}

// vaultClient follows no redirect, which would take the token to another host.
func vaultClient(caFile string) (*http.Client, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if caFile != "" {
		pem, err := textfile.Read(caFile)
		if err != nil {
			return nil, err
		}
		pool := x509.NewCertPool()
		if !pool.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s has no certificates", caFile)
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}
	return &http.Client{Transport: transport, Timeout: time.Minute, CheckRedirect: func(*http.Request, []*http.Request) error {
		return errors.New("a redirect is not followed: set VAULT_ADDR to Vault's active node")
	}}, nil
}
