package cache

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"
	"testing"
)

func kib(n int) string { return strings.Repeat("x", n<<10) }

func held(c *Cache[int, string], from, to int) (n int) {
	for key := from; key < to; key++ {
		if _, ok := c.entries.Load(key); ok {
			n++
		}
	}
	return n
}

// A full pool evicts single entries of the account that holds the most, in whichever cache.
func TestEviction(t *testing.T) {
	pool := NewPool(1 << 20)
	a, b := New[int, string](pool, "a"), New[int, string](pool, "b")
	for key := range 10 {
		a.Put("small", key, kib(10))
	}
	for key := range 1000 {
		b.Put("large", key, kib(10))
		if _, ok := b.Get(0); !ok {
			t.Fatalf("Get(an entry in constant use) misses after %d puts", key)
		}
		limit, stats := pool.Stats()
		if total := stats["a"].Bytes + stats["b"].Bytes; total > limit || key > 100 && total < limit*9/10 {
			t.Fatalf("after %d puts the pool holds %d bytes, want nearly %d", key, total, limit)
		}
	}
	if _, stats := pool.Stats(); held(a, 0, 10) != 10 || stats["a"].Evictions != 0 || stats["b"].Evictions < 900 {
		t.Errorf("the small account keeps %d entries (%+v), want all 10", held(a, 0, 10), stats)
	}
	for key := 10; key < 1000; key++ {
		a.Put("small", key, kib(10))
	}
	if x, y := held(a, 0, 1000), held(b, 0, 1000); x < y-1 || x > y+1 {
		t.Errorf("two greedy accounts hold %d and %d entries, want the same", x, y)
	}
	a.Put("small", -1, kib(2000))
	if _, ok := a.Get(-1); ok || held(a, 0, 1000) < 40 {
		t.Errorf("Put(more than the pool) is kept (%v) or leaves %d entries, want it dropped alone", ok, held(a, 0, 1000))
	}
	pool.SetLimit(0)
	if n := held(a, 0, 1000) + held(b, 0, 1000); n != 0 || len(pool.owners) != 0 {
		t.Errorf("SetLimit(0) leaves %d entries of %d accounts, want none", n, len(pool.owners))
	}
}

func TestAccountsAddUp(t *testing.T) {
	pool := NewPool(200 << 10)
	c := New[int, string](pool, "c")
	var all sync.WaitGroup
	for seed := range uint64(4) {
		all.Go(func() {
			random := rand.New(rand.NewPCG(seed, 1))
			for range 3000 {
				switch key := random.IntN(100); random.IntN(3) {
				case 0:
					c.Put(fmt.Sprint(random.IntN(5)), key, kib(1+key%9))
				case 1:
					c.Delete(key)
				default:
					if v, ok := c.Get(key); ok && v != kib(1+key%9) {
						t.Errorf("Get(%d) has %d bytes, want the value that was put", key, len(v))
					}
				}
			}
		})
	}
	all.Wait()
	for key := range 100 {
		c.Delete(key)
	}
	if _, stats := pool.Stats(); pool.size != 0 || stats["c"].Bytes != 0 || len(pool.largest) != 0 {
		t.Errorf("an emptied pool has %d bytes, %+v and %d owners, want none", pool.size, stats, len(pool.largest))
	}
}

// The measure is near what the heap really grows by.
func TestSizeOf(t *testing.T) {
	type node struct {
		text   string
		words  []uint64
		table  map[string]*node
		either any
		self   *node
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	all := make([]*node, 2000)
	for i := range all {
		all[i] = &node{text: kib(1), words: make([]uint64, 10, 128), table: map[string]*node{kib(1): {}}, either: [1]string{kib(1)}}
		all[i].self = all[i]
	}
	grown := heap() - before
	if got := sizeOf(all); got < grown*9/10 || got > grown*12/10 {
		t.Errorf("sizeOf = %d, want about %d", got, grown)
	}
}
