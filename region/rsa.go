//go:build !trent_published_rsa

package region

import (
	"crypto/rand"
	"crypto/rsa"
)

func generateRSA(bits int) (*rsa.PrivateKey, error) { return rsa.GenerateKey(rand.Reader, bits) }
