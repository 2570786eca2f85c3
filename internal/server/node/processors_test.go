package node

import (
	"runtime"
	"testing"
)

func TestSpareThreads(t *testing.T) {
	ownProcessors().mu.Lock() // no node of another test interferes
	defer ownProcessors().mu.Unlock()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.SetDefaultGOMAXPROCS()
	usual, all := runtime.GOMAXPROCS(0), runtime.NumCPU()
	for _, c := range []struct {
		name, variable        string
		before, during, after int
	}{
		{"the whole machine", "", all, all + spareThreads, usual},
		{"the operator's number", "2", all, all, all},
		{"another number, as of a quota", "", all + 1, all + 1, all + 1},
	} {
		t.Setenv("GOMAXPROCS", c.variable)
		runtime.GOMAXPROCS(c.before)
		p := new(processors)
		for _, crowded := range []bool{true, true, false} { // one of two nodes stays crowded
			p.spare(crowded)
		}
		during := runtime.GOMAXPROCS(0)
		p.spare(false)
		if after := runtime.GOMAXPROCS(0); during != c.during || after != c.after {
			t.Errorf("%s: %d threads and then %d, want %d and %d", c.name, during, after, c.during, c.after)
		}
	}
}
