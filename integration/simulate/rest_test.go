package simulate

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// TestRestAfterRestore switches a restored region off until its nodes' certificates have expired. Whichever node comes back first, the region serves again.
// The first and the third restore lose their leader while the region grows.
func TestRestAfterRestore(t *testing.T) {
	dir, err := os.MkdirTemp("/dev/shm", "trent-simulate-")
	if err != nil {
		dir = t.TempDir()
	}
	defer func() { _ = os.RemoveAll(dir) }()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, dir, nil)
		l := &life{world: w, region: newRegion(t, w.network, 1, 3, "us-east-1", dir, false)}
		w.lives = []*life{l}
		machines := l.region.machines
		for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 2, 0}} {
			l.restore()
			for _, m := range machines {
				m.stop()
			}
			time.Sleep(39 * 24 * time.Hour)
			for _, i := range order {
				machines[i].boot()
				time.Sleep(20 * time.Second)
			}
			l.settle()
			for _, a := range l.anomalies {
				t.Errorf("machines back in the order %v: %s", order, a)
			}
			if l.failed() {
				break
			}
		}
		w.end()
	})
}
