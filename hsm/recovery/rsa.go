//go:build !trent_published_rsa

package recovery

import (
	"crypto/rand"
	"crypto/rsa"
)

func generateRSA(bits int) (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, bits) }
