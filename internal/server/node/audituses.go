package node

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/trentkms/trent/api/audit"
	"github.com/trentkms/trent/internal/service/operator"
)

// methodAuditUses is the call by which a node reports who used a key, according to its log.
const methodAuditUses = "audit-uses"

// usesAsk asks who used a key in a period.
type usesAsk struct {
	Key      string
	From, To time.Time
	// WithGaps asks for a usesAnswer. Nodes of 0.2.0 send and expect only its list.
	WithGaps bool
}

type usesAnswer struct {
	Uses []audit.Use
	Gaps []audit.Gap
}

// UnmarshalJSON also reads the answer of 0.2.0.
func (a *usesAnswer) UnmarshalJSON(b []byte) error {
	if bytes.HasPrefix(b, []byte("[")) {
		return json.Unmarshal(b, &a.Uses)
	}
	type plain usesAnswer
	return json.Unmarshal(b, (*plain)(a))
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
		uses = uses[:min(len(uses), operator.MaxRecords)]
		if !ask.WithGaps {
			return json.Marshal(uses)
		}
		gaps, err := n.ownGaps()
		if err != nil {
			return nil, err
		}
		return json.Marshal(usesAnswer{uses, gaps})
	})
}

// KeyUses returns who used a key, from the logs of all nodes, latest use first.
func (n backend) KeyUses(ctx context.Context, f audit.Filter) operator.KeyUses {
	answers, silent := askNodes[usesAnswer](ctx, n.Node, auditTimeout, methodAuditUses, toAll(n.Node, usesAsk{f.Key, f.From, f.To, true}))
	out := operator.KeyUses{Key: f.Key, Silent: silent, Gaps: n.missingNodes(silent)}
	for _, a := range answers {
		out.Uses, out.Gaps = append(out.Uses, a.Uses...), append(out.Gaps, a.Gaps...)
		out.Truncated = out.Truncated || len(a.Uses) == operator.MaxRecords
	}
	out.Uses, out.Gaps = slices.Concat([]audit.Use{}, audit.MergeUses(out.Uses, true)), audit.GapsWithin(out.Gaps, f.From, f.To)
	out.LogBegins = n.regionBegan()
	for _, g := range out.Gaps {
		if g.Reason == audit.GapExpired && g.To.After(out.LogBegins) {
			out.LogBegins = g.To
		}
	}
	return out
}
