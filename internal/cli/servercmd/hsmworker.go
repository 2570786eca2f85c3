package servercmd

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/hsm/store"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/node"
)

// WorkerCommand is the program that a node starts for each HSM of a custom key store's cluster. People never call it.
func WorkerCommand() *cobra.Command {
	return &cobra.Command{
		Use: node.WorkerCommand, Short: "Use an HSM for a node, over pipes", Hidden: true, Args: cli.Arguments(cobra.NoArgs),
		RunE: func(*cobra.Command, []string) error {
			if err := cli.ProtectProcess(); err != nil {
				return err
			}
			return store.Work(os.Stdin, store.Answers())
		},
	}
}
