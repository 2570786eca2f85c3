package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/region/membership"
)

// Join joins a region and prepares the data directory for trent server. It can be repeated after a failure.
func Join(ctx context.Context, cfg *config.File, j membership.Joining) error {
	if cfg.Cluster == nil {
		return exit.Usage(errors.New("the configuration has no cluster block; a node of several needs one"))
	}
	raftDir := filepath.Join(cfg.DataDir, "raft")
	exists, err := cluster.HasNode(raftDir)
	if err != nil {
		return err
	}
	if exists {
		return exit.Usage(fmt.Errorf("%s holds a node already; to join as a new node, set data_dir to a new directory and keep this one, which may hold the HSM", cfg.DataDir))
	}
	if err := os.MkdirAll(cfg.DataDir, 0o700); err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	module, err := node.OpenHSM(cfg, true, node.NewLoggerFrom("warn", cfg.Log))
	if err != nil {
		return err
	}
	defer func() { _ = module.Close() }()
	return node.JoinWith(ctx, cfg, node.Outside{HSM: module}, j)
}
