package node

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/operator"
)

// methodAuditUses is the call by which a node reports who used a key, according to its log.
const methodAuditUses = "audit-uses"

// usesAsk asks who used a key in a period.
type usesAsk struct {
	Key      string
	From, To time.Time
}

func (n *Node) serveUses() {
	n.members.ServeAtNode(methodAuditUses, func(ctx context.Context, _ string, payload []byte) ([]byte, error) {
		var ask usesAsk
		if err := json.Unmarshal(payload, &ask); err != nil {
			return nil, err
		}
		uses, err := audit.Uses(ctx, n.cfg.Audit.Dir, ask.Key, ask.From, ask.To)
		if err != nil {
			return nil, err
		}
		return json.Marshal(uses[:min(len(uses), operator.MaxRecords)])
	})
}

// KeyUses returns who used a key, from the logs of all nodes, latest use first.
func (n backend) KeyUses(ctx context.Context, f audit.Filter) operator.KeyUses {
	answers, silent := askNodes[[]audit.Use](ctx, n.Node, auditTimeout, methodAuditUses, toAll(n.Node, usesAsk{f.Key, f.From, f.To}))
	var all []audit.Use
	for _, uses := range answers {
		all = append(all, uses...)
	}
	return operator.KeyUses{Uses: slices.Concat([]audit.Use{}, audit.MergeUses(all, true)), Silent: silent}
}
