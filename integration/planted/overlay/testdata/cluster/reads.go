package cluster

import (
	"context"

	"github.com/hashicorp/raft"

	"github.com/trentkms/trent/fsm"
)

// readVerified reads on a leader as many systems do: it takes the commit index, lets VerifyLeader confirm the leadership, and waits. It
// takes every possible precaution and is still wrong (round.go says why).
func readVerified(ctx context.Context, n *Node) (*fsm.State, error) {
	if n.raft.State() != raft.Leader {
		return n.batches.view(ctx)
	}
	term, commit := n.raft.CurrentTerm(), n.raft.CommitIndex()
	ctx, cancel := context.WithTimeout(ctx, n.cfg.ProposeTimeout)
	defer cancel()
	if err := n.await(ctx, futureFunc(func() error { return n.raft.VerifyLeader().Error() })); err != nil {
		return nil, ErrNoQuorum
	}
	if n.raft.State() != raft.Leader || n.raft.CurrentTerm() != term {
		return nil, ErrNoQuorum
	}
	return n.fsm.Wait(ctx, commit)
}

// readLocally reads on a follower without asking any other node.
func readLocally(ctx context.Context, n *Node) (*fsm.State, error) {
	if n.raft.State() == raft.Leader {
		return n.batches.view(ctx)
	}
	return n.fsm.State(), nil
}
