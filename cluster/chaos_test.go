package cluster

import (
	"os"
	"strconv"
	"testing"
	"time"
)

// seeds is how many histories a simulation runs; TRENT_SIM_SEEDS asks for more.
func seeds(few int) uint64 {
	if n, err := strconv.Atoi(os.Getenv("TRENT_SIM_SEEDS")); err == nil && n > 0 {
		return uint64(n)
	}
	return uint64(few)
}

// TestReadsAreLinearizable compares every read with every write acknowledged and every read finished before it began,
// under kills, cuts, late answers, stalled disks, slow state machines, snapshots and membership changes.
func TestReadsAreLinearizable(t *testing.T) {
	for _, tt := range []struct {
		name         string
		nodes, first int
		members      bool
		few          int
		length       time.Duration
	}{
		{"three nodes", 3, 3, false, 4, 20 * time.Second},
		{"five nodes", 5, 5, false, 1, 20 * time.Second},
		{"changing members", 6, 3, true, 4, 40 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var all simCounts
			for seed := uint64(1); seed <= seeds(tt.few); seed++ {
				// With few entries left behind them snapshots travel, but a node with a divergent tail may be sent one
				// without end (hashicorp/raft#697): such histories test what is served, not that it is.
				travel := seed%3 == 0
				inBubble(t, func(t *testing.T) {
					c := newSim(t, seed, tt.nodes, func(cfg *Config) {
						cfg.maxAppend = 16
						if travel {
							cfg.trailingLogs = 30
						}
					})
					c.boot(tt.first)
					c.chaos(seed, tt.length, tt.members)
					c.quiet()
					if !travel && !tt.members {
						c.settle()
					}
					for _, e := range c.end() {
						t.Errorf("seed %d: %s", seed, e)
					}
					one := c.tally.counts()
					if one.Stale > 0 {
						t.Errorf("seed %d: %d of %d reads were stale", seed, one.Stale, one.Served)
					}
					all.add(one)
				})
			}
			t.Logf("%+v", all)
			n := int64(seeds(tt.few))
			if all.Served < 500*n || all.Acked < 100*n || all.Kills < 3*n || all.Cuts < 3*n || tt.members && all.Changes < 3*n {
				t.Error("too little happened for the run to mean anything")
			}
		})
	}
}
