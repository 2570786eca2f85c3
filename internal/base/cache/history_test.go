package cache

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// modelKey and modelEntry are what a pool should have.
type modelKey struct{ cache, key int }

type modelEntry struct {
	account, value string
	size           int64
}

func sizesOf(model map[modelKey]modelEntry) (accounts map[string]int64, total int64) {
	accounts = map[string]int64{}
	for _, e := range model {
		accounts[e.account] += e.size
		total += e.size
	}
	return accounts, total
}

// TestHistories: a cache has the latest value or none, loses one only for lack of room and at the
// expense of the largest account, and counts exactly what it has.
func TestHistories(t *testing.T) {
	t.Parallel()
	testutil.Seeds(t, 40, func(t *testing.T, random *rand.Rand) {
		pool, model := NewPool(16<<10), map[modelKey]modelEntry{}
		caches := []*Cache[int, string]{New[int, string](pool, "0"), New[int, string](pool, "1")}
		for step := range 300 {
			at := modelKey{random.IntN(2), random.IntN(12)}
			switch c := caches[at.cache]; random.IntN(10) {
			case 0:
				pool.SetLimit(random.Int64N(24 << 10))
			case 1:
				c.Delete(at.key)
				delete(model, at)
			case 2, 3, 4:
				if got, _ := c.Get(at.key); got != model[at].value {
					t.Fatalf("step %d: Get(%v) = %.9q, want %.9q", step, at, got, model[at].value)
				}
			default:
				e := modelEntry{account: testutil.OneOf(random, "a", "a", "b", "c", "d")}
				e.value = fmt.Sprint(step, strings.Repeat(" ", random.IntN(3000)))
				e.size = overhead + sizeOf(at.key, e.value)
				c.Put(e.account, at.key, e.value)
				model[at] = e
				if e.size > pool.limit {
					delete(model, at)
				}
			}
			checkPool(t, step, pool, caches, model)
		}
	})
}

// checkPool compares the pool with the model, from which it removes what was evicted.
func checkPool(t *testing.T, step int, pool *Pool, caches []*Cache[int, string], model map[modelKey]modelEntry) {
	before, wanted := sizesOf(model)
	kept, bytes := map[modelKey]bool{}, map[string]int64{}
	for i, c := range caches {
		for key, value := range c.All {
			e := model[modelKey{i, key}]
			if value != e.value {
				t.Fatalf("step %d: cache %d has %.9q for %d, want %.9q", step, i, value, key, e.value)
			}
			kept[modelKey{i, key}] = true
			bytes[fmt.Sprint(i)] += e.size
		}
	}
	maps.DeleteFunc(model, func(at modelKey, _ modelEntry) bool { return !kept[at] })
	after, total := sizesOf(model)
	limit, stats := pool.Stats()
	if total > limit || total < wanted && wanted <= limit {
		t.Fatalf("step %d: the pool keeps %d of %d bytes, want what fits into %d", step, total, wanted, limit)
	}
	largest := slices.Max(append(slices.Collect(maps.Values(after)), 0))
	for account, had := range before {
		if after[account] < had && had < largest {
			t.Fatalf("step %d: evictions turn %v into %v, want %s spared", step, before, after, account)
		}
	}
	if pool.size != total || stats["0"].Bytes != bytes["0"] || stats["1"].Bytes != bytes["1"] {
		t.Fatalf("step %d: the pool counts %d bytes, %v, want %d, %v", step, pool.size, stats, total, bytes)
	}
	if len(pool.owners) != len(after) || len(pool.largest) != len(after) {
		t.Fatalf("step %d: the pool knows %d accounts and ranks %d, want %v", step, len(pool.owners), len(pool.largest), after)
	}
}
