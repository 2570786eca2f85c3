package node

import (
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/trentkms/trent/internal/base/fair"
)

// spareThreads is by how much GOMAXPROCS grows on a crowded node. While all its threads compute, Go looks
// at the network only every 10 ms, and lets each goroutine run for as long. With threads to spare, the
// kernel decides, which prefers the one that has slept. They cost processor time, so they do not stay.
const spareThreads = 6

// processors are those of the process, which all its nodes share.
type processors struct {
	count int // without spare threads

	mu      sync.Mutex
	crowded int // nodes
	spared  bool
}

var ownProcessors = sync.OnceValue(func() *processors { return &processors{count: runtime.GOMAXPROCS(0)} })

func (p *processors) machine() fair.Machine { return fair.Machine{Worked: p.worked, Crowded: p.spare} }

func (p *processors) worked() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails only for other arguments
	return time.Duration(used.Utime.Nano()+used.Stime.Nano()) / time.Duration(p.count)
}

// spare keeps the spare threads while any node is crowded. A number that the operator or a cgroup's quota
// has chosen stays: more threads would use up a quota early, and then all would wait.
func (p *processors) spare(crowded bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if crowded {
		p.crowded++
		if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) == runtime.NumCPU() {
			runtime.GOMAXPROCS(runtime.NumCPU() + spareThreads)
			p.spared = true
		}
	} else if p.crowded--; p.crowded == 0 && p.spared {
		runtime.SetDefaultGOMAXPROCS()
		p.spared = false
	}
}
