package node

import (
	"context"
	"errors"
	"testing"
)

// TestHeadSignerWaitsForTheNode: a signature that is requested while the node opens waits, and ends with its context.
func TestHeadSignerWaitsForTheNode(t *testing.T) {
	n := &Node{opened: make(chan struct{})}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, _, err := (headSigner{n}).Sign(ctx, make([]byte, 32)); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}

// No audit record expires before the node knows region time.
func TestAuditAgeOfAnOpeningNode(t *testing.T) {
	n := &Node{opened: make(chan struct{})}
	if at := n.auditAgeAt(); !at.IsZero() {
		t.Errorf("auditAgeAt = %v, want the zero time", at)
	}
}
