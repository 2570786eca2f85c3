package restore

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/trentkms/trent/cmd/trent/exit"
	"github.com/trentkms/trent/fsm"
	"github.com/trentkms/trent/hsm"
	"github.com/trentkms/trent/region"
)

// checkKeys refuses to restore into an HSM that cannot use every key, unless the operator
// accepts that. Missing algorithms are only a warning: the snapshot does not say whether the old
// HSM had them.
func checkKeys(ctx context.Context, log *slog.Logger, module hsm.Module, st *fsm.State, accept bool) error {
	keys, err := region.UnloadableKeys(ctx, module, st)
	if err != nil {
		return err
	}
	if len(keys) > 0 && !accept {
		return exit.Held(fmt.Errorf("this HSM cannot use these keys of the snapshot:%s\nRestore into an HSM that can, or give --accept-unusable-keys: "+
			"the keys are then kept, and work on a node whose HSM supports them", region.ListUnusable(keys, len(keys))))
	}
	partly, err := region.PartlyUsableKeys(module.Capabilities(), st)
	for _, k := range append(keys, partly...) {
		log.Warn("a restored key cannot be used in full", "account", k.Account, "key", k.ID, "spec", k.Spec, "cause", k.Reason)
	}
	return err
}
