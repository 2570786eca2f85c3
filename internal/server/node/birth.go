package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/durable"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/region"
)

// Birth begins a new cluster with a given state, next to the one in the data directory, and finally replaces that one.
type Birth struct {
	Config *config.File
	Log    *slog.Logger
	State  *fsm.State
	Rein   fsm.Reincarnation // ClusterID and Server are filled in
	Event  region.OperatorEvent
	// Confirmed returns the second operator who has confirmed it; nil if none is needed.
	Confirmed func(context.Context, *region.Service) (operator string, err error)
	// OwnState says that State is what this node had last. Its HSM then imports the domain key
	// versions that it lacks, as that of a standby node does that missed a rotation.
	OwnState bool
	// Rehearsal makes the new cluster one, for good.
	Rehearsal bool
	// Outside is what the new cluster's first start gets from outside.
	Outside Outside
	Kept    string // path of the replaced state
}

func (b *Birth) Run(ctx context.Context) error {
	id, err := nodeID(b.Config)
	if err != nil {
		return err
	}
	b.Rein.ClusterID = cluster.NewID()
	if b.Rehearsal {
		b.Rein.ClusterID = region.RehearsalID(b.Rein.ClusterID)
	}
	b.Rein.Server = raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(id), Address: raft.ServerAddress(id)}
	if b.Config.Cluster != nil {
		b.Rein.Server.Address = raft.ServerAddress(clusterAddress(b.Config))
	}
	b.Event.Details = append(b.Event.Details, region.Note{Name: "newCluster", Value: b.Rein.ClusterID})
	recorded, err := lastRecorded(b.Config, id)
	if err != nil {
		return err
	}
	b.Rein.Above = max(b.Rein.Above, recorded)
	state, err := fsm.Reincarnate(b.State, b.Rein)
	if err != nil {
		return err
	}
	staged := filepath.Join(b.Config.DataDir, "raft.new")
	if err := os.RemoveAll(staged); err != nil { // left by an interrupted attempt
		return err
	}
	err = cluster.Seed(staged, cluster.Identity{NodeID: id, ClusterID: b.Rein.ClusterID}, state)
	if err == nil {
		err = noteRehearsal(staged, b.Rein.ClusterID)
	}
	if err == nil {
		err = b.announce(ctx, staged)
	}
	if err == nil {
		err = b.takePlace(staged)
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(staged))
	}
	return nil
}

// announce starts the new cluster briefly: the HSM must have its domain keys, and its first change is the record of its origin.
func (b *Birth) announce(ctx context.Context, staged string) error {
	alone := *b.Config
	alone.Cluster = nil // no other node may reach it yet
	alone.Backup = nil
	n, err := openAt(&alone, staged, b.Log, false, b.Outside)
	if err != nil {
		return err
	}
	defer n.Close(context.Background())
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	if err := n.Readable(ctx); err != nil {
		return err
	}
	if err := n.waitForLeadership(ctx); err != nil {
		return err
	}
	if b.OwnState {
		if err := n.members.ImportDomainsOf(ctx, b.State); err != nil {
			return err
		}
	}
	if err := n.service.Unlock(ctx); err != nil {
		return err
	}
	if b.Confirmed != nil {
		operator, err := b.Confirmed(ctx, n.service)
		if err != nil {
			return err
		}
		b.Event.Details = append(b.Event.Details, region.Note{Name: "confirmedBy", Value: operator})
	}
	if err := n.service.RecordEvent(ctx, b.Event); err != nil {
		return err
	}
	n.log.Warn("a new cluster has started", "event", b.Event.Name, "cluster", b.Rein.ClusterID)
	return n.audit.Sync(ctx)
}

// takePlace moves the new state to where the node looks for it. The certificate belongs to the old cluster and is removed with the old
// state.
func (b *Birth) takePlace(staged string) error {
	place := filepath.Join(b.Config.DataDir, "raft")
	if _, err := os.Stat(place); err == nil {
		b.Kept = filepath.Join(b.Config.DataDir, "raft.replaced-"+time.Now().UTC().Format("20060102T150405.000"))
		if err := os.Rename(place, b.Kept); err != nil {
			return err
		}
	}
	if err := os.Rename(staged, place); err != nil {
		if b.Kept != "" {
			err = errors.Join(err, os.Rename(b.Kept, place))
		}
		return err
	}
	certificate := filepath.Join(b.Config.DataDir, certificateFile)
	aside := certificate + ".replaced" // somebody has moved the old state away
	if b.Kept != "" {
		aside = filepath.Join(b.Kept, certificateFile)
	}
	if err := os.Rename(certificate, aside); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove the old cluster's certificate, %s: %w", certificate, err)
	}
	return durable.SyncDir(b.Config.DataDir)
}

// OwnsFile reports whether an entry of the data directory is one that a node opens and that an offline
// command may have written, also one that was killed.
func OwnsFile(name string) bool {
	return strings.HasPrefix(name, "raft.") ||
		slices.Contains([]string{"raft", "hsm", "node-id", "usage.db", certificateFile, joinKeyFile, AuditHeadFile, AuditKeyFile}, name)
}
