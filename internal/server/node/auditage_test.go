package node_test

import (
	"testing"
	"time"

	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/internal/server/node/nodetest"
)

// Audit records expire by region time, and not at all during a hold.
func TestAuditAgeAt(t *testing.T) {
	t.Parallel()
	n := nodetest.Serve(t, nodetest.Config(t)).Node
	before := n.Cluster().State().Now()
	at := n.AuditAgeAt().UnixMilli()
	if after := n.Cluster().State().Now(); at < before || at > after {
		t.Errorf("auditAgeAt = %d, want region time, from %d to %d", at, before, after)
	}
	back := &fsm.SetBackTime{To: before - time.Hour.Milliseconds()}
	if res, err := n.Cluster().Propose(t.Context(), fsm.Command{Attempt: 1, Body: back}); err != nil || res.Code != fsm.OK {
		t.Fatalf("SetBackTime = %v, %v", res, err)
	}
	if at := n.AuditAgeAt(); !at.IsZero() {
		t.Errorf("auditAgeAt during a hold = %v, want the zero time", at)
	}
}
