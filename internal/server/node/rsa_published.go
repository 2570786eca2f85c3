//go:build trent_published_rsa

package node

import "github.com/trentkms/trent/hsm/hsmtest/publishedrsa"

// generateRSA gives the embedded HSM published keys. It is for tests, whose nodes would otherwise spend their time looking for primes.
var generateRSA = publishedrsa.Generate
