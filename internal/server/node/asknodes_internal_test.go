package node

import (
	"errors"
	"fmt"
	"testing"

	"github.com/trentkms/trent/cluster"
)

// TestSilence: an operator reads why one node does not answer, not that the region lacks a leader.
func TestSilence(t *testing.T) {
	for want, err := range map[string]error{
		"unreachable: connection refused": fmt.Errorf("%w (transport: not sent (transport: node n2 at 10.0.0.2:7602: dial tcp 10.0.0.2:7602: connect: connection refused))", cluster.ErrNoLeader),
		"stopping":                        fmt.Errorf("%w (node n2)", cluster.ErrNoLeader),
		"the node did not answer in time": errors.New("the node did not answer in time"),
	} {
		if got := silence(err); got != want {
			t.Errorf("%v: %q, want %q", err, got, want)
		}
	}
}
