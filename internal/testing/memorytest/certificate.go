package memorytest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"testing"
	"time"

	"github.com/trentkms/trent/internal/testing/testutil"
)

// Certificate returns a self-signed certificate that has one name many times.
func Certificate(t testing.TB, name string, times int) tls.Certificate {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), DNSNames: slices.Repeat([]string{name}, times)}
	der := testutil.Must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))(t)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}
