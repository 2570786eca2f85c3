package simulate

import (
	"strings"
	"testing"

	"github.com/trentkms/trent/integration/planted"
)

// TestPlanted: a few lives suffice to find these planted faults. make chaos-planted looks for the others.
func TestPlanted(t *testing.T) {
	if !planted.Overlaid() {
		t.Skip("needs a build with the planted faults: make planted")
	}
	defer planted.Plant(nil, "")
	for _, bug := range []string{
		planted.AckUnknown, planted.MissDisable, planted.MissRevoke, planted.StaleAlias, planted.StalePolicy, planted.ImmortalAccessKey,
		planted.StaleKeyState, planted.UnknownIsRefusal, planted.LocalReads, planted.SnapshotDropsRow, planted.ImmortalSession,
		planted.TwoPrimaries, planted.EarlyMaterial, planted.SkipReadSet, planted.IgnoreRetryIDs, planted.LocalClock, planted.DisabledKeyring,
	} {
		t.Run(strings.TrimPrefix(bug, "planted/"), func(t *testing.T) {
			for seed := range uint64(20) {
				planted.Plant(nil, "")
				var sum counts
				p := plan{seed: 1000 + seed, rounds: 2, begun: func() { planted.Plant([]string{bug}, "") }}
				if anomalies := live(t, p, &sum); len(anomalies) > 0 {
					t.Logf("found by seed %d, life %d, after %d judged calls: %s", p.seed, seed+1, sum.judged, anomalies[0])
					return
				}
			}
			t.Error("twenty lives do not show it")
		})
	}
}
