// Package testutil holds the small helpers that tests of every package share. It imports nothing of
// this module, so any test can use it, and only tests do.
package testutil

import (
	"os"
	"testing"
)

// Must takes the results of a call. The function that it returns gives the value, or ends the test
// with the error:
//
//	key := testutil.Must(client.CreateKey(ctx, in))(t)
//
// The test comes last because Go spreads several results only over a whole list of arguments.
func Must[T any](v T, err error) func(testing.TB) T {
	return func(t testing.TB) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// ErrOf takes the results of a call and returns its error.
func ErrOf[T any](_ T, err error) error { return err }

// NotQuick leaves a test out of make quick, because it starts processes or waits for a real clock.
// A fixture that does so calls it for all its tests.
func NotQuick(t testing.TB) {
	t.Helper()
	if os.Getenv("TRENT_QUICK") != "" {
		t.Skip("starts processes or waits for a real clock: make test runs it")
	}
}

// OnlyComputes leaves a test out of short runs, and so out of the race detector's, where it has no
// concurrency to show, and would take ten times as long or count other allocations.
func OnlyComputes(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("only computes: make test runs it")
	}
}
