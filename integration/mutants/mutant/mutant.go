// Package mutant tells a program with planted changes which of them is active. No other program contains it.
package mutant

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
)

// Environment variables.
const (
	// EnvActive is the number of the active change.
	EnvActive = "TRENT_MUTANT"
	// EnvReached names a pipe to which the process writes which changes it reaches; none is active then.
	EnvReached = "TRENT_MUTANTS_REACHED"
	// Reached begins such a line; the number follows.
	Reached = "=== MUTANT "
)

var (
	active, _ = strconv.Atoi(os.Getenv(EnvActive))
	pipe      = open(os.Getenv(EnvReached))

	said [4096]atomic.Int64 // when each change was reported, in microseconds
)

func open(path string) *os.File {
	if path == "" {
		return nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		panic(err)
	}
	return f
}

// again is after how many microseconds a change is reported again: another test may have begun, and some are that short.
const again = 100

// Is reports whether a change is in force.
func Is(n int) bool {
	if pipe != nil {
		report(n)
	}
	return n == active
}

// Compare is cmp.Compare, but returns tie for equal values if the change is in force. Other values do not reach the change.
func Compare[T cmp.Ordered](n int, x, y T, tie int) int {
	if x == y && Is(n) {
		return tie
	}
	return cmp.Compare(x, y)
}

func report(n int) {
	var now syscall.Timeval // a test's own clock may be virtual
	if syscall.Gettimeofday(&now) != nil {
		return
	}
	at, last := now.Sec*1e6+int64(now.Usec), &said[n%len(said)]
	if before := last.Load(); at < before+again || !last.CompareAndSwap(before, at) {
		return
	}
	_, _ = fmt.Fprintf(pipe, "\n%s%d\n", Reached, n)
}
