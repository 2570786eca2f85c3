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
	cmd.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		showAll(cmd)
		if err := cmd.ValidateRequiredFlags(); err != nil {
			return exit.Usage(err)
		}
		return nil
	}
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return exit.Usage(suggestFlag(cmd, err)) })
	cmd.InitDefaultCompletionCmd()
	cmd.InitDefaultHelpCmd()
	refuseUnknown(cmd)
	return cmd
}

// refuseUnknown makes an unknown subcommand a mistake throughout a tree of commands. Left alone,
// cobra prints help and reports success. A group without arguments still prints its help.
func refuseUnknown(cmd *cobra.Command) {
	switch {
	case !cmd.Runnable():
		cmd.Args = Arguments(cobra.NoArgs)
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	case cmd.Name() == "help":
		cmd.Args = helpTopic
	}
	for _, sub := range cmd.Commands() {
		refuseUnknown(sub)
	}
}

// helpTopic checks that the arguments of help name a command.
func helpTopic(help *cobra.Command, args []string) error {
	cmd, rest, err := help.Root().Find(args)
	if err != nil || !cmd.HasSubCommands() {
		return err
	}
	return cmd.ValidateArgs(rest)
}

// Group returns a command that only holds others.
func Group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{Use: use, Short: short}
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
