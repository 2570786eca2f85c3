// Package planted names the faults that can be planted into Trent to show that its tests would find
// them, and switches them on and off. The product's source has none of them: package overlay adds
// their code to a build, each behind a call of Bug, so that one build serves all.
package planted

import (
	"encoding/json"
	"os"
	"slices"
	"sync"
	"sync/atomic"
)

// overlaid is set by the overlay.
const overlaid = false

// Overlaid reports whether this program was built with the overlay. If not, Plant has no effect.
func Overlaid() bool { return overlaid }

type set struct {
	names  []string
	salt   string
	firsts sync.Map // memoryKey -> value
	calls  atomic.Uint64
}

type memoryKey struct {
	owner any
	name  string
}

var active atomic.Pointer[set]

// Variable names a fault that is planted from the start of the process.
const Variable = "TRENT_PLANTED"

func init() { Plant([]string{os.Getenv(Variable)}, "") }

// Plant makes the named faults the planted ones; salt differs between nodes.
func Plant(names []string, salt string) { active.Store(&set{names: names, salt: salt}) }

// Load plants the faults that a node's chaos settings name.
func Load(settings []byte) error {
	var s struct {
		Bugs []string `json:"bugs"`
		Salt string   `json:"salt"`
	}
	if err := json.Unmarshal(settings, &s); err != nil {
		return err
	}
	Plant(s.Bugs, s.Salt)
	return nil
}

// Bug reports whether a fault is planted.
func Bug(name string) bool { return slices.Contains(active.Load().names, name) }

// Salt differs between nodes.
func Salt() string { return active.Load().salt }

// Every reports true at every nth call.
func Every(n uint64) bool { return active.Load().calls.Add(1)%n == 0 }

// First returns the value that it was first given for a name, for faults that answer from memory.
// The owner is a pointer to a part of the node, which keeps the nodes of one process apart.
func First[T any](owner any, name string, v T) T {
	old, _ := active.Load().firsts.LoadOrStore(memoryKey{owner, name}, v)
	return old.(T)
}
