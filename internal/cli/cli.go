// Package cli is what all commands of trent share: groups, the treatment of mistakes in the command
// line, and the formats of output. Each group of commands has a package below it. Commands only
// parse and print.
package cli

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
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
	addExamples(cmd)
	return cmd
}

// builtinExamples are for the commands that cobra adds.
var builtinExamples = map[string]string{
	"trent help":                  "  trent help operator snapshot restore",
	"trent completion bash":       "  trent completion bash > /etc/bash_completion.d/trent",
	"trent completion fish":       "  trent completion fish > ~/.config/fish/completions/trent.fish",
	"trent completion powershell": "  trent completion powershell | Out-String | Invoke-Expression",
	"trent completion zsh":        `  trent completion zsh > "${fpath[1]}/_trent"`,
}

// groupExamples is how many examples a group takes from its commands.
const groupExamples = 4

// addExamples gives each group without examples the first one of some of its commands.
func addExamples(cmd *cobra.Command) {
	var all []string
	for _, sub := range cmd.Commands() {
		addExamples(sub)
		if first := firstExample.FindString(sub.Example); first != "" && !sub.Hidden && len(all) < groupExamples {
			all = append(all, first)
		}
	}
	cmd.Example = cmp.Or(cmd.Example, builtinExamples[cmd.CommandPath()], strings.Join(all, "\n"))
}

// firstExample matches the first line of a text, with its continuation lines.
var firstExample = regexp.MustCompile(`^(?:.*\\\n)*.*`)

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
