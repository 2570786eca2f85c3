// Package memorytest compares what a request allocates with what it reserves, and derives the
// densest inputs of an operation from its types. Its tests must not run in parallel with others.
package memorytest

import (
	"runtime"
	"testing"
)

const (
	// garbage is how much a request may allocate for each byte that it reserves. A buffer that doubles
	// allocates twice its size, and an answer is built once and encoded once.
	garbage = 5
	// perByte is how much a stranger's request may allocate for each byte of its own.
	perByte = 16
	// allowance is for what the slots bound: the text of an error, a record, a small answer.
	allowance = 1 << 20
)

// Large is the size from which on an answer is asked for again while the node has no memory for it.
// Building it anyway then stands out.
const Large = 256 << 10

// Cost is what a request has taken, in bytes.
type Cost struct{ Allocated, Reserved int }

// Measure returns what the process allocates during a request. reserved is Pipeline.Reserved.
func Measure(reserved func() int64, request func()) Cost {
	var before, after runtime.MemStats
	given := reserved()
	runtime.ReadMemStats(&before)
	request()
	runtime.ReadMemStats(&after)
	return Cost{int(after.TotalAlloc - before.TotalAlloc), int(reserved() - given)} //nolint:gosec // megabytes
}

// Counted reports whether what was reserved covers what was allocated.
func (c Cost) Counted() bool { return c.Allocated <= garbage*c.Reserved+allowance }

// Small reports whether the cost is a small multiple of the bytes of a request.
func (c Cost) Small(size int) bool { return c.Allocated <= perByte*size+allowance }

// Check fails the test unless a request is counted. The node works in the background and fills its
// caches, so a request that takes too much is measured again.
func Check(t testing.TB, what string, measure func() Cost) {
	t.Helper()
	check(t, what, measure, Cost.Counted, "more reserved: build the answer with package answer")
}

// CheckStranger is Check for a request of size bytes whose caller is not known.
func CheckStranger(t testing.TB, what string, size int, measure func() Cost) {
	t.Helper()
	within := func(c Cost) bool { return c.Counted() && c.Small(size) }
	check(t, what+" from a stranger", measure, within, "a small multiple of its bytes, and that reserved")
}

func check(t testing.TB, what string, measure func() Cost, within func(Cost) bool, want string) {
	t.Helper()
	var c Cost
	for range 3 {
		c = measure()
		if within(c) {
			return
		}
	}
	t.Errorf("%s allocates %d KiB and reserves %d KiB, want %s", what, c.Allocated>>10, c.Reserved>>10, want)
}
