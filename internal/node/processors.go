package node

import (
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/trentkms/trent/internal/fair"
)

// spareThreads is by how much GOMAXPROCS grows on a crowded node. While all its threads compute, Go looks
// at the network only every 10 ms, and lets each goroutine run for as long. With threads to spare, the
// kernel decides, which prefers the one that has slept. They cost processor time, so they do not stay.
const spareThreads = 6

// processors are those of the process, which all its nodes share.
type processors struct {
	count   int
	threads func(int) // sets GOMAXPROCS, 0 for the default; nil if it must stay

	mu      sync.Mutex
	crowded int // nodes
}

var ownProcessors = sync.OnceValue(func() *processors { return findProcessors(runtime.GOMAXPROCS(0), runtime.NumCPU()) })

// findProcessors keeps a count that the operator or a cgroup's quota has chosen. More threads would use up a
// quota early, and then all would wait.
func findProcessors(count, ofMachine int) *processors {
	if os.Getenv("GOMAXPROCS") != "" || count < ofMachine {
		return &processors{count: count}
	}
	return &processors{count: count, threads: setThreads}
}

func setThreads(n int) {
	if n == 0 {
		runtime.SetDefaultGOMAXPROCS()
	} else {
		runtime.GOMAXPROCS(n)
	}
}

func (p *processors) machine() fair.Machine {
	if p.threads == nil {
		return fair.Machine{Worked: p.worked}
	}
	return fair.Machine{Worked: p.worked, Crowded: p.spare}
}

func (p *processors) worked() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails only for other arguments
	return time.Duration(used.Utime.Nano()+used.Stime.Nano()) / time.Duration(p.count)
}

// spare keeps the spare threads while any node is crowded.
func (p *processors) spare(crowded bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if crowded {
		if p.crowded++; p.crowded == 1 {
			p.threads(p.count + spareThreads)
		}
	} else if p.crowded--; p.crowded == 0 {
		p.threads(0)
	}
}
