package node

import (
	"context"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/api/cloudtrail"
	"github.com/trentkms/trent/api/jsonapi"
	"github.com/trentkms/trent/internal/protocol/auditsearch"
	"github.com/trentkms/trent/region"
)

// auditAPIs are those by which accounts read their own records and usage.
func (n *Node) auditAPIs() []*jsonapi.API {
	own := &auditsearch.Region{Find: n.finder(accountBudget), Usage: n.Usage}
	return append(own.APIs(), cloudtrail.API(n.findOwn))
}

// finder searches all nodes, each of which reads about budget bytes at most.
func (n *Node) finder(budget int64) func(context.Context, audit.Filter) (auditsearch.Page, error) {
	return func(ctx context.Context, f audit.Filter) (auditsearch.Page, error) {
		f.Budget = budget
		found, err := n.findRecords(ctx, f)
		return auditsearch.Page{Records: found.Records, Next: found.Next, Gaps: found.Gaps}, err
	}
}

// operatorPages bounds what an operator's request reads of the log to resolve names.
const operatorPages = 64

// ResolveNames resolves the names in an operator's filter.
func (n backend) ResolveNames(ctx context.Context, f audit.Filter, future bool) (audit.Filter, error) {
	// The log must be readable without a quorum too, so the node's own state will do if none answers.
	round, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	st, err := n.cluster.View(round)
	if err != nil {
		st = n.cluster.State()
	}
	if st.Region() == nil { // the node has only just joined
		st = nil
	}
	r := auditsearch.Resolver{State: st, Find: n.finder(auditBudget), Pages: operatorPages, Future: future}
	return r.Resolve(ctx, f)
}

// missingNodes returns a gap for each node that is silent or was removed.
func (n *Node) missingNodes(silent map[string]string) (gaps []audit.Gap) {
	for id := range silent {
		gaps = append(gaps, audit.Gap{Reason: audit.GapUnreachable, Node: id})
	}
	st := n.cluster.State()
	// A node commits a head at most a minute after each call. Those of a restored region went on after the
	// snapshot, at most until the first of today's nodes began.
	ended, restored := make(map[string]int64), int64(0)
	for h := range st.AuditHeads() {
		ended[h.NodeID] = h.At + time.Minute.Milliseconds()
	}
	for node := range st.Nodes() {
		if r := st.Region(); r != nil && r.Restored != 0 && (restored == 0 || node.JoinedAt < restored) {
			restored = node.JoinedAt
		}
	}
	for node := range st.RemovedNodes() {
		gap := audit.Gap{Reason: audit.GapNodeRemoved, Node: node.ID}
		if end := max(ended[node.ID], restored); end > 0 {
			gap.To = region.Millis(min(end, time.Now().UnixMilli())).Truncate(time.Second).Add(time.Second).UTC()
		}
		gaps = append(gaps, gap)
	}
	return gaps
}

// regionBegan is when the region was made, zero if this node does not know yet.
func (n *Node) regionBegan() time.Time {
	if r := n.cluster.State().Region(); r != nil {
		return region.Millis(r.CreatedAt).Truncate(time.Second).UTC()
	}
	return time.Time{}
}

// ownGaps are the periods that are no longer in this node's log.
func (n *Node) ownGaps() ([]audit.Gap, error) {
	gaps, err := audit.Gaps(n.cfg.Audit.Dir)
	for i := range gaps {
		gaps[i].Node = n.cluster.Identity().NodeID
	}
	return gaps, err
}
