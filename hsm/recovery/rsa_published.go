//go:build trent_published_rsa

package recovery

import "github.com/trentkms/trent/hsm/hsmtest/publishedrsa"

// generateRSA makes recovery keys that are no secret. It is for tests: a real one takes seconds.
var generateRSA = publishedrsa.Generate
