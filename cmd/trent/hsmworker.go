package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/hsm/store"
	"github.com/trentkms/trent/internal/node"
)

// hsmWorkerCommand is the program that a node starts for each HSM of a custom key store's cluster. People never call it.
func hsmWorkerCommand() *cobra.Command {
	return &cobra.Command{
		Use: node.WorkerCommand, Short: "Use an HSM for a node, over pipes", Hidden: true, Args: arguments(cobra.NoArgs),
		RunE: func(*cobra.Command, []string) error {
			if err := protectProcess(); err != nil {
				return err
			}
			return store.Work(os.Stdin, store.Answers())
		},
	}
}
