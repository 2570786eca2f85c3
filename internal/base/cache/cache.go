// Package cache keeps what is costly to make, such as compiled policies, within a bound in bytes.
//
// It guarantees that the caches of a pool together stay within its limit, and that a full pool
// evicts single entries of the account that holds the most: an account that is alone can use all of
// it, and none can push out an account that holds less. Reads take no lock.
package cache

import (
	"container/heap"
	"container/list"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Shared is the pool of the process. A node sets its limit from the memory that it may use.
var Shared = NewPool(DefaultLimit)

// DefaultLimit is the limit of Shared, in bytes, while the memory of the process has none.
const DefaultLimit = 256 << 20

// overhead is what an entry takes beside its key and value, in bytes.
const overhead = 256

// Pool is the memory of several caches. It is safe for concurrent use.
type Pool struct {
	mu      sync.Mutex
	limit   int64
	size    int64
	owners  map[string]*owner
	largest ranking
	stats   map[string]*Stats
}

// Stats describes the caches of one name.
type Stats struct{ Bytes, Evictions int64 }

// NewPool makes a pool of limit bytes.
func NewPool(limit int64) *Pool {
	return &Pool{limit: limit, owners: map[string]*owner{}, stats: map[string]*Stats{}}
}

// SetLimit changes the limit, and evicts what no longer fits.
func (p *Pool) SetLimit(limit int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limit = limit
	p.evict(nil)
}

// Stats returns the limit, and the caches by name.
func (p *Pool) Stats() (limit int64, caches map[string]Stats) {
	p.mu.Lock()
	defer p.mu.Unlock()
	caches = make(map[string]Stats, len(p.stats))
	for name, s := range p.stats {
		caches[name] = *s
	}
	return p.limit, caches
}

// Cache maps keys to values that never change. It is safe for concurrent use.
type Cache[K comparable, V any] struct {
	pool    *Pool
	stats   *Stats
	entries sync.Map // K -> *entry
}

type entry struct {
	key, value any
	used       atomic.Bool // since eviction last looked at it

	// The rest is guarded by Pool.mu.
	size    int64
	entries *sync.Map
	stats   *Stats
	owner   *owner
	at      *list.Element
}

// New makes a cache in a pool. The name is for the metrics.
func New[K comparable, V any](pool *Pool, name string) *Cache[K, V] {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if pool.stats[name] == nil {
		pool.stats[name] = new(Stats)
	}
	return &Cache[K, V]{pool: pool, stats: pool.stats[name]}
}

// Get returns the value of a key.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	found, ok := c.entries.Load(key)
	if !ok {
		return value, false
	}
	e := found.(*entry)
	if !e.used.Load() { // a write would take the line from the other processors' caches
		e.used.Store(true)
	}
	return e.value.(V), true
}

// Put keeps a value at the expense of an account. It measures all that key and value refer to, so
// neither may change meanwhile, and what they share with others is counted for each.
func (c *Cache[K, V]) Put(account string, key K, value V) {
	e := &entry{key: key, value: value, entries: &c.entries, stats: c.stats}
	e.size = overhead + sizeOf(key, value)
	p := c.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if old, ok := c.entries.Load(key); ok {
		p.remove(old.(*entry))
	}
	if e.size > p.limit {
		return
	}
	if e.owner = p.owners[account]; e.owner == nil {
		e.owner = &owner{account: strings.Clone(account)}
		p.owners[e.owner.account] = e.owner
		heap.Push(&p.largest, e.owner)
	}
	e.at = e.owner.entries.PushBack(e)
	c.entries.Store(e.key, e)
	p.count(e, e.size)
	p.evict(e)
}

// Delete forgets a key.
func (c *Cache[K, V]) Delete(key K) {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	if e, ok := c.entries.Load(key); ok {
		c.pool.remove(e.(*entry))
	}
}

// All yields the entries. They may be deleted meanwhile.
func (c *Cache[K, V]) All(yield func(K, V) bool) {
	c.entries.Range(func(key, e any) bool { return yield(key.(K), e.(*entry).value.(V)) })
}

// evict removes the oldest entries of the largest owners. One that was used, or is fresh, gets a second
// chance.
func (p *Pool) evict(fresh *entry) {
	for spared := 0; p.size > p.limit; {
		o := p.largest[0]
		e := o.entries.Front().Value.(*entry)
		if (e.used.Swap(false) || e == fresh) && spared < o.entries.Len() {
			spared++
			o.entries.MoveToBack(e.at)
			continue
		}
		spared = 0
		e.stats.Evictions++
		p.remove(e)
	}
}

func (p *Pool) remove(e *entry) {
	e.entries.Delete(e.key)
	e.owner.entries.Remove(e.at)
	p.count(e, -e.size)
	if e.owner.entries.Len() == 0 {
		heap.Remove(&p.largest, e.owner.rank)
		delete(p.owners, e.owner.account)
	}
}

func (p *Pool) count(e *entry, bytes int64) {
	p.size += bytes
	e.stats.Bytes += bytes
	e.owner.size += bytes
	heap.Fix(&p.largest, e.owner.rank)
}

// owner is an account with its entries in all caches, oldest first.
type owner struct {
	account string
	size    int64
	entries list.List
	rank    int // in Pool.largest
}

// ranking is a heap of owners with the largest first.
type ranking []*owner

func (r ranking) Len() int           { return len(r) }
func (r ranking) Less(i, j int) bool { return r[i].size > r[j].size }

func (r ranking) Swap(i, j int) {
	r[i], r[j] = r[j], r[i]
	r[i].rank, r[j].rank = i, j
}

func (r *ranking) Push(o any) {
	o.(*owner).rank = len(*r)
	*r = append(*r, o.(*owner))
}

func (r *ranking) Pop() any {
	last := (*r)[len(*r)-1]
	*r = slices.Delete(*r, len(*r)-1, len(*r))
	return last
}
