//go:build trent_cheap_pin

package soft

// For tests under the race detector, where the real number of iterations takes seconds each time a
// node starts. Other builds refuse the token files that this one makes.
const (
	newIterations = 1000
	minIterations = 1000
)
