// Package setup prepares a node's data directory for trent server: it creates a region, or joins
// one.
package setup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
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
	var out bytes.Buffer
	defer func() { clear(out.Bytes()) }()
	if err := Init(ctx, cfg, func(r Region) error { return json.NewEncoder(&out).Encode(r) }); err != nil {
		return err
	}
	return durable.WriteFile(file, out.Bytes())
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
