package node

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// RehearsalNotice says what a rehearsal does not do.
const RehearsalNotice = "This region is a rehearsal: it saves no backups, sends no events, " +
	"and contacts no other region and no tenant's HSM cluster."

// rehearsalFile, beside the Raft log, repeats what the cluster ID says (region.IsRehearsal) for
// whoever must know before the log is open, or while a node has it locked.
const rehearsalFile = "rehearsal"

// Isolated returns a configuration without the settings that lead to production. A rehearsal runs
// with it, whatever its file says, so that no part of the node has to know about rehearsals.
func Isolated(cfg *config.File) *config.File {
	alone := *cfg
	alone.Backup = nil
	alone.Events = nil
	alone.Federation = nil
	alone.HSMClusters = nil // connecting changes the password, and deleting a key destroys it there
	if cfg.Cluster != nil {
		port := *cfg.Cluster
		port.Seeds = nil
		alone.Cluster = &port
	}
	return &alone
}

// CheckOwnAddress refuses a rehearsal that would advertise the address of one of production's
// nodes: the nodes that join it would call there.
func CheckOwnAddress(cfg *config.File, production *fsm.State) error {
	if cfg.Cluster == nil {
		return nil
	}
	address := clusterAddress(cfg)
	_, members := production.Config()
	if !slices.ContainsFunc(members.Servers, func(s raft.Server) bool { return string(s.Address) == address }) {
		return nil
	}
	host, _, _ := net.SplitHostPort(address)
	ln, err := net.Listen("tcp", net.JoinHostPort(host, "0")) // a separate network may repeat addresses
	if err != nil {
		return fmt.Errorf("%s is the address of one of production's nodes: give this machine's with --address", address)
	}
	return ln.Close()
}

// Rehearses reports whether the data directory holds a node of a rehearsal.
func Rehearses(cfg *config.File) bool { return rehearsesIn(filepath.Join(cfg.DataDir, "raft")) }

func rehearsesIn(raftDir string) bool {
	_, err := os.Stat(filepath.Join(raftDir, rehearsalFile))
	return err == nil
}

// noteRehearsal makes rehearsalFile agree with the cluster ID.
func noteRehearsal(raftDir, clusterID string) error {
	path := filepath.Join(raftDir, rehearsalFile)
	if region.IsRehearsal(clusterID) {
		return durable.WriteFile(path, []byte(clusterID+"\n"))
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// checkRehearsal ends a start at which rehearsalFile was wrong, before the node does anything.
func (n *Node) checkRehearsal(raftDir string) error {
	id := n.cluster.Identity().ClusterID
	if region.IsRehearsal(id) == n.rehearsal {
		return nil
	}
	if err := noteRehearsal(raftDir, id); err != nil {
		return err
	}
	return fmt.Errorf("%s did not agree with cluster %s and was corrected: start the node again",
		filepath.Join(raftDir, rehearsalFile), id)
}

func (n *Node) isRehearsal() string {
	if n.rehearsal {
		return RehearsalNotice
	}
	return ""
}
