// Package devcmd has the command trent dev.
package devcmd

import (
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/dev"
)

// Command returns trent dev.
func Command() *cobra.Command {
	var o dev.Options
	var pprof string
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a development server with an embedded HSM and no setup",
		Long: "Run a development server with an embedded HSM and the KMS API on a loopback address. Data is kept\n" +
			"between runs. Client settings are printed and written to <data>/env.sh.",
		Args: cli.Arguments(cobra.NoArgs),
		Example: "  trent dev\n" +
			"  trent dev --demo\n" +
			"  trent dev --regions us-east-1,eu-west-1",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			if pprof != "" {
				stop, err := servePprof(pprof)
				if err != nil {
					return err
				}
				defer stop()
			}
			o.RegionGiven = cmd.Flags().Changed("region")
			return o.Run(cmd.Context(), cmd.OutOrStdout())
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Listen, "listen", "127.0.0.1:7600", "address of the API")
	f.IntVar(&o.Nodes, "nodes", 1, "number of nodes; additional nodes use the next ports")
	f.StringVar(&o.Data, "data", "./trent-data", "data directory")
	f.StringVar(&o.Region, "region", "us-east-1", "name of the region")
	f.StringVar(&o.Regions, "regions", "", "comma-separated names of federated regions, each with its own endpoint, data and HSM")
	f.StringVar(&o.Account, "account", "111122223333", "account ID")
	f.BoolVar(&o.Demo, "demo", false, "fill the account with keys, users and live traffic, to try the console")
	f.BoolVar(&o.TLS, "tls", false, "serve HTTPS with a CA created in the data directory")
	f.BoolVar(&o.XKS, "xks", false, "serve the key foo to external key stores on the API address; settings go to <data>/xks.json")
	f.BoolVar(&o.KMIP, "kmip", false, "serve KMIP; a client's certificate and pykmip.conf are written to <data>/kmip")
	f.StringVar(&o.KMIPListen, "kmip-listen", "127.0.0.1:5696", "KMIP address; additional nodes use the next ports")
	f.StringArrayVar(&o.Routes, "route", nil, "route to an external key store proxy without a public address, as HOST=ADDRESS[,CA-FILE]")
	f.StringVar(&o.AccessKey, "access-key", "", "access key id to use (random if not given)")
	f.StringVar(&o.SecretKey, "secret-key", "", "secret access key to use (random if not given)")
	f.StringVar(&o.Seed, "seed", "", "file of keys to create with fixed IDs and material; local-kms seed files work unchanged")
	f.BoolVar(&o.Vault, "vault", false, "serve Vault's API with the mounts transit and secret, on the address of the API; env.sh has a token")
	f.StringVar(&o.HSM, "hsm", "embedded", "embedded, or the path of a PKCS#11 module")
	f.StringVar(&o.HSMToken, "hsm-token", "", "label of the PKCS#11 token")
	f.StringVar(&o.HSMPINFile, "hsm-pin-file", "", "file with the PKCS#11 PIN (else the environment variable "+dev.PINEnv+")")
	f.StringVar(&o.LogLevel, "log-level", "warn", "debug, info, warn or error")
	f.StringVar(&o.Quotas, "quota-profile", "none", "request quotas: none, or aws to throttle as AWS does")
	f.StringVar(&pprof, "pprof", "", "loopback address for Go's profiler")
	_ = f.MarkHidden("pprof") // fails for unknown flags only
	return cmd
}
