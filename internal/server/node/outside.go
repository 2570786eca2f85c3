package node

import (
	"context"

	"github.com/trentkms/trent/cluster"
	"github.com/trentkms/trent/cluster/transport"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/internal/server/target"
)

// Outside is what a node finds outside of its program. The zero value is the machine; a simulator puts others in its place.
type Outside struct {
	// HSM is the node's module, open already. The node closes it, also if it does not open. nil: it opens the configuration's.
	HSM hsm.Module
	// Network is what the node listens on and dials through; nil: TCP.
	Network transport.Network
	// Cluster changes how the node takes part in its Raft group: its clock, what is put around its log store, how much disk there is. nil: nothing.
	Cluster func(*cluster.Config)
	// Ship takes the files of the backup block; nil: its command does.
	Ship func(ctx context.Context, path string) error
	// Target is where they are kept; nil: where the backup block says.
	Target target.Target
	// Level is the feature level that the node announces, as an earlier version would; 0: this version's.
	Level int
}
