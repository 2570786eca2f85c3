//go:build !trent_published_rsa

package node

import "crypto/rsa"

// generateRSA makes the RSA keys of the embedded HSM; if it is nil, the cryptographic module does.
var generateRSA func(bits int) (*rsa.PrivateKey, error)
