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
		Short: "Run one node with an embedded HSM and no set-up",
		Long: "Run one node: Raft on disk, an embedded HSM, the KMS API on a loopback address.\n" +
			"Data is kept between runs. What a client needs is printed and written to <data>/env.sh.",
		Args: cli.Arguments(cobra.NoArgs),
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
	f.IntVar(&o.Nodes, "nodes", 1, "nodes of the region; further ones serve the API on the next ports")
	f.StringVar(&o.Data, "data", "./trent-data", "data directory")
	f.StringVar(&o.Region, "region", "us-east-1", "name of the region")
	f.StringVar(&o.Regions, "regions", "", "names of several regions, separated by commas: federated, each with its own endpoint, data and HSM")
	f.StringVar(&o.Account, "account", "111122223333", "id of the account")
	f.BoolVar(&o.Demo, "demo", false, "fill the account with keys, users and live traffic, to try the console")
	f.BoolVar(&o.TLS, "tls", false, "serve HTTPS with a certificate authority made in the data directory")
	f.BoolVar(&o.XKS, "xks", false, "serve a key foo to external key stores, on the address of the API; how is written to <data>/xks.json")
	f.BoolVar(&o.KMIP, "kmip", false, "serve KMIP; a client's certificate and pykmip.conf are written to <data>/kmip")
	f.StringVar(&o.KMIPListen, "kmip-listen", "127.0.0.1:5696", "address of KMIP; further nodes take the next ports")
	f.StringArrayVar(&o.Routes, "route", nil, "way to the proxy of an external key store, HOST=ADDRESS[,CA-FILE]; without one it must have a public address")
	f.StringVar(&o.AccessKey, "access-key", "", "access key id to use (random if not given)")
	f.StringVar(&o.SecretKey, "secret-key", "", "secret access key to use (random if not given)")
	f.StringVar(&o.Seed, "seed", "", "file with keys to make, with fixed ids and material; a seed file of local-kms works as it is")
	f.BoolVar(&o.Vault, "vault", false, "serve Vault's API with the mounts transit and secret, on the address of the API; env.sh has a token")
	f.StringVar(&o.HSM, "hsm", "embedded", "embedded, or the path of a PKCS#11 module")
	f.StringVar(&o.HSMToken, "hsm-token", "", "label of the PKCS#11 token")
	f.StringVar(&o.HSMPINFile, "hsm-pin-file", "", "file with the PKCS#11 PIN (else the environment variable "+dev.PINEnv+")")
	f.StringVar(&o.LogLevel, "log-level", "warn", "debug, info, warn or error")
	f.StringVar(&o.Quotas, "quota-profile", "none", "request quotas: none, or aws to meet ThrottlingException as in AWS")
	f.StringVar(&pprof, "pprof", "", "loopback address for Go's profiler")
	_ = f.MarkHidden("pprof") // fails for unknown flags only
	return cmd
}
