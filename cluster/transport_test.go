package cluster

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// silentInside is a transport that must not be asked.
type silentInside struct {
	raft.Transport
	raft.WithPreVote
}

// TestSilentNodeSendsNothing: after its disk has failed, and while it hangs, a node sends no message of any kind.
func TestSilentNodeSendsNothing(t *testing.T) {
	failed := newLifeline(func(error) {})
	failed.fail(errKilled)
	for name, w := range map[string]raft.Transport{
		"failed": newWire(silentInside{}, failed, func() bool { return false }, nil, new(past), 0),
		"hangs":  newWire(silentInside{}, newLifeline(nil), func() bool { return true }, nil, new(past), 0),
	} {
		_, err := w.AppendEntriesPipeline("n", "n")
		_, err2 := (&clampedPipeline{wire: w.(*wireVote).wire}).AppendEntries(nil, nil)
		for i, err := range []error{
			err, err2, w.AppendEntries("n", "n", nil, nil), w.RequestVote("n", "n", nil, nil), w.InstallSnapshot("n", "n", nil, nil, nil),
			w.TimeoutNow("n", "n", nil, nil), w.(raft.WithPreVote).RequestPreVote("n", "n", nil, nil),
		} {
			if !errors.Is(err, errSilent) {
				t.Errorf("%s: message %d: %v", name, i, err)
			}
		}
	}
	w := newWire(silentInside{}, newLifeline(nil), func() bool { return false }, nil, new(past), 0)
	if err := w.(raft.WithPreVote).RequestPreVote("n", "n", nil, nil); err == nil || errors.Is(err, errSilent) {
		t.Errorf("a node that does not know yet what it has forgotten stands for election: %v", err)
	}
}
