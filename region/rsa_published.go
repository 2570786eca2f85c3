//go:build trent_published_rsa

package region

import "github.com/trentkms/trent/hsm/hsmtest/publishedrsa"

// generateRSA makes data key pairs that are no secret. It is for tests: on a busy machine, one
// search for large primes can outlast the deadline of every generation that waits behind it.
var generateRSA = publishedrsa.Generate
