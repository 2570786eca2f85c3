// Package operatorcmd has the commands of trent operator, which set up and manage nodes and
// regions.
package operatorcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/internal/server/setup"
)

// Command returns trent operator.
func Command() *cobra.Command {
	cmd := cli.Group("operator", "Set up and manage nodes and regions", initCommand(), accountCommand(), joinCommand(), joinTokenCommand(), envCommand(), checkCommand(), membersCommand(), nodesCommand(), removeCommand(), stepDownCommand(),
		switchoverCommand(),
		setBackTimeCommand(), statusCommand(), snapshotCommand(), backupCommand(), hsmCommand(), sealCommand(), quotasCommand(), guardrailCommand(), rotateCommand(), recoveryKeyCommand(), operatorsCommand(), confirmationsCommand(), xksCommand(), recoverCommand(), debugCommand(),
		regionCommand(), podCommand(), resetKeyPolicyCommand(),
		approveCertificateCommand(), kmipCertificateCommand())
	cmd.Example = "  trent operator status\n  trent operator members\n  trent operator snapshot save region.snapshot"
	cmd.AddCommand(formerCommands()...)
	return cmd
}

func hsmCommand() *cobra.Command {
	var (
		path string
		form cli.Format
	)
	cmd := &cobra.Command{
		Use:     "hsm",
		Short:   "Show what the node's HSM can do",
		Args:    cli.Arguments(cobra.NoArgs),
		Example: "  trent operator hsm --config /etc/trent/node.hcl",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return exit.Usage(err)
			}
			defer setup.KeepOwner(cfg, node.NewLogger(cfg.Log))()
			log := node.NewLoggerFrom("warn", cfg.Log)
			m, err := node.OpenHSM(cfg, false, log)
			if err != nil {
				if token := node.ExplainToken(cfg, err, log); token != nil {
					return errors.Join(printUnfit(cmd.OutOrStdout(), form, token), err)
				}
				return err
			}
			defer func() { _ = m.Close() }()
			return printHSM(cmd.OutOrStdout(), form, m)
		},
	}
	cmd.Flags().StringVar(&path, "config", "", config.Usage)
	cli.FormatFlag(cmd, &form)
	return cmd
}

func printUnfit(out io.Writer, form cli.Format, t *node.UnfitToken) error {
	if form == cli.FormatJSON {
		return encode(out, t)
	}
	err := terminal.Say(out, "%s %s, firmware %s, serial %s, token %q cannot run a node.\n", t.Manufacturer, t.Model, t.Firmware, t.Serial, t.Label)
	list := func(title string, lines []string) {
		if len(lines) > 0 {
			_, e := fmt.Fprintf(out, "\n%s:\n  %s\n", title, strings.Join(lines, "\n  "))
			err = errors.Join(err, e)
		}
	}
	list("it lacks, and every node needs", t.Required)
	list("it also lacks", t.Missing)
	return errors.Join(err, terminal.Say(out, "\nMechanisms that it lists were not tried, so it may lack more.\nAs a seal for the embedded HSM: %s\n", t.Seal))
}

// hsmReport is the output of operator hsm.
type hsmReport struct {
	hsm.Info
	Keys    []string `json:"keys"`
	Missing []string `json:"missing"`
}

func printHSM(out io.Writer, form cli.Format, m hsm.Module) error {
	caps := m.Capabilities()
	r := hsmReport{Info: m.Info(), Missing: caps.Gaps()}
	for use, algorithms := range caps.Keys {
		names := make([]string, len(algorithms))
		for i, a := range algorithms {
			names[i] = a.String()
		}
		r.Keys = append(r.Keys, fmt.Sprintf("%s %s: %s", use.Type, use.Usage, strings.Join(names, ", ")))
	}
	slices.Sort(r.Keys)
	if form == cli.FormatJSON {
		return json.NewEncoder(out).Encode(r)
	}
	_, err := fmt.Fprintf(out, "%s HSM %s %s, firmware %s, serial %s, token %q, FIPS %s\n\nkeys:\n  %s\n",
		r.Kind, r.Manufacturer, r.Model, r.Firmware, r.Serial, r.Label, r.FIPS, strings.Join(r.Keys, "\n  "))
	if len(r.Missing) > 0 {
		_, e := fmt.Fprintf(out, "\nnot available (such operations answer UnsupportedOperationException):\n  %s\n", strings.Join(r.Missing, "\n  "))
		err = errors.Join(err, e)
	}
	return err
}
