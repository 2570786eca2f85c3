package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cmd/trent/config"
	"github.com/trentkms/trent/fsm"
)

// LoadStopped reads the state of the stopped node in the data directory. It writes the records of changes that the node did not know to be
// committed into the audit log, unless look is set.
func LoadStopped(cfg *config.File, look bool) (*fsm.State, cluster.Stopped, error) {
	o := fsm.Options{Fatal: func(error) {}}
	raftDir := filepath.Join(cfg.DataDir, "raft")
	if !look {
		id, err := nodeID(cfg)
		if err != nil {
			return nil, cluster.Stopped{}, err
		}
		log, err := openStoppedAudit(cfg, id)
		if err != nil {
			return nil, cluster.Stopped{}, err
		}
		defer closeStoppedAudit(log)
		n := &Node{audit: log}
		o.Sink = n.sink
	}
	machine, err := fsm.New(o)
	if err != nil {
		return nil, cluster.Stopped{}, err
	}
	on, err := cluster.Load(raftDir, machine)
	return machine.State(), on, err
}

// openStoppedAudit opens the audit log of a node that is not running.
func openStoppedAudit(cfg *config.File, id string) (*audit.Log, error) {
	return audit.Open(audit.Config{Dir: cfg.Audit.Dir, NodeID: id, SegmentSize: cfg.Audit.SegmentSize, Signer: stoppedSigner{}, Logger: slog.New(slog.DiscardHandler)})
}

// closeStoppedAudit closes the log. Heads that could not be signed wait for the next start.
func closeStoppedAudit(log *audit.Log) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = log.Close(ctx)
}

// stoppedSigner signs nothing, so that heads wait for a running node.
type stoppedSigner struct{}

// Sign implements audit.Signer.
func (stoppedSigner) Sign(context.Context, []byte) (string, []byte, error) {
	return "", nil, errors.New("the node is not running")
}

// lastRecorded returns the highest index among the records of the node's audit log.
func lastRecorded(cfg *config.File, id string) (uint64, error) {
	log, err := openStoppedAudit(cfg, id)
	if err != nil {
		return 0, fmt.Errorf("audit log: %w", err)
	}
	defer closeStoppedAudit(log)
	return log.LastIndex(), nil
}
