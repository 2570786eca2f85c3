// Package servercmd has the command trent server, and the worker that a node starts for an HSM of a
// custom key store.
package servercmd

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/cli"
	"github.com/trentkms/trent/internal/server/node"
)

// Command returns trent server.
func Command() *cobra.Command {
	var path string
	cmd := &cobra.Command{
		Use:     "server",
		Short:   "Run a node from a configuration file",
		Args:    cli.Arguments(cobra.NoArgs),
		Example: "  trent server --config /etc/trent/node.hcl",
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(path)
			if err != nil {
				return exit.Usage(err)
			}
			return runServer(cmd.Context(), cfg)
		},
	}
	cmd.Flags().StringVar(&path, "config", "", config.Usage)
	return cmd
}

func runServer(ctx context.Context, cfg *config.File) error {
	if err := cli.ProtectProcess(); err != nil {
		return err
	}
	hangups := outlive()
	exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft"))
	if err != nil {
		return err
	}
	if !exists {
		return exit.Usage(fmt.Errorf("%s holds no node; run 'trent operator init --config FILE' to create a region, 'trent operator join' to join one, "+
			"or 'trent operator snapshot restore' to bring one back. If a node ran here, keep the directory: it may hold the HSM", cfg.DataDir))
	}
	n, err := node.Open(cfg, node.NewLogger(cfg.Log), false)
	if err != nil {
		return err
	}
	go n.ReadCertificatesAt(hangups)
	n.KeepMembership()
	if err := n.ServeAdmin(); err != nil {
		n.Close(context.Background())
		return err
	}
	listeners, err := n.Listen(ctx)
	if err != nil {
		// A node that was not ready may be unable to sign the waiting audit heads; the next start does.
		limit, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		n.Close(limit)
		return err
	}
	n.Work()
	n.Log().Info("serving", "region", cfg.Region, "node", n.Cluster().Identity().NodeID, "version", node.Version)
	return n.Run(ctx, listeners...)
}
