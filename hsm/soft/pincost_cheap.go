//go:build trent_cheap_pin

package soft

// For tests, which start hundreds of nodes: under the race detector the real number of iterations
// takes seconds each time. Other builds refuse the token files that this one makes.
const (
	newIterations = 1000
	minIterations = 1000
)
