package xksproxy

import (
	"reflect"
	"testing"

	"github.com/trentkms/trent/internal/base/values"
	"github.com/trentkms/trent/internal/testing/memorytest"
	"github.com/trentkms/trent/internal/testing/testutil"
)

// TestMemory parses the densest inputs for each row. No answer of XKS has a list that a caller can
// fill.
func TestMemory(t *testing.T) {
	testutil.OnlyComputes(t)
	for path, op := range operations {
		for _, in := range memorytest.Dense(reflect.TypeFor[request]()) {
			x := &exchange{body: []byte(in.JSON())}
			x.choose(op)
			memorytest.Check(t, path+" with "+in.Name, func() memorytest.Cost {
				cost := memorytest.Measure(func() int64 { return 0 }, func() { _, _ = x.parse() })
				cost.Reserved = values.Memory(x.body) // as the pipeline does when it has read the body
				return cost
			})
		}
	}
}
