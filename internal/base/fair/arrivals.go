package fair

import (
	"hash/maphash"
	"sync"
	"time"
)

// Arrivals spaces out the new connections of each network. What a connection costs before its first
// request is authenticated passes no queue. It is safe for concurrent use.
type Arrivals struct {
	every time.Duration
	seed  maphash.Seed
	began time.Time

	mu sync.Mutex
	// next is when a network's earlier connections have all had their time. Networks are too many to
	// list, so those with the same hash count as one.
	next [1024]time.Duration
}

const (
	// arrivalCost is the processor time that is set aside for a connection: a few TLS handshakes.
	arrivalCost = 2 * time.Millisecond
	// arrivalBurst connections begin at once. None waits longer than maxArrivalWait, which leaves it
	// time to send its headers.
	arrivalBurst, maxArrivalWait = 32, 5 * time.Second
)

// NewArrivals makes the arrivals of a node with some processors.
func NewArrivals(processors int) *Arrivals {
	every := arrivalCost / time.Duration(processors)
	return &Arrivals{every: every, seed: maphash.MakeSeed(), began: time.Now().Add(-arrivalBurst * every)}
}

// Wait counts a connection, and returns how long it has to wait.
func (a *Arrivals) Wait(network string) time.Duration {
	now, next := time.Since(a.began), &a.next[maphash.String(a.seed, network)%uint64(len(a.next))]
	a.mu.Lock()
	defer a.mu.Unlock()
	*next = min(max(*next, now-arrivalBurst*a.every)+a.every, now+maxArrivalWait)
	return max(*next-now, 0)
}
