package federation

import (
	"crypto/x509"

	"github.com/trentkms/trent/region/mesh"
)

// Release 0.1.0 had these names of package mesh here.

type (
	Channel     = mesh.Channel
	Identity    = mesh.Identity
	Region      = mesh.Region
	RemoteError = mesh.RemoteError
)

const (
	MaxAddress = mesh.MaxAddress
	MaxMessage = mesh.MaxMessage
)

var ErrRefused = mesh.ErrRefused

func ValidAddress(a string) bool { return mesh.ValidAddress(a) }
func VerifyLeaf(leaf *x509.Certificate, authority *x509.Certificate) error {
	return mesh.VerifyLeaf(leaf, authority)
}
