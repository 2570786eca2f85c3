// Package setup prepares a node's data directory for trent server: it creates a region, or joins
// one.
package setup

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/internal/node"
	"github.com/trentkms/trent/internal/terminal"
)

// Region describes a new region. The secret is shown once and stored sealed.
type Region struct {
	ClusterID       string `json:"clusterId"`
	NodeID          string `json:"nodeId"`
	Region          string `json:"region"`
	Account         string `json:"account"`
	AccessKeyID     string `json:"accessKeyId"`
	SecretAccessKey string `json:"secretAccessKey"`
}

// InitInto creates the region and writes the output of init to a file. Standard output, which may be logged, then contains no secret.
func InitInto(ctx context.Context, cfg *config.File, file string) error {
	// The file is begun first: the credentials of a region that exists cannot be shown again.
	return durable.Replace(file, func(f *os.File) error {
		return Init(ctx, cfg, func(r Region) error { return json.NewEncoder(f).Encode(r) }) //nolint:gosec // the file is for the secret
	})
}

// Done reports whether the data directory holds a node, and not what an Init has left that failed
// after it made the log and before it made the region.
func Done(cfg *config.File) (bool, error) {
	if exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft")); err != nil || !exists {
		return false, err
	}
	if _, err := os.Stat(filepath.Join(cfg.DataDir, node.AuditKeyFile)); err == nil {
		return true, nil // the node has served, and its state may be large
	}
	st, on, err := node.LoadStopped(cfg, true)
	return err != nil || on.LastIndex == 0 || st.Region() != nil, nil // a node that has joined begins with no entry
}

// Init creates a region in the configuration's data directory. It calls deliver as soon as the
// region exists, since the root credentials cannot be shown again.
func Init(ctx context.Context, cfg *config.File, deliver func(Region) error) error {
	exists, err := cluster.HasNode(filepath.Join(cfg.DataDir, "raft"))
	if err != nil {
		return err
	}
	if c, err := net.Dial("unix", cfg.AdminSocket); exists && err == nil {
		_ = c.Close()
		return exit.Held(fmt.Errorf("a node runs with %s, so region %s exists already: 'trent operator status' shows the node. Further nodes join the region: "+
			"'trent operator join-token create' on this one makes a token for 'trent operator join' on the other; another region needs a data_dir of its own",
			cfg.DataDir, cfg.Region))

	}
	n, err := node.Open(cfg, terminal.NewLoggerFrom("error", cfg.Log), !exists)
	if err != nil {
		return err
	}
	defer n.Close(context.Background())
	ctx, cancel := context.WithTimeout(ctx, node.StartTimeout)
	defer cancel()
	if err := n.Readable(ctx); err != nil {
		return err
	}
	st, err := n.Service().View(ctx)
	if err != nil {
		return err
	}
	if r := st.Region(); r != nil {
		return exit.Held(fmt.Errorf("%s already holds region %s (cluster %s): start it with 'trent server', or set data_dir to a new directory for another region",
			cfg.DataDir, r.Name, r.ClusterID))

	}
	id, secret := node.NewCredentials()
	defer clear(secret)
	if err := n.Initialize(ctx, cfg.Account, id, secret); err != nil {
		return err
	}
	ids := n.Cluster().Identity()
	warnOfOwner(cfg, terminal.NewLogger(cfg.Log))
	return deliver(Region{ids.ClusterID, ids.NodeID, cfg.Region, cfg.Account, id, string(secret)})
}
