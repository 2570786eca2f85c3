package operatorcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/admin"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/setup"
	"github.com/trentkms/trent/internal/service/operator"
)

func sealCommand() *cobra.Command {
	return cli.Group("seal", "Change or replace the PIN or seal of this node's embedded HSM", sealChangeCommand(), sealRecoverCommand())
}

const oldCopies = "Old copies of the token file, such as disk backups, still open with the old PIN or seal and contain\n" +
	"the domain key. Once every node is changed, run 'trent operator rotate-domain-key --destroy-old'."

func sealChangeCommand() *cobra.Command {
	f := admin.Flags{Local: true}
	var oldPIN, oldConfig string
	cmd := &cobra.Command{
		Use: "change", Short: "Switch the embedded HSM to the PIN or seal in the configuration", Args: cli.Arguments(cobra.NoArgs),
		Long: "Switch the embedded HSM to the PIN or seal in the configuration. Edit the hsm block first.\n\n" +
			"A running node rereads its configuration and keeps serving. Only a stopped node needs the old PIN or\n" +
			"seal. If the change is interrupted, the token opens with either the old or the new one: run the\n" +
			"command again.",
		Example: "  trent operator seal change\n  runuser -u trent -- trent operator seal change --old-pin-file /etc/trent/hsm.pin",
		RunE: func(cmd *cobra.Command, _ []string) error {
			out, err := changeSeal(cmd, &f, oldPIN, oldConfig)
			if err != nil {
				return err
			}
			if out.NoRecoveryKey {
				_ = terminal.Say(cmd.ErrOrStderr(), "WARNING: %s\n", setup.NoRecoveryKey)
			}
			return f.Print(cmd.OutOrStdout(), out, func(w io.Writer) error {
				err := terminal.Say(w, "The token now opens as %s says. Protection: %s.\n", cmp.Or(out.Config, "the configuration"), out.Protection)
				if !out.Audited {
					err = errors.Join(err, terminal.Say(w, "The change may be missing from the audit log: the node is stopped or has no quorum.\n"))
				}
				_, e := fmt.Fprintln(w, oldCopies)
				return errors.Join(err, e)
			})
		},
	}
	f.Add(cmd)
	cmd.Flags().StringVar(&oldPIN, "old-pin-file", "", "for a stopped node: file with the token's current PIN")
	cmd.Flags().StringVar(&oldConfig, "old-config", "", "for a stopped node: configuration whose hsm block currently opens the token")
	return cmd
}

func changeSeal(cmd *cobra.Command, f *admin.Flags, oldPIN, oldConfig string) (*operator.SealChanged, error) {
	if oldPIN != "" && oldConfig != "" {
		return nil, exit.Usage(errors.New("give --old-pin-file or --old-config, not both"))
	}
	if f.Socket != "" {
		return operator.ChangeSeal.Call(cmd.Context(), f, operator.None{})
	}
	cfg, err := config.Load(f.Config)
	if err != nil {
		return nil, exit.Usage(err)
	}
	if c, err := net.Dial("unix", cfg.AdminSocket); err == nil {
		_ = c.Close()
		return operator.ChangeSeal.Call(cmd.Context(), f, operator.None{})
	}
	old := cfg.HSM
	if oldPIN != "" {
		old = config.HSM{Kind: "embedded", PINFile: oldPIN}
	}
	if oldConfig != "" {
		before, err := config.Load(oldConfig)
		if err != nil {
			return nil, exit.Usage(err)
		}
		old = before.HSM
	}
	if err := cli.ProtectProcess(); err != nil {
		return nil, err
	}
	defer setup.KeepOwner(cfg, node.NewLogger(cfg.Log))()
	return setup.ChangeSeal(cmd.Context(), cfg, old)
}

func sealRecoverCommand() *cobra.Command {
	var path, keyFile, passphrase string
	var custodians shareFlags
	var form cli.Format
	cmd := &cobra.Command{
		Use: "recover", Short: "Recover a node whose PIN or seal is lost, using the recovery key", Args: cli.Arguments(cobra.NoArgs),
		Long: "Recover a stopped node whose PIN or seal is lost. This creates a new token, protected as configured,\n" +
			"and uses the recovery key to restore the domain key from the node's data. No snapshot is needed and\n" +
			"no change is lost. The old token is kept.",
		Example: "  runuser -u trent -- trent operator seal recover --recovery-key recovery.key --passphrase-file -",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return exit.Usage(err)
			}
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			key, err := custodians.keyOr(cmd, keyFile, passphrase)
			if err != nil {
				return err
			}
			if key == nil {
				return exit.Usage(errNoRecoveryKey)
			}
			defer setup.KeepOwner(cfg, node.NewLogger(cfg.Log))()
			kept, err := setup.RecoverSeal(cmd.Context(), cfg, key)
			if err != nil {
				return err
			}
			if form == cli.FormatJSON {
				return encode(cmd.OutOrStdout(), map[string]string{"protection": node.Protection(cfg.HSM), "kept": kept})
			}
			return terminal.Say(cmd.OutOrStdout(), "The node has a new token and can start. Protection: %s. The old token: %s\n",
				node.Protection(cfg.HSM), cmp.Or(kept, "there was none"))
		},
	}
	cmd.Flags().StringVar(&path, "config", "", config.Usage)
	cmd.Flags().StringVar(&keyFile, "recovery-key", "", "a recovery key of the region")
	passphraseFlag(cmd, &passphrase)
	custodians.add(cmd)
	cli.FormatFlag(cmd, &form)
	return cmd
}
