package node

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/trentkms/trent/api/audit"
)

// methodAuditUses is the call by which a node reports who used a key, according to its log.
const methodAuditUses = "audit-uses"

// usesAsk asks who used a key in a period.
type usesAsk struct {
	Key      string
	From, To time.Time
}

// KeyUses is the answer of GET /v1/audit/uses.
type KeyUses struct {
	Uses []audit.Use `json:"uses"`
	// Silent are the nodes that did not answer, with the reason. Uses that only they have recorded are missing.
	Silent map[string]string `json:"silent,omitempty"`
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
		return json.Marshal(uses[:min(len(uses), maxLookup)])
	})
}

// keyUses returns who used a key, from the logs of all nodes, latest use first.
func (n *Node) keyUses(ctx context.Context, r *http.Request) (any, error) {
	f, err := filterOf(r.URL.Query())
	if err == nil && f.Key == "" {
		err = errors.New("key: give the id or ARN of a key")
	}
	if err != nil {
		return nil, err
	}
	answers, silent := askNodes[[]audit.Use](ctx, n, auditTimeout, methodAuditUses, toAll(n, usesAsk{f.Key, f.From, f.To}))
	var all []audit.Use
	for _, uses := range answers {
		all = append(all, uses...)
	}
	return KeyUses{slices.Concat([]audit.Use{}, audit.MergeUses(all, true)), silent}, nil
}
