package iamcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/cmd/trent/textfile"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/client/awsclient"
)

func iamProvidersCommand() *cobra.Command {
	return &cobra.Command{
		Use: "providers", Short: "List the OpenID Connect providers and where their keys come from", Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent iam providers",
		RunE: withIAM(func(ctx context.Context, c *awsclient.Client, out io.Writer) error {
			all, err := c.Providers(ctx)
			if err != nil {
				return err
			}
			t := cli.NewTable(out, "PROVIDER\tCLIENT IDS\tKEYS")
			for _, p := range all {
				keys := "fetched from the issuer"
				if p.KeySet != "" {
					keys = "from a file"
				}
				if p.IgnoresAzp {
					keys += " (ignores azp: registered before 0.3.0)"
				}
				t.Row("%s\t%s\t%s", p.ARN, list(p.ClientIDs), keys)
			}
			return t.Flush()
		}),
	}
}

// maxKeySetFile bounds a file of keys, in bytes: the service's own limit plus white space.
const maxKeySetFile = 1 << 20

func iamProviderKeysCommand() *cobra.Command {
	var fetch bool
	cmd := &cobra.Command{
		Use: "provider-keys ARN [FILE]", Short: "Set an OpenID Connect provider's keys from a file, or fetch them from the issuer again",
		Long: "Set an OpenID Connect provider's keys from a JSON Web Key Set file, for sites that cannot reach the\n" +
			"issuer. Trent then stops fetching keys, so load a new file whenever the issuer rotates them. --fetch\n" +
			"switches back to fetching from the issuer.",
		Args:    cli.Arguments(cobra.RangeArgs(1, 2)),
		Example: "  trent iam provider-keys arn:aws:iam::111122223333:oidc-provider/sso.example.com jwks.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			if fetch == (len(args) == 2) {
				return exit.Usage(errors.New("give either a FILE or --fetch"))
			}
			in := url.Values{"OpenIDConnectProviderArn": {args[0]}, "KeySet": {""}}
			if !fetch {
				text, err := readKeySet(args[1])
				if err != nil {
					return exit.Usage(err)
				}
				in.Set("KeySet", text)
			}
			return withIAM(func(ctx context.Context, c *awsclient.Client, _ io.Writer) error {
				return c.IAM(ctx, "PutOpenIDConnectProviderKeys", in, nil)
			})(cmd, nil)
		},
	}
	cmd.Flags().BoolVar(&fetch, "fetch", false, "fetch the keys from the issuer")
	return cmd
}

func readKeySet(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = f.Close() }()
	b, err := io.ReadAll(io.LimitReader(f, maxKeySetFile+1))
	switch {
	case err != nil:
		return "", err
	case len(b) > maxKeySetFile:
		return "", fmt.Errorf("%s is larger than %d bytes", path, maxKeySetFile)
	}
	text, err := textfile.Decode(b)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return strings.TrimSpace(string(text)), nil
}
