package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// Demote takes another node's vote away; the node stays a member. This node must lead. It is
// refused with ErrQuorum unless a majority of the voters that stay answers now.
func (n *Node) Demote(ctx context.Context, id string) error {
	n.changing.Lock()
	defer n.changing.Unlock()
	s, cfg, err := n.member(id)
	if err != nil || s.Suffrage != raft.Voter {
		return err
	}
	if s.ID == n.server {
		return errors.New("cluster: the leader cannot demote itself; transfer leadership first")
	}
	if err := n.survives(ctx, cfg, s); err != nil {
		return err
	}
	return n.change(ctx, "demote the node", func() raft.IndexFuture {
		return n.raft.DemoteVoter(s.ID, 0, timeLeft(ctx))
	})
}

// StepDownFor is StepDown in favour of one of some voters: of those that answer and are fit to
// lead, the one with the longest log.
func (n *Node) StepDownFor(ctx context.Context, ids []string) error {
	if n.raft.State() != raft.Leader {
		return ErrNotLeader
	}
	chosen := slices.DeleteFunc(slices.Clone(n.Known()), func(s raft.Server) bool { return !slices.Contains(ids, string(s.ID)) })
	to, ok := n.better(raft.Configuration{Servers: chosen})
	if !ok {
		return fmt.Errorf("cluster: none of the nodes %v answers and is fit to lead", ids)
	}
	return n.await(ctx, n.raft.LeadershipTransferToServer(to.ID, to.Address))
}
