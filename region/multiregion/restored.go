package multiregion

import (
	"log/slog"
	"strings"

	"github.com/trentkms/trent/cluster/notify"
	"github.com/trentkms/trent/fsm"
)

// awaiting is what the leader of a region in a new incarnation has logged about what the region waits for.
type awaiting struct{ said bool }

// note says once what the region waits for and what that means, and once that it is over.
func (a *awaiting) note(log *slog.Logger, st *fsm.State) {
	unheard := st.Unheard()
	switch {
	case !notify.Changed(&a.said, unheard):
	case unheard && st.Region().Whole == st.Region().Restored:
		log.Warn("multi-Region keys: this region was federated again with one that may now be the primary of some "+
			"keys: it is the primary of no key until it has synced with that region", "waits-for", strings.Join(unheardOf(st), ", "))
	case unheard:
		log.Warn("multi-Region keys: this region was restored from an older state: "+
			"until it has synced with all peers it is the primary of no key, and shared keys only decrypt here", "waits-for", strings.Join(unheardOf(st), ", "))
	default:
		log.Info("multi-Region keys: this region has synced with all peers and is fully operational")
	}
}

// unheardOf are the regions that a restored one has not heard everything from.
func unheardOf(st *fsm.State) (names []string) {
	for o := range st.OtherRegions() {
		if o.State == fsm.RegionFederated && !st.Heard(o) {
			names = append(names, o.Name)
		}
	}
	return names
}
