// Package setup prepares a node's data directory for trent server: it creates a region, or joins
// one.
package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/server/node"
	"github.com/trentkms/trent/region/membership"
)

// Region describes a new region. The secret is shown once and stored sealed.
type Region struct {
	ClusterID       string `json:"clusterId"`
	NodeID          string `json:"nodeId"`
	Region          string `json:"region"`
	Account         string `json:"account"`
	AccessKeyID     string `json:"accessKeyId"`
	SecretAccessKey string `json:"secretAccessKey"`
	RecoveryKey     string `json:"recoveryKey,omitempty"`
}

// NoRecoveryKey is the warning for a sealed node whose region has none.
const NoRecoveryKey = "this node is sealed, and the region has no recovery key: if the seal is lost, so are all keys, unless another node has them. " +
	"Make one with 'trent operator recovery-key generate', and register it"

// InitInto creates the region and writes the output of init to a file. Standard output, which may be logged, then contains no secret.
func InitInto(ctx context.Context, cfg *config.File, recoveryKey []byte, file string) error {
	return Into(file, func(deliver func(Region) error) error { return Init(ctx, cfg, recoveryKey, deliver) })
}

// Into writes what create, a call of Init, delivers to a file.
func Into(file string, create func(deliver func(Region) error) error) error {
	// The file is begun first: the credentials of a region that exists cannot be shown again.
	var late error
	err := durable.Replace(file, func(f *os.File) error {
		written := false
		err := create(func(r Region) error {
			err := json.NewEncoder(f).Encode(r) //nolint:gosec // the file is for the secret
			written = err == nil
			return err
		})
		if written { // the file stays, whatever has failed besides
			late, err = err, nil
		}
		return err
	})
	return errors.Join(err, late)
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
// region exists, since the root credentials cannot be shown again. recoveryKey is the public half of
// one to register, or nil.
func Init(ctx context.Context, cfg *config.File, recoveryKey []byte, deliver func(Region) error) error {
	if recoveryKey != nil {
		if _, err := membership.RecoveryKeyName(recoveryKey); err != nil {
			return exit.Usage(err)
		}
	}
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
	n, err := node.Open(cfg, node.NewLoggerFrom("error", cfg.Log), !exists)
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
	if caps := n.Service().HSM().Capabilities(); recoveryKey != nil && !caps.CanTransport(hsm.WrapOAEPSHA256) && !caps.CanTransport(hsm.WrapOAEPSHA1) {
		return exit.Held(errors.New("the HSM cannot wrap the domain key for a recovery key; if it has OAEP with SHA-1 only, like SoftHSM2, " +
			"set allow_oaep_sha1_transport in the hsm block"))
	}
	id, secret := node.NewCredentials()
	defer clear(secret)
	if err := n.Initialize(ctx, cfg.Account, id, secret); err != nil {
		return err
	}
	ids := n.Cluster().Identity()
	var registered membership.RecoveryKeyInfo
	if recoveryKey != nil {
		if registered, err = n.Members().AddRecoveryKey(ctx, recoveryKey); err != nil {
			err = fmt.Errorf("the region exists, but has no recovery key; start the node and use 'trent operator recovery-key register': %w", err)
		}
	} else if cfg.HSM.Seal != nil {
		node.NewLoggerFrom("warn", cfg.Log).Warn(NoRecoveryKey)
	}
	return errors.Join(deliver(Region{ids.ClusterID, ids.NodeID, cfg.Region, cfg.Account, id, string(secret), registered.Name}), err)
}
