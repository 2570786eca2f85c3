// Command trent is the whole of Trent in one binary: trent dev (one node, no set-up), trent server (a node of a region),
// and the operator's commands.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/node"
)

func main() {
	runtime.MemProfileRate = 0 // each sample walks a request's stack; --pprof turns them on again
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // the first signal drains, a second one ends the process at once
	if err := root().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(&display{to: os.Stderr}, "trent:", err)
		os.Exit(exit.Code(err))
	}
}

func root() *cobra.Command {
	cmd := group("trent", "A self-hosted key management service that speaks the AWS KMS API",
		devCommand(), serverCommand(), operatorCommand(), auditCommand(), iamCommand(), kubernetesKMSCommand(), hsmWorkerCommand(), versionCommand())
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	cmd.Version = node.Version
	cmd.SetVersionTemplate(versionText())
	cmd.PersistentPreRun = func(cmd *cobra.Command, _ []string) { showAll(cmd) }
	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return exit.Usage(suggestFlag(cmd, err)) })
	return cmd
}

// group is a command that only holds others: alone it prints its help, and any other word after it is a mistake, which cobra by
// itself would pass over.
func group(use, short string, commands ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use: use, Short: short, Args: arguments(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(commands...)
	return cmd
}

// arguments makes wrong arguments a mistake in the command line.
func arguments(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return exit.Usage(explainArguments(cmd, args, err))
		}
		return nil
	}
}

// format is the flag --format: text for people, json for programs.
type format string

const (
	formatText format = "text"
	formatJSON format = "json"
)

func formatFlag(cmd *cobra.Command, f *format) {
	*f = formatText
	cmd.Flags().Var(f, "format", "text or json")
}

// String implements pflag.Value.
func (f *format) String() string { return string(*f) }

// Type implements pflag.Value.
func (f *format) Type() string { return "string" }

// Set implements pflag.Value.
func (f *format) Set(v string) error {
	if *f = format(v); *f != formatText && *f != formatJSON {
		return errors.New("it is text or json")
	}
	return nil
}
