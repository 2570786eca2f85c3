package hsm

import (
	"sync"
	"time"
)

// cacheClock is the ring over which the second-chance algorithm turns. Lock order: a shard's mu is never held while mu
// is taken, nor the reverse.
type cacheClock struct {
	bound int

	mu   sync.Mutex
	ring []*Ref       // guarded by mu
	at   map[*Ref]int // place in ring; guarded by mu
	hand int          // guarded by mu

	shares map[string]*cacheShare // by account; guarded by mu
}

// cacheShare is what an account has in the ring.
type cacheShare struct {
	keys int
	used time.Time // when it last loaded a key, or the hand found one that it had used
}

// idleAfter is when an account loses its share, so that one that is alone can have all.
const idleAfter = 10 * time.Minute

// insert adds r, unless it left its shard before it came here.
func (k *cacheClock) insert(r *Ref) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if r.left {
		return
	}
	if k.at == nil {
		k.at, k.shares = make(map[*Ref]int), make(map[string]*cacheShare)
	}
	if k.shares[r.account] == nil {
		k.shares[r.account] = new(cacheShare)
	}
	k.shares[r.account].keys++
	k.shares[r.account].used = time.Now()
	k.at[r] = len(k.ring)
	k.ring = append(k.ring, r)
}

func (k *cacheClock) remove(r *Ref) {
	k.mu.Lock()
	defer k.mu.Unlock()
	r.left = true
	k.removeLocked(r)
}

func (k *cacheClock) removeLocked(r *Ref) {
	i, ok := k.at[r]
	if !ok {
		return
	}
	last := len(k.ring) - 1
	k.ring[i] = k.ring[last]
	k.at[k.ring[i]] = i
	k.ring[last] = nil
	k.ring = k.ring[:last]
	delete(k.at, r)
	if k.shares[r.account].keys--; k.shares[r.account].keys == 0 {
		delete(k.shares, r.account)
	}
}

// victim removes one key from a ring that is over its bound and returns it, or nil if the ring is not. The hand makes up to three rounds:
// it spares keys used since the last round, then keys in use, and then takes any key. In all rounds it spares the busy
// accounts that hold fewer keys than the one for which it makes room.
func (k *cacheClock) victim(account string) *Ref {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.ring) <= k.bound {
		return nil
	}
	now, held := time.Now(), 0
	if own := k.shares[account]; own != nil {
		held = own.keys
	}
	for pass, seen := 0, 0; ; seen++ {
		if seen == len(k.ring) {
			pass, seen = pass+1, 0
		}
		if k.hand >= len(k.ring) {
			k.hand = 0
		}
		r := k.ring[k.hand]
		recent := r.recent.Swap(false)
		idle := r.users.Load() <= 1
		share := k.shares[r.account]
		if recent {
			share.used = now
		}
		modest := share.keys < held && now.Sub(share.used) < idleAfter
		if !modest && (pass >= 2 || idle && (!recent || pass == 1)) {
			k.removeLocked(r)
			k.hand++ // past the newest key, which has taken the place: or each load would evict the one before
			return r
		}
		k.hand++
	}
}

// evict brings the cache back to its bound after a load for an account.
func (c *Cache) evict(account string) {
	for r := c.clock.victim(account); r != nil; r = c.clock.victim(account) {
		s := c.shard(r.id)
		s.mu.Lock()
		present := s.entries[r.id] == r
		if present {
			delete(s.entries, r.id)
		}
		s.mu.Unlock()
		if present {
			c.evictions.Add(1)
			r.Release()
		}
	}
}

// tombstones remember the latest drops, so that a caller with an old state cannot bring a key back. There is room for maxTombstones. When
// one is forgotten, its version becomes a floor under all ids. A caller below the floor has a state that is maxTombstones drops old, and
// must decide again.
type tombstones struct {
	mu    sync.RWMutex
	drops map[CacheID]uint64 // guarded by mu
	order []CacheID          // ring of ids in order of their first drop; guarded by mu
	next  int                // guarded by mu
	floor uint64             // guarded by mu
}

const maxTombstones = 4096

func (t *tombstones) forbids(id CacheID, version uint64) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return version < t.floor || version < t.drops[id]
}

func (t *tombstones) add(id CacheID, version uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.drops == nil {
		t.drops = make(map[CacheID]uint64)
	}
	if old, ok := t.drops[id]; ok {
		t.drops[id] = max(old, version)
		return
	}
	t.drops[id] = version
	if len(t.order) < maxTombstones {
		t.order = append(t.order, id)
		return
	}
	forgotten := t.order[t.next]
	t.floor = max(t.floor, t.drops[forgotten])
	delete(t.drops, forgotten)
	t.order[t.next] = id
	t.next = (t.next + 1) % maxTombstones
}
