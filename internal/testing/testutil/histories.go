package testutil

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"testing/synctest"
)

// Seeds runs a test with n seeds, or with as many as TRENT_MODEL_SEEDS says. Each is a subtest that
// is named by its seed.
func Seeds(t *testing.T, n int, test func(*testing.T, *rand.Rand)) {
	t.Helper()
	if asked, err := strconv.Atoi(os.Getenv("TRENT_MODEL_SEEDS")); err == nil {
		n = asked
	} else if testing.Short() {
		n = max(n/4, 1)
	}
	for seed := range uint64(max(n, 0)) {
		random := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // must be repeatable
		if !t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { test(t, random) }) {
			return
		}
	}
}

// Histories is Seeds in virtual time. A test logs each event, so that a failure shows its history.
func Histories(t *testing.T, n int, test func(*testing.T, *rand.Rand)) {
	t.Helper()
	Seeds(t, n, func(t *testing.T, random *rand.Rand) {
		synctest.Test(t, func(t *testing.T) { test(t, random) })
	})
}

// OneOf picks one of some values.
func OneOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }
