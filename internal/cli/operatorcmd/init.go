package operatorcmd

import (
	"encoding/json"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/setup"
)

func initCommand() *cobra.Command {
	var (
		c                        configFlags
		credentials, recoveryKey string
		form                     cli.Format
		ifNew                    bool
	)
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Create a new region on this node",
		Long: "Create a new region on this node: its domain key, inside the HSM, and its first account, whose root\n" +
			"credentials are printed once. The server must not be running.\n\n" +
			"Flags that name a setting are tested and written into the configuration first, which takes root\n" +
			"for /etc/trent/node.hcl. --address turns on the API with TLS and the console (port 7600), health\n" +
			"and metrics (7601), and the cluster port (7602). --kmip and --vault add their listeners, which\n" +
			"nodes that join get too. Without such flags the file is used as it is.",
		Example: "  trent operator init --region eu-central-1 --address 10.0.0.1 --tls-name kms.example.internal \\\n" +
			"    --seal tpm --recovery-key recovery.key.pub --backup-target s3://example-backup/eu-central-1/",
		Args: cli.Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			if ifNew {
				if done, err := c.hasNode(); err != nil || done {
					return err
				}
			}
			var public []byte
			if recoveryKey != "" {
				if public, err = readPublic(recoveryKey); err != nil {
					return exit.Usage(err)
				}
			}
			cfg, err := c.load(cmd, nil)
			if err != nil {
				return err
			}
			if !c.given() { // otherwise load has tested the target
				try := func() error { return refuse(cmd, targetFindings(cmd.Context(), cfg)) }
				if err := setup.AsOwner(cfg, try); err != nil {
					return err
				}
			}
			create := func(deliver func(setup.Region) error) error {
				return c.asNode(cfg, func() error { return setup.Init(cmd.Context(), cfg, public, deliver) })
			}
			if credentials != "" {
				return setup.Into(credentials, create)
			}
			return create(func(r setup.Region) error { return printInit(cmd.OutOrStdout(), form, r) })
		},
	}
	c.addOfFirstNode(cmd)
	f := cmd.Flags()
	f.StringVar(&recoveryKey, "recovery-key", "", "register this recovery key: the FILE.pub of 'trent operator recovery-key generate', or the directory of a ceremony")
	f.BoolVar(&ifNew, "if-new", false, "do nothing if the data directory already contains a node")
	f.StringVar(&credentials, "credentials-file", "", "write the result to this file as JSON, readable by its owner only, instead of printing it")
	cli.FormatFlag(cmd, &form)
	return cmd
}

// startHint says how a new node starts.
const startHint = "Start the node with 'systemctl enable --now trent' if a package installed it, otherwise with 'trent server' and the same --config."

func printInit(out io.Writer, form cli.Format, r setup.Region) error {
	if form == cli.FormatJSON {
		return json.NewEncoder(out).Encode(r) //nolint:gosec // the secret is what init prints
	}
	hint := startHint
	if r.RecoveryKey != "" {
		hint = "Recovery key " + r.RecoveryKey + " is registered.\n" + hint
	}
	_, err := fmt.Fprintf(out, `Region %s was created. This node is %s of cluster %s.

Root credentials of account %s. They are shown once; keep them safe:

  AWS_ACCESS_KEY_ID=%s
  AWS_SECRET_ACCESS_KEY=%s

%s
`, r.Region, r.NodeID, r.ClusterID, r.Account, r.AccessKeyID, r.SecretAccessKey, hint)
	return err
}
