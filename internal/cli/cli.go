// Package cli is what all commands of trent share: groups, the treatment of mistakes in the command
// line, and the formats of output. Each group of commands has a package below it. Commands only
// parse and print.
package cli

import (
	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/terminal"
)

// Root returns the command trent with some subcommands.
func Root(commands ...*cobra.Command) *cobra.Command {
	cmd := Group("trent", "A self-hosted key management service that speaks the AWS KMS API", commands...)
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.PersistentPreRun = func(cmd *cobra.Command, _ []string) { showAll(cmd) }
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return exit.Usage(suggestFlag(cmd, err)) })
	return cmd
}

// Group is a command that only holds others: alone it prints its help, and any other word after it is a mistake, which cobra by
// itself would pass over.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Args: Arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(commands...)
	return cmd
}

// Arguments makes wrong arguments a mistake in the command line.
func Arguments(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return exit.Usage(explainArguments(cmd, args, err))
		}
		return nil
	}
}

// showAll makes a command print through displays.
func showAll(cmd *cobra.Command) {
	cmd.SetOut(&terminal.Display{To: cmd.OutOrStdout()})
	cmd.SetErr(&terminal.Display{To: cmd.ErrOrStderr()})
}
