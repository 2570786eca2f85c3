package node

import (
	"context"
	"crypto/ecdsa"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/internal/server/nodeconfig"
	"github.com/trentkms/trent/region/membership"
)

// joinKeyFile holds the node's key while it joins, so that a request whose answer was lost can be repeated. It is removed once
// the key is sealed under the region's domain key.
const joinKeyFile = "cluster-join.key"

// Join makes this machine a node of a region. The HSM must be open, and the data directory must exist and contain no node.
func Join(ctx context.Context, cfg *config.File, outside Outside, token transport.JoinToken, via string, mixed bool) error {
	return JoinWith(ctx, cfg, outside, membership.Joining{Token: token, Via: via, AllowMixed: mixed})
}

// JoinWith is Join with all the operator's choices in j. It fills in what describes the node.
func JoinWith(ctx context.Context, cfg *config.File, outside Outside, j membership.Joining) error {
	raftDir := filepath.Join(cfg.DataDir, "raft")
	id, err := nodeID(cfg)
	if err != nil {
		return err
	}
	key, err := joinKey(cfg.DataDir)
	if err != nil {
		return fmt.Errorf("the node's key: %w", err)
	}
	j.NodeID, j.Address, j.Region, j.HSM, j.Key, j.Network = id, clusterAddress(cfg), cfg.Region, outside.HSM, key, outside.Network
	j.Place = membership.Place{Name: nodeName(cfg), Site: cfg.Site}
	joined, err := membership.JoinRegion(ctx, j)
	if err != nil {
		return fmt.Errorf("join: %w", err)
	}
	if err := saveCertificate(ctx, cfg.DataDir, outside.HSM, joined.Domain, joined.Credentials, key); err != nil {
		return err
	}
	if err := cluster.Create(raftDir, cluster.Identity{NodeID: id, ClusterID: joined.ClusterID}); err != nil {
		return err
	}
	if err := noteRehearsal(raftDir, joined.ClusterID); err != nil {
		return err
	}
	return os.Remove(filepath.Join(cfg.DataDir, joinKeyFile))
}

// levelTokenSettings is the feature level of release 0.3.0. Below it a node of an earlier release may
// still join, and could not read a token with settings.
const levelTokenSettings = 14

// AddSettings appends the settings that the node runs with, as far as nodes share them, to a join token.
func (n backend) AddSettings(token string) (string, error) {
	if n.cluster.FeatureLevel() < levelTokenSettings {
		return token, nil
	}
	return nodeconfig.AddSettings(token, n.cfg, n.rehearsal)
}

// clusterAddress returns the address at which other nodes reach this one.
func clusterAddress(cfg *config.File) string {
	if cfg.Cluster.Advertise != "" {
		return cfg.Cluster.Advertise
	}
	return cfg.Cluster.Address
}

// joinKey makes the node's key, or reads the one of an earlier attempt.
func joinKey(dataDir string) (*ecdsa.PrivateKey, error) {
	path := filepath.Join(dataDir, joinKeyFile)
	der, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		key, err := transport.NewKey()
		if err != nil {
			return nil, err
		}
		der, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			return nil, err
		}
		defer clear(der)
		return key, durable.WriteFile(path, der)
	}
	if err != nil {
		return nil, err
	}
	defer clear(der)
	k, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fmt.Errorf("%s: %w; move this file aside and join with a new token", path, err)
	}
	key, ok := k.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fmt.Errorf("%s contains another kind of key; move this file aside and join with a new token", path)
	}
	return key, nil
}
