// Command trent is the whole of Trent in one binary: trent dev (one node, no set-up), trent server (a node of a region),
// and the operator's commands.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/base/terminal"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/cli/accesscmd"
	"github.com/trentkms/trent/internal/cli/auditcmd"
	"github.com/trentkms/trent/internal/cli/devcmd"
	"github.com/trentkms/trent/internal/cli/iamcmd"
	"github.com/trentkms/trent/internal/cli/kmipcmd"
	"github.com/trentkms/trent/internal/cli/kubecmd"
	"github.com/trentkms/trent/internal/cli/operatorcmd"
	"github.com/trentkms/trent/internal/cli/secretcmd"
	"github.com/trentkms/trent/internal/cli/servercmd"
	"github.com/trentkms/trent/internal/cli/stackcmd"
	"github.com/trentkms/trent/internal/cli/vaultcmd"
	"github.com/trentkms/trent/internal/server/node"
)

func main() {
	runtime.MemProfileRate = 0 // each sample walks a request's stack; --pprof turns them on again
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // the first signal drains, a second one ends the process at once
	if err := root().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(&terminal.Display{To: os.Stderr}, "trent:", err)
		os.Exit(exit.Code(err))
	}
}

func root() *cobra.Command {
	cmd := cli.Root(devcmd.Command(), servercmd.Command(), operatorcmd.Command(), auditcmd.Command(), iamcmd.Command(),
		accesscmd.Command(), accesscmd.InventoryCommand(),
		secretcmd.Command(), stackcmd.Command(), kmipcmd.Command(), vaultcmd.Command(), kubecmd.Command(), servercmd.WorkerCommand(), versionCommand())
	cmd.Example = "  trent dev\n  trent server --config /etc/trent/node.hcl\n  trent operator status"
	cmd.Version = node.Version
	cmd.SetVersionTemplate(versionText())
	return cmd
}
