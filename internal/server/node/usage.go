package node

import (
	"context"
	"encoding/json"
	"path/filepath"
	"time"

	"github.com/trentkms/trent/internal/request/usage"
)

const (
	// methodUsage is the call by which a node reports its counts.
	methodUsage = "usage"
	// usageTimeout is short, since a page waits for it and the answer names a node that is late.
	usageTimeout = 3 * time.Second
)

func (n *Node) openUsage() (*usage.Store, error) {
	return usage.Open(usage.Config{
		Path: filepath.Join(n.cfg.DataDir, "usage.db"), Served: n.audit.Status().LastSeq > 0, Logger: n.log,
	})
}

func (n *Node) serveUsage() {
	n.members.ServeAtNode(methodUsage, func(ctx context.Context, _ string, payload []byte) (answer []byte, err error) {
		var q usage.Query
		if err := json.Unmarshal(payload, &q); err != nil {
			return nil, err
		}
		err = n.limits.InTurn(ctx, q.Account, false, func() error {
			report, err := n.usage.Report(q)
			if err != nil {
				n.log.Warn("the usage counts cannot be read; delete usage.db while the node is stopped to reset them", "error", err)
				return err
			}
			answer, err = json.Marshal(report)
			return err
		})
		return answer, err
	})
}

// Usage answers an aligned query from the counts of all nodes. The caller must not hold a turn.
func (n *Node) Usage(ctx context.Context, q usage.Query) *usage.Report {
	reports, silent := askNodesFor[*usage.Report](ctx, n, q.Account, usageTimeout, methodUsage, toAll(n, q))
	report := usage.Merge(q, reports, n.missingNodes(silent))
	if created := n.regionBegan(); created.After(report.CompleteSince) {
		report.CompleteSince = created
	}
	return report
}
