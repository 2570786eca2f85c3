package fair

import "sync"

// Factor is how much a tenant may hold for each unit that is free. One busy tenant gets four fifths,
// n of them 4/(4n+1) each, and there is room for one more.
const Factor = 4

// Bytes shares memory among tenants. It is safe for concurrent use.
type Bytes struct {
	limit int64

	mu    sync.Mutex
	total int64
	given int64
	held  map[string]int64
}

// NewBytes shares limit bytes. They can be exceeded by what is taken last.
func NewBytes(limit int64) *Bytes { return &Bytes{limit: limit, held: map[string]int64{}} }

// Take gives n more bytes to a tenant, unless it has its share, or most bytes already.
func (b *Bytes) Take(tenant string, n, most int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.held[tenant] >= min(most, Factor*(b.limit-b.total)) {
		return false
	}
	b.held[tenant] += n
	b.total += n
	b.given += n
	return true
}

// Return takes n bytes back.
func (b *Bytes) Return(tenant string, n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.total -= n
	if b.held[tenant] -= n; b.held[tenant] == 0 {
		delete(b.held, tenant)
	}
}

// Given is what all tenants have ever taken.
func (b *Bytes) Given() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.given
}

// Taken is what all tenants hold.
func (b *Bytes) Taken() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.total
}
