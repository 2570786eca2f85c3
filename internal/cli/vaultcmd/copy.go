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
	"github.com/trentkms/trent/internal/client/transitcopy"
	"github.com/trentkms/trent/internal/protocol/vault"
)

func copyCommand() *cobra.Command {
	var keys transitcopy.Copy
	var gaps []string
	cmd := command("copy FROM-MOUNT TO-MOUNT", 2, "Copy a KV or transit mount from a running Vault, with its version numbers",
		"trent vault copy mariadb db\n  trent vault copy transit transit --make-exportable --dry-run",
		func(ctx context.Context, to *awsclient.Client, args []string, out io.Writer) (err error) {
			from := transitcopy.Vault{Address: os.Getenv("VAULT_ADDR"), Token: os.Getenv("VAULT_TOKEN"), Namespace: os.Getenv("VAULT_NAMESPACE")}
			if from.Address == "" || from.Token == "" {
				return exit.Usage(errors.New("set VAULT_ADDR and VAULT_TOKEN to those of the Vault to copy from"))
			}
			from.HTTP, err = vaultClient(os.Getenv("VAULT_CACERT"))
			if err != nil {
				return exit.Usage(fmt.Errorf("VAULT_CACERT: %w", err))
			}
			mount, target := strings.Trim(args[0], "/"), strings.Trim(args[1], "/")
			if vault.KeyringAlias(target) == "" && vault.AliasPrefix(target) == "" {
				return exit.Usage(fmt.Errorf("%q cannot be the name of a KV mount or a transit mount", target))
			}
			switch transit, err := from.IsTransit(ctx, mount); {
			case err != nil:
				return err
			case transit && len(gaps) > 0:
				return exit.Usage(fmt.Errorf("--allow-gaps is for KV, and %q is a mount of transit", mount))
			case transit:
				keys.From, keys.Mount = from, mount
				keys.To, keys.ToMount = to, target
				return copyKeys(ctx, &keys, out)
			case keys.DryRun || keys.MakeExportable || len(keys.Keys) > 0:
				return exit.Usage(fmt.Errorf("--dry-run, --key and --make-exportable are for transit, and %q is another kind of mount", mount))
			}
			return copySecrets(ctx, &kvcopy.Copy{
				HTTP: from.HTTP, Address: from.Address, Token: from.Token, Namespace: from.Namespace, Mount: mount, To: to, Report: out,
				AllowGaps: gaps,
			}, target)
		})
	cmd.Long = cmd.Short + ".\nVAULT_ADDR, VAULT_TOKEN, VAULT_CACERT and VAULT_NAMESPACE name that Vault. Nothing is overwritten, and\n" +
		"a repetition adds the versions that are new. Transit keys travel wrapped for the HSM, and are checked against Vault."
	f := cmd.Flags()
	f.BoolVar(&keys.DryRun, "dry-run", false, "for transit: say what would be copied, and change nothing on either side")
	f.StringArrayVar(&keys.Keys, "key", nil, "for transit: copy only this key; can be repeated")
	f.BoolVar(&keys.MakeExportable, "make-exportable", false, "for transit: set exportable in Vault where a key needs it, which cannot be undone")
	f.StringArrayVar(&gaps, "allow-gaps", nil, "for KV: the path of a secret that may lack versions whose numbers have passed; can be repeated")
	return cmd
}

func copySecrets(ctx context.Context, c *kvcopy.Copy, target string) error {
	c.Keyring = vault.KeyringAlias(target)
	if c.Keyring == "" {
		return exit.Usage(fmt.Errorf("%q cannot be the name of a KV mount", target))
	}
	if err := c.Run(ctx); err != nil {
		return stopped(c.Copied, err)
	}
	if err := terminal.Say(c.Report, "%s copied, %d there already.\n", cli.Count(c.Copied, "version"), c.There); err != nil || c.Refused == 0 {
		return err
	}
	return fmt.Errorf("%s not copied in full", cli.Count(c.Refused, "secret"))
}

func copyKeys(ctx context.Context, c *transitcopy.Copy, out io.Writer) error {
	if vault.AliasPrefix(c.ToMount) == "" {
		return exit.Usage(fmt.Errorf("%q cannot be the name of a transit mount", c.ToMount))
	}
	c.Report = out
	verb := "copied"
	switch err := c.Run(ctx); {
	case err != nil && c.DryRun:
		return err
	case err != nil:
		return stopped(c.Copied, err)
	case c.DryRun:
		verb = "would be copied"
	}
	err := terminal.Say(out, "%s %s, %d there already, %d not checked against Vault.\n"+
		"Vault's HMACs are good in Trent only for keys of the type hmac, and its ciphertexts only up to a request of 4 MiB.\n"+
		"Keys and versions that Vault makes from now on need another copy.\n", cli.Count(c.Copied, "version"), verb, c.There, c.Unchecked)
	if err == nil && len(c.Partial) > 0 {
		err = terminal.Say(out, "Before you switch Vault off, read the lines of these keys, whose RSA ciphertexts or old versions stay behind: %s\n",
			strings.Join(c.Partial, ", "))
	}
	if err != nil || c.Refused == 0 {
		return err
	}
	advice := ""
	if len(c.Unmovable) > 0 {
		advice = fmt.Sprintf(`. Trent cannot take %s: the manual's page "Move to Trent" shows how to encrypt data again`, strings.Join(c.Unmovable, ", "))
	}
	return fmt.Errorf("%s not copied in full%s", cli.Count(c.Refused, "key"), advice)
}

func stopped(versions int, cause error) error {
	return fmt.Errorf("stopped after %s; the copy can be repeated: %w", cli.Count(versions, "version"), cause)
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
