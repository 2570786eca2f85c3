package multiregion

import (
	"context"

	"github.com/trentkms/trent/fsm"
)

// Accepter is implemented by Materials that say how keys may be wrapped for this region.
type Accepter interface {
	// Accepts returns mechanisms (hsm.WrapMechanism), best first.
	Accepts(st *fsm.State) []uint8
}

type acceptedKey struct{}

// Accepted returns what the region whose request ctx serves accepts, nil if it has not said.
func Accepted(ctx context.Context) []uint8 {
	all, _ := ctx.Value(acceptedKey{}).([]uint8)
	return all
}

// getsKeys reports whether the answer to such a request can hold a wrapped key.
func (k kind) getsKeys() bool {
	return k == kindMaterials || k == kindSessions || k == kindIdentities || k == kindDecide || k == kindPassOn
}
