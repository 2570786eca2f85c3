package node

import (
	"context"
	"time"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/region/diskmark"
)

// recorded returns the highest index that the node's log has reached according to its audit log or its HSM, and which of them says so.
func (n *Node) recorded(raftDir, id string) (index uint64, by string) {
	index, by = n.audit.LastIndex(), "the audit log"
	known, err := cluster.ReadIdentity(raftDir)
	if err != nil {
		return index, by // a node that begins
	}
	n.marks = diskmark.New(n.module, id, known.ClusterID, n.log)
	ctx, cancel := context.WithTimeout(n.life, 30*time.Second)
	defer cancel()
	marked, err := n.marks.Last(ctx)
	if err != nil {
		n.log.Warn("cannot read this node's log position from the HSM; a rolled-back disk would not be detected", "error", err)
	}
	if marked > index {
		return marked, "the HSM"
	}
	return index, by
}

// mark makes the HSM remember the length of the log, while the node runs and when it ends.
func (n *Node) mark() {
	if n.marks == nil {
		n.marks = diskmark.New(n.module, n.cluster.Identity().NodeID, n.cluster.Identity().ClusterID, n.log)
	}
	n.marking.Go(func() { n.marks.Run(n.life, func() uint64 { return n.cluster.State().Index() }) })
}
