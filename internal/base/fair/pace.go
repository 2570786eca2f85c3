package fair

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Pace shares the processors among cheap requests. Most of what those cost is spent before their
// tenant is known, so no queue can do that. But a connection carries one request at a time: a
// response that comes later makes the next request come later.
//
// While requests wait for a processor, the tenant that has cost the most is delayed more and more.
// Delays fade when they no longer wait. It is safe for concurrent use.
type Pace struct {
	strain *Strain

	mu       sync.Mutex
	began    time.Time // the round
	requests int64
	waited   time.Duration
	costs    map[string]int
	delays   map[string]time.Duration
}

const (
	paceRound = 100 * time.Millisecond
	// saturatedWait is the mean wait for a processor from which there are too few.
	saturatedWait = time.Millisecond
	// requestCost is what a request costs beside its size, in bytes.
	requestCost = 4 << 10
	// modestCost is what a tenant can cost in a round without being delayed more: 200 requests a second.
	modestCost         = 20 * requestCost
	minDelay, maxDelay = time.Millisecond, 8 * time.Second
)

// NewPace makes a pace that delays nobody yet.
func NewPace(strain *Strain) *Pace {
	return &Pace{strain: strain, began: time.Now(), costs: map[string]int{}, delays: map[string]time.Duration{}}
}

// Served counts a request that has moved some bytes and waited for a processor, and returns for how
// long its response is to be held back.
func (p *Pace) Served(tenant string, bytes int, waited time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if since := time.Since(p.began); since >= paceRound {
		p.endRound(since)
	}
	p.requests++
	p.waited += waited
	p.costs[tenant] += requestCost + bytes
	if d := p.delays[tenant]; d > 0 {
		return d/2 + rand.N(d) //nolint:gosec // only so that the clients do not come back together
	}
	return 0
}

func (p *Pace) endRound(took time.Duration) {
	rounds := int(took / paceRound)
	heaviest, most := "", 0
	for tenant, cost := range p.costs {
		if cost > most {
			heaviest, most = tenant, cost
		}
	}
	before := p.delays[heaviest]
	for tenant, d := range p.delays {
		if p.delays[tenant] = d - d/10*time.Duration(min(rounds, 10)); p.delays[tenant] < minDelay {
			delete(p.delays, tenant)
		}
	}
	// With spare threads, requests wait in the kernel's queues, where only the strain shows.
	if rounds < 10 && most > modestCost*rounds && (p.strain.Saturated() || p.waited > time.Duration(p.requests)*saturatedWait) {
		p.delays[heaviest] = min(max(before, minDelay)*3/2, maxDelay)
	}
	p.began, p.requests, p.waited = time.Now(), 0, 0
	clear(p.costs)
}
