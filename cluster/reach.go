package cluster

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Raft needs only the connections that the leader opens. Behind a firewall that blocks its port a
// leader stays in office, and reads succeed, but no other node can forward a write. Each node asks
// every voter at least once in a PingInterval, so both sides can tell.

// Bounds in PingIntervals. The leader gives way well before its followers give up on it.
const (
	deafAfter   = 4
	cutOffAfter = 10
)

// reach is what a node knows about connections that work in one direction only.
type reach struct {
	asked atomic.Bool // by another node, since the last look
	// unasked is for how long no other node has asked this one although a majority answers, and
	// cutOff for how long the leader has not answered although it is heard.
	unasked, cutOff atomic.Int64
	leader          raft.ServerID // at the last look; belongs to watchReach
}

// watchReach measures in ticks of its own, so that a pause of this process counts for nothing.
func (n *Node) watchReach() {
	if n.cfg.Peers == nil {
		return
	}
	step := n.cfg.PingInterval / 2
	tick := time.NewTicker(step)
	defer tick.Stop()
	lasts := func(d *atomic.Int64, still bool) {
		if still {
			d.Add(int64(step))
		} else {
			d.Store(0)
		}
	}
	for r := &n.reach; ; {
		select {
		case <-tick.C:
		case <-n.alive.Done():
			return
		}
		_, leader := n.raft.LeaderWithID()
		voters := len(raftVoters(raft.Configuration{Servers: n.Known()}))
		// Unless the others are a majority by themselves, none of them could take over.
		lasts(&r.unasked, !r.asked.Swap(false) && leader == n.server && voters-1-n.unanswering() > voters/2)
		_, silent := n.unheard.Load(leader)
		lasts(&r.cutOff, silent && leader == r.leader)
		r.leader = leader
	}
}

// unanswering counts the voters that did not answer when they were asked last.
func (n *Node) unanswering() (count int) {
	for _, v := range raftVoters(raft.Configuration{Servers: n.Known()}) {
		if _, ok := n.unheard.Load(v.ID); ok {
			count++
		}
	}
	return count
}

var errDeaf = errors.New("cluster: no other node reaches this one, although it reaches them; check that its cluster port is open")

// deafErr is a reason for a leader to give way.
func (n *Node) deafErr() error {
	if time.Duration(n.reach.unasked.Load()) < deafAfter*n.cfg.PingInterval {
		return nil
	}
	return errDeaf
}

// cutOffErr says why this node cannot forward writes, nil if nothing is known against it.
func (n *Node) cutOffErr() error {
	if time.Duration(n.reach.cutOff.Load()) < cutOffAfter*n.cfg.PingInterval {
		return nil
	}
	address, leader := n.raft.LeaderWithID()
	why, silent := n.unheard.Load(leader)
	if !silent {
		return nil
	}
	return fmt.Errorf("%w (node %s at %s: %v)", ErrLeaderUnreachable, leader, address, why)
}
